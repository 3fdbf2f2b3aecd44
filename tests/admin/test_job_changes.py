"""Cancelling, retrying and deleting jobs, one and many."""

from __future__ import annotations

import asyncio
from typing import Any
from uuid import UUID

import pytest

from rota import ConfigError, JobNotFound, MoveRefused, Rota, State, Transition
from rota.admin import jobs as admin_jobs
from rota.admin import where
from rota.admin.jobs import BATCH_SIZE, Step
from rota.model import JobRow
from support.app_helpers import claimed
from support.apps import Clock

pytestmark = pytest.mark.all_stores


def test_a_cancelled_job_does_not_run(app: Rota) -> None:
    waiting = app.send("t")
    later = app.named("t").using(delay=3600).enqueue()
    assert [waiting.cancel(), app.cancel(later.id)] == [State.CANCELLED, State.CANCELLED]
    assert app.drain() == []
    assert (waiting.status, waiting.reason, later.refresh().status) == (State.CANCELLED, "cancelled", State.CANCELLED)


def test_a_change_through_a_handle_is_seen_at_its_next_read(app: Rota) -> None:
    job = app.send("t")
    assert job.status is State.QUEUED
    job.cancel()
    assert job.status is State.CANCELLED
    assert job.retry().status is State.QUEUED
    job.delete()
    with pytest.raises(JobNotFound):
        job.status


def test_an_id_in_another_format_is_reported_in_its_canonical_form(app: Rota) -> None:
    job = app.send("t")
    with pytest.raises(JobNotFound, match=f"pass it as a lowercase string: '{job.id}'"):
        app.get(job.id.upper())


def test_an_id_may_be_a_uuid(app: Rota) -> None:
    older, job = app.send("t"), app.send("t")
    id = UUID(job.id)
    assert (app.get(id).id, app.explain(id).id, app.audit_log(job=id)) == (job.id, job.id, [])
    assert app.jobs(before=id) == app.jobs(before=id, search="t") == [older]
    assert app.signal(id, "approval")
    assert asyncio.run(app.asignal(id, "payment"))
    assert app.edit(id, priority=3).priority == 3
    assert app.cancel(id) == "cancelled"
    assert app.retry(id).status == "queued"
    assert [each.id for each in app.change(Transition.CANCEL, [id])] == [job.id]
    assert [each.id for each in app.edit_all(where("queued"), before=id, priority=1)] == [older.id]
    assert [each.id for each in app.change_all(Transition.CANCEL, where("queued"), before=id)] == [older.id]
    app.delete(id)
    with pytest.raises(JobNotFound, match=f"no job {job.id}: it was never"):
        app.get(id)


def test_a_job_passed_instead_of_its_id_gets_a_clear_error(app: Rota) -> None:
    job = app.send("t")
    for call in (app.get, app.cancel, app.retry, app.delete):
        with pytest.raises(JobNotFound, match=r"instead of an id: pass job\.id"):
            call(job)  # type: ignore[arg-type]
    assert job.refresh().status is State.QUEUED


def test_cancelling_a_running_job_requests_that_its_worker_stop_it(app: Rota) -> None:
    job = app.send("t")
    claimed(app)
    assert job.cancel() is State.RUNNING
    assert job.row.cancelling


def test_cancelling_a_finished_job_leaves_its_state_unchanged(app: Rota) -> None:
    app.task(name="t")(lambda: None)
    job = app.send("t")
    app.drain()
    assert job.cancel() is State.SUCCEEDED
    assert job.status is State.SUCCEEDED


def test_a_retry_starts_over_with_all_attempts(clocked: Rota, clock: Clock) -> None:
    @clocked.task(name="t", max_attempts=1)
    def broken() -> None:
        raise ValueError("no")

    job = broken.enqueue()
    clocked.drain()
    clock.forward(60)
    assert job.retry() is job
    assert (job.status, job.attempt, job.run_at) == (State.QUEUED, 0, clock.now)
    assert str(clocked.run_one()) == "failed t on attempt 1: no"
    assert len(job.attempts()) == 2


def test_a_retry_of_a_scheduled_job_runs_it_now(clocked: Rota, clock: Clock) -> None:
    job = clocked.named("t").using(delay=3600).enqueue()
    assert clocked.retry(job.id).run_at == clock.now
    assert clocked.run_one() is not None


@pytest.mark.parametrize(("change", "done"), [(Rota.retry, "retried"), (Rota.delete, "deleted")])
def test_a_running_job_is_neither_retried_nor_deleted(app: Rota, change: Any, done: str) -> None:
    job = app.send("t")
    claimed(app)
    with pytest.raises(MoveRefused, match=rf"^job {job.id} is running, so it cannot be {done}: cancel it first, or wait"):
        change(app, job.id)
    assert job.status is State.RUNNING


def test_a_deleted_job_is_gone_with_its_attempts(app: Rota) -> None:
    job = app.named("unknown").using(max_attempts=1).enqueue()
    app.drain()
    assert len(job.attempts()) == 1
    app.delete(job.id)
    assert job.attempts() == []
    with pytest.raises(JobNotFound):
        job.delete()


def test_every_change_can_be_awaited(app: Rota) -> None:
    async def main() -> None:
        job = await app.asend("t")
        assert await job.acancel() is State.CANCELLED
        assert (await job.aretry()).id == job.id
        await job.adelete()
        for change in (app.acancel, app.aretry, app.adelete, app.aget):
            with pytest.raises(JobNotFound):
                await change(job.id)

    asyncio.run(main())


def test_a_bulk_change_runs_in_steps_and_reports_progress(app: Rota) -> None:
    many = 2 * BATCH_SIZE + 7
    app.named("t").enqueue_many(() for _ in range(many))
    other = app.send("other")
    steps: list[Step] = []
    changed = app.change_all(Transition.CANCEL, where("queued", task="t"), steps.append)
    assert [step.seen for step in steps] == [BATCH_SIZE, 2 * BATCH_SIZE, many]
    assert [len(step.changed) for step in steps] == [BATCH_SIZE, BATCH_SIZE, 7]
    assert {each.after for each in changed} == {State.CANCELLED}
    assert len({each.id for each in changed}) == many
    assert (app.stats().states[State.CANCELLED], other.refresh().status) == (many, State.QUEUED)


def test_jobs_are_retried_and_then_deleted_in_bulk(app: Rota) -> None:
    app.named("unknown").using(max_attempts=1).enqueue_many(() for _ in range(5))
    app.drain()
    assert len(app.change_all(Transition.RETRY, where("failed"))) == 5
    assert app.stats().states[State.QUEUED] == 5
    assert [each.after for each in asyncio.run(app.achange_all(Transition.DELETE, where()))] == [None] * 5
    assert app.jobs() == []


def test_only_changed_jobs_are_returned(app: Rota) -> None:
    app.send("first")
    claimed(app)
    waiting = app.send("second")
    app.cancel(app.send("third").id)
    steps: list[Step] = []
    changed = app.change_all(Transition.DELETE, where(status=["queued", "running"]), steps.append)
    assert ([each.id for each in changed], [step.seen for step in steps]) == ([waiting.id], [1])


def test_a_bulk_change_skips_a_job_whose_state_changed_after_it_was_found(app: Rota, monkeypatch: pytest.MonkeyPatch) -> None:
    jobs = app.named("t").enqueue_many([()] * 4)
    for job in jobs[:2]:
        job.cancel()
    find = admin_jobs.find

    def find_late(*asked: Any) -> list[JobRow]:
        """Before their turn comes somebody else retries one that was cancelled, and cancels one that waited."""
        if rows := find(*asked):
            jobs[0].retry()
            jobs[2].cancel()
        return rows

    monkeypatch.setattr(admin_jobs, "find", find_late)
    assert {each.id for each in app.change_all(Transition.DELETE, where("cancelled"))} == {jobs[1].id}
    monkeypatch.undo()
    assert [app.get(job.id).status for job in (jobs[0], jobs[2], jobs[3])] == [State.QUEUED, State.CANCELLED, State.QUEUED]


def test_a_bulk_cancel_returns_the_jobs_that_were_asked_to_stop(app: Rota) -> None:
    app.send("first")
    claimed(app)
    [changed] = app.change_all(Transition.CANCEL, where())
    assert (changed.before, changed.after) == (State.RUNNING, State.RUNNING)


@pytest.mark.parametrize("store_url", ["memory"], indirect=True)
@pytest.mark.parametrize("move", [Transition.CLAIM, Transition.SUCCEED, "explode", None])
def test_change_all_refuses_transitions_other_than_cancel_retry_and_delete(app: Rota, move: Any) -> None:
    with pytest.raises(ConfigError, match=r"^move=.*: pass Transition\.CANCEL, Transition\.RETRY or Transition\.DELETE"):
        app.change_all(move, where())


def test_a_bulk_change_on_an_unknown_queue_is_refused(app: Rota) -> None:
    with pytest.raises(ConfigError, match="no queue is named 'mial'"):
        app.change_all(Transition.DELETE, where(queue="mial"))
