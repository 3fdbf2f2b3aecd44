"""A task that stops early with `raise_if_stopping` never counts as done."""

import time
from contextlib import suppress
from pathlib import Path

import pytest

from rota import Rota, current_job
from rota.worker import Worker
from support.workers import eventually

app = Rota("memory://")


def copy_rows(started: str, catches: bool) -> None:
    Path(started).touch()
    with suppress(*[Exception] * catches):
        while True:
            current_job().raise_if_stopping()
            time.sleep(0.005)


in_thread = app.task(name="thread")(copy_rows)
isolated = app.task(name="isolated", isolated=True)(copy_rows)


@pytest.mark.parametrize(
    ("task", "catches"), [(in_thread, False), (in_thread, True), pytest.param(isolated, False, marks=pytest.mark.slow)]
)
def test_a_shutdown_releases_the_job_even_if_the_task_catches_the_error(tmp_path, task, catches):
    with app:
        job = task.enqueue(str(tmp_path / "started"), catches)
        worker = Worker(app, concurrency=1, shutdown_timeout=3600)
        worker.start()
        eventually((tmp_path / "started").exists)
        worker.stop()
        assert (job.refresh().status, job.attempt) == ("queued", 0)
