"""A dispatcher keeps jobs that were repeatedly lost apart. The tests end the jobs by hand."""

import math

import pytest

from rota import State
from rota._utils.clock import monotonic
from rota.model import SUCCEEDED, ClaimRequest
from rota.worker.dispatch.quarantine import MIN_DRAIN_TIMEOUT
from simulation.parts.test_dispatcher import delay_once, dispatch


def lost(worker, times, count=1, queue="default"):
    """Enqueue jobs, lose them with this many other workers, and return their ids."""
    ids = [job.id for job in worker.task.using(queue=queue).enqueue_many([()] * count)]
    for _ in range(times):
        worker.store.join(row := worker.registration.new_row(), None)
        worker.store.claim(ClaimRequest(row.id, (queue,), count), None)
        worker.store.expire(row.id, None)
        assert len(worker.store.rescue(count, None).lost) == count
    return ids


def serve(worker):
    """Start a dispatcher. A job that it would run in its own thread only takes its slot, like the others."""
    dispatcher, thread = dispatch(worker, 0.05)

    def take_over():
        thread.join()
        while dispatcher.dispatch() is not None:
            pass

    worker.kernel.spawn(worker.link.process, take_over)
    worker.kernel.spawn(worker.link.process, lambda: heartbeat(worker))
    worker.sleep(0.05)
    return dispatcher


def heartbeat(worker):
    while True:
        worker.store.heartbeat(worker.id, [], None)
        worker.registration.renewed_at = monotonic()
        worker.sleep(0.5)


def with_slots(worker):
    return worker.slots.snapshot()[0] - worker.slots._deferred


def running(worker):
    return sorted(each.job.id for each in with_slots(worker))


def end(worker, *ids, then=0.1):
    for attempt in [each for each in with_slots(worker) if each.job.id in ids]:
        if worker.slots.end(attempt, SUCCEEDED):
            worker.slots.next()
    worker.sleep(then)


def survive(worker, then):
    for attempt in with_slots(worker):
        attempt.start_clock()
        attempt.stop_clock()
    end(worker, *running(worker), then=then)


@pytest.mark.parametrize(("losses", "at_once"), [(1, 32), (2, 16), (3, 2), (4, 1), (7, 1)])
@pytest.mark.slow(unless="2-16")
def test_fewer_jobs_run_at_once_with_each_loss_and_twice_as_many_when_they_survive(parts, losses, at_once):
    worker = parts(slots=32, max_attempts=3)
    waves = [at_once << wave for wave in range(3) if at_once << wave <= 32]
    ids = lost(worker, losses, sum(waves) + 1)  # each waiting suspect is claimed and released again and again
    serve(worker)
    for size in waves:
        assert len(running(worker)) == size
        survive(worker, then=31)
    while running(worker):
        survive(worker, then=31)
    assert {(row.state, row.attempt) for row in worker.store.get(ids)} == {(State.SUCCEEDED, min(losses + 1, 3))}


def test_a_job_whose_next_loss_uses_an_attempt_runs_alone_although_others_survived(parts):
    worker = parts(slots=8, max_attempts=3)
    lost(worker, 8, 4)
    serve(worker)
    for _ in range(4):
        assert len(running(worker)) == 1
        survive(worker, then=3)


@pytest.mark.parametrize(("first", "idle", "second", "at_once"), [(3, 0, 3, 4), (3, 400, 3, 2), (2, 0, 3, 2)])
@pytest.mark.slow
def test_surviving_jobs_do_not_clear_jobs_with_more_losses_or_a_much_later_crash(parts, first, idle, second, at_once):
    worker = parts(slots=32, max_attempts=3)
    lost(worker, second, 8, queue="later")
    lost(worker, first, 2)
    serve(worker)
    survive(worker, then=1 + idle)
    for job in worker.app.jobs(queue="later"):
        worker.app.edit(job.id, queue="default")
    worker.sleep(31)
    assert len(running(worker)) == at_once


def test_other_jobs_take_the_slots_that_suspects_may_not(parts):
    worker = parts(slots=4)
    suspects = lost(worker, 2, 4)
    others = [job.id for job in worker.task.enqueue_many([()] * 2)]
    dispatcher = serve(worker)
    assert running(worker) == suspects[:2] + others
    assert dispatcher.awaits_suspects


def test_a_burst_waits_for_a_suspect_whose_release_was_stored_late(parts):
    worker = parts(slots=4)
    lost(worker, 2, 3)
    quarantine = worker.fetcher.quarantine
    _, [(_, release)] = quarantine.screen(worker.claim(3), worker.slots.start_deferred)
    worker.sleep(5)  # the write
    assert quarantine.awaits_suspects()
    worker.sleep(release.wait / 1e6 + 0.001)
    assert not quarantine.awaits_suspects()


@pytest.mark.parametrize("options", [{}, {"concurrency": 3}, {"rate": "1000/s"}])
def test_a_suspect_runs_alone_from_the_write_of_the_previous_outcome_to_that_of_its_own(parts, options):
    worker = parts(slots=4, max_attempts=5, **options)
    [neighbour] = worker.hold()
    [suspect] = lost(worker, 4)
    fresh = worker.task.enqueue().id
    serve(worker)
    for before, after in ((neighbour.job.id, suspect), (suspect, fresh)):
        assert running(worker) == [before]
        delay_once(worker, ("finish", "requests"), 0.7)
        end(worker, before, then=0.6)
        assert running(worker) == []
        worker.sleep(0.2)
        if after == suspect and "rate" in options:  # its reserved start has passed
            [attempt] = worker.slots.in_flight
            assert attempt.rate_use.reservation.start_by < monotonic()
        assert running(worker) == [after]


def test_a_long_job_stalls_its_worker_once_and_the_next_wait_is_longer(parts):
    worker = parts(slots=4, max_attempts=5)
    [long] = worker.hold()
    long.start_clock()
    [suspect] = lost(worker, 4)
    second = worker.task.enqueue().id
    serve(worker)
    worker.sleep(MIN_DRAIN_TIMEOUT + 1)
    assert running(worker) == [long.job.id, second]
    [other] = worker.slots.in_flight - {long}
    other.start_clock()
    for _ in range(20):
        quick = worker.task.enqueue().id
        worker.sleep(1.1)
        assert quick in running(worker)
        end(worker, quick)
    end(worker, long.job.id, then=50)
    end(worker, second)
    assert running(worker) == [suspect]


def test_a_thread_that_outlives_its_timeout_keeps_a_suspect_from_running(parts):
    worker = parts(slots=4, max_attempts=3)
    [hung] = worker.hold()
    hung.start_clock()
    hung.stop_clock()
    worker.slots.abandon(hung, SUCCEEDED)
    [suspect] = lost(worker, 2)
    dispatcher = serve(worker)
    worker.sleep(60)
    assert running(worker) == []
    assert len(worker.store.attempts(suspect)) < 10, "its releases back off"
    assert not dispatcher.awaits_suspects, "a burst worker would never exit"
    worker.slots.end(hung, SUCCEEDED)
    worker.sleep(31)
    assert running(worker) == [suspect]


def test_a_suspect_that_waits_for_another_job_lets_that_job_run(parts):
    worker = parts(slots=4, max_attempts=5)
    parent, child = lost(worker, 4, 2)
    serve(worker)
    [attempt] = worker.slots.in_flight
    attempt.note_wait("default")
    worker.sleep(1)
    assert running(worker) == [parent, child]


@pytest.mark.parametrize("cause", ["shutdown", "pause"])
def test_a_suspect_that_waits_to_be_alone_is_released_without_using_its_attempt(parts, cause):
    worker = parts(slots=4, max_attempts=5)
    worker.hold()
    [suspect] = lost(worker, 4)
    dispatcher = serve(worker)
    dispatcher.stop(math.inf) if cause == "shutdown" else worker.app.pause("default")
    worker.sleep(2)
    [row] = worker.store.get([suspect])
    assert (row.state, row.attempt) == (State.QUEUED, 4)


def test_the_suspect_with_the_most_losses_limits_how_many_jobs_run_at_once(parts):
    worker = parts(slots=8, max_attempts=9)
    [worst] = lost(worker, 1)
    worker.task.enqueue_many([()] * 2)
    for _ in range(2):
        worker.store.join(row := worker.registration.new_row(), None)
        worker.store.claim(ClaimRequest(row.id, ("default",), 3), None)
        worker.store.expire(row.id, None)
        assert len(worker.store.rescue(3, None).lost) == 3
    serve(worker)
    worker.sleep(3)
    assert running(worker) == [worst]
    end(worker, worst, then=10)
    assert len(running(worker)) == 2
