"""The dispatcher alone, without a heartbeat or a runner that could hide its mistakes."""

import math
from unittest.mock import Mock

import pytest

from rota import Limit, State
from rota.errors import SchemaMismatch, StoreSealed
from rota.execution.attempt import LOST
from rota.model import SUCCEEDED, ClaimRequest, Failed, Failure, Settled
from rota.rules.limits.sizes import Concurrency
from rota.worker.dispatch.dispatcher import Dispatcher
from simulation.network import Channel
from simulation.world import LEASE


def dispatcher_of(worker):
    used = (worker.slots, worker.slots.wakeup, worker.registration, worker.poller)
    return Dispatcher(worker.app, worker.link, *used, poll=1, liveness=worker.liveness, shut_out=Mock())


def dispatch(worker, seconds=0.1):
    """Run a new dispatcher for this long, and return it with its thread."""
    dispatcher = dispatcher_of(worker)
    thread = worker.kernel.spawn(worker.link.process, dispatcher.dispatch)
    worker.sleep(seconds)
    return dispatcher, thread


def delay_once(worker, at, seconds):
    delays = iter([seconds])
    worker.link.inject(lambda *message: next(delays, 0.0) if message == at else 0.0)


@pytest.mark.parametrize(("call", "options"), [("finish", {}), ("admit", {"concurrency": 1})])
def test_a_claim_that_arrives_after_the_lease_starts_nothing(parts, call, options):
    worker = parts(**options)
    worker.task.enqueue()
    delay_once(worker, (call, "replies"), LEASE + 0.1)
    dispatch(worker, 2 * LEASE)
    assert [each.job.claim for each in worker.started] == [2]


@pytest.mark.parametrize("obstacle", ["reconciliation", "full channel"])
def test_outcomes_that_cannot_be_sent_yet_do_not_keep_the_dispatcher_from_waiting_for_a_reply(parts, monkeypatch, obstacle):
    worker = parts(slots=2)
    [attempt] = worker.hold()
    worker.link.ahead = 2 if obstacle == "reconciliation" else 1
    delay_once(worker, ("finish", "replies"), 5)
    dispatcher = dispatcher_of(worker)
    monkeypatch.setattr(Channel, "wait", wait := Mock(return_value=False))
    dispatcher._step()  # it sends a claim
    dispatcher._reconciler.needed = obstacle == "reconciliation"
    worker.slots.wake_after = 1
    worker.slots.end(attempt, SUCCEEDED)
    wait.reset_mock()
    dispatcher._step()
    assert (len(dispatcher._requests), worker.slots.ended, wait.call_count) == (1, 1, 1)


def test_an_outcome_is_written_under_the_worker_id_of_its_claim(parts):
    worker = parts()
    [old] = worker.hold()
    worker.rejoin()
    worker.slots.end(old, SUCCEEDED)
    dispatch(worker)
    assert worker.row(old).state is State.SUCCEEDED


def test_a_stopping_worker_ends_only_when_a_lost_outcome_has_been_sent_again(parts):
    worker = parts()
    [attempt] = worker.hold()
    dispatcher, thread = dispatch(worker)
    dispatcher.stop(10)
    worker.link.inject(lambda call, message: None if call == "finish" else 0.0)
    worker.link.delay = lambda: 1000.0
    worker.slots.end(attempt, SUCCEEDED)
    worker.sleep(1)
    assert (thread.is_alive(), dispatcher.idle()) == (True, False)
    worker.link.restore()
    thread.join(5)
    assert (thread.is_alive(), worker.row(attempt).state) == (False, State.SUCCEEDED)


def test_no_outcome_is_written_past_an_open_transaction_which_a_shutdown_awaits_for_two_seconds(parts):
    worker = parts()
    [attempt] = worker.hold()
    attempt.note_completion({attempt.job.id: None})
    worker.replies["finish_after"] = Settled(frozenset(), frozenset(), frozenset({attempt.job.id}))
    worker.slots.end(attempt, SUCCEEDED)
    dispatcher, thread = dispatch(worker)
    dispatcher.stop(0)
    worker.sleep(1.9)
    assert (thread.is_alive(), dispatcher.idle()) == (True, False)
    worker.sleep(0.2)
    assert (thread.is_alive(), worker.row(attempt).state) == (False, State.RUNNING)


def test_the_jobs_of_a_store_that_was_transferred_are_interrupted(parts):
    worker = parts()
    [attempt] = worker.hold()
    worker.link.inject(Mock(side_effect=StoreSealed("transferred", for_good=True)))
    dispatcher, thread = dispatch(worker)
    assert (attempt.stop, attempt.interrupted, thread.is_alive(), bool(dispatcher.failed)) == (LOST, True, False, True)


def test_a_stopping_worker_that_is_shut_out_waits_for_its_running_job(parts):
    worker = parts()
    [attempt] = worker.hold()
    worker.link.inject(Mock(side_effect=SchemaMismatch("the tables are newer")))
    dispatcher, thread = dispatch(worker)
    dispatcher.stop(10)
    worker.sleep(1)
    assert thread.is_alive()
    worker.slots.end(attempt, SUCCEEDED)
    worker.sleep(1)
    assert not thread.is_alive()


@pytest.mark.parametrize("obstacle", [None, "pending claim", "lost request", "shutdown"])
def test_the_channel_may_claim_on_a_notification_only_while_nothing_else_is_under_way(parts, monkeypatch, obstacle):
    worker = parts(slots=2)
    requests = []
    wait = Channel.wait
    [attempt] = worker.hold()
    monkeypatch.setattr(Channel, "wait", lambda *args: requests.append(args[3]) or wait(*args))
    dispatcher, _ = dispatch(worker)
    if obstacle == "shutdown":
        dispatcher.stop(10)
    elif obstacle == "pending claim":
        worker.slots.end(attempt, SUCCEEDED)
        delay_once(worker, ("finish", "replies"), 1.0)
    elif obstacle == "lost request":
        delay_once(worker, ("finish", "replies"), None)
        dispatcher.notify()
    worker.sleep(0.5)
    assert (requests[-1] is None) == (obstacle is not None)


@pytest.mark.parametrize("pause", ["pause", "pause_task"])
def test_a_pause_releases_the_waiting_jobs(parts, pause):
    worker = parts()
    attempts = worker.hold(2)
    getattr(worker.app, pause)("default" if pause == "pause" else "task")
    dispatch(worker)
    assert [worker.row(each).state for each in attempts] == [State.RUNNING, State.QUEUED]


def test_a_new_channel_makes_a_claim_due(parts):
    worker = parts()
    worker.poller.should_claim = False
    dispatcher_of(worker).use_channel(worker.link.open_channel())
    assert worker.poller.should_claim


def test_the_dispatcher_wakes_for_each_timeout_and_exits_when_every_slot_is_hung(parts):
    worker = parts(timeout=0.2, max_attempts=1)
    attempts = worker.hold(2)
    worker.registration.renewed_at = math.inf
    dispatcher, _ = dispatch(worker)
    for attempt in attempts:
        worker.slots.start_timer(attempt)
        worker.sleep(0.21)
        assert worker.row(attempt).state is State.FAILED
    worker.link.freeze(60)
    worker.sleep(60.1)
    assert "every slot" in dispatcher.failed


def test_a_waiting_job_is_released_within_two_checks_after_its_limit_has_shrunk(parts):
    worker = parts(concurrency=Limit(100, name="wide"))
    worker.task.enqueue_many([()] * 2)
    admitted = worker.store.admit(ClaimRequest(worker.id, ("default",), 2, slots=2), worker.app._core.limit_registry, None)
    worker.slots.add(attempts := worker.fetcher.attempts(admitted.claimed, worker.id, admitted.permits))
    dispatch(worker)
    assert [worker.row(each).state for each in attempts] == [State.RUNNING] * 2
    worker.store.set_limit("wide", Concurrency(1))
    worker.sleep(0.2)
    assert [worker.row(each).state is State.RUNNING for each in attempts] == [True, False]


def test_a_claim_that_ran_after_its_connection_was_lost_is_released_five_seconds_later(parts):
    worker = parts()
    worker.hold()
    delay_once(worker, ("open_channel", "requests"), None)
    dispatch(worker, 1)
    worker.registration.renewed_at = math.inf
    [orphan] = worker.claim()
    worker.sleep(3.9)
    assert worker.row(orphan).state is State.RUNNING
    worker.sleep(0.2)
    assert worker.row(orphan).state is State.QUEUED


@pytest.mark.parametrize("ahead", [1, 2])
def test_no_more_requests_are_pending_than_the_channel_allows(parts, monkeypatch, ahead):
    worker = parts(slots=3)
    posted = []
    post = Channel.post
    worker.link.ahead, attempts = ahead, worker.hold(3)
    dispatcher, _ = dispatch(worker)
    monkeypatch.setattr(Channel, "post", lambda *args: posted.append(args) or post(*args))
    delay_once(worker, ("finish", "replies"), 1.0)
    for attempt in attempts:
        worker.slots.wake_after = 1
        worker.slots.end(attempt, SUCCEEDED)
        worker.sleep(0.01)
    assert (len(posted), dispatcher.idle()) == (ahead, False)


def test_a_batch_that_the_store_rejects_is_written_one_by_one_with_its_progress(parts, monkeypatch, caplog):
    caplog.set_level("CRITICAL", "rota")
    worker = parts()
    [attempt] = worker.hold()
    dispatcher, _ = dispatch(worker)
    monkeypatch.setattr(Channel, "post", Mock())
    monkeypatch.setattr(Channel, "answered", lambda _: monkeypatch.undo() or 1 / 0)
    attempt.report_progress("1")
    worker.slots.end(attempt, Failed(Failure("OSError", "no")))
    worker.sleep(0.01)
    assert (worker.row(attempt).state, worker.row(attempt).progress, dispatcher.writes) == (State.FAILED, "1", 1)
    assert not isinstance(Channel.post, Mock), "no batch was rejected"


def test_an_outcome_is_reported_when_its_reply_arrives(parts):
    worker = parts()
    [attempt] = worker.hold()
    dispatcher, _ = dispatch(worker)
    assert not dispatcher.idle()
    delay_once(worker, ("finish", "replies"), 0.5)
    worker.slots.end(attempt, SUCCEEDED)
    worker.sleep(0.4)
    assert (dispatcher.writes, dispatcher.has_unstored, dispatcher.idle()) == (0, True, False)
    worker.sleep(0.2)
    assert (dispatcher.writes, dispatcher.has_unstored, dispatcher.idle()) == (1, False, True)


def test_a_fatal_error_interrupts_the_jobs_at_once_and_releases_them_a_second_later(parts):
    worker = parts()
    [attempt] = worker.hold()
    dispatcher, thread = dispatch(worker, 1.5)
    dispatcher.fail("broken")
    worker.sleep(0.01)
    assert (attempt.interrupted, worker.row(attempt).state) == (True, State.RUNNING)
    worker.sleep(1.1)
    assert (thread.is_alive(), worker.row(attempt).state) == (False, State.QUEUED)


@pytest.mark.parametrize("obstacle", [None, "new id", "claim due"])
def test_outcomes_are_sent_with_the_next_claim_only_if_that_claim_can_wait(parts, monkeypatch, obstacle):
    worker = parts()
    post_idle = Mock()
    [attempt] = worker.hold()
    monkeypatch.setattr(Channel, "post_idle", post_idle, raising=False)
    for _ in range(2):  # until the worker is asleep
        worker.poller.after_claim(ClaimRequest(worker.id, ("default",), 1), [], math.inf)
    dispatch(worker)
    worker.poller.should_claim = obstacle == "claim due"
    if obstacle == "new id":
        request = ClaimRequest("a new id", ("default",), 1)
        monkeypatch.setattr(worker.poller, "request_on_notify", lambda _size: request)
    worker.slots.end(attempt, SUCCEEDED)
    worker.sleep(0.01)
    assert (post_idle.called, worker.row(attempt).state) == ((False, State.SUCCEEDED) if obstacle else (True, State.RUNNING))


def test_after_an_unexpected_error_the_jobs_of_the_reply_are_claimed_anew(parts, monkeypatch, caplog):
    caplog.set_level("CRITICAL", "rota")
    worker = parts()
    add = Mock(side_effect=KeyError)
    worker.task.enqueue()
    monkeypatch.setattr(worker.slots, "add", add)
    dispatch(worker, 0.05)
    monkeypatch.undo()
    worker.sleep(0.1)
    assert (add.call_count, [each.job.claim for each in worker.started]) == (1, [2])


def test_a_job_that_has_waited_half_a_second_for_a_slot_is_released(parts):
    worker = parts()
    _, waiting = worker.hold(2)
    dispatch(worker, 0.49)
    assert worker.row(waiting).state is State.RUNNING
    worker.sleep(0.02)
    assert worker.row(waiting).state is State.QUEUED


def test_a_due_reconciliation_holds_back_further_requests(parts, monkeypatch):
    worker = parts(slots=2)
    posted = []
    post = Channel.post
    worker.link.ahead, attempts = 2, worker.hold(2)
    delay_once(worker, ("open_channel", "requests"), None)  # it reconciles now, and again after five seconds
    dispatch(worker, 0.5)
    worker.registration.renewed_at = math.inf
    worker.sleep(4.4)
    monkeypatch.setattr(Channel, "post", lambda *args: posted.append(args) or post(*args))
    delay_once(worker, ("finish", "replies"), 1.0)
    for attempt, seconds in zip(attempts, (0.2, 0.01), strict=True):
        worker.slots.wake_after = 1
        worker.slots.end(attempt, SUCCEEDED)
        worker.sleep(seconds)
    assert len(posted) == 1


@pytest.mark.parametrize("jobs", [1, 2], ids=["last job", "another runs"])
def test_a_stopping_worker_settles_the_followers_of_its_jobs_at_once(parts, jobs):
    worker = parts(slots=jobs)
    parent = worker.hold(jobs)[0]
    follower = worker.task.using(after=parent.job.id).enqueue()
    dispatcher, thread = dispatch(worker)
    dispatcher.stop(10)
    worker.slots.end(parent, Failed(Failure("OSError", "no")))
    thread.join(0.1)
    assert follower.refresh().status is State.CANCELLED
