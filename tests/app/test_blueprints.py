"""Blueprints, and packages that an app includes by name."""

from __future__ import annotations

import asyncio
import importlib
import sys
from contextlib import asynccontextmanager, contextmanager
from textwrap import dedent

import pytest
from flask import Flask, current_app

from rota import Blueprint, ConfigError, Rota, current_job
from rota.testing import assert_enqueued, fresh_store
from support import warm


@pytest.fixture
def new_app():
    apps = []
    yield lambda **options: apps.append(Rota("memory://", **options)) or apps[-1]
    for app in apps:
        app.close()


@pytest.fixture
def project(tmp_path, monkeypatch):
    """Write the files of a package named `bakery`."""

    def write(files):
        for name, text in files.items():
            (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / name).write_text(dedent(text))
        importlib.invalidate_caches()

    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    yield write
    for name in [name for name in sys.modules if name.partition(".")[0] in ("bakery", "cafe")]:
        del sys.modules[name]


def test_a_task_can_be_called_but_not_enqueued_before_it_is_included():
    double = Blueprint().task(lambda n: 2 * n)
    assert double(2) == 4
    for enqueue in (double.enqueue, double.using(delay=1).enqueue, lambda n: double.enqueue_many([(n,)])):
        with pytest.raises(ConfigError, match=r"app\.include"):
            enqueue(1)
    with pytest.raises(ConfigError, match=r"app\.include"):
        asyncio.run(double.aenqueue(1))
    double.client.app.close()


def test_invalid_declarations_raise_where_they_are_made():
    with pytest.raises(ConfigError, match="max_attempts"):
        Blueprint().task(max_attempts=0)
    with pytest.raises(ConfigError, match="pass a Blueprint"):
        Rota("memory://").include("shop/tasks.py")


@pytest.mark.parametrize("early", [False, True])
def test_everything_that_a_blueprint_declares_reaches_each_app_once(new_app, early):
    tasks = Blueprint()
    seen = []
    first = new_app()
    if early:
        first.include(tasks)
    tasks.on_start(lambda job: seen.append("start"))

    @tasks.resource
    def oven():
        yield "hot"

    @tasks.task(name="bake", queue="kitchen", concurrency=1)
    def bake() -> None:
        seen.append(oven.get())

    bake.on_success(lambda job, result: seen.append("done"))
    bake.using(priority=3).schedule("0 3 * * *")
    for app in (first, new_app()):
        app.include(tasks)
        app.include(tasks)
        seen.clear()
        assert (bake.enqueue().queue, app.tasks) == ("kitchen", {"bake": bake})
        assert_enqueued(bake)
        app.task(lambda: seen.append("other"), name="other").enqueue()
        app.drain()
        assert seen == ["start", "hot", "done", "other"]
        assert (len(app.limits()), [each.task for each in app.schedules()]) == (1, ["bake"])


def test_the_latest_app_gets_the_enqueues_and_an_earlier_one_still_runs_its_jobs(new_app):
    tasks = Blueprint()
    first = new_app()
    second = new_app()
    count = tasks.task(name="count", keep_result=True)(lambda: current_job().step("one", lambda: 1))
    bound = count.using(priority=1)
    first.include(tasks)
    earlier = bound.enqueue()
    second.include(tasks)
    later = bound.enqueue()
    assert (list(first.jobs()), list(second.jobs())) == ([earlier], [later])
    first.drain()
    assert earlier.result() == 1
    first.include(tasks)
    assert count.enqueue() in first.jobs()


def test_a_blueprints_job_enqueues_and_gathers_in_its_own_app(new_app):
    tasks = Blueprint()
    first = new_app()
    later = []
    double = tasks.task(name="double", keep_result=True)(lambda n: 2 * n)

    @tasks.task(keep_result=True, max_attempts=1)
    def parent() -> list[int]:
        later.append(new_app())
        later[-1].include(tasks)  # as a task that calls the factory does
        current_job().step("one", lambda: double.enqueue(5).id)
        return current_job().gather("all", double, [(1,), (2,)])

    first.include(tasks)
    job = parent.enqueue()
    first.drain()
    assert (job.result(), len(list(first.jobs(task="double")))) == ([2, 4], 3)
    assert [double.enqueue(1)] == [job for app in later for job in app.jobs()]


def test_a_taken_name_is_refused(new_app):
    tasks = Blueprint()
    app = new_app()
    tasks.task(print, name="same")
    app.task(repr, name="same")
    with pytest.raises(ConfigError, match="two tasks are named same"):
        app.include(tasks)


BAKERY = {
    "bakery/__init__.py": "",
    "bakery/app.py": """
        from rota import Rota
        app = Rota("memory://")
        app.include("bakery")
        @app.task
        def sweep(): ...
        sweep.schedule("0 3 * * *")
        READY = True
    """,
    "bakery/bread/tasks.py": """
        from bakery.app import READY, app
        @app.task(rate="1/s")
        def knead(): ...
    """,
    "bakery/cakes/__init__.py": "",
    "bakery/cakes/tasks/__init__.py": "from . import icing",
    "bakery/cakes/tasks/icing.py": """
        from rota import Blueprint
        tasks = Blueprint()
        @tasks.task
        def ice(): ...
    """,
    "bakery/views.py": "raise AssertionError('not a task module')",
}


@pytest.mark.parametrize("read", [lambda app: app.tasks, Rota.limits, Rota.schedules, Rota.drain])
def test_a_package_is_imported_when_the_declarations_are_first_read(project, read):
    project(BAKERY)
    with importlib.import_module("bakery.app").app as app:
        assert "bakery.bread.tasks" not in sys.modules
        read(app)
        assert "bakery.bread.tasks" in sys.modules
        assert sorted(app.tasks) == ["bakery.app.sweep", "bakery.bread.tasks.knead", "bakery.cakes.tasks.icing.ice"]


def test_a_blueprint_of_an_included_package_enqueues_without_the_other_imports(project, new_app):
    project(BAKERY)
    for app in (new_app(), new_app()):  # the module is imported after the first include, and before the second
        app.include("bakery")
        job = importlib.import_module("bakery.cakes.tasks.icing").ice.enqueue()
        assert [row.id for row in app.store.get([job.id])] == [job.id]
    assert "bakery.bread.tasks" not in sys.modules


def test_a_package_includes_the_latest_version_of_a_reloaded_blueprint(project, new_app):
    source = "import rota\ntasks = rota.Blueprint()\n@tasks.task\ndef pour(): ..."
    project({"cafe/__init__.py": "", "cafe/tasks.py": source})
    module = importlib.import_module("cafe.tasks")
    versions = [importlib.reload(module).pour for _ in range(20)]
    app = new_app()
    app.include("cafe")
    assert app.tasks[module.pour.name] is versions[-1]


def test_an_import_error_is_raised_every_time(project, new_app):
    project({"bakery/__init__.py": "", "bakery/tasks.py": "import missing_flour"})
    app = new_app()
    app.include("bakery")
    for _ in range(2):
        with pytest.raises(ModuleNotFoundError, match="missing_flour"):
            app.drain()


def test_each_job_gets_a_flask_application_context(new_app):
    app = new_app()
    names = []
    app.wrap_jobs(Flask("bakery").app_context)

    @app.task
    async def later() -> None:
        await asyncio.sleep(0)
        names.append(current_app.name)

    later.enqueue()
    app.task(lambda: names.append(current_app.name), name="now").enqueue()
    app.drain()
    assert (names, bool(current_app)) == (["bakery", "bakery"], False)


def test_hooks_after_a_job_get_a_flask_application_context(new_app):
    app = new_app()
    names = []
    app.wrap_jobs(Flask("bakery").app_context)
    app.on_success(lambda job, result: names.append(current_app.name))

    @app.on_failure
    async def report(job, failure):
        names.append(current_app.name)

    app.task(lambda n: 1 / n, name="divide").enqueue_many([(0,), (1,)])
    app.drain()
    assert names == ["bakery", "bakery"]


@pytest.mark.parametrize("is_async", [False, True])
@pytest.mark.parametrize("when", ["enter", "exit"])
def test_a_context_that_raises_fails_the_attempt(new_app, when, is_async):
    app = new_app()
    seen = []

    @contextmanager
    def transaction():
        if when == "exit":
            yield
        raise OSError("no database")

    async def run() -> None:
        seen.append("ran")

    app.wrap_jobs(transaction)
    app.on_failure(lambda job, failure: seen.append(failure.message))
    job = app.task(run if is_async else lambda: seen.append("ran"), name="run", max_attempts=1).enqueue()
    app.drain()
    assert (job.refresh().status, seen) == ("failed", ["ran"] * (when == "exit") + ["no database"])


def test_a_context_that_cannot_be_entered_for_each_job_is_refused(new_app):
    def plain():
        yield

    async def awaited():
        yield

    async def returns(): ...

    for entered in (contextmanager(plain)(), asynccontextmanager(awaited)()):
        with pytest.raises(ConfigError, match="without calling it"):
            new_app().wrap_jobs(entered)
    with pytest.raises(ConfigError, match="never yields"):
        new_app().wrap_jobs(returns)


@pytest.mark.slow
def test_an_isolated_task_never_runs_without_its_context(project, new_app):
    source = "import rota\ntasks = rota.Blueprint()\n@tasks.task(isolated=True, max_attempts=1)\ndef bake(): ..."
    project({"bakery/__init__.py": "", "bakery/oven.py": source})
    bakery = importlib.import_module("bakery.oven")
    app = new_app()
    app.include(bakery.tasks)
    app.wrap_jobs(Flask("bakery").app_context)
    job = bakery.bake.enqueue()
    app.drain()
    assert job.refresh().status == "failed"
    assert "call the app's factory at the top of a module" in job.reason


@pytest.mark.slow
@pytest.mark.parametrize(
    "command",
    [
        ["-m", "rota", "worker", "--burst", "--app", "bakery.web:create"],
        ["-c", "import bakery.wsgi as w; w.app.drain()"],
    ],
)
def test_an_isolated_task_of_a_blueprint_has_its_app(project, tmp_path, command):
    project({
        "bakery/__init__.py": "",
        "bakery/tasks.py": """
            import flask, rota
            tasks = rota.Blueprint()
            @tasks.task(isolated=True, keep_result=True)
            def bake() -> str:
                sell.enqueue()
                return flask.current_app.name
            @tasks.task
            def sell(): ...
        """,
        "bakery/web.py": """
            import flask, rota
            def create():
                app = rota.Rota("sqlite:///jobs.db")
                app.include("bakery")
                app.wrap_jobs(flask.Flask("bakery").app_context)
                return app
        """,
        "bakery/wsgi.py": "from bakery.web import create\napp = create()",
    })  # fmt: skip
    with Rota(f"sqlite:///{tmp_path}/jobs.db") as app:
        job = app.send("bakery.tasks.bake")
        warm.run([sys.executable, *command], cwd=tmp_path, check=True)
        assert job.result() == "bakery"
        assert [job.status for job in app.jobs(task="bakery.tasks.sell")] == ["succeeded"]


def test_a_test_that_calls_the_factory_again_still_enqueues_to_its_fresh_store() -> None:
    tasks = Blueprint()

    @tasks.task
    def welcome(user_id: int) -> None: ...

    with Rota("memory://") as tested, Rota("memory://") as later:
        tested.include(tasks)
        with fresh_store(tested):
            later.include(tasks)
            job = welcome.enqueue(7)
            assert assert_enqueued(welcome, 7) == job
            assert [event.kind for event in tested.drain()] == ["succeeded"]
        assert later.jobs() == []
        assert [welcome.enqueue(8)] == later.jobs()
