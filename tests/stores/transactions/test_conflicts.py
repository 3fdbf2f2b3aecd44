"""`@app.transaction` on Postgres: work runs again after a conflict, and Rota's own writes cause none."""

from __future__ import annotations

import asyncio
import sys
from collections import deque, namedtuple
from collections.abc import Iterator
from contextvars import Context
from types import SimpleNamespace

import psycopg
import pytest
from psycopg.sql import SQL, Identifier

from rota import Rota, current_job
from rota.model import Report
from rota.rules.retry import conflicts
from rota.rules.retry.policies import Fixed
from rota.tasks.current_job import attempt_of
from stores.transactions.conftest import SCHEMA, Shop
from stores.transactions.drivers import driven, on_drivers
from stores.transactions.test_declared import Work, rows
from support.patience import PATIENCE
from support.workers import eventually, rescue_all, working

PSYCOPG = on_drivers("psycopg")
DEADLOCK = "do $$ begin raise deadlock_detected; end $$"
TOUCH_JOBS = SQL("update {}.rota_jobs set priority = 1 returning 1").format(Identifier(SCHEMA)).as_string()
REFUSE_COMMIT = (
    "create temporary table late (n integer)",
    "create function pg_temp.refuse() returns trigger language plpgsql as $$ begin raise serialization_failure; end $$",
    "create constraint trigger refuse after insert on late initially deferred for each row execute function pg_temp.refuse()",
    "insert into late values (1)",
)
Order = namedtuple("Order", "id")


@pytest.fixture
def work(shop: Shop, driver: tuple[str, str], monkeypatch: pytest.MonkeyPatch) -> Work:
    monkeypatch.setattr(conflicts, "_BACKOFF", Fixed(0.001))
    monkeypatch.setattr(conflicts, "MAX_REPEATS", 3)
    return Work(shop, driver, shop.app)


@on_drivers("asyncpg", "SQLAlchemy Session, psycopg", "Django, psycopg")
def test_a_conflict_in_a_statement_the_record_or_the_commit_uses_no_attempt(work: Work, caplog) -> None:
    places = ["statement", "record", "commit", None] * 2

    async def charge() -> None:
        own = await work.own()
        await own.run("set transaction isolation level repeatable read")
        await work.order(len(places))
        match places.pop(0):
            case "statement":
                await own.run(DEADLOCK)
            case "record":
                work.shop._look(TOUCH_JOBS)
            case "commit":
                for statement in REFUSE_COMMIT:
                    await own.run(statement)

    async def saga() -> str:
        try:
            await work.step("charge", charge)
        except Exception:
            return "refunded"
        await charge()
        return "paid"

    job = work.run(saga, max_attempts=2)
    assert (job.result(), job.attempt, work.found()) == ("paid", 1, ([1, 5], [1, 5]))
    assert sum("runs again" in message for message in caplog.messages) == 6


@PSYCOPG
@pytest.mark.parametrize(
    ("in_step", "options", "runs"),
    [
        (False, {"max_attempts": 2}, 8),
        (True, {"max_attempts": 2}, 8),
        (False, {"max_attempts": 1}, 1),
        (True, {"max_attempts": 2, "retry": None}, 1),
        (False, {"max_attempts": 2, "retry": {ConnectionError: 1, Exception: None}}, 1),
        (True, {"max_attempts": 2, "retry": lambda attempt, error: None}, 1),
        (False, {"max_attempts": 2, "retry": lambda attempt, error: sys.exit("deadlock")}, 1),
    ],
)
def test_repeats_are_bounded_and_only_for_work_that_may_be_repeated(work: Work, in_step, options, runs) -> None:
    calls = []

    async def charge() -> None:
        calls.append(1)
        await (await work.own()).run(DEADLOCK)

    job = work.run((lambda: work.step("charge", charge)) if in_step else charge, **options)
    assert (job.status, len(calls)) == ("failed", runs)
    assert "deadlock" in job.reason


@PSYCOPG
def test_each_step_has_its_own_repeats_with_new_arguments(work: Work) -> None:
    statements = [DEADLOCK, DEADLOCK, "select"] * 2

    def load(numbers) -> None:
        for number in numbers:
            work.db.get().execute(work.shop.order(number))
        work.db.get().execute(statements.pop(0))

    @work.app.task(retry=3600)
    def restock() -> None:
        current_job().step("first", load, iter([1, 2]))
        current_job().step("second", load, iter([3, 4]))

    job = restock.enqueue()
    work.app.drain()
    assert (job.refresh().status, job.attempt, rows(work.shop)) == ("succeeded", 1, [1, 2, 3, 4])
    assert [step.name for step in job.steps()] == ["first", "second"]


@PSYCOPG
def test_the_task_runs_again_for_a_conflict_in_its_step(work: Work) -> None:
    statements, mails = [DEADLOCK, "select"], []

    @work.app.task(retry=3600)
    def order(number: int) -> None:
        mails.append(number)
        current_job().step("pay", lambda: work.db.get().execute(f"{statements.pop(0)}; {work.shop.order(number)}").rowcount)

    order.enqueue(1)
    work.app.drain()
    assert (mails, rows(work.shop)) == ([1, 1], [1])


@PSYCOPG
def test_a_conflict_in_an_inner_step_fails_the_job_before_the_outer_step_repeats(work: Work) -> None:
    charges = []

    def pay() -> None:
        charges.append(1)
        current_job().step("book", lambda: work.db.get().execute(DEADLOCK).rowcount)

    job = work.app.task(name="order", retry="0s")(lambda: current_job().step("pay", pay)).enqueue()
    work.app.drain()
    assert (job.refresh().status, charges, "would repeat the step 'pay'" in job.reason) == ("failed", [1], True)


@PSYCOPG
def test_a_resource_that_a_step_reads_beside_an_object_is_rewound_by_the_task(work: Work) -> None:
    calls = []

    @work.app.resource
    def feed() -> Iterator[SimpleNamespace]:
        yield SimpleNamespace()

    @work.app.task
    def restock() -> None:
        def load(order: Order) -> None:
            calls.append(list(feed.get().rows))
            if len(calls) == 1:
                work.db.get().execute(DEADLOCK)

        feed.get().rows = iter([1])
        current_job().step("load", load, Order(1))

    restock.enqueue()
    work.app.drain()
    assert calls == [[1], [1]]


@PSYCOPG
@pytest.mark.parametrize("change", ["drains a lasting queue", "fills a set in a branch"])
def test_a_conflict_of_a_step_without_retries_loses_no_rows(work: Work, change: str) -> None:
    calls = []
    inbox = deque()

    @work.app.task
    def restock() -> None:
        def load(inbox: deque, seen: set) -> None:
            calls.append([row for row in inbox if row not in seen])
            if change == "drains a lasting queue":
                inbox.clear()
            else:
                seen.update(inbox)
            if len(calls) == 1:
                work.db.get().execute(DEADLOCK)

        inbox.clear()
        inbox.append(1)
        asyncio.run(current_job().astep("load", load, inbox, set()))

    restock.enqueue()
    work.app.drain()
    assert calls == [[1], [1]]


@PSYCOPG
def test_a_lasting_argument_that_has_moved_is_rewound_by_the_task(work: Work) -> None:
    offsets = []
    cursor = SimpleNamespace(page=SimpleNamespace())

    @work.app.task
    def restock() -> None:
        def load(position: SimpleNamespace) -> None:
            offsets.append(position.page.offset)
            position.page.offset += 1
            if len(offsets) == 1:
                work.db.get().execute(DEADLOCK)

        cursor.page.offset = 0
        current_job().step("load", load, cursor)

    restock.enqueue()
    work.app.drain()
    assert offsets == [0, 0]


@PSYCOPG
def test_a_batch_is_not_repeated_against_its_policy(work: Work) -> None:
    calls = []

    @work.app.batch(name="fees", size=2, wait=0, retry={ConnectionError: 1, Exception: None})
    def fees(numbers: list[int]):
        calls.append(numbers)
        work.db.get().execute(DEADLOCK)

    jobs = fees.enqueue_many([(1,), (2,)])
    work.app.drain()
    assert (calls, [job.refresh().status for job in jobs]) == ([[1, 2]], ["failed", "failed"])


@PSYCOPG
def test_a_step_with_inner_steps_is_repeated_by_another_run(work: Work) -> None:
    statements = [DEADLOCK, work.shop.order(2)]

    async def outer() -> None:
        await work.step("inner", lambda: work.order(1))
        work.db.get().execute(statements.pop(0))

    job = work.run(lambda: work.step("outer", outer), max_attempts=2, retry=3600)
    assert (job.status, job.attempt, rows(work.shop)) == ("succeeded", 1, [1, 2])


@PSYCOPG
def test_a_batch_that_raises_or_returns_a_conflict_runs_again_whole(work: Work, monkeypatch) -> None:
    monkeypatch.setattr(conflicts, "_BACKOFF", Fixed(3600))  # a drain does not wait
    sizes = []

    @work.app.batch(name="fees", size=2, wait=0)
    def fees(numbers: list[int]):
        sizes.append(len(numbers))
        driven(work.order(len(sizes)), True)
        try:
            work.db.get().execute(DEADLOCK if len(sizes) < 3 else "select")
        except psycopg.Error as error:
            if len(sizes) == 1:
                raise
            return [error, ValueError("the transaction is aborted")]

    jobs = fees.enqueue_many([(1,), (2,)])
    work.app.drain(["default"])
    assert (sizes, rows(work.shop), [job.refresh().attempt for job in jobs]) == ([2, 2, 2], [3], [1, 1])


def declare(shop: Shop, level: str = "repeatable read"):
    @shop.app.transaction
    def db():
        with psycopg.connect(shop.url) as connection:
            connection.execute(f"set transaction isolation level {level}; select")
            yield connection

    return db


@pytest.mark.parametrize("in_step", [False, True])
def test_progress_followers_signals_and_streams_cause_no_conflict(postgres_shop: Shop, in_step: bool) -> None:
    app = postgres_shop.app
    db = declare(postgres_shop)
    follow = app.task(name="follow")(lambda: None)
    followers = []

    def disturb() -> None:
        row = job.refresh().row
        app.store.heartbeat(row.worker, [Report(row.id, row.claim, "{}")])
        followers.append(follow.using(after=job).enqueue())
        job.signal("approval", 7)
        job.post("notes", 8)
        app.store.promote(10)
        eventually(lambda: app.store.last_items(job.id))

    def charge() -> None:
        current_job().progress(1)
        db.get().execute(postgres_shop.order(1))
        current_job().emit("lines", 1)
        Context().run(disturb)
        current_job().emit("lines", 2)

    @app.task(name="pay", max_attempts=1)
    def pay() -> None:
        if in_step:
            current_job().step("charge", charge)
            assert current_job().receive("approval") == 7
        else:
            charge()

    job = pay.enqueue()
    app.drain()
    assert [each.refresh().status for each in (job, *followers)] == ["succeeded"] * 2, job.refresh().reason
    assert (job.refresh().progress.done, app.store.last_items(job.id)[0].n) == (1, 2)


def test_parallel_steps_of_a_retried_job_cause_no_conflict(postgres_shop: Shop) -> None:
    app = postgres_shop.app
    db = declare(postgres_shop)

    @app.task(name="pay", max_attempts=2, retry=0)
    async def pay() -> None:
        assert may_go_on.pop(0)
        both = asyncio.Barrier(2)
        first_is_saved = asyncio.Event()

        async def charge(number: int) -> None:
            (await db.aget()).execute(postgres_shop.order(number))
            await both.wait()
            if number == 2:
                await first_is_saved.wait()

        async def branch(number: int) -> None:
            await current_job().using(max_attempts=1).astep(f"charge {number}", charge, number)
            first_is_saved.set()

        await asyncio.gather(branch(1), branch(2))

    may_go_on = [False, True]
    job = pay.enqueue()
    app.drain()
    assert (job.refresh().status, job.refresh().attempt, rows(postgres_shop)) == ("succeeded", 1, [1, 2])


def test_a_shielded_job_can_be_rescued(postgres_shop: Shop) -> None:
    app = postgres_shop.app
    db = declare(postgres_shop)

    @app.task(name="pay")
    def pay() -> None:
        db.get().execute(postgres_shop.order(1))
        Context().run(rescue_all, app)

    job = pay.enqueue()
    app.run_one()
    assert (job.refresh().status, rows(postgres_shop)) == ("queued", [])


@pytest.mark.slow
def test_progress_shows_during_a_transaction_at_read_committed(postgres_shop: Shop) -> None:
    app = postgres_shop.app
    db = declare(postgres_shop, "read committed")

    @app.task(name="pay", max_attempts=1)
    def pay() -> None:
        db.get()
        current_job().progress(1)
        eventually(lambda: app.store.get([job.id])[0].progress)

    job = pay.enqueue()
    with working(app):
        assert job.wait(PATIENCE).status == "succeeded"


@pytest.mark.all_stores
def test_conflicts_are_counted_apart_from_other_releases(store_url: str, monkeypatch) -> None:
    monkeypatch.setattr(conflicts, "MAX_REPEATS", 2)
    claims = []
    with Rota(store_url) as app:

        @app.transaction
        def db():
            yield object()

        @app.task(max_attempts=2, retry=0)
        def pay() -> None:
            claims.append(attempt_of(current_job()).job)
            db.get()
            raise psycopg.errors.DeadlockDetected

        job = pay.enqueue()
        app.drain()
        assert [each.cause for each in job.attempts()] == ["conflict", "conflict", None] * 2
    assert {(each.unknown_releases, each.spared) for each in claims} == {(0, 0)}
