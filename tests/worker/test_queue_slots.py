"""A worker's options `concurrency` and `prefetch`, on real stores. `simulation/test_bounds.py` has the exact bounds."""

from __future__ import annotations

import threading
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import ExitStack
from typing import Any

import pytest

from rota import ConfigError, Rota, State, current_job
from rota.worker import Worker
from support.patience import PATIENCE
from support.workers import eventually, working


@pytest.fixture
def gate() -> Iterator[threading.Event]:
    yield (gate := threading.Event())
    gate.set()


@pytest.mark.all_stores
@pytest.mark.parametrize("limit", [None, 20])
@pytest.mark.slow(unless="20")
def test_a_full_queue_is_left_to_other_workers(app: Rota, gate: threading.Event, limit: int | None) -> None:
    started: list[str] = []

    @app.task(name="encode", queue="video", concurrency=limit)
    def encode() -> None:
        started.append(current_job().worker)
        gate.wait(PATIENCE)

    mail = app.task(lambda: None, name="mail", queue="mail")
    with working(app, concurrency={None: 4, "video": 2}, poll=10 * PATIENCE) as narrow:
        mail.enqueue().wait(PATIENCE)
        videos = [encode.enqueue() for _ in range(3)]
        eventually(lambda: len(started) == 2)
        assert mail.enqueue().wait(PATIENCE).status is State.SUCCEEDED
        with working(app, poll=10 * PATIENCE) as other:
            for count in range(3, 7):
                eventually(lambda count=count: len(started) == count)
                videos.append(encode.enqueue())
            eventually(lambda: len(started) == 7)
            assert Counter(started) == {narrow.id: 2, other.id: 5}
            gate.set()
            assert {job.wait(PATIENCE).attempt for job in videos} == {1}


@pytest.mark.slow
@pytest.mark.parametrize("store_url", ["postgres"], indirect=True)
def test_workers_with_a_full_queue_are_not_the_only_ones_woken(app: Rota) -> None:
    """Postgres wakes a random worker, and puts the three newest on standby."""
    short = app.task(lambda: None, name="short", queue="video")
    with working(app, poll=10 * PATIENCE), ExitStack() as stack:
        eventually(app.workers)
        for _ in range(3):
            stack.enter_context(working(app, concurrency={"video": 1}, poll=10 * PATIENCE))._slots.withhold(["video"])
        eventually(lambda: sum(worker.asleep for worker in app.workers()) == 4)
        time.sleep(1.5)  # past the polls of a worker that has just gone idle
        for _ in range(6):
            assert short.enqueue().wait(PATIENCE / 2).status is State.SUCCEEDED


@pytest.mark.slow
def test_a_queue_with_one_slot_is_drained_without_polls(app: Rota) -> None:
    slot = threading.Lock()

    @app.task(name="encode", queue="video", max_attempts=1, concurrency=3)
    def encode() -> None:
        assert slot.acquire(blocking=False)
        threading.Event().wait(0.002)
        slot.release()

    with app.beside(concurrency={"video": 1}, prefetch=0, poll=10 * PATIENCE):
        jobs = [encode.enqueue() for _ in range(30)]
        assert {job.wait(PATIENCE).status for job in jobs} == {State.SUCCEEDED}
        assert [worker.concurrency for worker in app.workers()] == [4]


def test_a_worker_warns_when_a_queues_slots_wait_for_that_queue(
    app: Rota, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("rota.worker.waiting.WARN_AFTER", 0)
    wait = app.task(lambda id: app.get(id).wait(PATIENCE) and None, name="wait")
    awaited = wait.using(queue="video", delay=3600).enqueue("")
    for queue in ("pdf", "video"):
        wait.using(queue=queue).enqueue(awaited.id)
    with working(app, concurrency={"pdf": 1, "video": 1}):
        eventually(lambda: "is waiting for other jobs" in caplog.text)
        awaited.cancel()
    assert "every slot of the queue video is waiting" in caplog.text
    assert "queue pdf" not in caplog.text


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"concurrency": {None: 0, "video": 1}}, "at least 1"),
        ({"concurrency": {"video": 0}}, "or exclude the queue"),
        ({"concurrency": {"video": True}}, "pass an integer"),
        ({"concurrency": {"video": "2"}}, "pass an integer"),
        ({"concurrency": {"video": 9}}, "among the worker's 8"),
        ({"concurrency": {"*": 2}}, "the key None"),
        ({"concurrency": {3: 2}}, "must be a string"),
        ({"concurrency": {"video": 2}, "queues": ["mail"]}, "does not serve"),
        ({"concurrency": {"video": 2}, "exclude_queues": ["video"]}, "does not serve"),
        ({"prefetch": -1}, "at least 0"),
        ({"prefetch": False}, "at least 0"),
    ],
)
def test_an_invalid_bound_is_refused(app: Rota, options: dict[str, Any], message: str) -> None:
    with pytest.raises(ConfigError, match=message):
        Worker(app, **options)
