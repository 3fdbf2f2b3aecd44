"""Redis is killed, restarts, freezes or cuts connections: workers reconnect, and neither lose nor repeat a persisted job."""

from __future__ import annotations

import gc
import signal
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from itertools import pairwise
from pathlib import Path

import pytest
from fleet import SHORT_LEASE, Fleet, all_final, ended, rows_of

from rota import Rota, current_job
from rota._utils.clock import SECOND
from rota.errors import StoreUnavailable
from rota.model import ClaimRequest, State
from rota.stores import open_store
from rota.testing.contract.helpers import join
from support.execution_log import account, starts
from support.patience import PATIENCE
from support.redis_servers import RedisServer
from support.workers import eventually, wait_for_count, working

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]

Harm = Callable[[RedisServer], object]


@pytest.fixture
def url(disposable_redis: RedisServer) -> str:
    return disposable_redis.url()


def restart(server: RedisServer) -> None:
    server.restart()


def crash(server: RedisServer) -> None:
    server.kill()
    server.start()


def crash_twice(server: RedisServer) -> None:
    crash(server)
    crash(server)


def stand_still(server: RedisServer) -> None:
    server.pause()
    threading.Event().wait(0.5)
    server.resume()


def cut_off(server: RedisServer) -> None:
    eventually(server.kill_clients)


def cut_listeners_off(server: RedisServer) -> None:
    with server.client() as admin:
        eventually(lambda: admin.client_kill_filter(_type="pubsub"))  # some may not listen again yet


def cut_others_off(server: RedisServer) -> None:
    with server.client() as admin:
        eventually(lambda: admin.client_kill_filter(_type="normal", skipme=True))


def forget_scripts(server: RedisServer) -> None:
    with server.client() as admin:
        admin.script_flush()


HARMS: tuple[Harm, ...] = (
    *(restart, crash, crash_twice, stand_still),
    *(cut_off, cut_listeners_off, cut_others_off, forget_scripts),
)


def test_no_kind_of_fault_under_load_loses_or_repeats_a_job(
    app: Rota, fleet: Fleet, disposable_redis: RedisServer, execution_log: Path, tmp_path: Path
) -> None:
    """With every write on disk before it is answered, as the server is set up here."""
    go = tmp_path / "go"
    ids = list[str]()
    long = app.named("until").enqueue(str(go))
    workers = [fleet.worker(lease=30, concurrency=5) for _ in range(2)]
    for harm in HARMS:
        ids += [job.id for job in app.named("nap").enqueue_many([(0.01,)] * 100)]
        eventually(lambda ids=ids: starts(execution_log) > len(ids) - 80)
        harm(disposable_redis)
    go.touch()
    eventually(lambda: all_final(app, [*ids, long.id]), within=PATIENCE)
    done = account(app, [*ids, long.id], execution_log)
    assert (done.states, done.repeated) == ({State.SUCCEEDED: len(ids) + 1}, {})
    assert ended(workers)
    assert "Traceback" not in fleet.logs()


def test_a_sleeping_worker_is_notified_again_after_each_kind_of_fault(
    app: Rota, fleet: Fleet, disposable_redis: RedisServer
) -> None:
    worker = fleet.worker(poll=600)
    app.named("quick").enqueue().wait(PATIENCE)
    for harm in HARMS:
        harm(disposable_redis)
        assert app.named("quick").enqueue().wait(PATIENCE).status is State.SUCCEEDED
    assert ended([worker])


def test_workers_survive_many_restarts_within_seconds(app: Rota, fleet: Fleet, disposable_redis: RedisServer) -> None:
    workers = [fleet.worker(poll=600) for _ in range(2)]
    app.named("quick").enqueue().wait(PATIENCE)
    for _ in range(3):
        for harm in (restart, crash, restart):
            harm(disposable_redis)
        assert app.named("quick").enqueue().wait(PATIENCE).status is State.SUCCEEDED
    with disposable_redis.client() as admin:
        eventually(lambda: [count for _, count in admin.pubsub_numsub("{rota}:ring")] == [len(workers)])
    assert ended(workers)


@pytest.mark.parametrize("fsync", ["always", "everysec"])
def test_a_crash_loses_no_acknowledged_job_except_the_last_unsynced_ones(
    app: Rota, fleet: Fleet, disposable_redis: RedisServer, execution_log: Path, fsync: str
) -> None:
    disposable_redis.set(appendfsync=fsync)
    workers = [fleet.worker() for _ in range(2)]
    enqueuer = fleet.program("fault_steady")
    crashes = []
    for _ in range(2):
        begun = starts(execution_log)
        eventually(lambda begun=begun: starts(execution_log) > begun + 50, within=PATIENCE)
        disposable_redis.kill()
        crashes.append(time.time_ns() // 1_000)
        eventually(lambda: enqueuer.log.split()[-1] == "away")
        disposable_redis.start()
        eventually(lambda: enqueuer.log.split()[-1] != "away")
    enqueuer.send(signal.SIGTERM)
    assert enqueuer.wait() == 0
    ids = [line for line in enqueuer.log.split() if line != "away"]
    kept = {row.id: row.created_at for row in rows_of(app, ids)}
    if fsync == "always":
        assert len(kept) == len(ids)
    else:  # a write that the disk delays is put off for two seconds at the most
        assert [id for id in ids if id not in kept and not any(0 <= at - made_at(id) < 2 * SECOND for at in crashes)] == []
    eventually(lambda: all_final(app, list(kept)), within=PATIENCE)
    done = account(app, list(kept), execution_log, server_crashed=fsync == "everysec")
    assert done.states == {State.SUCCEEDED: len(kept)}
    if fsync == "always":
        assert done.repeated == {}
    assert ended(workers)
    assert "Traceback" not in fleet.logs()


def made_at(id: str) -> int:
    """When an id was made, in microseconds, as it says itself."""
    return int(id.replace("-", "")[:12], 16) * 1_000


def test_workers_continue_after_the_server_restores_an_old_snapshot(
    app: Rota, fleet: Fleet, disposable_redis: RedisServer, execution_log: Path
) -> None:
    """What was done since is forgotten, the workers themselves included, so it is done again; nothing is left running."""
    disposable_redis.set(appendonly="no")
    ids = [job.id for job in app.named("nap").enqueue_many([(0.01,)] * 300)]
    with disposable_redis.client() as admin:
        admin.save()
    workers = [fleet.worker(lease=600) for _ in range(2)]
    eventually(lambda: starts(execution_log) > 200)
    crash(disposable_redis)
    eventually(lambda: all_final(app, ids))  # long before these leases would be renewed
    done = account(app, ids, execution_log, server_crashed=True)
    assert done.states == {State.SUCCEEDED: 300}
    assert starts(execution_log) <= 2 * 300
    assert app.named("quick").enqueue().wait(PATIENCE).status is State.SUCCEEDED
    eventually(lambda: len(app.workers()) == 2)
    assert ended(workers)
    assert "Traceback" not in fleet.logs()


def test_workers_continue_after_the_server_is_flushed(
    app: Rota, fleet: Fleet, disposable_redis: RedisServer, execution_log: Path
) -> None:
    app.named("nap").enqueue_many([(0.01,)] * 2_000)
    workers = [fleet.worker(lease=3, poll=600) for _ in range(2)]
    eventually(lambda: starts(execution_log) > 100)
    with disposable_redis.client() as admin:
        admin.flushall()
    jobs = app.named("quick").enqueue_many([()] * 20)
    eventually(lambda: all_final(app, [job.id for job in jobs]), within=PATIENCE)
    eventually(lambda: len(app.workers()) == 2, within=PATIENCE)
    assert ended(workers)
    assert "Traceback" not in fleet.logs()


def test_a_worker_started_before_its_server_works_once_the_server_has_loaded_its_data(
    fleet: Fleet, disposable_redis: RedisServer, url: str
) -> None:
    with Rota(url) as app, disposable_redis.client() as admin, ThreadPoolExecutor(1) as executor:
        app.named("later").using(delay=3_600).enqueue_many([()] * 6_000)
        # Microseconds for each job, and the bytes after which the server looks whether anybody asks it for something.
        disposable_redis.set(key_load_delay=5_000, loading_process_events_interval_bytes=1_024)
        admin.bgrewriteaof()
        eventually(lambda: not disposable_redis.info("persistence")["aof_rewrite_in_progress"])
        disposable_redis.stop()
        worker, other = fleet.worker(), fleet.worker()
        eventually(lambda: all("the store is unavailable" in each.log for each in (worker, other)))
        other.send(signal.SIGTERM)
        assert other.wait() == 0
        started = executor.submit(disposable_redis.start)
        eventually(lambda: "is still loading its data" in worker.log)
        with pytest.raises(StoreUnavailable, match=r"is still loading its data .*: wait"):
            app.named("quick").enqueue()
        eventually(lambda: admin.config_set("key-load-delay", 0))
        started.result()
        assert app.named("quick").enqueue().wait(PATIENCE).status is State.SUCCEEDED
    assert ended([worker])
    assert "Traceback" not in fleet.logs()


def test_a_server_frozen_for_longer_than_a_lease_repeats_only_jobs_whose_lease_was_lost(
    app: Rota, fleet: Fleet, disposable_redis: RedisServer, execution_log: Path
) -> None:
    """It may take a job back from a worker that could not beat, and hear that one afterwards."""
    ids = [job.id for job in app.named("nap").enqueue_many([(0.02,)] * 300)]
    workers = [fleet.worker(lease=SHORT_LEASE) for _ in range(2)]
    eventually(lambda: starts(execution_log) > 50)
    disposable_redis.pause()
    threading.Event().wait(2.5)
    disposable_redis.resume()
    eventually(lambda: all_final(app, ids), within=PATIENCE)
    done = account(app, ids, execution_log)
    assert done.states == {State.SUCCEEDED: 300}
    lost = {id for id in ids if any(attempt.outcome == "lost" for attempt in app.store.attempts(id))}
    assert done.repeated.keys() <= lost
    assert ended(workers)
    assert "Traceback" not in fleet.logs()


def test_a_round_trip_without_a_reply_times_out_like_any_other_call(disposable_redis: RedisServer) -> None:
    with closing(open_store(disposable_redis.url(), reply_timeout=0.5)) as store:
        worker = eventually(lambda: join(store))  # a busy machine can exceed the timeout too
        with closing(eventually(store.open_channel)) as channel:
            disposable_redis.pause()
            channel.post(worker, [], ClaimRequest(worker, ("default",), 1))

            def given_up() -> bool:
                try:
                    assert channel.answered() is None
                except StoreUnavailable as error:
                    return "no reply to a worker request within 0.5 s" in str(error)
                return False

            eventually(given_up, within=PATIENCE)
            disposable_redis.resume()


def test_nothing_piles_up_while_the_server_is_unavailable_and_each_scheduled_run_is_one_job(
    app: Rota, disposable_redis: RedisServer
) -> None:
    def objects_after_failures() -> int:
        for _ in range(500):
            with pytest.raises(StoreUnavailable):
                task.enqueue()
        gc.collect()
        return len(gc.get_objects())

    task = app.task(name="tick")(lambda: None)
    task.schedule("* * * * * *")
    with working(app):
        eventually(app.jobs)
        disposable_redis.kill()
        counts = [objects_after_failures() for _ in range(4)]
        assert min(later - earlier for earlier, later in pairwise(counts)) < 250  # the worker's log is kept meanwhile
        disposable_redis.start()
        wait_for_count(lambda: len(app.jobs(limit=1_000)), len(app.jobs(limit=1_000)) + 2)
    moments = sorted(job.row.due for job in app.jobs(limit=1_000))
    runs = range(moments[0], app.schedules()[0].next_at, SECOND)
    exact = [moment for moment in moments if moment in runs]  # a job that was released at shutdown has a new due time
    assert (len(moments), len(set(exact))) == (len(runs), len(exact))


def test_a_step_waits_for_the_store_however_long_it_is_down(
    disposable_redis: RedisServer, url: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("rota.execution.steps.run._SAVE_SECONDS", 0.5)
    restarts = []

    def charge() -> None:
        disposable_redis.stop()
        restarts.append(threading.Timer(2, disposable_redis.start))
        restarts[-1].start()

    with Rota(url) as app, working(app):
        job = app.task(name="order", max_attempts=1)(lambda: current_job().step("charge", charge)).enqueue()
        eventually(lambda: job.refresh().status.final)
        restarts[0].join()
        assert (job.status, len(restarts)) == (State.SUCCEEDED, 1)


def test_a_job_that_runs_at_most_once_waits_for_the_store_to_read_its_steps(disposable_redis: RedisServer, url: str) -> None:
    restart = threading.Timer(1, disposable_redis.start)

    def pay() -> None:
        disposable_redis.stop()
        restart.start()
        current_job().step("charge", int)

    with Rota(url) as app:
        job = app.task(name="pay", at_most_once=True)(pay).enqueue()
        with working(app):
            eventually(lambda: job.refresh().status.final)
        restart.join()
        assert job.status is State.SUCCEEDED
