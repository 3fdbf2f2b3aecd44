"""Working isolated bodies right here: each runs in a process of its own."""

from __future__ import annotations

import asyncio
import json
import os
from collections.abc import Iterator
from unittest.mock import ANY

import pytest

from rota import EventKind, Rota, State
from support import isolated_tasks as isolated
from support import never_imported, slowly_imported
from support.app_helpers import NOT_AWAITED

pytestmark = pytest.mark.slow


@pytest.fixture
def apart() -> Iterator[Rota]:
    with isolated.app as app:
        yield app


def test_an_isolated_task_function_runs_in_another_process(apart: Rota) -> None:
    jobs = [isolated.process.enqueue(), isolated.process_of_a_coroutine.enqueue()]
    assert [event.kind for event in apart.drain()] == [EventKind.SUCCEEDED] * 2
    assert os.getpid() not in {job.result() for job in jobs}
    assert json.loads(jobs[0].row.progress) == {"done": 1, "total": 2, "note": "half", "at": ANY}


def test_an_isolated_task_function_can_run_inside_a_running_loop(apart: Rota) -> None:
    async def main() -> None:
        await isolated.process.aenqueue()
        assert str(apart.run_one()) == "ran support.isolated_tasks.process"

    asyncio.run(main())


def test_an_isolated_task_function_that_ends_its_process_fails(apart: Rota) -> None:
    isolated.die.enqueue()
    said = "failed support.isolated_tasks.die on attempt 1: worker lost: the isolated process exited with status 3"
    assert str(apart.run_one()) == said


def test_an_isolated_task_function_that_returns_a_coroutine_fails_and_reports_what_to_do(apart: Rota) -> None:
    job = isolated.unawaited.enqueue()
    apart.run_one()
    assert (job.refresh().status, job.reason) == (State.FAILED, NOT_AWAITED.format(task="support.isolated_tasks.unawaited"))


def test_the_imports_of_an_isolated_task_function_are_not_its_time() -> None:
    with slowly_imported.app as app:
        slowly_imported.quick.enqueue()
        assert str(app.run_one()) == "ran support.slowly_imported.quick"


def test_an_isolated_task_function_that_is_never_begun_fails_at_the_start_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("rota.execution.isolation.child.START_TIMEOUT", 0.5)
    with never_imported.app as app:
        never_imported.never_begun.enqueue()
        assert str(app.run_one()) == (
            "failed support.never_imported.never_begun on attempt 1: timed out before it started: "
            "its process did not start and import support.never_imported within 0.5 s"
        )


def test_an_isolated_task_function_is_killed_at_its_timeout(apart: Rota) -> None:
    isolated.sleep.enqueue()
    assert str(apart.run_one()) == "failed support.isolated_tasks.sleep on attempt 1: timed out after 0.3 s"
