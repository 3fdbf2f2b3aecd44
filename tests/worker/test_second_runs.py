"""A job's second run reads its steps only if the claim shows that it has saved some."""

from __future__ import annotations

import pytest

from rota import Rota, current_job
from rota.execution.steps.journal import Journal
from support.patience import PATIENCE
from support.workers import working

pytestmark = pytest.mark.all_stores(quick=True)


@pytest.mark.parametrize("concurrency", [None, 1])
def test_only_a_job_with_saved_steps_reads_them(app: Rota, monkeypatch: pytest.MonkeyPatch, concurrency: int | None) -> None:
    @app.task(retry=0, max_attempts=2, strict_steps=True, concurrency=concurrency)
    def send(saves: bool) -> None:
        if current_job().attempt == 1:
            if saves:
                current_job().step("render", int)
            raise ConnectionError("the server is down")

    readers = set()
    read = Journal._read
    monkeypatch.setattr(Journal, "_read", lambda journal, store: readers.add(journal._run.job.id) or read(journal, store))
    plain, skipping = send.enqueue(False), send.enqueue(True)
    with working(app):
        assert plain.wait(PATIENCE).status == "succeeded"
        assert "render" in skipping.wait(PATIENCE).reason
    assert readers == {skipping.id}


def test_a_second_run_reports_a_message_that_it_leaves_unread(app: Rota, caplog: pytest.LogCaptureFixture) -> None:
    @app.task(retry=0, max_attempts=2, key="cart")
    def check_out() -> None:
        if current_job().attempt == 1:
            raise ConnectionError("the server is down")

    job = check_out.enqueue()
    job.post("line", 1)
    with working(app):
        assert job.wait(PATIENCE).status == "succeeded"
    assert "To let the next job read such messages" in caplog.text
