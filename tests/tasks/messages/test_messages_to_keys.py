"""A message to a key starts its job, and a job that ends with unfinished work gets a warning."""

import asyncio
import sqlite3
import threading
from contextlib import closing, suppress

import pytest

from rota import ConfigError, Rota, WaitTimeout, current_job
from rota.stores.sql.dependencies import settle
from rota.stores.sql.messages import envelopes
from rota.stores.sqlite.dialect import query_statements
from rota.testing import Clock, drain_through
from support.patience import PATIENCE


@pytest.fixture
def app(store_url):
    with Rota(store_url, clock=Clock(), strict_steps="arguments") as app:
        yield app


def declare(app, read, closing=lambda: None):
    @app.task(name="session")
    def session(user: str) -> None:
        job = current_job()
        with suppress(WaitTimeout):
            while True:
                event = job.receive_next("event", int, timeout="1h")
                job.step(f"handle {event}", read.append, (user, event))
        job.step("close", closing)

    return session.using(key="ada")


def warnings(job):
    return [step.error for step in job.steps() if step.kind == "warning"]


def logged(caplog):
    return [record.getMessage() for record in caplog.records if record.levelname == "WARNING"]


@pytest.mark.all_stores(memory=True)
def test_a_message_during_the_last_step_goes_to_a_new_job(app, caplog):
    read = []
    session = declare(app, read, lambda: session.post("event", 2, "b", args=("second",)) and None)
    first = session.post("event", 1, "a", args=("first",))
    assert (first.existed, session.post("event", 1, "a", args=("first",))) == (False, None)
    drain_through(app, hours=5)
    assert read == [("first", 1), ("second", 2)]
    assert [(job.status, warnings(job)) for job in app.jobs()] == [("succeeded", [])] * 2
    assert (logged(caplog), app.lasting_keys()) == ([], [])


@pytest.mark.parametrize(("id_until", "repeats"), [({}, False), ({"id_until": "1d"}, True), ({"id_until": "forever"}, False)])
def test_a_message_id_is_deduplicated_per_key_and_name_for_a_limited_time(app, id_until, repeats):
    session = declare(app, [])
    session.post("event", 1, "a", args=("ada",), **id_until)
    drain_through(app, hours=25)
    assert (session.post("event", 1, "a", args=("ada",)) is not None) == repeats
    assert session.using(key="bo").post("event", 1, "a", args=("bo",)) is not None
    assert session.post("other", 1, "a", args=("ada",)) is not None


def test_a_named_task_and_apost_can_post_to_a_key(app):
    read, seen = [], []
    session = declare(app, read)
    named = app.named("session").using(key="ada")
    app.on_enqueue(lambda call: seen.append(call.task))
    jobs = [named.post("event", 1, kwargs={"user": "ada"})]
    jobs += [asyncio.run(each.apost("event", n, args=["bo"])) for n, each in ((2, session), (3, named))]
    app.drain()
    assert [(job.id, job.existed) for job in jobs] == [(jobs[0].id, existed) for existed in (False, True, True)]
    assert (read, seen) == ([("ada", 1), ("ada", 2), ("ada", 3)], ["session"] * 3)


def test_eager_mode_runs_a_job_for_each_message():
    with Rota("memory://", eager=True) as app:
        session = declare(app, read := [])
        jobs = [session.post("event", n, str(n), args=("ada",)) for n in (1, 1, 2)]
        assert ([job and job.status for job in jobs], read) == (["succeeded", None, "succeeded"], [("ada", 1), ("ada", 2)])
        assert warnings(session.post("other", args=("ada",))) == ["it ended with unread messages: 1 of 'other'"]
        endless = app.task(name="endless", keep_result=True)(lambda: current_job().receive_next("event"))
        assert asyncio.run(endless.using(key="ada").apost("event", 7)).result() == 7


@pytest.mark.parametrize(
    ("options", "given", "error"),
    [
        ({}, {"args": "ada"}, "as a tuple"),
        ({}, {"id_until": "soon"}, "id_until"),
        (None, {}, "needs the key"),
    ],
)
def test_posting_to_a_key_with_invalid_options_is_refused(app, options, given, error):
    session = declare(app, [])
    with pytest.raises(ConfigError, match=error):
        (app.tasks["session"] if options is None else session.using(**options)).post("event", **{"args": ("ada",)} | given)
    assert app.jobs() == []


@pytest.mark.parametrize("to", ["job", "key"])
def test_a_value_that_did_not_fit_can_be_sent_again_with_its_id(app, to):
    session = declare(app, read := [])
    job = session.enqueue("ada")
    post = job.post if to == "job" else lambda *message: session.post(*message, args=("ada",))
    post("event", "one", "a")
    app.drain()
    assert "send it again" in job.refresh().reason
    job.retry()
    assert post("event", 1, "a")
    app.drain()
    assert read == [("ada", 1)]


def test_an_unread_message_to_a_job_gets_a_warning(app, caplog):
    job = declare(app, [], lambda: job.post("event", 1) and None).enqueue("ada")
    drain_through(app, hours=2)
    assert (job.refresh().status, warnings(job)) == ("succeeded", ["it ended with unread messages: 1 of 'event'"])
    assert [job.id in each and "1 of 'event'" in each for each in logged(caplog)] == [True]


@pytest.mark.parametrize("step", ["running", "just created", "cancelled", "awaited"])
def test_an_async_step_that_is_not_awaited_gets_a_warning(app, caplog, step):
    began = []

    @app.task
    async def order() -> None:
        job = current_job()
        running = asyncio.Event()

        async def mail() -> None:
            began.append(True)
            running.set()
            await asyncio.sleep(0 if step == "awaited" else PATIENCE)

        await job.astep("charge", int)
        branch = asyncio.create_task(job.astep("mail", mail))
        branch.add_done_callback(lambda each: each.cancelled() or each.exception())
        if step != "just created":
            await (branch if step == "awaited" else running.wait())
        if step == "cancelled":
            branch.cancel()

    job = order.enqueue()
    app.drain()
    expected = [True] * (step in ("running", "just created"))
    assert (job.refresh().status, bool(began)) == ("succeeded", step != "just created")
    assert ["without waiting for the step 'mail'" in each for each in warnings(job)] == expected
    assert ["'mail'" in each for each in logged(caplog)] == expected


def test_a_step_in_a_thread_that_is_not_joined_gets_a_warning(app):
    running = threading.Event()
    done = threading.Event()
    threads = []

    def mail(job):
        with suppress(BaseException):
            job.step("mail", lambda: running.set() or done.wait(PATIENCE))

    @app.task
    def order() -> None:
        threads.append(threading.Thread(target=mail, args=(current_job(),)))
        threads[0].start()
        running.wait(PATIENCE)

    job = order.enqueue()
    app.drain()
    done.set()
    threads[0].join()
    assert ["without waiting for the step 'mail'" in each for each in warnings(job)] == [True]


def test_the_message_of_the_loser_of_a_race_goes_to_the_next_job(app):
    @app.task
    async def cart() -> None:
        job = current_job()
        waits = [asyncio.create_task(job.areceive_next(name)) for name in ("checkout", "item")]
        await asyncio.wait(waits, return_when=asyncio.FIRST_COMPLETED)
        waits[1].cancel()

    job = cart.using(key="ada").post("checkout")
    cart.using(key="ada").post("item")
    app.drain()
    assert (job.refresh().status, len(app.jobs())) == ("succeeded", 2)
    [successor] = [each for each in app.jobs() if each.id != job.id]
    assert ("item #1" in [step.name for step in successor.steps() if not step.pending], warnings(job)) == (True, [])


@pytest.mark.all_stores
@pytest.mark.parametrize("eager", [False, True])
def test_the_items_after_a_checkout_go_into_a_new_cart(store_url, eager):
    with Rota(store_url, clock=Clock(), eager=eager) as app:
        carts = []

        @app.task
        def cart() -> None:
            job = current_job()
            items = []
            with suppress(WaitTimeout):
                while job.wait_any("item", "checkout", timeout=60) == "item":
                    items.append(job.receive_next("item", str))
                job.receive_next("checkout")
            job.step("order", carts.append, items)

        for message in [("item", "a"), ("checkout",), ("item", "b"), ("item", "c"), ("checkout",), ("item", "d")]:
            cart.using(key="ada").post(*message)
        if not eager:
            drain_through(app, minutes=5)
        assert carts == ([["a"], [], ["b"], ["c"], [], ["d"]] if eager else [["a"], ["b", "c"], ["d"]])


@pytest.mark.parametrize("store_url", ["postgres"], indirect=True)
def test_a_post_that_sees_its_job_end_loses_none_of_the_unread_messages(app, monkeypatch):
    holder, read = envelopes._holder, []
    session = app.task(name="session")(lambda: read.append(current_job().receive_next("event"))).using(key="ada")

    def holder_that_ends(envelope):
        found = yield from holder(envelope)
        worker = threading.Thread(target=app.run_one)
        worker.start()
        worker.join(PATIENCE)
        return found

    session.post("event", 1, "a"), session.post("event", 2, "b")
    with monkeypatch.context() as patch:
        patch.setattr(envelopes, "_holder", holder_that_ends)
        patch.setattr(settle, "hand_over", lambda *_: 0)  # the post is quicker than the worker
        session.post("event", 3, "c")
    assert read == [1]
    app.drain()
    assert read == [1, 2, 3]


@pytest.mark.parametrize("receives", [False, True])
def test_a_message_that_wait_any_has_returned_goes_to_the_next_job_with_a_warning(app, receives):
    @app.task
    def cart() -> None:
        job = current_job()
        while job.wait_any("item", "checkout") == "item":
            job.receive_next("item")
        if receives:
            job.receive_next("checkout")
        job.step("order", str)

    first, *_ = [cart.using(key="ada").post(name) for name in ("item", "checkout", "checkout")]
    app.drain()
    assert ["call receive_next('checkout', …)" in each for each in warnings(first)] == [True] * (not receives)


@pytest.mark.parametrize("store_url", ["sqlite"], indirect=True)
def test_a_backlog_is_handed_over_in_a_few_statements(app, monkeypatch):
    session = app.task(name="session")(lambda: current_job().receive_next("event")).using(key="ada")
    for number in range(20):
        session.post("event", number, str(number))
    monkeypatch.setattr(envelopes, "_deliver", None)  # which takes several for each message
    app.drain()
    assert [job.status for job in app.jobs()] == ["succeeded"] * 20


def test_a_purge_frees_the_ids_of_unread_messages(app):
    session = declare(app, [])
    session.post("event", 1, "a", args=("ada",)).cancel()
    drain_through(app, seconds=1)
    app.purge(cancelled=0)
    assert session.post("event", 1, "a", args=("ada",)) is not None


def test_a_post_reads_no_links_of_other_keys(tmp_path):
    with Rota(f"sqlite:///{tmp_path}/jobs.db") as app, closing(sqlite3.connect(tmp_path / "jobs.db")) as file:
        app.migrate()
        plan = file.execute(f"explain query plan {query_statements()['abandoned_envelopes'][0]}", {"name": ""}).fetchall()
    assert {step.rpartition(" ")[2] for *_, step in plan if step.startswith("SCAN rota_links")} == {"rota_links_pending"}
