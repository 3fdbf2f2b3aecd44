"""No step is saved while a per-job resource or a `wrap_jobs` context could still roll back its writes."""

from __future__ import annotations

import asyncio
import sqlite3
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager, closing, contextmanager, nullcontext, suppress
from contextvars import ContextVar
from datetime import UTC, datetime, timedelta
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
def separate_shop(tmp_path, jobs_db):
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
def test_a_resource_that_a_step_opens_commits_with_that_step(separate_shop, how):
    def order() -> None:
        current_job().step("reserve", separate_shop.write, "reserved")
        interrupt(how)
        separate_shop.write("shipped")

    assert separate_shop.run(order) == ("succeeded", ["reserved", "shipped"], [])
    assert separate_shop.calls == ["reserved", "shipped"]


def test_concurrent_steps_have_a_session_each(shop):
    async def order() -> None:
        await asyncio.gather(*(current_job().astep(name, shop.awrite, name) for name in "ab"))
        fail_once()

    assert shop.run(order) == ("succeeded", ["a", "b"], [])
    assert len(shop.calls) == 2


def test_a_step_whose_commit_fails_is_not_saved(separate_shop):
    status, rows, _ = separate_shop.run(lambda: current_job().step("reserve", separate_shop.write, None))
    assert (status, rows, separate_shop.job.steps(), len(separate_shop.calls)) == ("failed", [], [], 2)
    assert "NOT NULL" in separate_shop.job.reason


@pytest.mark.parametrize("rolls_back", [True, False])
def test_no_step_begins_while_a_resource_is_open_that_may_roll_back(separate_shop, rolls_back):
    scratch = separate_shop.app.resource(lambda: nullcontext(), per="job", rolls_back=rolls_back)
    status, rows, _ = separate_shop.run(lambda: scratch.get() or current_job().step("reserve", separate_shop.write, "reserved"))
    assert (status, rows) == (("failed", []) if rolls_back else ("succeeded", ["reserved"]))
    assert not rolls_back or "put the work that shares it into one step" in separate_shop.job.reason


def test_a_rehearsal_reports_a_step_that_would_be_refused(separate_shop):
    separate_shop.app.task(name="order")(lambda: current_job().step("reserve", int) or current_job().receive("paid")).enqueue()
    separate_shop.app.drain()
    separate_shop.app.wrap_jobs(nullcontext)
    [rehearsed] = rehearse(separate_shop.app)
    assert (rehearsed.verdict, "cannot begin in a context of wrap_jobs" in rehearsed.reason) == ("unjudged", True)


@pytest.mark.parametrize(
    ("opens_at", "rolls_back", "verdict", "status"),
    [("start", True, "unjudged", "failed"), ("wait", True, "unjudged", "failed"), ("start", False, "ok", "succeeded")],
)
def test_a_rehearsal_does_not_pass_a_job_whose_open_resource_will_fail_it(memory, opens_at, rolls_back, verdict, status):
    scratch = memory.resource(lambda: nullcontext(), per="job", rolls_back=rolls_back)
    opens = []

    @memory.task
    def order() -> None:
        if "start" in opens:
            scratch.get()
        current_job().step("reserve", int)
        if "wait" in opens:
            scratch.get()
        current_job().receive("paid")
        current_job().step("ship", int)

    job = order.enqueue()
    memory.drain()
    opens.append(opens_at)
    assert [each.verdict for each in rehearse(memory)] == [verdict]
    job.signal("paid")
    memory.drain()
    assert job.refresh().status == status


def test_a_commit_that_fails_at_a_wait_fails_the_attempt(separate_shop):
    status, _, _ = separate_shop.run(lambda: separate_shop.write(None) or interrupt("wait"), max_attempts=1)
    assert (status, separate_shop.calls) == ("failed", [None])


def test_continuing_as_new_commits(separate_shop):
    def count(left: int = 1) -> None:
        separate_shop.write(str(left))
        if left:
            current_job().continue_as_new(left - 1)

    assert separate_shop.run(count) == ("succeeded", ["0", "1"], [])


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
def test_a_caught_error_of_a_failed_statement_on_postgres_fails_the_attempt(request, tmp_path, driver):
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
        connection = await db.aget()
        query = f"select 1 / {by}"
        with suppress(Exception):
            await connection.execute(text(query) if driver == "sqlalchemy" else query)

    with ready_database("postgres", request, tmp_path) as url, Rota("memory://") as app:
        db = Shop(app, url).adb if driver == "sqlalchemy" else app.resource(connected, per="job")
        jobs = app.task(max_attempts=1)(divide).enqueue_many([(1,), (0,)])
        app.drain()
        assert [job.refresh().status for job in jobs] == ["succeeded", "failed"]


@pytest.mark.parametrize("commits", [False, True])
def test_a_session_that_the_task_closes_without_a_commit_fails_the_attempt(separate_shop, commits):
    def write() -> None:
        with separate_shop.db.get() as session:
            session.add(Event(name="new"))
            if commits:
                session.commit()

    assert separate_shop.run(write)[:2] == (("succeeded", ["new"]) if commits else ("failed", []))


def test_a_step_in_a_thread_without_the_jobs_context_has_its_own_resource(separate_shop):
    def order() -> None:
        with ThreadPoolExecutor(1) as pool:
            pool.submit(current_job().step, "reserve", separate_shop.write, "reserved").result()

    assert separate_shop.run(order) == ("succeeded", ["reserved"], [])


def test_a_step_that_returns_after_its_timeout_commits_nothing(separate_shop, start_timeout):
    go, ended = threading.Event(), threading.Event()

    @separate_shop.app.task(timeout=0.05, max_attempts=1)
    def order() -> None:
        try:
            current_job().step("reserve", lambda: separate_shop.write("late") or (start_timeout() and go.wait(PATIENCE)))
        finally:
            ended.set()

    with separate_shop.app.beside():
        assert order.enqueue().wait(PATIENCE).status == "failed"
        go.set()
        eventually(ended.is_set)
    assert separate_shop.run(lambda: None)[1] == []


def test_finish_within_and_an_enqueue_commit_with_the_session(shop):
    confirm = shop.app.task(name="confirm")(lambda: shop.write("confirmed"))

    def order() -> None:
        shop.write(None if current_job().attempt == 1 else "paid")
        confirm.using(connection=shop.db.get()).enqueue()
        current_job().finish_within(shop.db.get())

    assert shop.run(order) == ("succeeded", ["confirmed", "paid"], [])


def test_a_rehearsal_commits_nothing(separate_shop):
    @separate_shop.app.task
    def order() -> None:
        separate_shop.write("outside")
        interrupt("wait")

    order.enqueue()
    separate_shop.app.drain()
    assert [each.verdict for each in rehearse(separate_shop.app)] == ["unjudged"]  # a step might follow the wait
    assert (len(separate_shop.calls), separate_shop.run(lambda: None)[1].count("outside")) == (
        2,
        2,
    )  # those of the two real runs


@pytest.fixture
def wrapped(separate_shop, tmp_path):
    """`wrap_jobs` has the transaction in which the shop writes."""
    current = ContextVar("connection")

    @contextmanager
    def transaction():
        with closing(sqlite3.connect(tmp_path / "shop.db")) as connection, connection:
            current.set(connection)
            yield

    separate_shop.app.wrap_jobs(transaction)
    separate_shop.write = lambda name: current.get().execute("insert into events (name) values (?)", (name,)) and None
    return separate_shop


def test_no_step_begins_in_a_context_that_may_roll_back(wrapped):
    assert wrapped.run(lambda: current_job().step("reserve", wrapped.write, "reserved"))[:2] == ("failed", [])
    assert "rolls_back=False" in wrapped.job.reason


@pytest.mark.slow
@pytest.mark.parametrize(("ending", "rows"), [("commit", ["new"]), ("flush", []), (None, [])])
def test_a_step_must_commit_the_session_of_flask_sqlalchemy(separate_shop, ending, rows):
    web = Flask("shop")
    web.config["SQLALCHEMY_DATABASE_URI"] = separate_shop.engine.url
    db = pytest.importorskip("flask_sqlalchemy").SQLAlchemy(web, engine_options={"poolclass": NullPool})
    separate_shop.app.wrap_jobs(web.app_context, rolls_back=False)

    def write() -> None:
        db.session.add(Event(name="new"))
        if ending:
            getattr(db.session, ending)()

    expected = "succeeded" if rows else "failed", rows
    assert separate_shop.run(lambda: current_job().step("write", write))[:2] == expected
    charges = []
    job = separate_shop.app.task(name="late")(lambda: write() or current_job().step("charge", charges.append, 1)).enqueue()
    separate_shop.app.drain()
    assert (job.refresh().status, len(charges)) == (expected[0], len(rows))


@pytest.mark.slow
@pytest.mark.parametrize(("ending", "status"), [("commit", "succeeded"), ("flush", "failed")])
def test_flask_sqlalchemy_is_checked_on_the_bind_that_a_step_uses(separate_shop, ending, status):
    web = Flask("shop")
    web.config["SQLALCHEMY_BINDS"] = {"events": separate_shop.engine.url}
    db = pytest.importorskip("flask_sqlalchemy").SQLAlchemy(web, engine_options={"poolclass": NullPool})
    separate_shop.app.wrap_jobs(web.app_context, rolls_back=False)

    def write() -> None:
        bind = {"bind": db.engines["events"]}
        db.session.execute(Event.__table__.insert().values(name="new"), bind_arguments=bind)
        getattr(db.session, ending)()
        db.session.execute(Event.__table__.select(), bind_arguments=bind).all()

    job = separate_shop.app.task(name="write", max_attempts=1)(lambda: current_job().step("write", write)).enqueue()
    separate_shop.app.drain()
    assert (job.refresh().status, "commit in the step" in (job.reason or "")) == (status, status == "failed")


@pytest.mark.slow
@pytest.mark.parametrize(("query", "status"), [("select * from rows", "succeeded"), ("insert into rows values (2)", "failed")])
def test_only_a_write_in_an_explicit_sqlite_transaction_counts_for_flask_sqlalchemy(memory, query, status):
    web = Flask("shop")
    web.config["SQLALCHEMY_DATABASE_URI"] = "sqlite://"
    db = pytest.importorskip("flask_sqlalchemy").SQLAlchemy(web, engine_options={"connect_args": {"isolation_level": None}})
    memory.wrap_jobs(web.app_context, rolls_back=False)

    def run() -> None:
        db.session.connection().exec_driver_sql("create table rows (n)")
        db.session.connection().exec_driver_sql("insert into rows values (1)")
        db.session.commit()
        db.session.connection().exec_driver_sql("begin")
        db.session.connection().exec_driver_sql(query).close()

    job = memory.task(name="run")(lambda: current_job().step("run", run)).enqueue()
    memory.drain()
    assert job.refresh().status == status


@pytest.mark.parametrize(("then", "status"), [("read", "succeeded"), ("change", "failed"), ("merge", "succeeded")])
def test_a_column_that_is_changed_after_its_steps_commit_fails_the_job_unless_it_is_saved(separate_shop, then, status):
    session = separate_shop.sessions()

    @separate_shop.app.transaction
    def db():
        with session.begin() if then == "read" else separate_shop.sessions.begin() as own:
            yield session if then == "read" else own

    def task() -> None:
        event = Event(name="paid")
        current_job().step("pay", lambda: db.get().add(event))
        if then == "read":
            assert event.name == "paid"
        else:
            event.name = "shipped"
        if then == "merge":
            current_job().step("ship", lambda: db.get().merge(event) and None)

    with session:
        assert separate_shop.run(task)[0] == status


@pytest.mark.parametrize("is_foreign", ["extension", "session"])
def test_a_step_ignores_what_is_not_flask_sqlalchemys_own(memory, is_foreign):
    web = Flask("shop")
    web.config["SQLALCHEMY_DATABASE_URI"] = "sqlite://"
    db = pytest.importorskip("flask_sqlalchemy").SQLAlchemy(web)
    memory.wrap_jobs(web.app_context, rolls_back=False)
    if is_foreign == "extension":
        web.extensions["sqlalchemy"] = SimpleNamespace()
    else:  # as test fixtures do
        db.session = sessionmaker()()
        web.teardown_appcontext_funcs.clear()

    job = memory.task(name="count")(lambda: current_job().step("count", int)).enqueue()
    memory.drain()
    assert job.refresh().status == "succeeded"


def test_a_wait_rolls_back_what_the_next_run_repeats(wrapped):
    assert wrapped.run(lambda: wrapped.write("once") or interrupt("wait")) == ("succeeded", ["once"], [])


def test_a_context_that_fails_at_a_wait_fails_the_attempt(separate_shop):
    @contextmanager
    def transaction():
        try:
            yield
        finally:
            raise OSError("cannot close")

    separate_shop.app.wrap_jobs(transaction)
    status, _, _ = separate_shop.run(lambda: interrupt("wait"), max_attempts=1)
    assert (status, separate_shop.job.reason, separate_shop.job.attempt) == ("failed", "cannot close", 1)


def _flaky(shop, failures):
    """Return a function that writes a row, and then fails in its first calls."""

    def write() -> None:
        shop.write("ship")
        shop.db.get().flush()
        if shop.calls.count("ship") <= failures:
            raise ConnectionError

    return write


@pytest.mark.parametrize(("failures", "status", "rows"), [(2, "succeeded", ["pay", "ship"]), (3, "failed", [])])
def test_a_failed_attempt_of_a_step_leaves_no_writes(shop, failures, status, rows):
    def flow():
        current_job().using(max_attempts=3, retry=[0, 60]).step("ship", _flaky(shop, failures))
        current_job().step("pay", shop.write, "pay")

    assert (*shop.run(flow, max_attempts=1), shop.calls.count("ship")) == (status, rows, [], 3)


def test_a_failed_attempt_of_an_async_step_leaves_no_writes(shop):
    async def ship() -> None:
        await shop.awrite("ship")
        await (await shop.adb.aget()).flush()
        if len(shop.calls) == 1:
            raise TimeoutError

    async def flow():
        await current_job().using(retry=60, timeout=PATIENCE).astep("ship", ship)

    assert shop.run(flow, max_attempts=1) == ("succeeded", ["ship"], [])
