"""Tasks that start processes, the reuse of isolated processes, and jobs that wait for jobs."""

from __future__ import annotations

import multiprocessing
import signal
from collections.abc import Iterator
from pathlib import Path

import psutil
import pytest

from rota import Rota
from rota.model import State
from support.workers import eventually, has_exited, working
from worker import forking_tasks as tasks

pytestmark = pytest.mark.parametrize("store_url", ["sqlite"], indirect=True)


@pytest.fixture
def app(store_url: str) -> Iterator[Rota]:
    tasks.app.url = store_url
    with tasks.app as app:
        yield app


@pytest.mark.filterwarnings("ignore:.*use of fork.*:DeprecationWarning")
@pytest.mark.slow
def test_a_fork_does_not_keep_the_handler_of_the_server_that_embeds_the_worker(app: Rota) -> None:
    previous = signal.signal(signal.SIGTERM, lambda *_: None)
    try:
        with working(app):
            assert tasks.terminate.enqueue().wait(60).result() == [-signal.SIGTERM] * 10
    finally:
        signal.signal(signal.SIGTERM, previous)


@pytest.mark.slow
def test_cancelling_an_isolated_job_ends_its_programs(app: Rota, execution_log: Path) -> None:
    with working(app):
        job = tasks.run_programs.enqueue(str(execution_log), detach=True)
        pids = eventually(lambda: execution_log.exists() and execution_log.read_text().split())
        job.cancel()
        assert job.wait(60).status is State.CANCELLED
        eventually(lambda: all(has_exited(int(pid)) for pid in pids))


@pytest.mark.parametrize("drained", [False, True])
@pytest.mark.slow
def test_an_isolated_process_exits_normally_and_closes_its_executor(app: Rota, execution_log: Path, drained: bool) -> None:
    job = tasks.keep_executor.enqueue(str(execution_log))
    if drained:
        app.drain()
    else:
        with working(app):
            job.wait(60)
    pid, start_method = job.result()
    assert start_method == multiprocessing.get_start_method()
    assert execution_log.exists()
    assert not psutil.pid_exists(pid)


@pytest.mark.slow
def test_an_idle_process_that_has_run_the_task_is_preferred(app: Rota, execution_log: Path) -> None:
    with working(app):
        first = tasks.process_id.enqueue(str(execution_log))
        eventually(Path(f"{execution_log}.begun").exists)
        other = tasks.other_process_id.enqueue().wait(60).result()
        execution_log.touch()
        assert first.wait(60).result() != other
        for _ in range(5):
            assert tasks.other_process_id.enqueue().wait(60).result() == other
            assert tasks.process_id.enqueue().wait(60).result() == first.result()


@pytest.mark.slow
def test_a_worker_warns_when_every_slot_waits_for_a_job(app: Rota, caplog: pytest.LogCaptureFixture) -> None:
    awaited = tasks.process_id.using(delay=3600).enqueue()
    jobs = [task.enqueue(awaited.id) for task in (tasks.wait_in_thread, tasks.wait_on_loop, tasks.wait_isolated)]
    with working(app, concurrency=3):
        try:
            eventually(lambda: "every slot is waiting for other jobs" in caplog.text)
        finally:
            awaited.cancel()
        assert {job.wait(60).status for job in jobs} == {State.SUCCEEDED}
    [warning] = [message for message in caplog.messages if "every slot" in message]
    assert all(job.task in warning for job in jobs)
