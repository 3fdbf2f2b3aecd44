"""Every operation that changes jobs runs concurrently: no job is lost, and nothing deadlocks."""

from __future__ import annotations

import json
import random
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

import pytest
from fleet import Fleet, rescue

from rota import Limit, Rota, Transition
from rota._utils.clock import SECOND
from rota._utils.ids import new_id
from rota.admin import where
from rota.model import ClaimRequest, Completion, Failed, Failure, State, WorkerRow
from support.execution_log import account, starts
from support.patience import PATIENCE
from support.postgres_servers import PostgresServer
from support.workers import eventually

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]

MANY, WORKERS, ROUNDS = 3_000, 3, 5
CHANGED, *OTHERS = QUEUES = [f"q{number}" for number in range(5)]
"""What is done by hand concerns the jobs of the first queue."""


def test_concurrent_promotions_inserts_purges_cancels_and_retries_do_not_deadlock(
    app: Rota, fleet: Fleet, postgres_server: PostgresServer, execution_log: Path
) -> None:
    """No lock is waited for in a circle: Postgres would end one of those who wait, after a second, and say so in its log."""
    jobs = [
        job
        for queue in QUEUES
        for job in app.named("quick").using(queue=queue, delay=2).enqueue_many([()] * (MANY // len(QUEUES)))
    ]
    log = postgres_server.directory / "log"
    log_start = log.stat().st_size
    for _ in range(WORKERS):
        fleet.worker(queues=QUEUES, lease=30, level="WARNING")
    rounds(fleet.url, execution_log, [insert_and_fail, purge, cancel, retry])
    eventually(lambda: left(app, OTHERS) == 0, within=PATIENCE)
    app.change_all(Transition.RETRY, where("cancelled"))
    eventually(lambda: left(app, QUEUES) == 0, within=PATIENCE)

    done = account(app, [job.id for job in jobs], execution_log)
    assert done.states == {State.SUCCEEDED: MANY}
    assert done.overlaps == []
    assert "deadlock" not in log.read_text()[log_start:]
    worker_warnings = [line for line in fleet.logs().splitlines() if "WARNING" in line or "ERROR" in line]
    assert [line for line in worker_warnings if "no job is on queue" not in line] == []  # all of one may be cancelled at a time


LIMITED = ("pair", "shared one", "shared two", "tenant")


@pytest.mark.parametrize("shared_url", ["postgres"], indirect=True)
@pytest.mark.full
def test_concurrent_limit_changes_edits_deletes_pauses_and_rescues_do_not_deadlock(
    app: Rota, fleet: Fleet, postgres_server: PostgresServer, execution_log: Path
) -> None:
    """Claims, completions, rescues and changes take and free permits at once, each for several jobs and partitions."""
    log = postgres_server.directory / "log"
    log_start = log.stat().st_size
    app.store.open()
    for queue in QUEUES:
        for task in LIMITED:
            app.named(task).using(queue=queue).enqueue_many([("a",), ("b",), ("c",)] * 10 if task == "tenant" else [()] * 30)
    options = json.dumps({"poll": 0.5, "concurrency": 6})
    workers = [fleet.program("fault_limited", options) for _ in range(3)]
    kept = {job.id for job in app.jobs(limit=5_000) if job.queue in OTHERS}

    def kill(own: Rota) -> None:
        (victim := workers.pop(0)).kill()
        rescue(own, victim)
        workers.append(fleet.program("fault_limited", options))

    rounds(fleet.url, execution_log, [cancel, retry, edit, delete, resize, pause, rescue_lost, kill], number=3, of=len(kept))
    app.resume(CHANGED)
    eventually(lambda: retry(app) or left(app, QUEUES) == 0, within=PATIENCE)  # a lost one may be cancelled late

    done = account(app, list(kept), execution_log)
    assert (done.states, done.overlaps) == ({State.SUCCEEDED: len(kept)}, [])
    assert {(partition.running, partition.held) for partition in app.store.partitions()} <= {(0, 0)}
    assert "deadlock" not in log.read_text()[log_start:]
    assert "ERROR" not in fleet.logs()


@pytest.mark.parametrize("shared_url", ["postgres"], indirect=True)
def test_workers_that_leave_while_others_are_rescued_do_not_deadlock(url: str, postgres_server: PostgresServer) -> None:
    """As in every deployment: each gives back permits in some partitions, and has all looked at that hold jobs."""
    log = postgres_server.directory / "log"
    log_start = log.stat().st_size
    many, names = 6, "abcdef"
    together = threading.Barrier(many)
    with ExitStack() as apps:
        each = [apps.enter_context(Rota(url)) for _ in range(many)]
        for app in each:
            app.task(name="build", concurrency=Limit(1, key=lambda tenant: tenant))(lambda tenant: None)

        def work(number: int) -> None:
            app = each[number]
            tenants = random.Random(number).sample(names, len(names))
            for _ in range(30):
                app.named("build").enqueue_many([(tenant,) for tenant in tenants for _ in range(2)])
                row = WorkerRow(
                    new_id(),
                    "w",
                    host="h",
                    pid=1,
                    queues=["default"],
                    tasks=["build"],
                    concurrency=1,
                    lease=(60 if number % 2 else 0) * SECOND,
                    version="1",
                )
                app.store.join(row)
                assert app._core.limit_registry is not None
                app.store.admit(ClaimRequest(row.id, ("default",), limit=3, slots=3), app._core.limit_registry)
                together.wait()
                if number % 2:
                    app.store.leave(row.id)
                else:
                    app.store.rescue(500)

        with ThreadPoolExecutor(many) as pool:
            list(pool.map(work, range(many)))
        assert {partition.running for partition in each[0].store.partitions()} == {0}
    assert "deadlock" not in log.read_text()[log_start:]


def edit(app: Rota) -> None:
    app.edit_all(where(("scheduled", "queued", "held")), priority=random.randrange(9))


def delete(app: Rota) -> None:
    app.change_all(
        Transition.DELETE, where(("scheduled", "queued", "held", "succeeded"), queue=CHANGED, task=random.choice(LIMITED))
    )


def resize(app: Rota) -> None:
    app.set_limit("shared", random.choice([1, 2, 5, None]))
    app.set_limit("concurrency of pair", random.choice([1, 4, None]))


def pause(app: Rota) -> None:
    app.pause(CHANGED, 0.2)


def rescue_lost(app: Rota) -> None:
    for _ in range(50):
        app.store.rescue(500)


def left(app: Rota, queues: list[str]) -> int:
    """How many jobs of these queues have not succeeded."""
    return sum(count.jobs for count in app.stats().counts if count.queue in queues and count.state is not State.SUCCEEDED)


def rounds(url: str, execution_log: Path, doings: list[Callable[[Rota], object]], number: int = ROUNDS, of: int = MANY) -> None:
    """Do each of these so many times, all at once, spread over the time that the jobs take."""

    def go_on(doing: Callable[[Rota], object]) -> None:
        with Rota(url) as app:
            for round_ in range(number):
                begun = 1 + round_ * of // 2 // number
                eventually(lambda begun=begun: starts(execution_log) >= begun, within=PATIENCE)
                doing(app)

    with ThreadPoolExecutor(len(doings)) as pool:
        list(pool.map(go_on, doings))


def insert_and_fail(app: Rota) -> None:
    """Jobs that come in, one by one and many at once, run elsewhere and fail; they are for the purge."""
    task = app.named("fail").using(queue="elsewhere", max_attempts=1)
    task.enqueue_many([()] * 300)
    task.using(key="the only one").enqueue()
    row = WorkerRow(
        new_id(),
        "elsewhere",
        host="h",
        pid=1,
        queues=["elsewhere"],
        tasks=["fail"],
        concurrency=1,
        lease=60 * SECOND,
        version="1",
    )
    app.store.join(row)
    claims = app.store.claim(ClaimRequest(row.id, ("elsewhere",), 500))
    app.store.finish(row.id, [Completion(claim.id, claim.claim, Failed(Failure("E", "m"))) for claim in claims])
    app.store.leave(row.id)


def purge(app: Rota) -> None:
    app.purge(failed=0)


def cancel(app: Rota) -> None:
    app.change_all(Transition.CANCEL, where(("scheduled", "queued", "held", "running"), queue=CHANGED))


def retry(app: Rota) -> None:
    app.change_all(Transition.RETRY, where("cancelled", queue=CHANGED))
