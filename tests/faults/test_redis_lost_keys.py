"""Redis keys are deleted by hand under busy and idle workers: nothing hangs, and the counts are repaired."""

from __future__ import annotations

import json
import sys
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from types import ModuleType

import pytest
from click.testing import CliRunner
from fleet import SHORT_LEASE, Fleet, all_final, ended
from redis import Redis

from rota import Job, Rota
from rota.cli.group import rota
from rota.errors import JobNotFound
from rota.model import Filter, State
from support.execution_log import account, starts
from support.patience import PATIENCE
from support.redis_servers import RedisServer, serving
from support.workers import eventually

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]

EACH = 100
"""How many jobs lose their keys in each state."""
BUSY = 300


@pytest.fixture
def disposable_redis() -> Iterator[RedisServer]:
    """A server in which the test may delete what it likes."""
    with serving(appendonly="no") as server:
        yield server


@pytest.fixture
def url(disposable_redis: RedisServer) -> str:
    return disposable_redis.url()


@pytest.fixture
def keys(disposable_redis: RedisServer) -> Iterator[Redis]:
    with disposable_redis.client() as client:
        yield client


def deleted(keys: Redis, ids: list[str]) -> int:
    """Delete the keys of these jobs, and say how many were there."""
    return int(keys.delete(*("{rota}:job:" + id.replace("-", "") for id in ids)))


def run_repair(app: Rota) -> None:
    """What workers do once a minute."""
    app.store.prune({}, 1)


def counted_jobs(app: Rota) -> dict[tuple[str, str, State], int]:
    """How many jobs there are, as they are counted."""
    return {(count.queue, count.task, count.state): count.jobs for count in app.stats().counts}


def listed_jobs(app: Rota) -> dict[tuple[str, str, State], int]:
    """The same of all that are found."""
    return dict(Counter((row.queue, row.task, row.state) for row in app.store.find(Filter(), 100_000)))


def ids_of(jobs: list[Job[object]]) -> list[str]:
    return [job.id for job in jobs]


def test_deleting_the_keys_of_jobs_in_each_state_under_load_blocks_no_other_job(
    app: Rota, fleet: Fleet, disposable_redis: RedisServer, keys: Redis, tmp_path: Path
) -> None:
    """The waiting of those who wait for such a job ends."""
    go = tmp_path / "go"
    done = app.named("quick").enqueue_many([()] * 2 * EACH)
    first = fleet.worker(lease=30, poll=0.5, queues=["default"])
    eventually(lambda: all_final(app, ids_of(done)), within=PATIENCE)
    fleet.worker(lease=30, concurrency=2 * EACH, queues=["long"])
    running = app.named("auntil").using(queue="long").enqueue_many([(str(go),)] * 2 * EACH)
    scheduled = app.named("quick").using(delay=3.0).enqueue_many([()] * 2 * EACH)
    aside = app.named("quick").using(queue="aside").enqueue_many([()] * 2 * EACH)
    eventually(lambda: {job.status for job in app.jobs(task="auntil", limit=1_000)} == {State.RUNNING}, within=PATIENCE)
    limited = fleet.program("fault_limited", json.dumps({"lease": 30, "poll": 0.5, "queues": ["limited"], "concurrency": 4}))
    held = app.named("pair").using(queue="limited", max_attempts=50).enqueue_many([(str(go),)] * 2 * EACH)
    busy = app.named("nap").enqueue_many([(0.001,)] * BUSY)
    eventually(lambda: starts(fleet.execution_log) > 4 * EACH, within=PATIENCE)
    eventually(lambda: len(app.store.find(Filter((State.HELD,)), 1_000)) > EACH, within=PATIENCE)

    still_held = [row.id for row in app.store.find(Filter((State.HELD,)), EACH)]
    still_queued = [row.id for row in app.store.find(Filter((State.QUEUED,), task="nap"), EACH)]
    victims = [*(each[number].id for each in (done, running, scheduled, aside) for number in range(EACH))]
    gone = [*victims, *still_held, *still_queued]
    assert deleted(keys, gone) >= 5 * EACH  # a few may have ended meanwhile, which is as good
    for id in (victims[0], victims[EACH], victims[2 * EACH], victims[3 * EACH], still_held[0]):
        with pytest.raises(JobNotFound):
            app.get(id).wait(PATIENCE)
    with pytest.raises(JobNotFound):
        running[0].wait(PATIENCE)

    more = app.named("quick").enqueue_many([()] * 200)
    go.touch()
    helper = fleet.worker(lease=30, queues=["aside"])
    left = [id for job in (*done, *running, *scheduled, *aside, *held, *busy, *more) if (id := job.id) not in set(gone)]
    eventually(lambda: len(app.store.get(left[:500])) == 500 and all_final(app, left), within=PATIENCE)
    found = account(app, left, fleet.execution_log)
    assert (found.states, found.repeated) == ({State.SUCCEEDED: len(left)}, {})

    run_repair(app)
    assert counted_jobs(app) == listed_jobs(app)
    assert {state for _, _, state in counted_jobs(app)} == {State.SUCCEEDED}
    assert app.limits() == []
    assert [*keys.scan_iter("{rota}:queued*"), *keys.scan_iter("{rota}:held*")] == []
    assert ended([first, limited, helper])
    assert "Traceback" not in fleet.logs()


@pytest.mark.parametrize(
    "name",
    ["queued:0:default", "queued", "scheduled", "counts", "all", "keys", "workers", "leases", "sleepers", "offers", "running"],
)
@pytest.mark.full(unless="default|leases|running")
def test_deleting_a_shared_key_under_load_loses_no_job(
    app: Rota, fleet: Fleet, disposable_redis: RedisServer, keys: Redis, name: str, tmp_path: Path
) -> None:
    go = tmp_path / "go"
    long = app.named("until").using(max_attempts=9).enqueue(str(go))
    jobs = app.named("nap").using(max_attempts=9).enqueue_many([(0.005,)] * 400)
    late = app.named("quick").using(delay=2.0, max_attempts=9).enqueue_many([()] * 50)
    keyed = [app.named("quick").using(key=f"{number}", delay=1.0).enqueue() for number in range(20)]
    workers = [fleet.worker(lease=SHORT_LEASE, poll=0.5) for _ in range(2)]
    eventually(lambda: starts(fleet.execution_log) > 50, within=PATIENCE)
    if name == "running":
        eventually(lambda: sum(keys.delete(f"{{rota}}:running:{worker.id}") for worker in app.workers()))
    else:
        keys.delete(f"{{rota}}:{name}")
    go.touch()
    ids = ids_of([long, *jobs, *late, *keyed])
    eventually(lambda: run_repair(app) or all_final(app, ids), within=PATIENCE)
    done = account(app, ids, fleet.execution_log, server_crashed=True)
    assert done.states == {State.SUCCEEDED: len(ids)}
    eventually(lambda: run_repair(app) or counted_jobs(app) == listed_jobs(app))
    assert app.named("quick").enqueue().wait(PATIENCE).status is State.SUCCEEDED
    eventually(lambda: len(app.workers()) == 2)
    assert ended(workers)
    assert app.workers() == []
    assert "Traceback" not in fleet.logs()


@pytest.mark.parametrize("name", ["room:concurrency of pair\0", "rooms", "held", "holding", "looks:concurrency of pair"])
@pytest.mark.full(unless="^room:")
def test_a_limit_recovers_after_its_keys_are_deleted_under_load(
    app: Rota, fleet: Fleet, disposable_redis: RedisServer, keys: Redis, name: str, tmp_path: Path
) -> None:
    go = tmp_path / "go"
    jobs = app.named("pair").using(max_attempts=50).enqueue_many([()] * 30 + [(str(go),)] * 70)
    options = json.dumps({"lease": 30, "poll": 0.5, "concurrency": 4})
    workers = [fleet.program("fault_limited", options) for _ in range(2)]
    eventually(lambda: starts(fleet.execution_log) > 20, within=PATIENCE)
    eventually(lambda: keys.delete(f"{{rota}}:{name}"))
    go.touch()
    eventually(lambda: run_repair(app) or all_final(app, ids_of(jobs)), within=PATIENCE)
    done = account(app, ids_of(jobs), fleet.execution_log)
    assert (done.states, done.repeated) == ({State.SUCCEEDED: len(jobs)}, {})
    run_repair(app)
    assert app.limits() == []
    assert counted_jobs(app) == listed_jobs(app)
    assert ended(workers)
    assert "Traceback" not in fleet.logs()


def test_busy_and_idle_workers_continue_after_the_server_is_flushed(
    app: Rota, fleet: Fleet, disposable_redis: RedisServer, keys: Redis, tmp_path: Path
) -> None:
    go = tmp_path / "go"
    long = app.named("until").enqueue(str(go))
    busy = fleet.worker(lease=3, concurrency=1)
    eventually(lambda: starts(fleet.execution_log) == 1, within=PATIENCE)
    asleep = fleet.worker(lease=3, poll=600, queues=["other"])
    eventually(lambda: keys.exists("{rota}:offers"), within=PATIENCE)
    waiting = app.named("quick").enqueue_many([()] * 200)
    keys.flushdb()
    for job in (long, waiting[0]):
        with pytest.raises(JobNotFound):
            job.wait(PATIENCE)
    eventually(lambda: len(app.workers()) == 2, within=PATIENCE)
    go.touch()
    for queue in ("default", "other"):
        assert app.named("quick").using(queue=queue).enqueue().wait(PATIENCE).status is State.SUCCEEDED
    run_repair(app)
    assert counted_jobs(app) == listed_jobs(app)
    assert ended([busy, asleep])
    assert "Traceback" not in fleet.logs()


def test_commands_still_work_and_check_reports_that_keys_were_deleted(
    app: Rota, keys: Redis, monkeypatch: pytest.MonkeyPatch
) -> None:
    module = ModuleType("shop_of_lost_keys")
    module.app = app  # type: ignore[attr-defined]
    monkeypatch.setitem(sys.modules, "shop_of_lost_keys", module)
    jobs = ids_of(app.named("quick").enqueue_many([()] * EACH))
    assert deleted(keys, jobs[: EACH // 2]) == EACH // 2

    def run_command(*command: str, status: int = 0) -> str:
        result = CliRunner().invoke(rota, [*command, "--app", "shop_of_lost_keys:app"], prog_name="rota")
        assert result.exit_code == status, f"{command}: {result.output}\n{result.exception!r}"
        return result.output

    assert {each["id"] for each in json.loads(run_command("jobs", "--json", "--limit", "1000"))["jobs"]} == set(
        jobs[EACH // 2 :]
    )
    for command in ("stats", "top --once", "queues", "jobs", "limits"):
        run_command(*command.split())
    run_command("jobs", "show", jobs[0], status=1)
    app.purge()
    assert f"{EACH // 2} jobs were lost" in " ".join(run_command("check", status=1).split())
    assert counted_jobs(app) == {("default", "quick", State.QUEUED): EACH // 2}
    run_command("jobs", "cancel", "--status", "queued", "--yes")
    assert counted_jobs(app) == {("default", "quick", State.CANCELLED): EACH // 2}
