"""The plugin for pytest, as projects use it: each test here runs pytest on a small project."""

from __future__ import annotations

import re
import sys
import unittest
from pathlib import Path

import pytest

import rota
from rota import Rota
from rota.testing import assert_enqueued, fresh_store
from support.postgres_servers import PostgresServer

pytestmark = pytest.mark.slow

pytest_plugins = ["pytester"]

GUIDE = Path(__file__).parents[2] / "docs" / "tasks" / "testing.md"
TASKS = """
from rota import Rota

app = Rota("postgresql://production.invalid/shop")

@app.task
def send_receipt(order_id: int) -> None: ...
"""


@pytest.fixture(autouse=True)
def own_modules(monkeypatch: pytest.MonkeyPatch) -> None:
    """Other tests in this process may have imported modules with the names of a project's."""
    for name in [name for name in sys.modules if name.partition(".")[0] in ("shop", "tasks")]:
        monkeypatch.delitem(sys.modules, name)


@pytest.fixture
def project(pytester: pytest.Pytester) -> pytest.Pytester:
    pytester.makepyfile(tasks=TASKS)
    pytester.makeini("[pytest]\nrota_app = tasks:app\npythonpath = .\nfilterwarnings = error")
    return pytester


ALONE = ("--disable-plugin-autoload", "-p", "rota.testing.pytest_plugin", "-p", "no:cacheprovider")
"""Without the other plugins that are installed here, which take most of the time."""


def run(project: pytest.Pytester, code: str) -> pytest.RunResult:
    project.makepyfile(test_shop=code)
    return project.runpytest_inprocess(*ALONE)


def run_apart(project: pytest.Pytester, code: str) -> pytest.RunResult:
    """In another process: pytester unloads what a run has imported, and SQLAlchemy cannot be imported twice."""
    project.makepyfile(test_shop=code)
    return project.runpytest_subprocess(*ALONE)


def test_each_test_has_an_empty_store_and_a_clock(project: pytest.Pytester) -> None:
    code = """
import pytest
from tasks import app, send_receipt
from rota.testing import assert_enqueued, assert_nothing_enqueued

@pytest.mark.parametrize("number", [1, 2])
def test_receipt(rota_app, rota_clock, number):
    assert rota_app is app
    assert_nothing_enqueued(app)
    send_receipt.using(delay=60).enqueue(42)
    assert_enqueued(send_receipt, 42)
    assert app.run_one() is None
    rota_clock.move(minutes=1)
    assert [str(event) for event in app.drain()] == ["ran tasks.send_receipt"]

def test_afterwards():
    assert (app.url, app.clock) == ("postgresql://production.invalid/shop", None)
"""
    run(project, code).assert_outcomes(passed=3)


def test_a_failure_lists_the_jobs_and_hides_rotas_frames(project: pytest.Pytester) -> None:
    code = """
from tasks import send_receipt
from rota.testing import assert_enqueued

def test_receipt(rota_app):
    send_receipt.enqueue(41)
    assert_enqueued(send_receipt, 42)
"""
    result = run(project, code)
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["*no such job was enqueued: tasks.send_receipt(order_id=42)*", "*order_id: 41, expected 42*"])
    result.stdout.no_fnmatch_line("*assertions/api.py*")


def test_a_connection_used_with_the_memory_store_suggests_overriding_rota_url(project: pytest.Pytester) -> None:
    code = """
import sqlite3
from tasks import send_receipt

def test_receipt(rota_app):
    connection = sqlite3.connect(":memory:")
    try:
        send_receipt.using(connection=connection).enqueue(42)
    finally:
        connection.close()
"""
    result = run(project, code)
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["*for the pytest fixture rota_app, override rota_url*"])


def test_usefixtures_gives_every_test_a_fresh_store_including_unittest_cases(project: pytest.Pytester) -> None:
    project.makeini("[pytest]\nrota_app = tasks:app\npythonpath = .\nusefixtures = rota_app")
    code = """
import unittest
from tasks import app, send_receipt
from rota.testing import aassert_enqueued, assert_enqueued, enqueued

def test_function():
    send_receipt.enqueue(1)
    assert len(enqueued(app)) == 1

class Methods(unittest.TestCase):
    def test_method(self):
        send_receipt.enqueue(2)
        assert len(enqueued(app)) == 1

class Coroutines(unittest.IsolatedAsyncioTestCase):
    async def test_method(self):
        await send_receipt.aenqueue(3)
        await aassert_enqueued(send_receipt, 3)
        assert [str(event) for event in await app.adrain()] == ["ran tasks.send_receipt"]
"""
    run(project, code).assert_outcomes(passed=3)


def test_a_test_can_use_two_apps_and_be_parametrized_over_apps(pytester: pytest.Pytester) -> None:
    pytester.makepyfile(tasks=f"{TASKS}\nother = Rota('postgresql://production.invalid/other')")
    code = """
import pytest
import tasks
from rota.testing import enqueued, fresh_store

@pytest.fixture(params=["app", "other"])
def rota_under_test(request):
    return getattr(tasks, request.param)

@pytest.fixture
def second(rota_app, rota_clock):
    with fresh_store(tasks.app if rota_app is tasks.other else tasks.other, clock=rota_clock) as app:
        yield app

def test_both(rota_app, second):
    rota_app.send("elsewhere")
    assert (len(enqueued(rota_app)), enqueued(second)) == (1, [])
"""
    run(pytester, code).assert_outcomes(passed=2)


def test_the_app_and_its_store_may_be_named_in_code(pytester: pytest.Pytester) -> None:
    pytester.makepyfile(tasks=TASKS)
    code = """
import pytest
import tasks

@pytest.fixture
def rota_under_test():
    return tasks.app

@pytest.fixture
def rota_url(tmp_path):
    return f"sqlite:///{tmp_path}/jobs.db"

def test_receipt(rota_app, tmp_path):
    tasks.send_receipt.enqueue(42)
    assert (tmp_path / "jobs.db").exists()
"""
    run(pytester, code).assert_outcomes(passed=1)


def test_a_missing_setting_shows_how_to_name_the_app(pytester: pytest.Pytester) -> None:
    # An app of its own would have the test's jobs go to the store that the app under test was declared on.
    pytester.makepyfile(tasks=TASKS)
    result = run(pytester, "import tasks\ndef test_it(rota_app): tasks.send_receipt.enqueue(42)")
    result.assert_outcomes(errors=1)
    result.stdout.fnmatch_lines(["*set rota_app = module:attribute*override the fixture rota_under_test*"])
    result.stdout.no_fnmatch_line("*pytest_plugin.py*")


@pytest.mark.parametrize(
    ("named", "message"),
    [
        ("tasks", "name your app as module:attribute"),
        ("src/tasks.py:app", "name your app as module:attribute"),
        ("nowhere:app", "there is no module 'nowhere' on Python's path"),
        ("tasks:send_receipt", "'send_receipt' is not a Rota app (its type is Task); Rota apps in that module: tasks:app"),
        ("tasks:nope", "tasks has no attribute 'nope'; Rota apps in that module: tasks:app"),
        ("tasks:make", "override the fixture rota_under_test with one that calls it"),
        ("os:path", "'path' is not a Rota app (its type is module); os has no top-level Rota app"),
    ],
)
def test_an_invalid_app_setting_is_reported(pytester: pytest.Pytester, named: str, message: str) -> None:
    pytester.makepyfile(tasks=f"{TASKS}\ndef make(): ...")
    pytester.makeini(f"[pytest]\nrota_app = {named}\npythonpath = .")
    result = run(pytester, "def test_it(rota_app): ...")
    assert message in result.stdout.str()
    result.assert_outcomes(errors=1)


def test_a_project_that_does_not_use_the_plugin_loads_nothing_heavy(pytester: pytest.Pytester) -> None:
    code = """
import sys

def test_nothing_is_loaded():
    assert not {"asyncio", "sqlite3", "rota.worker", "rota.testing.assertions.api"} & set(sys.modules)
"""
    pytester.makepyfile(test_shop=code)
    result = pytester.runpytest_subprocess("-W", "error", "-p", "no:anyio", "-p", "no:valkey", "-p", "no:schemathesis")
    result.assert_outcomes(passed=1)


def test_rota_may_be_imported_before_pytest() -> None:
    # It would warn of that for each package that comes along with a plugin, once that is installed from a wheel.
    assert "PYTEST_DONT_REWRITE" in (rota.__doc__ or "")


def test_the_tests_in_the_guide_pass_as_written(pytester: pytest.Pytester) -> None:
    blocks = dict(re.findall(r"```python\n# (\w+\.py)\n(.*?)```", GUIDE.read_text("utf-8"), re.DOTALL))
    settings, *_ = re.findall(r"```ini\n(\[pytest\].*?)```", GUIDE.read_text("utf-8"), re.DOTALL)
    for name, code in blocks.items():
        pytester.path.joinpath(name).write_text(code)
    pytester.makeini(settings)
    result = pytester.runpytest_inprocess(*ALONE, "-W", "error", *blocks)
    result.assert_outcomes(passed=3)


def test_the_guides_transaction_fixture_works(pytester: pytest.Pytester, postgres_server: PostgresServer) -> None:
    """The guide shows it on SQLite, and describes what changes on PostgreSQL."""
    page = (GUIDE.parents[1] / "how-to" / "sqlalchemy.md").read_text("utf-8")
    [fixtures] = re.findall(r"(?s)(@pytest.fixture\ndef rota_url.*?)def test_", page)
    fixtures = re.sub(r"connection\.exec_driver_sql.*# on PostgreSQL: ", "", fixtures)
    imports = """
import pytest
from sqlalchemy import create_engine
from rota.testing import emptied
from shop import Base, Session
"""
    shop = """
from sqlalchemy.orm import declarative_base, sessionmaker
Base, Session = declarative_base(), sessionmaker()

@app.resource(per="job")
def session():
    with Session.begin() as opened:
        yield opened

@app.task
def charge() -> None:
    send_receipt.using(connection=session.get()).enqueue(1)
"""
    tests = """
import pytest
from shop import charge

@pytest.mark.parametrize("again", range(2))
def test_charge(session, rota_app, again):
    charge.using(connection=session).enqueue()
    assert [str(event) for event in rota_app.drain()] == ["ran shop.charge", "ran shop.send_receipt"]
"""
    with postgres_server.database() as url:
        engine_url = url.replace("postgresql:", "postgresql+psycopg:")
        fixtures = fixtures.replace("sqlite:///test.db", url, 1).replace("sqlite:///test.db", engine_url)
        pytester.makeconftest(imports + fixtures)
        pytester.makepyfile(shop=TASKS + shop)
        pytester.makeini("[pytest]\nrota_app = shop:app\npythonpath = .\nfilterwarnings = error")
        run_apart(pytester, tests).assert_outcomes(passed=2)


class Receipts(unittest.TestCase):
    """The guide's recipe for unittest."""

    app = Rota("postgresql://production.invalid/shop")

    def setUp(self) -> None:
        self.enterContext(fresh_store(self.app))

    def test_the_assertions_work_without_pytest_fixtures(self) -> None:
        job = self.app.send("shop.send_receipt", 42)
        assert assert_enqueued(self.app.named("shop.send_receipt"), 42) == job
        with pytest.raises(AssertionError):
            assert_enqueued(self.app.named("shop.send_receipt"), 43)

    def test_a_failure_hides_rotas_frames(self) -> None:
        class Failing(unittest.TestCase):
            def test_it(self) -> None:
                assert_enqueued(Receipts.app.named("shop.send_receipt"), 42)

        result = unittest.TestResult()
        Failing("test_it").run(result)
        [(_, traceback)] = result.failures
        assert "nothing was enqueued at all" in traceback
        assert "asserting.py" not in traceback


DATABASE = """
import pytest, sqlite3, unittest
from sqlalchemy import create_engine
from sqlalchemy.orm import sessionmaker
from rota.testing import assert_enqueued
from tasks import send_receipt

Session = sessionmaker()

@pytest.fixture
def rota_url(tmp_path):
    return f"sqlite:///{tmp_path}/shop.db"

@pytest.fixture
def db(rota_app, rota_url):
    engine = create_engine(rota_url)
    with engine.connect() as connection:
        connection.exec_driver_sql("begin")
        Session.configure(bind=connection, join_transaction_mode="create_savepoint")
        with Session() as session:
            yield session
    engine.dispose()
"""


def test_a_discarded_job_fails_its_test_but_the_teardown_does_not(project: pytest.Pytester) -> None:
    tests = """
def test_left_to_the_fixture(db):
    send_receipt.using(connection=db).enqueue(1)
    assert_enqueued(send_receipt, 1)

def test_forgotten(db):
    with Session() as session:
        session.commit()
        send_receipt.using(connection=session).enqueue(1)
        assert_enqueued(send_receipt, 1)

def test_forgotten_limit(db, rota_app):
    with Session() as session, rota_app.within(session):
        rota_app.set_limit("api", 2)

def test_committed(db):
    with Session.begin() as session:
        send_receipt.using(connection=session).enqueue(1)
    assert_enqueued(send_receipt, 1)

@pytest.mark.usefixtures("db")
class TestCase(unittest.TestCase):
    def test_left_to_tear_down(self):
        self.session = Session()
        send_receipt.using(connection=self.session).enqueue(1)

    def tearDown(self):
        self.session.close()
"""
    result = run_apart(project, DATABASE + tests)
    result.assert_outcomes(passed=3, failed=2)
    result.stdout.fnmatch_lines(["the change of the limit 'api', made at *test_shop.py:*discarded*"])
    result.stdout.fnmatch_lines(["*_ test_forgotten _*", "job * (tasks.send_receipt), enqueued at *test_shop.py:*discarded*"])


@pytest.mark.parametrize("connection", ["sqlite3.connect(rota_url[10:])", "Session(bind=engine)"])
@pytest.mark.full(unless="Session")
def test_a_connection_that_is_left_open_fails_its_test(project: pytest.Pytester, connection: str) -> None:
    tests = f"""
@pytest.mark.filterwarnings("ignore")
def test_abandoned(rota_app, rota_url, request):
    engine = create_engine(rota_url)
    request.addfinalizer(engine.dispose)
    send_receipt.using(connection={connection}).enqueue(1)
"""
    result = run_apart(project, DATABASE + tests)
    assert result.ret == pytest.ExitCode.TESTS_FAILED
    result.stdout.fnmatch_lines(["job * was discarded*"])


@pytest.mark.parametrize("options", [(), ("-p", "xdist", "-n", "1")], ids=["alone", "xdist"])
def test_the_summary_reports_tests_that_enqueue_to_the_declared_store(
    project: pytest.Pytester, options: tuple[str, ...]
) -> None:
    url = f"sqlite:///{project.path}/declared.db"
    code = """
import asyncio
from tasks import app, send_receipt

def teardown_function():
    app.close()

def test_with_the_fixture(rota_app):
    send_receipt.enqueue(1)

def test_forgetful():
    send_receipt.enqueue(2)

def test_forgetful_coroutine():
    asyncio.run(send_receipt.aenqueue(3))

def test_reading():
    assert len(list(app.jobs())) == 2

def test_eager(monkeypatch):
    monkeypatch.setattr(app, "eager", True)
    send_receipt.enqueue(4)

def test_own_store(tmp_path):
    app.url = f"sqlite:///{tmp_path}/own.db"
    send_receipt.enqueue(5)
"""
    project.makepyfile(tasks=TASKS.replace("postgresql://production.invalid/shop", url), test_shop=code)
    result = project.runpytest_subprocess(*ALONE, *options)
    result.assert_outcomes(passed=6)
    (line,) = [line for line in result.outlines if "usefixtures = rota_app" in line]
    assert "test_shop.py::test_forgetful and 1 more enqueued" in line


def test_the_summary_does_not_create_an_app_that_a_fixture_configures(project: pytest.Pytester) -> None:
    tasks = """
import functools, os
from rota import Rota

@functools.cache
def __getattr__(name):
    if name != "app":
        raise AttributeError(name)
    return Rota(os.environ["SHOP_URL"])
"""
    code = """
import tasks

def test_configured(monkeypatch, tmp_path):
    monkeypatch.setenv("SHOP_URL", f"sqlite:///{tmp_path}/own.db")
    with tasks.app as app:
        app.send("pay")
"""
    project.makepyfile(tasks=tasks, test_shop=code)
    result = project.runpytest_subprocess(*ALONE)
    result.assert_outcomes(passed=1)
    assert "usefixtures = rota_app" not in result.stdout.str()
