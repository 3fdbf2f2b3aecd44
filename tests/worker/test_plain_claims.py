"""A job pays for `Store.admit` only if it has a limit or a fairness key, whatever else its app declares."""

from __future__ import annotations

from typing import Any

import pytest

from rota import Rota, State
from rota.model import AdmissionResult
from rota.worker.dispatch.fetcher import Fetcher
from support.patience import PATIENCE
from support.workers import working


def test_only_jobs_with_a_limit_are_admitted(app: Rota, store_url: str, monkeypatch: pytest.MonkeyPatch) -> None:
    admissions: list[list[str]] = []
    admit = type(app.store).admit

    def counting(*args: Any) -> AdmissionResult:
        result = admit(*args)
        admissions.append([job.task for job in result.claimed])
        return result

    monkeypatch.setattr(type(app.store), "admit", counting)
    # Slots free up on other threads, so a worker may have none when it first looks, and some a moment later.
    claim_size = Fetcher.claim_size
    sizes = iter([0])
    monkeypatch.setattr(Fetcher, "claim_size", lambda fetcher: next(sizes, claim_size(fetcher)))
    plain = app.task(lambda: None, name="plain")
    limited = app.task(lambda: None, name="limited", concurrency=50)
    app.task(lambda: None, name="paced", rate="10/s")
    app.task(lambda key: None, name="shared", fair=lambda key: key)
    backlog = plain.enqueue_many([()] * 50)
    with working(app, concurrency=4):
        assert {job.wait(PATIENCE).status for job in backlog} == {State.SUCCEEDED}
        assert [plain.enqueue().wait(PATIENCE).status for _ in range(5)] == [State.SUCCEEDED] * 5
        assert admissions == []
        assert limited.enqueue().wait(PATIENCE).status is State.SUCCEEDED
        assert [plain.enqueue().wait(PATIENCE).status for _ in range(5)] == [State.SUCCEEDED] * 5
    # The worker expects more limited jobs until it claims a plain one.
    expected = [[["limited"]], [["limited"], ["plain"]]]
    if store_url.startswith("unix"):  # Redis delivers the job to a worker that is waiting by then
        expected.append([])
    assert [tasks for tasks in admissions if tasks] in expected
