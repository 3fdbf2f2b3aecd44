"""The health check reports a job that crashes its workers, and blames no other job."""

import pytest

from rota import Rota
from rota._utils.clock import SECOND
from rota.admin.health.problems.stalls import stalled_workers
from rota.model import Claimed, ClaimRequest, Start, WorkerRow

pytestmark = pytest.mark.slow


def start(app: Rota, worker: str) -> list[Claimed]:
    app.store.join(
        WorkerRow(
            worker,
            worker,
            host="host",
            pid=1,
            queues=None,
            tasks=["convert"],
            concurrency=8,
            lease=600 * SECOND,
            version="0",
            records_starts=True,
        ),
        None,
    )
    claimed = app.store.claim(ClaimRequest(worker, ("default",), 8), None)
    app.store.record_starts(worker, [Start(job.id, job.claim) for job in claimed])
    return claimed


def crash(app: Rota, times: int) -> None:
    for number in range(times):
        start(app, f"w{number}")
        app.store.expire(f"w{number}", None)
        app.store.rescue(10, None)


def named(app: Rota) -> list[str | None]:
    return [each.job for each in app.check(jobs=True) if each.name == "crashing" and "isolated=True" in each.text]


def test_a_job_that_crashed_its_worker_while_running_alone_is_reported_until_it_is_retried(app: Rota) -> None:
    job = app.task(lambda: None, name="convert", max_attempts=3).enqueue()
    crash(app, 3)
    assert named(app) == [job.id]
    assert "Declare convert with isolated=True" in str(app.explain(job.id))
    app.retry(job.id)
    assert (named(app), "kills" in str(app.explain(job.id))) == ([], False)


def test_jobs_that_were_lost_in_the_same_crash_are_not_blamed(app: Rota) -> None:
    jobs = app.task(lambda: None, name="convert", max_attempts=3).enqueue_many([(), ()])
    crash(app, 3)
    assert (named(app), "kills" in str(app.explain(jobs[0].id))) == ([], False)


def test_a_worker_that_runs_a_job_alone_is_not_stalled(app: Rota) -> None:
    task = app.task(lambda: None, name="convert", max_attempts=3)
    task.enqueue()
    task.enqueue()
    crash(app, 4)
    start(app, "last")
    task.enqueue()
    assert stalled_workers(app.store, app.stats().counts, app.store.workers(), app.store.health().now + 120 * SECOND) == []


def test_explain_reports_that_a_claimed_job_may_run_alone(app: Rota) -> None:
    task = app.task(lambda: None, name="convert", max_attempts=3)
    suspect = task.enqueue()
    task.enqueue()
    crash(app, 4)
    other = task.enqueue()
    start(app, "last")
    assert ["run alone" in str(app.explain(job.id)) for job in (suspect, other)] == [True, False]
