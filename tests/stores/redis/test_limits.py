"""Limits in Redis: the cost of a claim with many held jobs, changes during a claim, and the cleanup of keys."""

from __future__ import annotations

from collections.abc import Callable, Mapping

import pytest
from redis import Redis

from rota._utils.clock import SECOND
from rota.model import ClaimRequest, Rotation, State, Transition
from rota.rules.limits import Limit
from rota.rules.limits.partitions import Partition
from rota.rules.limits.sizes import Concurrency, Size
from rota.rules.queues.pauses import pause_name
from rota.stores.base import Store
from rota.testing.contract.helpers import MINUTE, NOW, change, ids, put
from rota.testing.contract.limits.helpers import (
    MAIL,
    ONE,
    admit,
    admit_all,
    completion_of,
    job,
    join_worker,
    limit_row,
    mail,
    running_and_held,
    succeed,
)
from rota.testing.limit_cases import DeclaredLimits
from support.redis_servers import RedisServer

LASTING = {"{rota}:version"}
EACH_TENANT = mail(concurrency=Limit(1, key=lambda tenant: tenant, name="tenant"))
MANY = 4_000
SHARED = DeclaredLimits({task: {"concurrency": Limit(1, name="shared")} for task in ("mail", "post")})
SKIP = {"default": ("post",)}


@pytest.fixture
def store_url(server: RedisServer, redis_client: Redis) -> str:
    """Where `store` is."""
    return server.url()


class Meanwhile:
    """Limits that have something happen once a claim has seen its candidates."""

    def __init__(self, limits: DeclaredLimits, happens: Callable[[], None]) -> None:
        self._limits = limits
        self._happens: Callable[[], None] | None = happens

    def sizes(self, overrides: Mapping[str, Size]) -> Mapping[str, Size]:
        return self._limits.sizes(overrides)

    def instances(self, job: str, task: str, args: str, context: str | None = None) -> tuple[Partition, ...]:
        happens, self._happens = self._happens, None
        if happens is not None:
            happens()
        return self._limits.instances(job, task, args)


def taken(store: Store, worker: str, limits: DeclaredLimits, happens: Callable[[], None]) -> list[str]:
    ask = ClaimRequest(worker, ("default",), limit=10, slots=10)
    return ids(store.admit(ask, Meanwhile(limits, happens), now=NOW).claimed)


def test_a_limit_that_is_changed_during_a_claim_applies_to_that_claim(store: Store) -> None:
    worker = join_worker(store)
    put(store, *(job() for _ in range(9)))
    four = mail(concurrency=4)
    assert len(taken(store, worker, four, lambda: store.set_limit(MAIL, Concurrency(2), now=NOW))) == 2
    put(store, job())
    assert len(taken(store, worker, four, lambda: store.set_limit(MAIL, None, now=NOW))) == 2


def test_a_job_that_changes_state_during_a_claim_is_skipped(store: Store) -> None:
    worker, other = join_worker(store), join_worker(store)
    jobs = [job() for _ in range(4)]
    put(store, *jobs)

    def happens() -> None:
        change(store, Transition.CANCEL, jobs[0].id)
        change(store, Transition.DELETE, jobs[1].id)
        assert ids(admit(store, other, mail(concurrency=9), slots=1).claimed) == [jobs[2].id]

    assert taken(store, worker, mail(concurrency=9), happens) == [jobs[3].id]
    assert limit_row(store, MAIL).running == 2


def test_a_worker_that_is_removed_during_its_claim_gets_no_job(store: Store) -> None:
    worker = join_worker(store)
    put(store, job())
    assert taken(store, worker, ONE, lambda: store.leave(worker, now=NOW)) == []
    assert store.partitions() == []


@pytest.mark.slow
def test_a_claims_cost_does_not_grow_with_the_number_of_held_jobs(store: Store, redis_client: Redis) -> None:
    worker = join_worker(store)

    def cost(tenant: int, held: int) -> int:
        put(store, *(job(arguments={"tenant": tenant}) for _ in range(held + 1)))
        assert len(admit_all(store, worker, EACH_TENANT)) == 1
        assert running_and_held(store, "tenant", f"{tenant}") == (1, held)
        put(store, job(arguments={"tenant": -tenant}))
        redis_client.config_resetstat()
        assert len(admit(store, worker, EACH_TENANT, slots=1).claimed) == 1
        return sum(
            stat["calls"] for name, stat in redis_client.info("commandstats").items() if not name.startswith("cmdstat_config")
        )

    assert cost(1, MANY) <= cost(tenant=2, held=50)


def hold_all(store: Store, worker: str) -> None:
    """Let the shared limit hold every job, and then free its permit."""
    put(store, job(priority=9))
    succeed(store, worker, *admit_all(store, worker, SHARED))


@pytest.mark.slow
@pytest.mark.parametrize(("held", "tenants"), [(True, 3), (False, 3), (True, MANY)])
def test_a_paused_backlog_takes_no_turn_and_is_read_once(store: Store, redis_client: Redis, held: bool, tenants: int) -> None:
    worker = join_worker(store)
    put(store, *(job("post", fair=str(number % tenants)) for number in range(MANY)))
    if held:
        hold_all(store, worker)
    store.pause(pause_name("post"), now=NOW)
    put(store, *(job(fair=key) for key in "012" for _ in range(10)))
    request = ClaimRequest(worker, ("default",), limit=4, slots=4, skip_tasks=SKIP, rotation=Rotation(by_key=True))

    def run() -> str | None:
        [claimed] = store.admit(request, SHARED, NOW).claimed
        succeed(store, worker, claimed)
        return claimed.fair

    assert {run() for _ in range(6)} == set("012")
    redis_client.config_resetstat()
    assert sorted(run() for _ in range(9)) == list("000111222")
    assert redis_client.info("stats")["keyspace_hits"] < MANY
    assert running_and_held(store, "shared") == (0, 15 + MANY * held)


@pytest.mark.slow
@pytest.mark.parametrize("replaces", [False, True])
def test_a_job_inserted_among_skipped_jobs_is_claimed_at_once(store: Store, redis_client: Redis, replaces: bool) -> None:
    request = ClaimRequest(join_worker(store), ("default",), 5, skip_tasks=SKIP)
    jobs = [job("mail" if number in (MANY // 2, MANY) else "post") for number in range(MANY + 1)]
    middle = jobs.pop(MANY // 2)
    put(store, *jobs)
    assert ids(store.claim(request, NOW)) == [jobs[-1].id]
    put(store, middle)
    if replaces:
        change(store, Transition.CANCEL, jobs[MANY // 2].id)
    redis_client.config_resetstat()
    assert ids(store.claim(request, NOW)) == [middle.id]
    assert replaces or redis_client.info("stats")["keyspace_hits"] < MANY // 2
    assert redis_client.keys("*:spans*")
    store.prune({}, limit=10, now=NOW + 60 * MINUTE)
    assert not redis_client.keys("*:spans*")


@pytest.mark.parametrize("timed", [False, True])
def test_a_held_job_starts_as_soon_as_the_pause_of_its_task_ends(store: Store, timed: bool) -> None:
    worker = join_worker(store)
    put(store, job("post"))
    hold_all(store, worker)
    store.pause(pause_name("post"), until=NOW + SECOND if timed else None, now=NOW)
    assert admit_all(store, worker, SHARED) == []
    if not timed:
        store.resume(pause_name("post"), now=NOW)
    assert len(admit_all(store, worker, SHARED, NOW + SECOND)) == 1


def test_a_partition_releases_only_as_many_held_jobs_as_it_has_free_permits(store: Store, redis_client: Redis) -> None:
    worker = join_worker(store)
    put(store, *(job() for _ in range(MANY)))
    claims = admit_all(store, worker, mail(concurrency=3))
    assert running_and_held(store, MAIL) == (3, MANY - 3)
    store.finish(worker, [completion_of(each) for each in claims[:2]], now=NOW)
    found = admit(store, worker, mail(concurrency=3))
    assert (len(found.claimed), found.held) == (2, 0)  # those that were freed, in order, and no other was looked at
    assert running_and_held(store, MAIL) == (3, MANY - 5)


def test_a_held_job_whose_key_was_deleted_blocks_no_other(store: Store, redis_client: Redis) -> None:
    worker = join_worker(store)
    jobs = [job() for _ in range(4)]
    put(store, *jobs)
    [claimed] = admit_all(store, worker, ONE)
    redis_client.delete("{rota}:job:" + jobs[1].id.replace("-", ""))
    store.finish(worker, [completion_of(claimed)], now=NOW)
    taken = admit_all(store, worker, ONE) or admit_all(store, worker, ONE, now=NOW + MINUTE)
    assert ids(taken) == [jobs[2].id]
    assert running_and_held(store, MAIL) == (1, 1)


def test_more_partitions_than_one_step_reads_are_reported_and_pruned(store: Store) -> None:
    worker = join_worker(store, lease=10_000 * MINUTE)
    limits = mail(rate=Limit("60/m", key=lambda tenant: tenant, name="pace"))
    put(store, *(job(arguments={"tenant": number}) for number in range(1_200)))
    claims = admit_all(store, worker, limits, slots=1_200)
    partitions = store.partitions()
    assert [each.key for each in partitions] == sorted(f"{number}" for number in range(1_200))
    assert {each.started_at for each in partitions} == {NOW}
    store.finish(worker, [completion_of(each) for each in claims], now=NOW)
    store.prune({}, limit=1, now=NOW + 600 * MINUTE)
    assert store.partitions() == []


def test_a_partition_is_pruned_only_once_it_holds_no_jobs(store: Store) -> None:
    worker = join_worker(store, lease=10_000 * MINUTE)
    jobs = [job(), job()]
    put(store, *jobs)
    limits = mail(rate="1/m")
    [claimed] = admit_all(store, worker, limits)
    store.finish(worker, [completion_of(claimed)], now=NOW)
    store.prune({}, limit=10, now=NOW + 600 * MINUTE)
    assert [each.held for each in store.partitions()] == [1]
    change(store, Transition.DELETE, jobs[1].id)
    store.prune({}, limit=10, now=NOW + 1_200 * MINUTE)
    assert store.partitions() == []


@pytest.mark.slow
def test_limits_leave_no_keys_once_their_jobs_are_gone(store: Store, redis_client: Redis) -> None:
    worker = join_worker(store, lease=10_000 * MINUTE)
    limits = DeclaredLimits(
        {
            "mail": {"concurrency": [Limit(1, key=lambda tenant: tenant), 3], "rate": "100/s"},
            "post": {"concurrency": 2},
            "other": {"rate": Limit("1/s", key=lambda tenant: tenant)},
        }
    )
    store.set_limit("concurrency of post", Concurrency(1), now=NOW)
    tasks = ("mail", "post", "other")
    jobs = [job(tasks[number % 3], arguments={"tenant": number % 2}, queue=f"q{number % 2}") for number in range(60)]
    put(store, *jobs)
    claims = admit(store, worker, limits, queues=("q0", "q1")).claimed
    assert claims
    store.finish(
        worker,
        [completion_of(each, cooldowns=(("concurrency of post", ""),), cooldown_for=SECOND) for each in claims[1:]],
        now=NOW,
    )
    assert {each.state for each in store.get([each.id for each in jobs])} >= {State.HELD, State.RUNNING}
    store.leave(worker, now=NOW)
    store.change(Transition.DELETE, [each.id for each in jobs], now=NOW)
    store.prune({State.SUCCEEDED: 0}, 1_000, now=NOW + 600 * MINUTE)
    assert set(redis_client.scan_iter()) == LASTING | {"{rota}:limits"}
    store.set_limit("concurrency of post", None, now=NOW)
    assert set(redis_client.scan_iter()) == LASTING
