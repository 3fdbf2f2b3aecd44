"""A saved step keeps what it wrote in the transaction of a per-job resource or of a `wrap_jobs` context."""

from __future__ import annotations

import asyncio
import sqlite3
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager, closing, contextmanager, nullcontext, suppress
from contextvars import ContextVar
from datetime import UTC, datetime, timedelta
from functools import partial
from types import SimpleNamespace

import asyncpg
import psycopg
import pytest
from flask import Flask
from sqlalchemy import NullPool, create_engine, select, text
from sqlalchemy.exc import IntegrityError
from sqlalchemy.ext.asyncio import async_sessionmaker, create_async_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column, sessionmaker

from rota import Rota, current_job
from rota.admin.steps.waits import marks_of
from rota.testing import rehearse
from support.patience import PATIENCE
from support.stores import kinds, ready_database
from support.workers import eventually


class Base(DeclarativeBase):
    pass


class Event(Base):
    __tablename__ = "events"
    id: Mapped[int] = mapped_column(primary_key=True)
    name: Mapped[str]


class Shop:
    """An app with a sync and an async session for each job."""

    def __init__(self, app: Rota, url: str) -> None:
        self.app, self.calls = app, []
        url = url.replace("postgresql:", "postgresql+psycopg:")
        self.engine = create_engine(url, poolclass=NullPool)
        Base.metadata.create_all(self.engine)
        self.sessions = sessionmaker(self.engine)
        async_engine = create_async_engine(url.replace("sqlite:", "sqlite+aiosqlite:"), poolclass=NullPool)
        self.db = app.resource(self.sessions.begin, per="job")
        self.adb = app.resource(async_sessionmaker(async_engine).begin, per="job")

    def write(self, name: str) -> None:
        self.calls.append(name)
        self.db.get().add(Event(name=name))

    async def awrite(self, name: str) -> None:
        self.calls.append(name)
        (await self.adb.aget()).add(Event(name=name))

    def run(self, function, **options):
        """Run a job through its retries and sleeps, and return its status, the rows and its warnings."""
        self.job = job = self.app.task(name="t", **{"retry": 0, "max_attempts": 2} | options)(function).enqueue()
        self.app.drain()
        self.app.drain(now=datetime.now(UTC) + timedelta(days=2))
        with self.sessions() as session:
            rows = sorted(session.scalars(select(Event.name)))
        return job.refresh().status, rows, marks_of(self.app.store, job.row).warnings


@pytest.fixture(params=kinds("sqlite", "postgres"))
def shop(request, tmp_path):
    """The store is in the shop's database."""
    with ready_database(request.param, request, tmp_path) as url, Rota(url) as app:
        app.migrate()
        yield Shop(app, url)


@pytest.fixture
def apart(tmp_path, jobs_db):
    with Rota(f"sqlite:///{jobs_db}") as app:
        yield Shop(app, f"sqlite:///{tmp_path}/shop.db")


def fail_once() -> None:
    if current_job().attempt == 1:
        raise ConnectionError


def interrupt(how: str) -> None:
    current_job().sleep("pause", "1d") if how == "wait" else fail_once()


each_way = pytest.mark.parametrize("how", ["wait", "error"])
pytestmark = pytest.mark.all_stores


@each_way
@pytest.mark.slow(unless="error")
def test_a_resource_that_a_step_opens_commits_with_that_step(apart, how):
    def order() -> None:
        current_job().step("reserve", apart.write, "reserved")
        interrupt(how)
        apart.write("shipped")

    assert apart.run(order) == ("succeeded", ["reserved", "shipped"], [])
    assert apart.calls == ["reserved", "shipped"]


def test_concurrent_steps_have_a_session_each(shop):
    async def order() -> None:
        await asyncio.gather(*(current_job().astep(name, shop.awrite, name) for name in "ab"))
        fail_once()

    assert shop.run(order) == ("succeeded", ["a", "b"], [])
    assert len(shop.calls) == 2


def test_a_step_whose_commit_fails_is_not_saved(apart):
    status, rows, _ = apart.run(lambda: current_job().step("reserve", apart.write, None))
    assert (status, rows, apart.job.steps(), len(apart.calls)) == ("failed", [], [], 2)
    assert "NOT NULL" in apart.job.reason


@each_way
@pytest.mark.parametrize("reach", ["get", "argument", "closure", "partial", "row"])
@pytest.mark.slow(unless="closure-error|(partial|row)-wait")
@pytest.mark.full(unless="sqlite|get")
def test_a_step_that_uses_the_jobs_session_is_saved_in_its_transaction(shop, how, reach):
    with shop.sessions.begin() as session:
        session.add(Event(id=100, name="new"))

    def order() -> None:
        job, session = current_job(), shop.db.get()
        row = session.get(Event, 100)
        rename = text("update events set name = 'paid'")
        calls = {
            "get": (lambda: shop.db.get().execute(rename) and None,),
            "argument": (lambda own: own.execute(rename) and None, session),
            "closure": (lambda: session.execute(rename) and None,),
            "partial": (partial(lambda own: own.execute(rename) and None, session),),
            "row": (lambda row: setattr(row, "name", "paid"), row),
        }
        job.step("pay", *calls[reach])
        interrupt(how)

    assert shop.run(order, strict_steps=True) == ("succeeded", ["paid"], [])


@each_way
def test_so_is_an_async_one(shop, how):
    async def order() -> None:
        job = current_job()
        await shop.adb.aget()
        await job.astep("reserve", shop.awrite, "reserved")
        await job.asleep("pause", "1d") if how == "wait" else fail_once()
        await shop.awrite("shipped")

    assert shop.run(order) == ("succeeded", ["reserved", "shipped"], [])


def test_a_later_step_is_rolled_back_too_so_that_the_order_holds_and_gets_a_warning(shop):
    def order() -> None:
        job = current_job()
        job.step_within(shop.db.get(), "reserve", shop.write, "reserved")
        job.step("charge", lambda: None)
        fail_once()

    status, rows, [warning] = shop.run(order, strict_steps=True)
    assert (status, rows) == ("succeeded", ["reserved"])
    assert "the step 'charge' had to be saved in the open transaction" in warning


def test_a_wait_is_not_saved_before_the_steps_that_precede_it_have_committed(shop):
    def order() -> None:
        job, session = current_job(), shop.db.get()
        job.step("reserve", shop.write, "reserved")
        if job.attempt == 1 and len(shop.calls) == 1:
            session.add(Event(name=None))  # the commit fails
        interrupt("wait")

    assert shop.run(order, strict_steps=True) == ("succeeded", ["reserved"], [])


def test_a_step_beside_a_session_that_has_only_read_is_saved_at_once(shop):
    charged = []

    def order() -> None:
        shop.db.get().get(Event, 1)
        current_job().step("charge", charged.append, 1)
        current_job().step("count", lambda: len(shop.db.get().scalars(select(Event)).all()))
        fail_once()

    assert (shop.run(order), charged) == (("succeeded", [], []), [1])


def test_a_step_that_does_not_use_the_session_is_not_repeated_for_its_rollback(shop):
    charged = []

    def order() -> None:
        shop.write("order")
        current_job().step("charge", charged.append, 1)
        fail_once()

    assert (shop.run(order)[:2], charged) == (("succeeded", ["order"]), [1])


@pytest.mark.parametrize("can_commit", [False, True])
def test_a_value_of_another_library_gets_a_warning_if_it_can_commit(apart, can_commit):
    @apart.app.resource(per="job")
    def unit():
        yield SimpleNamespace(**{"commit": print} if can_commit else {})

    assert len(apart.run(lambda: current_job().step("use", lambda own: None, unit.get()))[2]) == can_commit


@pytest.mark.slow
def test_a_session_that_never_commits_cannot_keep_a_job_from_waiting_for_ever(shop_db):
    with Rota(url := f"sqlite:///{shop_db}") as app:
        shop = Shop(app, url)
        shop.db = app.resource(lambda: shop.sessions(), per="job")

        def order() -> None:
            shop.db.get()
            current_job().step("reserve", shop.write, "reserved")
            interrupt("wait")

        assert shop.run(order)[:2] == ("failed", [])
        assert "closed without a commit" in shop.job.reason


def test_with_the_store_elsewhere_the_job_gets_a_warning_before_the_harm(apart, caplog):
    def order() -> None:
        apart.db.get()
        current_job().step("reserve", apart.write, "reserved")
        current_job().step("pack", apart.write, "packed")
        interrupt("wait")

    status, rows, [warning] = apart.run(order)
    assert (status, rows) == ("succeeded", ["packed", "reserved"])
    assert "the step 'reserve'" in warning
    assert "step_within" in warning
    assert warning in caplog.text


def test_a_step_that_commits_by_itself_gets_none(apart):
    db = apart.app.resource(lambda: apart.sessions(), per="job")

    def reserve(session) -> None:
        session.add(Event(name="reserved"))
        session.commit()

    assert apart.run(lambda: current_job().step("reserve", reserve, db.get()) or fail_once()) == ("succeeded", ["reserved"], [])


@pytest.mark.parametrize("fails", [False, True])
@pytest.mark.slow(unless="True")
def test_a_step_that_may_have_written_unseen_gets_one_at_the_rollback(apart, fails):
    def order() -> None:
        apart.db.get().add(row := Event(name="new"))
        current_job().step("pay", lambda row: setattr(row, "name", "paid"), row)
        if fails:
            fail_once()

    assert ["these steps were saved: 'pay'" in each for each in apart.run(order)[2]] == [True] * fails


def test_a_commit_that_fails_at_a_wait_fails_the_attempt(apart):
    status, _, _ = apart.run(lambda: apart.write(None) or interrupt("wait"), max_attempts=1)
    assert (status, apart.calls) == ("failed", [None])


def test_continuing_as_new_commits(apart):
    def count(left: int = 1) -> None:
        apart.write(str(left))
        if left:
            current_job().continue_as_new(left - 1)

    assert apart.run(count) == ("succeeded", ["0", "1"], [])


def test_a_write_outside_steps_before_a_wait_gets_a_warning(apart):
    status, _, [warning] = apart.run(lambda: apart.write("twice") or interrupt("wait"))
    assert status == "succeeded"
    assert "has writes of no finished step" in warning


@pytest.mark.parametrize("in_step", [False, True])
@pytest.mark.parametrize("savepoint", [False, True])
@pytest.mark.slow(unless="False-True|True-False")
def test_a_caught_error_that_has_aborted_the_transaction_fails_the_attempt(shop, in_step, savepoint):
    def write() -> None:
        session = shop.db.get()
        session.add(Event(name="first"))
        session.flush()
        with suppress(IntegrityError), session.begin_nested() if savepoint else nullcontext():
            session.add(Event(name=None))
            session.flush()

    outcome = shop.run((lambda: current_job().step("write", write)) if in_step else write)
    assert outcome == (("succeeded", ["first"], []) if savepoint else ("failed", [], []))
    assert savepoint or "begin_nested" in shop.job.reason


@pytest.mark.slow
@pytest.mark.parametrize("driver", ["sqlalchemy", "psycopg", "async psycopg", "asyncpg"])
def test_so_does_a_failed_statement_on_postgres(request, tmp_path, driver):
    @asynccontextmanager
    async def connected():
        if driver == "asyncpg":
            connection = await asyncpg.connect(url)
            try:
                async with connection.transaction():
                    yield connection
            finally:
                await connection.close()
        elif driver == "psycopg":
            with psycopg.connect(url) as connection:
                yield connection
        else:
            async with await psycopg.AsyncConnection.connect(url) as connection:
                yield connection

    async def divide(by: int) -> None:
        connection, query = await db.aget(), f"select 1 / {by}"
        with suppress(Exception):
            await connection.execute(text(query) if driver == "sqlalchemy" else query)

    with ready_database("postgres", request, tmp_path) as url, Rota("memory://") as app:
        db = Shop(app, url).adb if driver == "sqlalchemy" else app.resource(connected, per="job")
        jobs = app.task(max_attempts=1)(divide).enqueue_many([(1,), (0,)])
        app.drain()
        assert [job.refresh().status for job in jobs] == ["succeeded", "failed"]


@pytest.mark.parametrize("commits", [False, True])
def test_a_session_that_the_task_closes_without_a_commit_fails_the_attempt(apart, commits):
    def write() -> None:
        with apart.db.get() as session:
            session.add(Event(name="new"))
            if commits:
                session.commit()

    assert apart.run(write)[:2] == (("succeeded", ["new"]) if commits else ("failed", []))


def test_a_step_in_a_thread_without_the_jobs_context_has_its_own(apart):
    def order() -> None:
        with ThreadPoolExecutor(1) as pool:
            pool.submit(current_job().step, "reserve", apart.write, "reserved").result()

    assert apart.run(order) == ("succeeded", ["reserved"], [])


def test_a_step_that_returns_after_its_timeout_commits_nothing(apart, start_timeout):
    go, ended = threading.Event(), threading.Event()

    @apart.app.task(timeout=0.05, max_attempts=1)
    def order() -> None:
        try:
            current_job().step("reserve", lambda: apart.write("late") or (start_timeout() and go.wait(PATIENCE)))
        finally:
            ended.set()

    with apart.app.beside():
        assert order.enqueue().wait(PATIENCE).status == "failed"
        go.set()
        eventually(ended.is_set)
    assert apart.run(lambda: None)[1] == []


def test_finish_within_and_an_enqueue_commit_with_the_session(shop):
    confirm = shop.app.task(name="confirm")(lambda: shop.write("confirmed"))

    def order() -> None:
        shop.write(None if current_job().attempt == 1 else "paid")
        confirm.using(connection=shop.db.get()).enqueue()
        current_job().finish_within(shop.db.get())

    assert shop.run(order) == ("succeeded", ["confirmed", "paid"], [])


def test_a_rehearsal_commits_nothing(apart):
    @apart.app.task
    def order() -> None:
        apart.write("outside")
        interrupt("wait")

    order.enqueue()
    apart.app.drain()
    assert [each.verdict for each in rehearse(apart.app)] == ["ok"]
    assert (len(apart.calls), apart.run(lambda: None)[1].count("outside")) == (2, 2)  # those of the two real runs


@pytest.fixture
def wrapped(apart, tmp_path):
    """`wrap_jobs` has the transaction in which the shop writes."""
    current = ContextVar("connection")

    @contextmanager
    def transaction():
        with closing(sqlite3.connect(tmp_path / "shop.db")) as connection, connection:
            current.set(connection)
            yield

    apart.app.wrap_jobs(transaction)
    apart.write = lambda name: current.get().execute("insert into events (name) values (?)", (name,)) and None
    return apart


def test_a_wait_after_a_step_commits_the_context(wrapped, caplog):
    def order() -> None:
        current_job().step("reserve", wrapped.write, "reserved")
        current_job().step("pack", wrapped.write, "packed")
        interrupt("wait")

    assert wrapped.run(order) == ("succeeded", ["packed", "reserved"], [])
    assert caplog.text.count("@app.transaction") == 1  # a crash would still lose them


def test_a_wait_without_a_new_step_rolls_back_what_the_next_run_repeats(wrapped):
    assert wrapped.run(lambda: wrapped.write("once") or interrupt("wait")) == ("succeeded", ["once"], [])


def test_an_error_after_a_step_in_a_context_gets_a_warning(wrapped):
    _, _, [warning] = wrapped.run(lambda: current_job().step("reserve", wrapped.write, "reserved") or fail_once())
    assert "a context of wrap_jobs closed with an error after these steps were saved: 'reserve'" in warning


def test_a_context_that_fails_at_a_wait_fails_the_attempt(apart):
    @contextmanager
    def transaction():
        yield
        raise OSError("cannot commit")

    apart.app.wrap_jobs(transaction)
    status, _, warnings = apart.run(lambda: current_job().step("s", lambda: None) or interrupt("wait"), max_attempts=1)
    assert (status, apart.job.reason, apart.job.attempt, len(warnings)) == ("failed", "cannot commit", 1, 1)


def test_the_application_context_of_flask_is_no_transaction(apart, caplog):
    apart.app.wrap_jobs(Flask("shop").app_context)
    assert apart.run(lambda: current_job().step("s", lambda: None) or fail_once()) == ("succeeded", [], [])
    assert "step_within" not in caplog.text


def _flaky(shop, failures):
    """Return a function that writes a row, and then fails in its first calls."""

    def write() -> None:
        shop.write("ship")
        shop.db.get().flush()
        if shop.calls.count("ship") <= failures:
            raise ConnectionError

    return write


@pytest.mark.parametrize("opened", ["by the step", "before", "within"])
@pytest.mark.parametrize(("failures", "status", "rows"), [(2, "succeeded", ["pay", "ship"]), (3, "failed", [])])
@pytest.mark.slow(unless="2.*before|3.*within")
@pytest.mark.full(unless="sqlite|2.*before|3.*within")
def test_a_failed_attempt_of_a_step_leaves_no_writes(shop, opened, failures, status, rows):
    def flow():
        job = current_job()
        session = None if opened == "by the step" else shop.db.get()
        retrying = job.using(max_attempts=3, retry=[0, 60])
        step = partial(retrying.step_within, session) if opened == "within" else retrying.step
        step("ship", _flaky(shop, failures))
        job.step("pay", shop.write, "pay")

    assert (*shop.run(flow, max_attempts=1), shop.calls.count("ship")) == (status, rows, [], 3)


@pytest.mark.parametrize("is_open", [False, True])
def test_a_failed_attempt_of_an_async_step_leaves_no_writes(shop, is_open):
    async def ship() -> None:
        await shop.awrite("ship")
        await (await shop.adb.aget()).flush()
        if len(shop.calls) == 1:
            raise TimeoutError

    async def flow():
        if is_open:
            await shop.adb.aget()
        await current_job().using(retry=60, timeout=PATIENCE).astep("ship", ship)

    assert shop.run(flow, max_attempts=1) == ("succeeded", ["ship"], [])
