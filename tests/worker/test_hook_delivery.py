"""After hooks run whichever worker rescued the job, and after a lost reply whatever the retention."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from rota import CurrentJob, FailedAttempt, Rota, State, StoreUnavailable
from rota.execution.hooks import relay as hook_relay
from rota.model import FinishResult
from rota.worker.dispatch.dispatcher import Dispatcher
from support.app_helpers import claimed
from support.patience import PATIENCE
from support.workers import eventually, working

SERVED = pytest.mark.parametrize("store_url", ["sqlite", "postgres", "redis"], indirect=True)


@pytest.fixture
def other(store_url: str) -> Iterator[Rota]:
    with Rota(store_url, history=False) as other:
        yield other


@SERVED
@pytest.mark.parametrize("inline", [False, True], ids=["worker", "drain"])
def test_each_hook_runs_once_for_a_job_that_another_app_rescued(
    app: Rota, other: Rota, inline: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(hook_relay, "POLL_INTERVAL", 0.0)
    reported: list[tuple[str, str, bool]] = []
    task = app.task(lambda: None, name="bill", max_attempts=1)

    @task.on_failure
    def own(job: CurrentJob, failure: FailedAttempt) -> None:
        reported.append(("own", job.id, failure.lost and failure.final))

    @app.on_failure
    @other.on_failure
    def shared(job: CurrentJob, failure: FailedAttempt) -> None:
        reported.append(("shared", job.id, failure.lost and failure.final))

    job = task.enqueue()
    app.store.expire(claimed(app)[0])
    if inline:
        other.drain()
    else:
        with working(other):
            eventually(lambda: job.refresh().status is State.FAILED)
    with working(app), working(app):
        eventually(lambda: len(reported) > 1)
    assert reported == [("shared", job.id, True), ("own", job.id, True)]


@SERVED
@pytest.mark.parametrize("keep", [0, 3600])
def test_a_lost_reply_does_not_skip_the_hook(store_url: str, keep: int, monkeypatch: pytest.MonkeyPatch) -> None:
    reported: list[str] = []
    dropped: list[FinishResult] = []
    receive = Dispatcher._receive

    class Lossy:
        """Passes on a real channel's replies, except the first that recorded an outcome."""

        def __init__(self, channel: object) -> None:
            self.channel = channel

        def answered(self) -> FinishResult | None:
            result: FinishResult | None = self.channel.answered()  # type: ignore[attr-defined]
            if result is not None and result.counted and not dropped:
                dropped.append(result)
                raise StoreUnavailable("the connection was reset")
            return result

    monkeypatch.setattr(Dispatcher, "_receive", lambda self, channel: receive(self, Lossy(channel)))  # type: ignore[arg-type]
    with Rota(store_url, keep_succeeded=keep) as app:
        task = app.task(lambda: None, name="bill")
        task.on_success(lambda job, result: reported.append(job.id))
        job = task.enqueue()
        with working(app):
            eventually(lambda: reported, PATIENCE)
    assert (reported, len(dropped)) == ([job.id], 1)
