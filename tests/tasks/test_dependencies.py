"""Jobs that wait for other jobs and receive their results."""

import asyncio
import sqlite3
from dataclasses import dataclass
from datetime import date

import pytest

from rota import Abandon, ArgumentsError, ConfigError, JobFailed, JobNotFound, Limit, Rota, Waiting, current_job, outputs
from rota._utils.ids import new_id
from support.workers import working

pytestmark = [pytest.mark.all_stores, pytest.mark.usefixtures("tiny_counts")]


@dataclass
class Page:
    text: str
    fetched: date


@pytest.fixture(params=["stored", "eager"])
def either(request, tmp_path):
    with Rota(f"sqlite:///{tmp_path}/jobs.db", eager=request.param == "eager") as app:
        yield app


def run(app):
    if not app.eager:
        app.drain()


def declare_square(app):
    @app.task(keep_result=True)
    def square(n: int) -> int:
        if n < 0:
            raise Abandon("negative")
        return n * n

    return square


def test_a_chain_passes_a_typed_result_in_a_worker(app):
    @app.task(keep_result=True)
    def fetch(url: str) -> Page:
        return Page(url, date(2030, 1, 2))

    @app.task(keep_result=True)
    async def describe(prefix: str, page: Page, *, on: date) -> str:
        return f"{prefix} {page.text} {(on - page.fetched).days}"

    job = describe.enqueue("got", fetch.enqueue("a b").output, on=date(2030, 1, 5))
    assert (job.status, job.waiting) == ("scheduled", Waiting(total=1, succeeded=0, failed=0, open=1))
    with working(app):
        assert job.wait(30).result() == "got a b 3"


def test_a_fan_in_gets_results_in_the_order_given(either):
    square = declare_square(either)

    @either.task(keep_result=True)
    def join(parts: list[int], none: list[int]) -> list[int]:
        return parts + none

    with either.together():
        parts = [square.using(priority=n).enqueue(n) for n in (1, 2, 3)]
        job = join.enqueue(outputs(parts), outputs([]))
    run(either)
    assert (job.result(), job.waiting) == ([1, 4, 9], Waiting(total=3, succeeded=3, failed=0, open=0))


def test_outputs_keep_their_positions_among_variable_arguments(either):
    square = declare_square(either)

    @either.task(name="show", keep_result=True)
    def show(first: int, /, *more: int, **named: int) -> str:
        return f"{first} {more} {named}"

    four = square.enqueue(2).output
    nine = square.enqueue(3).output
    jobs = [show.enqueue(four, 1, nine, 2, a=four, b=3), either.send("show", four, 1, nine, 2, a=four, b=3)]
    run(either)
    assert [job.result() for job in jobs] == ["4 (1, 9, 2) {'a': 4, 'b': 3}"] * 2


def test_a_failure_cancels_the_followers_and_runs_the_callback(either):
    square = declare_square(either)

    @either.task(keep_result=True)
    def report() -> list[str]:
        good, bad = current_job().after()
        with pytest.raises(JobFailed, match="negative"):
            bad.result()
        return [f"{good.status} {good.result()}", f"{bad.status} {bad.reason}"]

    with either.together():
        good, bad = square.enqueue_many([(2,), (-1,)])
        follower = square.enqueue(bad.output)
        next_follower = square.using(after=follower).enqueue(1)
        callback = report.using(after=[good, bad.id], when="ended").enqueue()
    run(either)
    assert [job.refresh().status for job in (follower, next_follower)] == ["cancelled", "cancelled"]
    assert bad.id in follower.reason
    assert "negative" in follower.reason
    assert callback.result() == ["succeeded 4", "failed negative"]


def test_together_enqueues_nothing_if_the_block_or_the_insert_fails(either):
    ran = []
    note = either.task(name="note")(lambda n: ran.append(n))
    with pytest.raises(KeyError), either.together():
        note.enqueue(1)
        raise KeyError
    with pytest.raises(JobNotFound), either.together():
        note.enqueue(2)
        note.using(after=new_id()).enqueue(3)
    with either.together():
        note.enqueue(4)
        with pytest.raises(KeyError), either.together():
            note.enqueue(5)
            raise KeyError
        with either.together():
            note.enqueue(6)
        assert ran == []
    run(either)
    assert ran == [4, 6]


def test_together_reports_the_job_that_already_had_a_key(memory):
    first = memory.named("t").using(key="k").enqueue()
    with memory.together():
        again = memory.named("t").using(key="k").enqueue()
        with pytest.raises(ConfigError, match="with a key cannot be a parent"):
            memory.named("u").using(after=again).enqueue()
        with pytest.raises(JobNotFound, match="not stored until"):
            again.refresh()
    assert (again.id, again.existed) == (first.id, True)


def test_the_async_forms_build_the_same_graph(app):
    square = declare_square(app)
    total = app.task(name="total", keep_result=True)(lambda parts: sum(parts))

    async def main():
        async with app.together():
            parts = await square.aenqueue_many([(1,), (2,)])
            summed = await total.aenqueue(outputs(parts))
        unknown = square.using(after=new_id()).aenqueue(1)
        last, refused, plain = await asyncio.gather(
            square.aenqueue(summed.output), unknown, square.aenqueue(3), return_exceptions=True
        )
        assert isinstance(refused, JobNotFound)
        assert await last.awaiting() == Waiting(total=1, succeeded=0, failed=0, open=1)
        await app.adrain()
        return await last.aresult(), await plain.aresult()

    assert asyncio.run(main()) == (25, 9)


def test_a_graph_joins_the_callers_transaction(shop_db):
    with Rota(f"sqlite:///{shop_db}") as app:
        app.migrate()
        square = declare_square(app)
        shop = sqlite3.connect(shop_db)
        for end in (shop.rollback, shop.commit):
            shop.execute("begin")
            with app.within(shop), app.together():
                job = square.enqueue(square.enqueue(3).output)
            end()
        with pytest.raises(ConfigError, match="the same connection"), app.together():
            square.enqueue(1)
            square.using(connection=shop).enqueue(2)
        shop.close()
        assert (len(app.drain()), job.result()) == (2, 81)


def test_a_job_that_receives_an_output_is_under_its_keyed_limit(memory):
    square = declare_square(memory)

    @memory.task(concurrency=Limit(1, key=lambda tenant: tenant))
    def bill(tenant: int, amount: int) -> None: ...

    amount = square.enqueue(2).output
    job = bill.enqueue(7, amount)
    assert [partition.key for partition in memory._core.limit_registry.partitions(job.task, job.row.args)] == ["7"]
    with pytest.raises(ArgumentsError, match="tenant cannot be a job's output"):
        bill.enqueue(amount, 1)


def test_a_batch_under_a_cost_limit_refuses_an_output_and_names_a_way_out(memory):
    @memory.batch(size=2, wait=1, rate=Limit("9/s", burst=9, cost=lambda number: number))
    def total(numbers: list[int]) -> None: ...

    with pytest.raises(ArgumentsError, match="pass a value, or enqueue the item from that job"):
        total.enqueue(declare_square(memory).enqueue(2).output)


def test_an_app_that_keeps_no_jobs_needs_together(store_url):
    seen = []
    with Rota(store_url, keep_succeeded=0) as app:
        square = declare_square(app)
        note = app.task(name="note")(lambda n: seen.append(n))
        with pytest.raises(ConfigError, match="together"):
            note.enqueue(square.enqueue(2).output)
        with app.together():
            note.enqueue(square.enqueue(3).output)
        app.drain()
    assert seen == [9]


def test_results_that_exceed_the_payload_limit_fail_the_follower_at_once():
    with Rota("memory://", max_payload=2_000) as app:
        text = app.task(name="text", keep_result=True)(lambda: "x" * 900)
        job = app.task(name="join")(lambda parts: None).enqueue(outputs(text.enqueue_many([()] * 3)))
        app.drain()
        assert (job.refresh().status, job.attempt) == ("failed", 1)
        assert "exceed max_payload" in job.reason


def test_an_argument_that_looks_like_an_output_stays_data(memory):
    echo = memory.task(name="echo", keep_result=True)(lambda value: value)
    value = {"$outputs": [{"argument": "value", "link": 1}]}
    job = echo.enqueue(value)
    memory.drain()
    assert job.result() == value


def test_a_sequence_keeps_its_order_through_a_retry(app):
    posted = []

    @app.task(retry="0s")
    def post(entry: int) -> None:
        if entry == 1 and current_job().attempt < 3:
            raise ConnectionError
        posted.append(entry)

    for entry in (1, 2, 3):
        post.using(sequence="account:7", priority=entry).enqueue(entry)
    app.drain()
    assert posted == [1, 2, 3]


BAD_CALLS = {
    "an unknown parent": (JobNotFound, "never enqueued", lambda t, job: t.using(after=[job, new_id()]).enqueue(1)),
    "a task as a parent": (ConfigError, "after=", lambda t, job: t.using(after=[t])),
    "a misspelt when": (ConfigError, "when=", lambda t, job: t.using(after=job, when="done")),
    "when alone": (ConfigError, "pass after=", lambda t, job: t.using(when="ended")),
    "an empty sequence": (ConfigError, "sequence=", lambda t, job: t.using(sequence="")),
    "debounce": (ConfigError, "debounced", lambda t, job: t.using(key="k", replace=True).enqueue(job.output)),
    "a schedule": (ConfigError, "periodic", lambda t, job: t.using(after=job).schedule("* * * * *", 1)),
    "a nested output": (ArgumentsError, "whole argument", lambda t, job: t.enqueue([job.output])),
    "an output in a string": (ArgumentsError, "no value yet", lambda t, job: t.enqueue(f"{job.output}")),
    "a part of an output": (AttributeError, "no value yet", lambda t, job: t.enqueue(job.output.real)),
    "a job for its output": (ArgumentsError, "job.output", lambda t, job: t.enqueue(job)),
    "too many arguments": (ArgumentsError, "cannot be called", lambda t, job: t.enqueue(job.output, 2)),
    "outputs of one job": (ArgumentsError, "list of jobs", lambda t, job: outputs(job)),
    "outputs of ids": (ArgumentsError, "pass the jobs", lambda t, job: outputs([job.id])),
}


@pytest.mark.parametrize("case", BAD_CALLS)
def test_bad_input_is_refused_and_enqueues_nothing(memory, case):
    square = declare_square(memory)
    job = square.enqueue(1)
    kind, message, call = BAD_CALLS[case]
    with pytest.raises(kind, match=message):
        call(square, job)
    assert len(memory.drain()) == 1


def test_the_output_of_a_task_that_keeps_no_result_is_refused(memory):
    silent = memory.task(name="silent")(lambda: 1)
    with pytest.raises(ArgumentsError, match="silent, which keeps no result"):
        declare_square(memory).enqueue(silent.enqueue().output)


def test_a_callback_gets_typed_results_of_pruned_parents(app):
    @app.task(keep_result=True)
    def fetch(url: str) -> Page:
        return Page(url, date(2030, 1, 2))

    @app.task(keep_result=True, max_attempts=1)
    def report(first: Page) -> list[str]:
        return [parent.result().text for parent in current_job().after()]

    early = fetch.enqueue("a")
    other = fetch.enqueue("b")
    late = fetch.using(delay=3600).enqueue("c")
    job = report.using(after=[other, late], when="ended").enqueue(early.output)
    app.drain()
    assert sum(app.purge(succeeded=0).values()) == 2
    late.retry()
    app.drain()
    assert job.result() == ["a", "b", "c"]


def test_a_retry_gets_the_output_that_was_dropped_at_first(memory):
    values = [float("nan"), 1.5]

    @memory.task(keep_result=True)
    def score() -> float:
        return values.pop(0)

    @memory.task(keep_result=True)
    def double(value: float) -> float:
        return 2 * value

    score._needs_result = False  # as if only `defaults` had `keep_result`
    parent = score.enqueue()
    job = double.enqueue(parent.output)
    memory.drain()
    assert "retry that job and then this one" in job.refresh().reason
    parent.retry()
    job.retry()
    memory.drain()
    assert job.result() == 3


def test_a_retry_enqueues_the_gathered_jobs_again_that_are_gone(app):
    broken, ran = {1, 3}, []

    @app.task(keep_result=True)
    def square(n: int) -> int:
        if n in broken:
            raise Abandon("broken")
        ran.append(n)
        return n * n

    @app.task(keep_result=True)
    def squares() -> list[int]:
        return current_job().gather("squares", square, ((n,) for n in (range(4) if broken else reversed(range(4)))))

    job = squares.enqueue()
    app.drain()
    for child in app.jobs(task=square.name):
        child.delete()
    broken.clear()
    job.retry()
    app.drain()
    assert (job.result(), sorted(ran)) == ([9, 4, 1, 0], [0, 1, 2, 3])
