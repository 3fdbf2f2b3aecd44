"""Jobs see the context variables that the program has set, and never those of an earlier job."""

from __future__ import annotations

import asyncio
import decimal
import sys
from contextvars import ContextVar, copy_context
from datetime import UTC, datetime
from pathlib import Path

import flask
import pytest
import sentry_sdk

from rota import Rota
from rota.worker import Worker
from support import warm
from support.workers import eventually, working

region: ContextVar[str] = ContextVar("region", default="unset")
tenant: ContextVar[str] = ContextVar("tenant", default="unset")

FACTORY = """
import contextvars, decimal
from rota import Rota
region = contextvars.ContextVar("region")
app = Rota("sqlite:///jobs.db")

def create():
    region.set("north")
    decimal.getcontext().prec = 5
    return app

@app.task(isolated=True)
def look():
    print(region.get(), decimal.getcontext().prec, flush=True)
    region.set("changed")
    decimal.getcontext().prec = 2
"""


def test_a_change_to_the_default_decimal_context_stays_within_its_job() -> None:
    def clock() -> datetime:
        decimal.getcontext()  # as a driver does that reads a number in a thread of the worker
        return datetime.now(UTC)

    memory = Rota("memory://", clock=clock)
    seen = []

    @memory.task(name="round")
    def shorten() -> None:
        seen.append(decimal.getcontext().prec)
        decimal.getcontext().prec = 2

    with memory, decimal.localcontext(decimal.Context()) as own, working(memory, concurrency=2):
        for jobs in range(1, 9):
            shorten.enqueue()
            eventually(lambda jobs=jobs: len(seen) == jobs)
    assert (seen, own.prec) == ([28] * 8, 28)


@pytest.mark.parametrize("runner", ["drain", "drain in a coroutine", "worker", "embedded", "embedded on the loop"])
def test_tasks_and_hooks_start_from_the_programs_variables(runner: str) -> None:
    app = Rota("memory://", context=[tenant])
    seen = []

    def look(*_: object) -> None:
        scope = sentry_sdk.get_isolation_scope()
        seen.append((region.get(), decimal.getcontext().prec, scope._tags["shop"]))
        region.set("changed")
        decimal.getcontext().prec = 2
        scope.set_tag("shop", "changed")

    @app.task(name="plain", max_attempts=1)
    def plain() -> None:
        assert tenant.get() == "unset"
        look()

    @app.task(name="coroutine", max_attempts=1)
    async def coroutine() -> None:
        plain()

    app.on_success(look)
    jobs = [task.enqueue() for task in (plain, coroutine) * 2]

    async def on_loop() -> None:
        if runner == "drain in a coroutine":
            app.drain()
            return
        async with app.beside(concurrency=1):
            await asyncio.to_thread(jobs[-1].wait, 30)

    def program() -> None:
        region.set("north")
        tenant.set("only for jobs that are enqueued now")
        with decimal.localcontext(prec=5), sentry_sdk.isolation_scope() as scope:
            scope.set_tag("shop", "main")
            if runner == "drain":
                app.drain()
            elif runner in ("worker", "embedded"):
                worker = Worker(app, concurrency=1) if runner == "worker" else app.beside(concurrency=1)
                worker.start()
                jobs[-1].wait(30)
                worker.stop()
            else:
                asyncio.run(on_loop())
            assert decimal.getcontext().prec == 5

    with app:
        copy_context().run(program)
    assert seen == [("north", 5, "main")] * 8


def test_each_job_gets_its_own_copy_of_a_pushed_flask_context() -> None:
    web = flask.Flask("shop")
    seen = []
    ended = []
    web.teardown_appcontext(ended.append)
    with Rota("memory://") as app:

        @app.task(name="look")
        def look() -> None:
            seen.append((flask.current_app.name, flask.g.user, flask.has_request_context()))
            flask.g.user = "changed"

        with web.test_request_context():
            flask.g.user = "nobody"
            with app.beside(concurrency=1):
                look.enqueue_many([(), ()])[-1].wait(30)
            assert ended == [None, None]
    assert seen == [("shop", "nobody", False)] * 2


def test_a_worker_that_a_request_starts_has_none_of_its_variables() -> None:
    with Rota("memory://") as app:

        @app.task(name="look", keep_result=True)
        def look() -> str:
            return region.get()

        worker = app.beside()
        serve = worker.wsgi(lambda _environ, _start: [])
        request = copy_context()
        request.run(region.set, "of the request")
        request.run(serve, {}, print)
        try:
            assert look.enqueue().wait(30).result() == "unset"
        finally:
            worker.stop()


@pytest.mark.slow
def test_isolated_jobs_start_from_the_variables_of_the_factory(tmp_path: Path, jobs_db: Path) -> None:
    (tmp_path / "tasks.py").write_text(FACTORY)
    with Rota(f"sqlite:///{jobs_db}") as app:
        app.send("tasks.look"), app.send("tasks.look")
    command = [sys.executable, "-m", "rota", "worker", "--app", "tasks:create", "--burst", "--concurrency", "1"]
    assert warm.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=120, check=True).stdout == "north 5\n" * 2
