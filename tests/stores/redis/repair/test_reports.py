"""A repair reports its progress, and health checks report the damage and the repair."""

from __future__ import annotations

from contextlib import closing

import pytest
from redis import Redis

from rota._utils.clock import SECOND
from rota.model import Filter, RepairPhase, RepairProgress
from rota.stores.base import Store
from rota.stores.redis import repair
from rota.testing.contract.helpers import NOW, claim, ids, join, new, put, queued
from stores.redis.repair.damage import (
    DAY,
    add_jobs_in_every_state,
    clone_of,
    damage_warnings,
    job_counts,
    job_key,
    repair_fully,
    run_repair,
)
from support.redis_servers import RedisServer

pytestmark = pytest.mark.slow


def test_a_repair_is_reported_for_a_day(store: Store, redis_client: Redis) -> None:
    now = store.health().now
    jobs = [queued(store, now=now) for _ in range(3)]
    redis_client.delete(job_key(jobs[0]))
    assert ids(claim(store, join(store, now=now), now=now)) == jobs[1:]
    assert "a worker repairs the rest within minutes" in damage_warnings(store)[0]
    run_repair(store, now)
    assert "were recovered, and the rest was repaired" in damage_warnings(store)[0]
    run_repair(store, now + DAY + 1)
    assert damage_warnings(store) == []
    assert not redis_client.exists("{rota}:damage")


def test_each_repair_step_reports_its_progress(store: Store, redis_client: Redis, small_steps: None) -> None:
    add_jobs_in_every_state(store)
    redis_client.delete("{rota}:counts")
    progress = repair_fully(store)
    total = len(store.find(Filter(), 1_000))
    assert list(dict.fromkeys(step.walk for step in progress)) == list(RepairPhase)
    for walk in RepairPhase:
        jobs = [step.jobs for step in progress if step.walk is walk]
        assert jobs == sorted(jobs)
        assert jobs[-1] == total
    assert {step.total for step in progress} == {total}
    assert [step.done for step in progress] == [False] * (len(progress) - 1) + [True]


def test_a_second_repair_reports_the_running_one(
    server: RedisServer, store: Store, redis_client: Redis, small_steps: None
) -> None:
    put(store, *(new() for _ in range(60)))
    redis_client.delete("{rota}:counts")
    with closing(store.repair(NOW)) as steps, closing(clone_of(server)) as other:
        next(steps)
        for second_repairer in (other, store):  # within a process as well
            assert repair_fully(second_repairer, NOW + SECOND) == [RepairProgress(by_another=True)]
        run_repair(store)
        run_repair(other)
        assert job_counts(store) == {}
        assert list(steps)[-1].done
    assert sum(job_counts(store).values()) == 60


def test_a_stalled_repair_yields_to_the_one_that_took_over(
    store: Store, redis_client: Redis, small_steps: None, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(repair, "_STEPS_PER_CALL", 2)
    put(store, *(new() for _ in range(60)))
    redis_client.delete("{rota}:counts")
    with closing(store.repair(NOW)) as steps:
        next(steps)
        redis_client.hset("{rota}:damage", mapping={"mender": "another", "seen": NOW})
        assert list(steps)[1:] == [RepairProgress(by_another=True)]
    assert redis_client.hget("{rota}:damage", "mender") == "another"
    assert job_counts(store) == {}
