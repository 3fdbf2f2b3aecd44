"""What a heartbeat reports, which jobs it stops, and when it renews the lease."""

from unittest.mock import Mock

import pytest
from msgspec.structs import replace

from rota import State
from rota._utils.clock import SECOND
from rota.errors import SchemaMismatch, StoreSealed
from rota.execution.attempt import CANCELLED, LOST, Attempt
from rota.execution.rescuer import Rescuer
from rota.model import ClaimRequest, Released
from rota.worker.heartbeat import Heartbeat
from simulation.world import LEASE


def run_heartbeat(worker, seconds=0.1, maintenance=()):
    """Run a new heartbeat thread for this long. Return it, and the mock of the worker that it reports to."""
    owner = Mock()
    used = (worker.slots, worker.registration, worker.liveness, worker.hooks, owner.notify, owner.fail, owner.shut_out)
    heartbeat = Heartbeat(worker.app, worker.link, *used, Rescuer(worker.link, worker.app.now, short_lived=False), maintenance)
    heartbeat.start()
    worker.sleep(seconds)
    return heartbeat, owner


def once(worker, at, action):
    """Call `action` while this message of a store method is first under way."""
    left = [action]

    def script(*message):
        if message == at and left:
            fault.happened = True
            left.pop()()
        return 0.0

    fault = worker.link.inject(script)


def claim_again(worker):
    [job] = worker.store.claim(ClaimRequest(worker.id, ("default",), 1), None)
    worker.slots.add([attempt := Attempt(job, worker.task, worker.id)])
    return attempt


def test_only_lost_and_cancelled_jobs_are_stopped(parts):
    worker = parts()
    attempts = _, lost, cancelled, committed = worker.hold(4)
    worker.rescue_job(lost)
    worker.app.cancel(cancelled.job.id)
    worker.commit(committed)
    run_heartbeat(worker)
    assert [(each.stop, each.interrupted) for each in attempts] == [
        (None, False),
        (LOST, True),
        (CANCELLED, True),
        (None, False),
    ]


def test_a_cancelled_job_is_interrupted_once_so_that_it_can_clean_up(parts):
    worker = parts()
    [attempt] = worker.hold()
    attempt.on_interrupt(cancel := Mock())
    worker.app.cancel(attempt.job.id)
    run_heartbeat(worker, 2.5)
    assert cancel.call_count == 1


def test_a_job_of_an_earlier_lease_is_stopped_and_not_reported(parts):
    worker = parts()
    [old] = worker.hold()
    worker.rejoin()
    run_heartbeat(worker)
    assert (old.stop, worker.called("heartbeat")[0][1]) == (LOST, [])


def test_of_two_attempts_of_a_job_only_the_later_keeps_running(parts):
    worker = parts()
    [earlier] = worker.hold()
    worker.rescue_job(earlier)
    later = claim_again(worker)
    run_heartbeat(worker)
    assert (earlier.stop, later.stop, [report.claim for report in worker.called("heartbeat")[0][1]]) == (LOST, None, [2])


def test_a_reply_stops_no_job_that_has_ended_or_was_claimed_since_its_request(parts):
    worker = parts()
    attempts = worker.hold()
    worker.rescue_job(attempts[0])

    def meanwhile():
        worker.slots.end(attempts[0], Released("snoozed"))
        attempts.append(claim_again(worker))

    once(worker, ("heartbeat", "replies"), meanwhile)
    run_heartbeat(worker)
    assert [each.stop for each in attempts] == [None, None]


def test_lost_jobs_are_stopped_before_the_lease_counts_as_renewed(parts):
    worker = parts()
    [lost] = worker.hold()
    owned = []
    lost.on_interrupt(lambda: owned.append(worker.registration.owns(worker.id)))
    worker.rescue_job(lost)
    worker.sleep(LEASE)
    run_heartbeat(worker)
    assert (owned, worker.registration.owns(worker.id)) == ([False], True)


@pytest.mark.parametrize("renewal", ["heartbeat", "join"], ids=["heartbeat", "rejoin"])
def test_a_lease_counts_from_the_request_and_not_from_its_late_reply(parts, renewal):
    worker = parts()
    late_replies = []
    worker.sleep(1)
    if renewal == "join":
        worker.store.leave(worker.id)

    def script(call, message):
        if (call, message) == (renewal, "replies"):
            late_replies.append(call)
            return LEASE / 2
        return None if call == "heartbeat" and late_replies else 0.0

    worker.link.inject(script)
    run_heartbeat(worker, LEASE - 0.1)
    assert (len(late_replies), worker.registration.owns(worker.id)) == (1, True)
    worker.sleep(0.2)
    assert not worker.registration.owns(worker.id)


def test_a_worker_that_the_store_has_dropped_stops_its_old_jobs_and_rejoins(parts):
    worker = parts()
    [old] = worker.hold()
    id = worker.id
    new = []
    worker.store.leave(id)
    worker.liveness.joined = lambda _id: new.extend(worker.hold())
    _, owner = run_heartbeat(worker)
    assert (old.stop, new[0].stop, owner.notify.called, len(worker.called("declare"))) == (LOST, None, True, 1)
    assert (worker.registration.owns(id), [row.id for row in worker.store.workers()]) == (False, [worker.id])


def test_a_dropped_worker_has_no_lease_until_it_has_rejoined(parts):
    worker = parts()
    worker.store.leave(worker.id)
    worker.sleep(LEASE)
    worker.link.inject(lambda call, message: None if call == "join" else 0.0)
    _, owner = run_heartbeat(worker)
    assert (worker.registration.lease_expired, owner.fail.called) == (True, False)


def test_progress_is_sent_once_and_a_newer_one_is_kept(parts):
    worker = parts()
    [attempt] = worker.hold()
    attempt.report_progress("1")
    once(worker, ("heartbeat", "replies"), lambda: attempt.report_progress("2"))
    run_heartbeat(worker, 2.5)
    assert [args[1][0].progress for args in worker.called("heartbeat")] == ["1", "2", None]


def test_an_idle_worker_renews_its_lease_three_times_before_it_would_expire(parts):
    worker = parts()
    run_heartbeat(worker, LEASE - 0.1)
    assert len(worker.called("heartbeat")) == 3


def test_the_job_of_an_exited_process_is_rescued_before_its_lease_expires(parts):
    worker = parts()
    [orphan] = worker.claim()
    worker.rejoin()
    heartbeat, owner = run_heartbeat(worker)
    assert worker.row(orphan).state is State.RUNNING
    heartbeat.expire_worker(orphan.worker)
    worker.sleep(1)
    assert (worker.row(orphan).state, owner.notify.called) == (State.QUEUED, True)
    assert [job.id for job in worker.hooks.lost.call_args.args[0]] == [orphan.job.id]


@pytest.mark.parametrize("error", [StoreSealed("transferred", for_good=True), SystemExit(), KeyError()], ids=repr)
def test_a_worker_that_cannot_keep_its_lease_exits(parts, caplog, error):
    caplog.set_level("CRITICAL", "rota")  # tracebacks are slow to format
    worker = parts()
    worker.link.inject(Mock(side_effect=error))
    assert run_heartbeat(worker, 10 * LEASE)[1].fail.call_count == 1


def test_a_worker_that_is_shut_out_keeps_the_lease_of_its_running_jobs(parts):
    worker = parts()
    worker.link.inject(Mock(side_effect=SchemaMismatch("the tables are newer")))
    _, owner = run_heartbeat(worker, 2 * LEASE)
    assert (owner.shut_out.called, worker.registration.lease_expired) == (True, False)


def test_a_lost_job_whose_transaction_has_not_committed_is_stopped(parts):
    worker = parts()
    [attempt] = worker.hold()
    attempt.note_completion({attempt.job.id: None})
    worker.rescue_job(attempt)
    run_heartbeat(worker)
    assert (attempt.stop, attempt.finished) == (LOST, False)


@pytest.mark.parametrize(("state", "heartbeats"), [("idle", 0), ("busy", 2), ("unknown to the store", 1)])
def test_under_a_long_lease_only_an_idle_worker_waits_more_than_a_second(parts, state, heartbeats):
    worker = parts()
    worker.store.leave(worker.id)
    worker.registration.row = replace(worker.registration.row, lease=60 * SECOND)
    worker.rejoin()
    run_heartbeat(worker)
    if state == "busy":
        worker.hold()
    elif state != "idle":
        worker.store.leave(worker.id)
        worker.registration.needs_rejoin = True
    worker.sleep(2)
    assert len(worker.called("heartbeat")) == 1 + heartbeats


def test_the_jobs_of_other_versions_are_checked_against_the_limits(parts):
    worker = parts(concurrency=1)
    backfill = Mock()
    run_heartbeat(worker, 1.1, [backfill])
    assert (backfill.update_workers.called, backfill.step.called) == (True, True)
