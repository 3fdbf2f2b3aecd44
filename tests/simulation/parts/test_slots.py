"""No slot is lost or used twice, whatever becomes of its job."""

import pytest
from msgspec.structs import replace

from rota._utils.clock import monotonic
from rota.execution.attempt import LOST, MISSED, Attempt
from rota.execution.limits.rates import Reservation
from rota.model import SUCCEEDED, Cooldown, Failed, Failure, Released, Snoozed
from simulation.world import LEASE

GONE = Released("gone")


def test_jobs_get_the_slots_in_the_order_of_their_claim(parts):
    worker = parts(slots=2)
    slots = worker.slots
    attempts = worker.claim(5)
    assert (slots.add(attempts[:3]), slots.add(attempts[3:])) == (attempts[:2], [])
    assert (slots.take_waiting(1), [slots.next() for _ in range(3)], slots.free) == (attempts[4:], [*attempts[2:4], None], 1)


def test_a_deferred_job_goes_first_at_its_time_unless_it_was_released(parts):
    worker = parts()
    slots = worker.slots
    _, waiting = worker.hold(2)
    deferred = worker.claim(3)
    slots.defer(deferred)
    slots.end(deferred[0], GONE)
    slots.start_deferred(deferred)
    assert (worker.started, slots.take_waiting(), slots.load) == ([], [*deferred[1:], waiting], 4)


def test_deferred_jobs_reserve_their_slots_and_take_no_more(parts):
    worker = parts(slots=2)
    slots = worker.slots
    deferred = worker.claim(3)
    slots.deferred_per_slot = 3
    slots.defer(deferred)
    assert (slots.free, slots.load) == (1, 1)
    slots.start_deferred(deferred)
    assert (worker.started, slots.free, slots.load) == (deferred[:2], 0, 3)


def test_an_abandoned_job_gives_up_its_slot_once_and_its_late_outcome_is_ignored(parts):
    worker = parts()
    slots = worker.slots
    hung, second, _ = worker.hold(3)
    assert (slots.abandon(hung, GONE), slots.abandon(hung, GONE), slots.end(hung, SUCCEEDED)) == (True, None, False)
    assert (worker.started, slots.take_outcomes()) == ([second], [(hung, GONE)])
    assert slots.abandon(second, GONE)


def test_beyond_the_capacity_an_abandoned_job_keeps_its_slot_until_it_returns(parts):
    worker = parts()
    slots = worker.slots
    first, second, _ = worker.hold(3)
    assert (slots.abandon(first, GONE), slots.abandon(second, GONE), worker.started) == (True, False, [second])
    worker.sleep(1)
    assert (slots.end(second, SUCCEEDED), slots.blocked_for()) == (True, 0)


def test_a_resumed_job_takes_the_next_free_slot_before_any_waiting_one(parts):
    worker = parts()
    slots = worker.slots
    suspended, second, third = worker.hold(3)
    assert (slots.suspend([suspended]), slots.suspend([suspended]), slots.load) == ([second], [], 2)
    slots.resume([suspended])
    assert (slots.end(second, SUCCEEDED), slots.next(), slots.free) == (True, None, 0)
    assert (slots.end(suspended, SUCCEEDED), slots.next()) == (True, third)


def test_a_resumed_job_takes_a_slot_that_is_free(parts):
    worker = parts()
    slots = worker.slots
    attempts = worker.hold()
    slots.suspend(attempts)
    assert slots.free == 1
    slots.resume(attempts)
    assert (slots.free, slots.end(attempts[0], SUCCEEDED)) == (0, True)


@pytest.mark.parametrize("then", ["ends", "is suspended again"])
def test_a_resumed_job_that_has_no_slot_yet_frees_none(parts, then):
    worker = parts()
    slots = worker.slots
    resumed, _, third = worker.hold(3)
    slots.suspend([resumed])
    slots.resume([resumed])
    assert not (slots.end(resumed, SUCCEEDED) if then == "ends" else slots.suspend([resumed]))
    assert slots.next() is third


def test_a_suspended_job_that_is_abandoned_frees_no_second_slot(parts):
    worker = parts()
    slots = worker.slots
    suspended, second, _ = worker.hold(3)
    slots.suspend([suspended])
    assert (slots.abandon(suspended, GONE), worker.started, slots.end(suspended, SUCCEEDED)) == (True, [], False)
    assert slots.end(second, SUCCEEDED)


def test_a_pause_takes_only_the_waiting_jobs_of_its_queue_or_task(parts):
    worker = parts()
    slots = worker.slots
    _, waiting = worker.hold(2)
    assert (slots.take_waiting_in(frozenset({"other"}), ("other",)), slots.waiting) == ([], 1)
    assert (slots.take_waiting_in(frozenset({"default"})), slots.next()) == ([waiting], None)
    _, waiting = worker.hold(2)
    assert (slots.take_waiting_in(frozenset(), ("task",)), slots.next()) == ([waiting], None)


@pytest.mark.parametrize(("stall", "stop"), [(0.0, None), (0.5, MISSED), (LEASE, LOST)])
def test_a_stall_before_its_slot_keeps_the_job_from_starting(parts, stall, stop):
    worker = parts()
    [attempt] = worker.hold()
    attempt.reserve(Reservation(rates=(), start_by=monotonic() + 0.02, misses=0, paid_until={}))
    worker.sleep(0.01 + stall)
    worker.slots.check_lease(attempt)
    assert attempt.stop == stop


@pytest.mark.parametrize("deferred", [False, True])
def test_the_wait_for_a_slot_counts_from_when_the_job_could_start(parts, deferred):
    worker = parts()
    slots = worker.slots
    _ = worker.hold()
    attempts = worker.claim()
    if deferred:
        slots.defer(attempts)
    worker.sleep(1)
    (slots.start_deferred if deferred else slots.add)(attempts)
    worker.sleep(0.25)
    assert (slots.longest_wait(), slots.wakeup.is_set()) == (pytest.approx(0.25, abs=0.001), deferred)


@pytest.mark.parametrize("end", ["end", "abandon", "cut_off"])
def test_an_outcome_wakes_the_dispatcher(parts, end):
    worker = parts()
    getattr(worker.slots, end)(worker.hold()[0], GONE)
    assert worker.slots.wakeup.is_set()


def test_a_snooze_with_a_cooldown_releases_the_waiting_jobs_of_its_limit(parts):
    worker = parts()
    attempts = [Attempt(each.job, worker.task, worker.id, (("api", ""),)) for each in worker.claim(2)]
    worker.slots.add(attempts)
    assert (worker.slots.end(attempts[0], Snoozed(1, cooldown=Cooldown(("api",), 1))), worker.slots.next()) == (True, None)


def test_a_failure_without_a_cooldown_releases_no_other_job_of_its_limit(parts):
    worker = parts()
    failing, waiting = attempts = [Attempt(each.job, worker.task, worker.id, (("api", ""),)) for each in worker.claim(2)]
    worker.slots.add(attempts)
    assert (worker.slots.end(failing, Failed(Failure("OSError", "no"))), worker.slots.next()) == (True, waiting)


def test_a_kept_slot_goes_to_an_earlier_plain_job_but_not_to_a_later_one(parts):
    worker = parts(slots=2)
    earlier, limited, later = worker.claim(3)
    worker.slots.keep([limited.job] * 2, for_successors=False)
    assert worker.slots.add([earlier, later]) == [earlier]
    worker.slots.keep([], for_successors=False)
    assert worker.started == [later]


def test_a_slot_is_kept_for_a_deferred_job_only_from_the_given_time_on(parts):
    worker = parts()
    paced, first, second = worker.claim(3)
    worker.slots.defer([paced], keep_from=[monotonic() + 0.05])
    assert worker.slots.add([first, second]) == [first]
    worker.sleep(0.06)
    worker.slots.end(first, SUCCEEDED)
    assert worker.slots.next() is None


def test_a_successor_is_sorted_in_claim_order_among_the_waiting_jobs(parts):
    worker = parts()
    ended, earlier, successor, later = worker.claim(4)
    worker.slots.keep([ended.job], for_successors=True)
    assert worker.slots.add([earlier, later]) == []
    successor = Attempt(successor.job, worker.task, worker.id, (("limit", ""),))
    assert worker.slots.add([successor]) == []
    worker.slots.keep([], for_successors=True)
    assert (worker.started, worker.slots.take_waiting()) == ([earlier], [successor, later])


@pytest.mark.parametrize(("priority", "starts"), [(5, True), (-5, False)])
def test_priority_decides_before_age_whether_a_plain_job_gets_a_kept_slot(parts, priority, starts):
    worker = parts()
    older, newer = (attempt.job for attempt in worker.claim(2))
    limited, plain = (older, newer) if starts else (newer, older)
    attempt = Attempt(replace(plain, priority=priority), worker.task, worker.id)
    worker.slots.keep([limited], for_successors=False)
    assert worker.slots.add([attempt]) == ([attempt] if starts else [])


def test_an_ended_job_passes_its_kept_slot_to_an_urgent_prefetched_job(parts):
    worker = parts()
    limited, urgent, ordinary = (attempt.job for attempt in worker.claim(3))
    limited = Attempt(limited, worker.task, worker.id, (("limit", ""),))
    urgent, ordinary = (Attempt(job, worker.task, worker.id) for job in (replace(urgent, priority=5), ordinary))
    worker.slots.keep([], for_successors=True)
    assert worker.slots.add([limited, urgent, ordinary]) == [limited]
    assert (worker.slots.end(limited, SUCCEEDED), worker.slots.next()) == (True, urgent)
    assert (worker.slots.end(urgent, SUCCEEDED), worker.slots.next()) == (True, None)
