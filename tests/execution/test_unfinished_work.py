"""A job does not succeed if a hook has failed, or if the result that its task declares cannot be stored."""

import math
import sqlite3
from contextlib import closing

import pytest

from rota import PayloadTooLarge, Rota, Snooze
from support.app_helpers import states


@pytest.fixture
def app(tmp_path):
    """An app whose transaction `app.db` can insert into the table `bills`."""
    with Rota(f"sqlite:///{tmp_path}/shop.db", max_payload=1_000) as app:

        @app.transaction
        def db():
            with closing(sqlite3.connect(tmp_path / "shop.db")) as connection, connection:
                yield connection

        app.store.open()
        with closing(sqlite3.connect(tmp_path / "shop.db")) as reader:
            reader.execute("create table bills (amount)")
            app.bill = lambda amount: db.get().execute("insert into bills values (?)", [amount])
            app.bills = lambda: [amount for (amount,) in reader.execute("select amount from bills")]
            yield app


def failing_before(_):
    raise ConnectionError("no tenant")
    yield


def failing_after(_):
    yield
    raise ConnectionError("no commit")


@pytest.mark.parametrize(
    ("register", "state", "calls"),
    [
        (lambda app: app.on_start(lambda job: 1 / 0), "scheduled", []),
        (lambda app: app.around(failing_before), "scheduled", []),
        (lambda app: app.around(failing_after), "failed", [1]),
    ],
)
def test_a_failing_hook_fails_the_attempt_and_repeats_no_finished_work(memory, register, state, calls):
    called = []
    register(memory)
    job = memory.task(name="mail", retry="1h")(lambda: called.append(1)).enqueue()
    memory.drain()
    assert (states(job), called) == ([state], calls)


def test_a_hook_that_fails_after_the_transaction_has_committed_the_success_is_logged(app, caplog):
    app.around(failing_after)
    job = app.task(name="bill")(lambda: app.bill(1) and None).enqueue()
    app.drain()
    assert (states(job), app.bills(), "no commit" in caplog.text) == (["succeeded"], [1], True)


def test_no_job_is_stored_without_what_its_enqueue_hook_sets(app):
    mail = app.task(name="mail")(lambda text: None)
    app.on_enqueue(lambda call: call.metadata.update(tenant="acme" * 50))
    with pytest.raises(PayloadTooLarge, match="metadata of its hooks"):
        mail.enqueue("x" * 900)
    app.on_enqueue(failing_before)
    with pytest.raises(ConnectionError):
        mail.enqueue("")
    assert app.jobs() == []


def test_a_swallowed_exception_rolls_the_transaction_back(app):
    @app.task(name="bill")
    def bill():
        app.bill(1)
        try:
            raise Snooze(60)
        except Exception:
            return

    job = bill.enqueue()
    app.drain()
    assert (states(job), app.bills()) == (["failed"], [])


@pytest.mark.parametrize(("writes", "message"), [(True, "its transaction was rolled back"), (False, "nothing was rolled back")])
def test_a_declared_result_that_cannot_be_stored_fails_the_job_for_good(app, writes, message):
    job = app.task(name="mean", keep_result=True)(lambda: (writes and app.bill(1), math.nan)[1]).enqueue()
    app.drain()
    assert (states(job), app.bills(), message in job.refresh().reason) == (["failed"], [], True)


def test_an_item_whose_result_cannot_be_stored_fails_alone(app):
    @app.batch(size=2, wait=0, keep_result=True)
    def invert(amounts: list[int]) -> list[float]:
        return [app.bill(amount) and (1 / amount if amount else math.nan) for amount in amounts]

    jobs = invert.enqueue_many([(0,), (2,)])
    app.drain()
    assert (states(*jobs), app.bills()) == (["failed", "succeeded"], [2])


def test_a_result_that_only_the_defaults_keep_is_dropped_and_not_shown_as_null():
    with Rota("memory://", defaults={"keep_result": True}) as app:
        mean = app.task(name="mean")(lambda is_empty: math.nan if is_empty else None)
        dropped, none = mean.enqueue(True), mean.enqueue(False)
        app.drain()
        assert states(dropped, none) == ["succeeded"] * 2
        assert ["result" in job.refresh().to_dict() for job in (dropped, none)] == [False, True]
