"""A library that is old or half imported, or a module that only shares its name, fails neither an enqueue nor a job."""

from __future__ import annotations

import asyncio
import sqlite3
import sys
from contextlib import closing
from pathlib import Path
from types import ModuleType

import pytest

from rota import Rota, current_job
from rota._utils.progress_bar import ProgressBar
from rota._utils.threads import run_to_end, without_asyncio
from rota.codec.cells.objects import is_missing
from rota.execution.isolation.inheritance import Inheritance
from rota.stores.transactions import uncommitted
from rota.stores.transactions.inspection import session_of
from rota.tasks.declaration.names import _kernel_name
from rota.worker import Worker

LIBRARIES = (
    *("sentry_sdk", "numpy", "pandas", "gevent.monkey", "trio", "flask", "IPython", "ipykernel.kernelapp"),
    *("sqlalchemy.orm", "sqlalchemy.ext.asyncio", "flask_sqlalchemy"),
)


class Id(int): ...


@pytest.fixture(params=["empty", "blocked"], autouse=True)
def _libraries(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    for name in LIBRARIES:
        monkeypatch.setitem(sys.modules, name, ModuleType(name) if request.param == "empty" else None)


def test_jobs_run_despite_an_unusable_library() -> None:
    with Rota("memory://") as app:

        @app.task(name="timed", timeout=600, retry=False)
        def timed(id: Id, untyped: object) -> int:
            return current_job().step("read", int, id)

        @app.task(name="coroutine", retry=False)
        async def coroutine() -> None:
            await asyncio.sleep(0)

        jobs = [timed.enqueue(Id(1), Id(2)), coroutine.enqueue()]
        Worker(app, burst=True).run()
        assert [app.get(job.id).status for job in jobs] == ["succeeded", "succeeded"]


def test_a_job_is_enqueued_in_a_transaction(tmp_path: Path) -> None:
    uncommitted._watch_flask.cache_clear()
    with Rota(f"sqlite:///{tmp_path / 'jobs.db'}") as app, closing(sqlite3.connect(tmp_path / "jobs.db")) as connection:
        app.migrate()
        with connection:
            connection.execute("begin")
            job = app.named("add").using(connection=connection).enqueue()
        assert app.get(job.id).status == "queued"
    assert uncommitted.close_cause() is None


def test_the_other_lookups_find_no_library() -> None:
    assert session_of(object()) is None
    assert not is_missing(1.5)
    assert _kernel_name() is None
    assert run_to_end(without_asyncio(lambda: 1)) == 1
    ProgressBar("rows", 1)
    Inheritance()._flush()
