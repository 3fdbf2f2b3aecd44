"""Thousands of lost jobs are rescued in short steps, and other jobs run between the steps."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from contextlib import closing

import pytest
from redis import Redis

from rota import Rota
from rota._utils.clock import SECOND
from rota._utils.ids import new_id
from rota.model import ClaimRequest, NewJob, State, Transition, WorkerRow
from rota.stores import open_store
from rota.stores.base import Store
from support.patience import PATIENCE
from support.redis_servers import RedisServer
from support.workers import eventually, working

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]

MANY = 6_000
STEP = 500
LAST, UNWANTED = 2_400, 700
"""So many had their last attempt, and so many of the others somebody asked to cancel."""


@pytest.fixture
def store(server: RedisServer, redis_client: Redis) -> Iterator[Store]:
    with closing(open_store(server.url())) as store:
        store.open()
        yield store


def lose(store: Store, many: int) -> dict[State, int]:
    """Have a worker claim this many jobs and die. Return the states that a rescue should give them."""
    jobs = [
        NewJob(new_id(), task="lost", queue="gone", args="[[],{}]", max_attempts=1 if number < LAST else 5)
        for number in range(many)
    ]
    store.insert(jobs)
    row = WorkerRow(
        new_id(), name="w", host="here", pid=1, queues=None, tasks=["lost"], concurrency=8, lease=600 * SECOND, version="1"
    )
    store.join(row)
    while store.claim(ClaimRequest(row.id, ("gone",), 1_000)):
        pass
    unwanted = [job.id for job in jobs[LAST : LAST + UNWANTED]]
    assert {each.after for each in store.change(Transition.CANCEL, unwanted)} == {State.RUNNING}
    store.expire(row.id)
    return {State.FAILED: LAST, State.CANCELLED: UNWANTED, State.QUEUED: many - LAST - UNWANTED}


def states(store: Store) -> dict[State, int]:
    return {count.state: count.jobs for count in store.counts() if count.queue == "gone"}


def work_of(redis_client: Redis) -> tuple[int, int]:
    """How many commands the server ran up to now, those in scripts included, and how many keys and fields these found."""
    return sum(each["calls"] for each in redis_client.info("commandstats").values()), redis_client.info("stats")[
        "keyspace_hits"
    ]


def test_a_rescue_step_runs_only_a_few_commands_per_job(store: Store, redis_client: Redis) -> None:
    """However many are still to come, and jobs that come in meanwhile are claimed between two steps."""
    wanted = lose(store, MANY)
    other = WorkerRow(
        new_id(), name="w", host="here", pid=1, queues=None, tasks=["task"], concurrency=8, lease=600 * SECOND, version="1"
    )
    store.join(other)
    most = Counter[str]()
    lost = Counter[State]()
    while sum(lost.values()) < MANY:
        before = work_of(redis_client)
        rescued = store.rescue(STEP)
        commands, looks = (after - was for was, after in zip(before, work_of(redis_client), strict=True))
        assert 0 < len(rescued.lost) <= STEP
        most |= Counter(commands=commands, looks=looks)
        lost.update(each.state for each in rescued.lost)
        new = NewJob(new_id(), task="task", queue="default", args="[[],{}]")
        store.insert([new])
        assert [claimed.id for claimed in store.claim(ClaimRequest(other.id, ("default",), 10))] == [new.id]
    assert lost == wanted == states(store)
    assert most["commands"] < 10 * STEP
    assert most["looks"] < 10 * STEP
    assert store.rescue(STEP).lost == []
    assert [worker.id for worker in store.workers()] == [other.id]


def test_a_worker_keeps_its_lease_and_runs_other_jobs_during_a_large_rescue(
    server: RedisServer, store: Store, monkeypatch: pytest.MonkeyPatch
) -> None:
    wanted = lose(store, MANY)
    with Rota(server.url()) as app:
        ran = Counter[int]()

        @app.task(max_attempts=1)
        def task(number: int) -> None:
            ran[number] += 1

        rescue = type(store).rescue
        between = []

        def rescue_and_run_a_job(*args, **options):
            if (rescued := rescue(*args, **options)).lost:
                between.append((len(rescued.lost), task.enqueue(len(between)).wait(PATIENCE).status))
            return rescued

        monkeypatch.setattr(type(store), "rescue", rescue_and_run_a_job)
        with working(app, lease=6.0, queues=["default"], poll=0.5):
            [worker] = eventually(lambda: [each for each in app.workers() if each.name != "w"])
            eventually(lambda: sum(jobs for jobs, _ in between) == MANY)
            eventually(lambda: [each.id for each in app.workers()] == [worker.id])
        assert states(store) == wanted
        assert {status for _, status in between} == {State.SUCCEEDED}
        assert set(ran.values()) == {1}
        assert len(ran) >= MANY // STEP
        assert app.workers() == []
