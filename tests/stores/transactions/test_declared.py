"""`@app.transaction`: a piece of work commits its writes, what it sends and its record together, with each driver."""

from __future__ import annotations

import asyncio
import logging
import sqlite3
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import AsyncExitStack, asynccontextmanager, closing, nullcontext, suppress
from contextvars import copy_context
from inspect import isawaitable
from typing import Any
from uuid import uuid4

import psycopg
import pytest
from sqlalchemy import event, text
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session

from rota import Job, JobNotFound, ResourceError, Rota, StoreUnavailable, current_job
from rota.rules.workers.prefetch import Prefetch
from rota.testing import fresh_store, rehearse, replay_after_each_step
from rota.worker import Worker
from stores.transactions import declared_tasks
from stores.transactions.conftest import Shop, argument
from stores.transactions.drivers import (
    POSTGRES,
    SQLITE,
    Own,
    Undone,
    an_async_engine,
    an_engine,
    driven,
    on_drivers,
    path_of,
)
from support.patience import PATIENCE
from support.stores import fresh_url
from support.workers import rescue_all, working

FEW = on_drivers("sqlite3", "aiosqlite", "psycopg", "SQLAlchemy Session, sqlite3", "SQLAlchemy AsyncSession, asyncpg")
TWO = on_drivers("sqlite3", "SQLAlchemy AsyncSession, asyncpg")
ELSEWHERE = pytest.mark.parametrize("elsewhere", [False, True], ids=["joined", "elsewhere"])


class Work:
    """An app whose transaction uses one driver. Tasks are written as coroutines, and made sync for a driver that blocks."""

    def __init__(self, shop: Shop, driver: tuple[str, str], app: Rota) -> None:
        self.shop, self.app = shop, app
        self.opener, self.blocking = (SQLITE if driver[0] == "sqlite" else POSTGRES)[driver[1]]
        self.commits = True
        self.after_yield = self.after_commit = lambda: None
        self.receipt = app.named("send_receipt").using(queue="mail")
        self._owns: dict[int, Own] = {}

        @asynccontextmanager
        async def opened():
            async with self.opener(shop.url) as own:
                self._owns[id(own.connection)] = own
                async with own.transaction() if self.commits else AsyncExitStack():
                    yield own.connection
                    self.after_yield()
            self.after_commit()

        def db():
            manager = opened()
            connection = driven(manager.__aenter__(), True)
            try:
                yield connection
            except BaseException as error:
                driven(manager.__aexit__(type(error), error, None), True)
                raise
            driven(manager.__aexit__(None, None, None), True)

        self.db = app.transaction(db if self.blocking else opened)

    async def own(self) -> Own:
        return self._owns[id(self.db.get() if self.blocking else await self.db.aget())]

    async def order(self, number: int) -> int:
        """Write a row, and enqueue its receipt."""
        own = await self.own()
        await own.run(self.shop.order(number))
        await own.enqueue(self.receipt, number)
        return number

    async def call(self, target: Any, method: str, *args: Any, **options: Any) -> Any:
        result = getattr(target, method if self.blocking else f"a{method}")(*args, **options)
        return await result if isawaitable(result) else result

    def function(self, coroutine_function: Any) -> Any:
        return (lambda: driven(coroutine_function(), True)) if self.blocking else coroutine_function

    async def step(self, name: str, coroutine_function: Any, **options: Any) -> Any:
        job = current_job().using(**options) if options else current_job()
        return await self.call(job, "step", name, self.function(coroutine_function))

    def enqueue(self, coroutine_function: Any, **options: Any) -> Job[Any]:
        options = {"max_attempts": 1, "retry": 0, "keep_result": True} | options
        return self.app.task(name="work", **options)(self.function(coroutine_function)).enqueue()

    def run(self, coroutine_function: Any, **options: Any) -> Job[Any]:
        job = self.enqueue(coroutine_function, **options)
        self.app.drain(["default"])
        return job.refresh()

    def found(self) -> tuple[list[int], list[int]]:
        return rows(self.shop), sorted(argument(job) for job in self.app.jobs() if job.queue == "mail")


def rows(shop: Shop) -> list[int]:
    return [number for (number,) in shop._look("select number from orders order by number")]


@pytest.fixture
def elsewhere() -> bool:
    return False


@pytest.fixture
def work(shop: Shop, driver: tuple[str, str], elsewhere: bool, request: pytest.FixtureRequest) -> Any:
    if not elsewhere:
        yield Work(shop, driver, shop.app)
        return
    with fresh_url("redis", request, request.getfixturevalue("tmp_path")) as url, Rota(url) as app:
        yield Work(shop, driver, app)


def fail(error: BaseException) -> None:
    raise error


@ELSEWHERE
@pytest.mark.slow(unless="joined")
def test_only_the_successful_attempt_commits_its_writes_and_jobs(work: Work, elsewhere: bool, caplog) -> None:
    caplog.set_level(logging.INFO, "rota")
    seen = []

    async def pay() -> int:
        attempt = await work.order(current_job().attempt)
        seen.append(work.found())
        return attempt if attempt == 2 else fail(Undone())

    job = work.run(pay, max_attempts=2)
    assert (job.result(), work.found(), seen) == (2, ([2], [2]), [([], [])] * 2)
    [guarantee] = [message for message in caplog.messages if "its writes happen" in message]
    assert ("at least once" if elsewhere else "exactly once") in guarantee


@pytest.mark.slow(unless="^sqlite3$|^psycopg$|Session, asyncpg|Django, psycopg")
def test_each_step_commits_with_its_own_record(work: Work) -> None:
    async def ship() -> None:
        await work.order(2)
        raise Undone

    async def saga() -> None:
        await work.step("charge", lambda: work.order(1))
        with suppress(Undone):
            await work.step("ship", ship, max_attempts=2, retry=0)
        await work.step("refund", lambda: work.order(3))
        await work.order(4)
        if current_job().attempt == 1:
            raise Undone

    job = work.run(saga, max_attempts=2)
    assert (str(job.status), work.found()) == ("succeeded", ([1, 3, 4], [1, 3, 4]))


@TWO
@ELSEWHERE
def test_a_replay_after_each_step_repeats_no_writes(work: Work) -> None:
    async def saga() -> None:
        await work.step("charge", lambda: work.order(1))
        await work.order(2)

    with replay_after_each_step(work.app):
        assert (str(work.run(saga).status), work.found()) == ("succeeded", ([1, 2], [1, 2]))


@TWO
@pytest.mark.parametrize("in_step", [False, True])
def test_an_error_after_the_commit_repeats_nothing(work: Work, in_step: bool) -> None:
    work.after_commit = lambda: fail(OSError("the pool is closed"))

    async def pay() -> int:
        return await (work.step("pay", lambda: work.order(1)) if in_step else work.order(1))

    job = work.run(pay, max_attempts=3)
    assert (job.result(), job.attempt, work.found()) == (1, 1, ([1], [1]))


@on_drivers("psycopg", "asyncpg")
def test_a_step_whose_commit_is_in_doubt_is_no_error_to_catch(work: Work) -> None:
    work.after_yield = lambda: fail(OSError("the connection broke"))

    async def saga() -> None:
        with suppress(OSError):
            await work.step("pay", lambda: work.order(1))

    assert (work.run(saga).reason, work.found()) == ("the connection broke", ([], []))


@on_drivers("psycopg")
def test_a_commit_that_the_database_refuses_is_the_steps_error(work: Work) -> None:
    async def pay() -> None:
        own = await work.own()
        await own.run("create temporary table once (n integer unique deferrable initially deferred)")
        await own.run("insert into once values (1), (1)")

    async def saga() -> str:
        try:
            return await work.step("pay", pay)
        except psycopg.IntegrityError:
            return "refused"

    assert work.run(saga).result() == "refused"


@on_drivers("psycopg", "asyncpg")
@pytest.mark.parametrize("in_step", [False, True])
def test_an_attempt_that_has_lost_its_job_commits_nothing(work: Work, in_step: bool) -> None:
    async def pay() -> None:
        await work.order(1)
        rescue_all(work.app)

    async def task() -> None:
        await (work.step("pay", pay) if in_step else pay())

    job = work.enqueue(task, max_attempts=2)
    work.app.run_one()
    assert (str(job.status), work.found()) == ("queued", ([], []))


@FEW
@ELSEWHERE
@pytest.mark.parametrize("in_step", [False, True])
@pytest.mark.slow(unless="False")
def test_a_function_that_does_not_commit_fails_the_attempt(work: Work, in_step: bool) -> None:
    work.commits = False
    if work.opener is POSTGRES["psycopg"][0]:  # whose `with` block commits

        @asynccontextmanager
        async def unclosed(url: str):
            with closing(psycopg.connect(url)) as connection:
                yield Own(connection, connection.execute, AsyncExitStack, AsyncExitStack)

        work.opener = unclosed

    async def task() -> None:
        with suppress(Exception):
            await (work.step("pay", lambda: work.order(1)) if in_step else work.order(1))

    job = work.run(task)
    assert ("ended without a commit" in job.reason, work.found()) == (True, ([], []))


@on_drivers("sqlite3 without transactions of its own", "psycopg, autocommit", "asyncpg", "Django, sqlite3")
def test_a_connection_that_commits_each_statement_is_refused(work: Work) -> None:
    work.commits = False

    async def task() -> None:
        await work.order(1)

    assert ("commits each statement" in work.run(task).reason, work.found()) == (True, ([], []))


@on_drivers("sqlite3", "aiosqlite", "SQLAlchemy Session, sqlite3", "SQLAlchemy AsyncSession, asyncpg")
@pytest.mark.parametrize("end", ["commit", "rollback"])
def test_a_task_that_ends_the_transaction_fails(work: Work, driver: tuple[str, str], end: str) -> None:
    async def task() -> None:
        await work.order(1)
        if isawaitable(ending := getattr((await work.own()).connection, end)()):
            await ending

    job = work.run(task, max_attempts=2)
    kept = [1] * (end == "commit" and "Session" not in driver[1])
    assert f"remove the call of {end}()" in job.reason
    assert (str(job.status), job.attempt, work.found()) == ("failed", 1 if end == "commit" else 2, (kept, kept))


@on_drivers("psycopg", "asyncpg", "SQLAlchemy AsyncSession, asyncpg", "Django, psycopg")
@ELSEWHERE
@pytest.mark.slow(unless="^asyncpg")
def test_a_caught_error_that_aborts_the_transaction_fails_the_attempt(work: Work) -> None:
    async def task() -> None:
        await work.order(1)
        with suppress(Exception):
            await (await work.own()).run("select 1 / 0")

    assert ("in a savepoint" in work.run(task).reason, work.found()) == (True, ([], []))


@on_drivers("sqlite3", "aiosqlite", "SQLAlchemy Session, sqlite3", "Django, sqlite3", "SQLAlchemy Session, psycopg")
def test_a_rollback_that_the_library_does_not_see_fails_the_attempt(work: Work, driver: tuple[str, str]) -> None:
    async def task() -> None:
        await work.order(1)
        with suppress(Exception):
            on_sqlite = "insert or rollback into orders (rowid, number) select rowid, number from orders"
            await (await work.own()).run(on_sqlite if driver[0] == "sqlite" else "rollback")
        await work.order(2)

    assert ("before its task or step returned" in work.run(task).reason, work.found()[1]) == (True, [])


@on_drivers("SQLAlchemy Session, sqlite3", "Django, sqlite3", "asyncpg")
@pytest.mark.parametrize("elsewhere", [True])
def test_an_error_after_the_commit_loses_no_jobs(work: Work, driver: tuple[str, str]) -> None:
    async def pay() -> None:
        if "Django" in driver[1]:
            (await work.own()).connection.on_commit(lambda: fail(OSError("the cache is down")))
        await work.order(1)

    work.after_commit = lambda: fail(OSError("the pool is closed"))
    assert (str(work.run(pay).status), work.found()) == ("succeeded", ([1], [1]))


@on_drivers("sqlite3")
@pytest.mark.parametrize("elsewhere", [True])
def test_followers_are_stored_after_the_commit_and_a_refused_one_is_reported(work: Work) -> None:
    seven = work.app.task(name="seven", keep_result=True)(lambda: 7).using(key="taken")
    double = work.app.task(name="double", keep_result=True)(lambda number: 2 * number)
    seven.using(queue="later").enqueue()

    async def task() -> None:
        await work.own()
        double.using(after=str(uuid4())).enqueue(0)
        double.enqueue(seven.enqueue().output)
        await work.order(1)

    job = work.run(task, max_attempts=3)
    work.app.drain(["later", "default"])
    assert ("has committed, but the store refused" in job.reason, job.attempt, work.found()) == (True, 1, ([1], [1]))
    assert [each.result() for each in work.app.jobs(task=double)] == [14]


def test_a_function_that_commits_after_an_error_fails_the_job(sqlite_shop: Shop) -> None:
    @sqlite_shop.app.transaction
    def db():
        with an_engine(sqlite_shop.url) as engine, Session(engine) as session:
            try:
                yield session
            finally:
                session.commit()

    job = sqlite_shop.app.task(name="work", retry="0s")(lambda: (db.get(), fail(Undone()))).enqueue()
    sqlite_shop.app.drain()
    assert ("not in `finally`" in job.refresh().reason, job.attempt) == (True, 1)


@on_drivers("SQLAlchemy Session, sqlite3")
def test_callbacks_around_the_commit_may_ask_for_the_transaction(work: Work, caplog) -> None:
    async def task() -> None:
        session = work.db.get()
        event.listen(session, "before_commit", lambda _: seen.append(work.db.get() is session), once=True)
        work.after_commit = work.db.get

    seen: list[bool] = []
    assert (str(work.run(task).status), seen) == ("succeeded", [True])
    assert "needs a transaction of its own" in caplog.text


@on_drivers("aiosqlite")
def test_a_job_that_has_the_write_lock_times_out_while_the_worker_waits_for_it(work: Work) -> None:
    locked = threading.Event()

    async def hang() -> None:
        await work.own()
        locked.set()
        await asyncio.sleep(600)

    work.app.task(name="other")(lambda: locked.wait(PATIENCE)).enqueue()
    job = work.enqueue(hang, timeout=0.5)
    with working(work.app):
        assert "timed out" in job.wait(20).reason  # the store gives up on the lock after 30 s


@on_drivers("Django, sqlite3")
def test_an_async_task_is_refused_djangos_transaction(work: Work) -> None:
    async def task() -> None:
        await asyncio.to_thread(work.db.get)

    job = work.app.task(name="work", max_attempts=1)(task).enqueue()
    work.app.drain()
    assert "not async" in job.refresh().reason


@FEW
@ELSEWHERE
@pytest.mark.slow(unless="^sqlite3|joined.*asyncpg")
def test_a_cancellation_of_another_job_joins_the_transaction(work: Work) -> None:
    other = work.receipt.enqueue(9)
    seen = []

    async def task() -> None:
        await work.order(1)
        seen.append(await work.call(other, "cancel"))
        if current_job().attempt == 1:
            raise Undone

    assert (str(work.run(task, max_attempts=2).status), seen) == ("succeeded", ["cancelled"] * 2)
    assert str(other.refresh().status) == "cancelled"


@on_drivers("SQLAlchemy Session, sqlite3", "Django, sqlite3")
@ELSEWHERE
def test_a_savepoint_discards_its_jobs(work: Work) -> None:
    async def task() -> None:
        own = await work.own()
        async with own.savepoint():
            await work.order(1)
        with suppress(Undone):
            async with own.savepoint():
                async with own.savepoint():
                    await work.order(2)
                raise Undone

    assert (str(work.run(task).status), work.found()) == ("succeeded", ([1], [1]))


@TWO
@ELSEWHERE
def test_messages_signals_and_schedules_join_the_transaction(work: Work) -> None:
    app = work.app
    cart = work.app.named("cart").using(queue="carts")
    waiting = cart.using(key="open").post("item", 0)

    async def task() -> None:
        own = await work.own()
        attempt = current_job().attempt
        assert await work.call(waiting, "signal", "paid", attempt)
        assert await work.call(waiting, "post", "item", attempt, connection=own.connection)
        assert await work.call(cart.using(key="open"), "post", "item", attempt)
        if attempt == 1:
            await work.call(cart.using(key="new"), "post", "item", attempt)
            await work.call(cart, "save_schedule", "1h")
            raise Undone

    assert str(work.run(task, max_attempts=2).status) == "succeeded"
    assert (app.jobs(queue="carts"), app.schedules()) == ([waiting], [])

    @app.task(name="cart", keep_result=True)
    def read() -> list[int]:
        return [current_job().receive("paid"), *(current_job().receive_next("item") for _ in range(3))]

    app.drain(["carts"])
    assert waiting.result() == [2, 0, 2, 2]


@on_drivers("psycopg", "Django, sqlite3", "asyncpg", "SQLAlchemy AsyncSession, aiosqlite")
def test_other_threads_and_asyncio_tasks_join_the_transaction(work: Work) -> None:
    async def task() -> None:
        attempt = current_job().attempt
        if work.blocking:
            await work.own()
            with ThreadPoolExecutor() as pool:
                pool.submit(copy_context().run, work.receipt.enqueue, attempt).result()
        else:
            await asyncio.gather(work.own(), work.own())  # it opens in another asyncio task
            await asyncio.gather(asyncio.to_thread(work.receipt.enqueue, attempt), work.receipt.aenqueue(attempt))
        if attempt == 1:
            raise Undone

    work.run(task, max_attempts=2)
    assert work.found() == ([], [2] if work.blocking else [2, 2])


@on_drivers("aiosqlite")
@ELSEWHERE
def test_a_branch_that_outlives_a_rollback_sends_nothing(work: Work) -> None:
    refused = threading.Event()
    failed = asyncio.Event()
    branches = []

    @work.app.around
    async def alert(job):
        try:
            yield
        finally:
            await work.receipt.aenqueue(9)
            failed.set()
            await branches[0]

    async def late() -> None:
        await failed.wait()
        with pytest.raises(ResourceError, match="has ended"):
            await work.receipt.aenqueue(1)
        refused.set()

    async def task() -> None:
        await work.own()
        branches.append(asyncio.create_task(late()))
        raise Undone

    work.run(task)
    assert (refused.is_set(), work.found()) == (True, ([], [9]))


@TWO
@ELSEWHERE
def test_waiting_for_an_uncommitted_job_raises(work: Work) -> None:
    async def task() -> None:
        job = await (await work.own()).enqueue(work.receipt, 1)
        with pytest.raises(JobNotFound, match="not committed yet"):
            job.wait(PATIENCE) if work.blocking else await job.await_(PATIENCE)

    assert str(work.run(task).status) == "succeeded"


@on_drivers("sqlite3", "aiosqlite")
def test_waiting_with_the_write_lock_raises(work: Work) -> None:
    earlier = work.receipt.enqueue(1)

    async def task() -> None:
        await work.own()
        earlier.wait(PATIENCE) if work.blocking else await earlier.await_(PATIENCE)

    assert "has the SQLite file's write lock" in work.run(task).reason


@on_drivers("sqlite3")
@pytest.mark.parametrize("what", ["step", "inner step", "sleep", "continue_as_new", "together"])
def test_work_that_cannot_commit_together_fails_at_once(work: Work, what: str) -> None:
    async def both() -> None:
        await work.order(1)
        job = current_job()
        job.sleep("a", 0) if what == "sleep" else job.continue_as_new() if "new" in what else job.step("a", fail, Undone())

    async def task() -> None:
        with suppress(Exception), work.app.together() if what == "together" else nullcontext():
            await (work.step("outer", both) if what in ("inner step", "together") else both())

    job = work.run(task, max_attempts=5)
    assert ("call it with step()" if what == "together" else "into a step") in job.reason
    assert (str(job.status), job.attempt, work.found()) == ("failed", 1, ([], []))


@on_drivers("sqlite3")
def test_a_rehearsal_reports_a_transaction_around_steps(work: Work) -> None:
    reads_first = False

    async def task() -> None:
        if reads_first:
            await work.own()
        await work.step("pay", lambda: work.order(1))
        current_job().receive("approval")

    work.run(task)
    assert [str(each.verdict) for each in rehearse(work.app, "work")] == ["ok"]
    reads_first = True
    [found] = rehearse(work.app, "work")
    assert (str(found.verdict), "into a step" in found.reason, work.found()) == ("fails", True, ([1], [1]))


@pytest.mark.parametrize("kind", ["sqlite", "postgres"])
def test_concurrent_steps_share_one_connection(kind: str, request: pytest.FixtureRequest) -> None:
    shop = request.getfixturevalue(f"{kind}_shop")
    app = shop.app

    @app.resource
    async def engine():
        driver = "aiosqlite" if kind == "sqlite" else "asyncpg"
        async with an_async_engine(shop.url, driver, pool_size=1, max_overflow=0) as made:
            yield made

    @app.transaction
    async def db():
        async with AsyncSession(engine.get()) as session, session.begin():
            yield session

    async def pay(number: int) -> int:
        await (await db.aget()).execute(text(shop.order(number)))
        await current_job().aemit("paid", number)
        await asyncio.sleep(0)
        return number

    @app.task(keep_result=True, retry="0s", strict_steps=True)
    async def fan_out() -> list[int]:
        job = current_job()
        steps = [job.astep(f"pay {n}", pay, n) for n in range(6)] + [job.astep("plain", asyncio.sleep, 0, -1)]
        order = [await step for step in asyncio.as_completed(steps)]
        assert await job.astep("order", lambda: order) == order
        return sorted(order) if job.attempt > 1 else fail(Undone())

    job = fan_out.enqueue()
    app.drain()
    assert (job.result(), rows(shop), len(job.attempts())) == (list(range(-1, 6)), list(range(6)), 1)
    assert sorted(value for _, value in job.stream("paid")) == list(range(6))


def test_jobs_that_read_first_take_turns_on_sqlite(sqlite_shop: Shop) -> None:
    app = sqlite_shop.app

    @app.transaction
    def db():
        with closing(sqlite3.connect(path_of(app.url), timeout=PATIENCE)) as connection, connection:
            yield connection

    @app.task(max_attempts=1)
    async def count() -> None:
        [(seen,)] = (await db.aget()).execute("select count(*) from orders")
        await asyncio.sleep(0.001)
        db.get().execute(sqlite_shop.order(seen))

    jobs = count.enqueue_many([()] * 20)
    with working(app):
        assert {str(job.wait(PATIENCE).status) for job in jobs} == {"succeeded"}
    assert rows(sqlite_shop) == list(range(20))


@TWO
@ELSEWHERE
def test_a_failed_item_rolls_its_call_back(work: Work) -> None:
    calls = []

    async def record(numbers: list[int]) -> list[Any]:
        calls.append(numbers)
        return [ValueError() if await work.order(number) == 2 else -number for number in numbers]

    def blocking(numbers: list[int]) -> list[Any]:
        return driven(record(numbers), True)

    batch = work.app.batch(size=3, wait=0, max_attempts=1, keep_result=True)(blocking if work.blocking else record)
    one, two, three = batch.enqueue_many([(1,), (2,), (3,)])
    work.after_commit = lambda: work.app is work.shop.app and fail(OSError())  # which shows that each item has its record
    with working(work.app, queues=["default"]):
        assert [str(job.wait(PATIENCE).status) for job in (one, two, three)] == ["succeeded", "failed", "succeeded"]
    assert (one.result(), three.result(), three.attempt, work.found()) == (-1, -3, 1, ([1, 3], [1, 3]))
    assert calls[0] == [1, 2, 3]


@pytest.mark.slow
def test_an_isolated_batch_commits_only_its_successful_items(sqlite_shop: Shop) -> None:
    with fresh_store(declared_tasks.app, sqlite_shop.url) as app:
        jobs = declared_tasks.record.enqueue_many([(1,), (2,), (3,)])
        events = app.drain()
        assert sorted(str(event.kind) for event in events[3:]) == ["succeeded"] * 2
        assert (jobs[0].result(), jobs[2].result(), rows(sqlite_shop)) == (-1, -3, [1, 3])


@TWO
def test_eager_jobs_run_after_the_commit(shop: Shop, driver: tuple[str, str]) -> None:
    with Rota(eager=True) as app:
        work = Work(shop, driver, app)
        seen = []
        app.task(name="send_receipt")(lambda number: seen.append(rows(shop)))

        async def pay() -> None:
            with suppress(Undone):
                await work.step("declined", declined)
            await work.order(1)

        async def declined() -> None:
            await work.order(2)
            raise Undone

        assert (str(work.enqueue(pay).status), seen) == ("succeeded", [[1]])


@pytest.mark.parametrize("kind", ["sqlite", "postgres"])
@pytest.mark.parametrize("commits", [True, False])
def test_a_tests_rollback_undoes_the_writes_of_the_jobs_that_it_drained(
    kind: str, commits: bool, request: pytest.FixtureRequest
) -> None:
    shop = request.getfixturevalue(f"{kind}_shop")
    options = dict(shop.app._core.lazy_store.options)
    with fresh_store(Rota(), shop.url, **options) as app, an_engine(shop.url) as engine, engine.connect() as connection:

        @app.transaction
        def db():
            with Session(connection, join_transaction_mode="create_savepoint") as session:
                yield session
                if commits:
                    session.commit()

        @app.task(max_attempts=1)
        def pay() -> None:
            current_job().step("pay", lambda: db.get().execute(text(shop.order(1))).rowcount)
            db.get().execute(text(shop.order(2)))

        job = pay.enqueue()  # committed, so only the transaction shows where the test works
        connection.exec_driver_sql("begin") if kind == "sqlite" else connection.begin()
        app.drain()
        found = connection.scalars(text("select number from orders")).all()
        assert (str(job.refresh().status), found) == (("succeeded", [1, 2]) if commits else ("failed", []))
        connection.rollback()
    assert rows(shop) == []


@on_drivers("sqlite3")
@pytest.mark.parametrize("elsewhere", [True])
def test_jobs_wait_for_a_store_that_is_unavailable_after_the_commit(work: Work, monkeypatch: pytest.MonkeyPatch) -> None:
    insert = work.app.store.insert
    outages = [StoreUnavailable("down")]

    async def pay() -> None:
        await work.order(1)
        monkeypatch.setattr(work.app.store, "insert", lambda *args: fail(outages.pop()) if outages else insert(*args))

    assert (str(work.run(pay).status), work.found()) == ("succeeded", ([1], [1]))
    assert outages == []


@on_drivers("sqlite3")
def test_hooks_have_transactions_of_their_own(work: Work) -> None:
    @work.app.on_failure
    def alert(job, failure):
        driven(work.order(9), True)

    async def pay() -> None:
        await work.order(1)
        raise Undone

    work.run(pay)
    assert work.found() == ([9], [9])


@on_drivers("sqlite3")
def test_finish_within_keeps_its_result(work: Work) -> None:
    async def pay() -> int:
        await work.order(1)
        current_job().finish_within(work.db.get(), result=7)
        return 8

    assert (work.run(pay).result(), work.found()) == (7, ([1], [1]))


@on_drivers("sqlite3")
def test_a_second_connection_or_store_cannot_join_the_jobs_transaction(work: Work) -> None:
    @work.app.transaction
    def other():
        with closing(sqlite3.connect(":memory:")) as connection:
            yield connection

    async def pay() -> None:
        await work.order(1)
        with pytest.raises(ResourceError, match="could not commit together"):
            other.get()
        with Rota("memory://") as second, pytest.raises(Exception, match="send it from a later step"):
            second.send("audit")

    assert str(work.run(pay).status) == "succeeded"


def test_a_connection_that_two_jobs_share_is_refused(postgres_shop: Shop) -> None:
    app = postgres_shop.app
    both = threading.Barrier(2, timeout=PATIENCE)
    with closing(psycopg.connect(postgres_shop.url)) as shared:

        @app.transaction
        def db():
            yield shared
            shared.commit()

        @app.task(max_attempts=1)
        def pay() -> None:
            try:
                db.get()
            finally:
                both.wait()

        jobs = pay.enqueue_many([(), ()])
        with working(app):
            assert sum("another job or step is using" in (job.wait(PATIENCE).reason or "") for job in jobs) == 1


def test_an_unknown_driver_commits_before_the_jobs_are_stored(sqlite_shop: Shop, caplog) -> None:
    app, seen = sqlite_shop.app, []

    @app.transaction
    def db():
        yield "a unit of work"
        seen.append(len(app.jobs(task="send_receipt")))

    app.task(name="pay")(lambda: db.get() and sqlite_shop.send_receipt.enqueue(1)).enqueue()
    assert (len(app.drain()), seen) == (2, [0])
    assert "yields an unsupported str, so its writes happen at least once" in caplog.text


@pytest.mark.parametrize("what", ["a step", "an enqueue", "a failed item", None])
def test_a_per_job_resource_names_the_transaction(sqlite_shop: Shop, what: str | None, caplog) -> None:
    app = sqlite_shop.app

    @app.resource(per="job")
    def db():
        with an_engine(sqlite_shop.elsewhere) as engine, Session(engine) as session, session.begin():
            yield session

    def work(numbers: list[int]) -> list[Any] | None:
        current_job().step("s", lambda: db.get() is None) if what == "a step" else db.get()
        if what == "an enqueue":
            sqlite_shop.send_receipt.enqueue(1)
        return [ValueError()] if what == "a failed item" else None

    declare = app.task(max_attempts=1) if what == "a step" else app.batch(size=1, wait=0, max_attempts=1)
    declare(work).enqueue_many([([1] if what == "a step" else 1,)] * 2)
    app.drain()
    assert [what in each for each in caplog.messages if "@app.transaction" in each] == [True] * (what is not None)


@on_drivers("sqlite3")
def test_jobs_finished_in_a_transaction_count_towards_the_prefetch_and_the_workers_total(
    work: Work, monkeypatch: pytest.MonkeyPatch
) -> None:
    estimated, total = [], []
    work.enqueue(lambda: work.order(1))
    work.app.named("work").enqueue()
    worker = Worker(work.app, queues=["default"], burst=True, concurrency=1)
    monkeypatch.setattr(Prefetch, "after", lambda self, ended, _: estimated.append(ended) or self)
    monkeypatch.setattr(worker.liveness, "ended", total.append)
    worker.run()
    assert sum(estimated) == sum(total) == 2


def test_the_success_is_one_statement_without_an_array(postgres_shop: Shop) -> None:
    app = postgres_shop.app
    with psycopg.connect(postgres_shop.url, autocommit=True, prepare_threshold=0) as connection:

        @app.transaction
        def db():
            with connection.transaction():
                yield connection

        @app.task
        def pay() -> None:
            db.get()

        pay.enqueue()
        app.drain()
        sent = [statement for (statement,) in connection.execute("select statement from pg_prepared_statements")]
    [success] = [statement for statement in sent if "rota_history" in statement or "'jit'" in statement]
    assert "uuid[]" not in success
