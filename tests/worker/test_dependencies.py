"""Workers release the followers of a job without waiting for a poll."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from rota import Rota, State
from rota.worker import Worker


@pytest.fixture
def app(store_url: str) -> Iterator[Rota]:
    with Rota(store_url) as app:
        app.migrate()
        yield app


@pytest.mark.parametrize("limit", [None, 2])
def test_a_chain_needs_no_poll(app: Rota, limit: int | None) -> None:
    ran: list[int] = []
    task = app.task(lambda number: ran.append(number), name="link", concurrency=limit)
    last = task.enqueue(0)
    for number in range(1, 60):
        last = task.using(after=last).enqueue(number)
    worker = Worker(app, poll=600)
    worker.start()
    try:
        assert last.wait(30).status is State.SUCCEEDED
    finally:
        worker.stop()
        worker.wait()
    assert ran == list(range(60))


@pytest.mark.parametrize("how", ["burst", "drain"])
def test_a_cascade_is_followed_to_its_end(app: Rota, how: str) -> None:
    plain = app.task(lambda: None, name="plain")
    with app.together():
        last = app.task(lambda: 1 / 0, name="broken", max_attempts=1).enqueue()
        for _ in range(70):
            last = plain.using(after=last).enqueue()
        callback = plain.using(after=last, when="ended").enqueue()
    if how == "drain":
        app.drain()
    else:
        worker = Worker(app, poll=600, burst=True)
        worker.start()
        worker.wait()
    assert (last.refresh().status, callback.refresh().status) == (State.CANCELLED, State.SUCCEEDED)
