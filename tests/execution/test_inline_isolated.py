"""Running isolated tasks with `run_one` and `drain`: each runs in a separate process."""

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
def isolated_app() -> Iterator[Rota]:
    with isolated.app as app:
        yield app


def test_an_isolated_task_function_runs_in_another_process(isolated_app: Rota) -> None:
    jobs = [isolated.process.enqueue(), isolated.process_of_a_coroutine.enqueue()]
    assert [event.kind for event in isolated_app.drain()] == [EventKind.SUCCEEDED] * 2
    assert os.getpid() not in {job.result() for job in jobs}
    assert json.loads(jobs[0].row.progress) == {"done": 1, "total": 2, "note": "half", "at": ANY}


def test_an_isolated_task_function_can_run_inside_a_running_loop(isolated_app: Rota) -> None:
    async def main() -> None:
        await isolated.process.aenqueue()
        assert str(isolated_app.run_one()) == "ran support.isolated_tasks.process"

    asyncio.run(main())


def test_an_isolated_task_function_that_ends_its_process_fails(isolated_app: Rota) -> None:
    isolated.die.enqueue()
    expected = "failed support.isolated_tasks.die on attempt 1: worker lost: the isolated process exited with status 3"
    assert str(isolated_app.run_one()) == expected


def test_an_isolated_task_function_that_returns_a_coroutine_fails_and_reports_what_to_do(isolated_app: Rota) -> None:
    job = isolated.unawaited.enqueue()
    isolated_app.run_one()
    assert (job.refresh().status, job.reason) == (State.FAILED, NOT_AWAITED.format(task="support.isolated_tasks.unawaited"))


def test_the_import_time_of_an_isolated_task_does_not_count_toward_its_timeout() -> None:
    with slowly_imported.app as app:
        slowly_imported.quick.enqueue()
        assert str(app.run_one()) == "ran support.slowly_imported.quick"


def test_an_isolated_task_whose_import_hangs_fails_at_the_start_timeout(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("rota.execution.isolation.child.START_TIMEOUT", 0.5)
    with never_imported.app as app:
        never_imported.never_begun.enqueue()
        assert str(app.run_one()) == (
            "failed support.never_imported.never_begun on attempt 1: timed out before it started: "
            "its process did not start and import support.never_imported within 0.5 s"
        )


def test_an_isolated_task_function_is_killed_at_its_timeout(isolated_app: Rota) -> None:
    isolated.sleep.enqueue()
    assert str(isolated_app.run_one()) == "failed support.isolated_tasks.sleep on attempt 1: timed out after 0.3 s"
