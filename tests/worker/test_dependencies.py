"""Workers release the followers of a job without waiting for a poll, and never before its batch is complete."""

from __future__ import annotations

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest

from rota import Rota, State, outputs
from rota.worker import Worker
from support.workers import working


@pytest.fixture
def app(store_url: str) -> Iterator[Rota]:
    with Rota(store_url) as app:
        app.migrate()
        yield app


@pytest.mark.parametrize("limit", [None, 2])
@pytest.mark.slow(unless="2")
def test_a_chain_needs_no_poll(app: Rota, limit: int | None) -> None:
    ran: list[int] = []
    task = app.task(lambda number: ran.append(number), name="link", concurrency=limit)
    last = task.enqueue(0)
    for number in range(1, 12):
        last = task.using(after=last).enqueue(number)
    worker = Worker(app, poll=600)
    worker.start()
    try:
        assert last.wait(30).status is State.SUCCEEDED
    finally:
        worker.stop()
        worker.wait()
    assert ran == list(range(12))


@pytest.mark.parametrize("how", ["burst", "drain"])
@pytest.mark.all_stores
def test_a_cancellation_cascades_to_the_end_of_a_long_chain(app: Rota, how: str) -> None:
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


def test_a_batch_is_invisible_to_workers_while_it_is_built(app: Rota) -> None:
    ran: list[int] = []
    member = app.task(lambda number: ran.append(number) or number, name="member", keep_result=True)
    callback = app.task(lambda numbers: numbers, name="callback", keep_result=True)
    probe = app.task(lambda: None, name="probe")
    with working(app), ThreadPoolExecutor(1) as elsewhere:
        with app.together():
            first = member.enqueue(1)
            assert elsewhere.submit(probe.enqueue).result().wait(30).status is State.SUCCEEDED
            assert ran == []
            both = callback.enqueue(outputs([first, member.enqueue(2)]))
            single = callback.enqueue(outputs([first]))
            none = callback.enqueue(outputs([]))
        assert [job.wait(30).result() for job in (both, single, none)] == [[1, 2], [1], []]


@pytest.mark.all_stores
def test_a_follower_in_another_queue_wakes_its_worker(app: Rota) -> None:
    increment = app.task(lambda number: number + 1, name="increment", keep_result=True)
    with working(app, queues=["a"], poll=600), working(app, queues=["b"], poll=600):
        with app.together():
            last = increment.using(queue="a").enqueue(0)
            for queue in "aabbababba":
                last = increment.using(queue=queue).enqueue(last.output)
        assert last.wait(30).result() == 11
