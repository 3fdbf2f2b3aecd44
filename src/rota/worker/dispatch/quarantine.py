"""The quarantine, which keeps jobs that were repeatedly lost with a worker apart. See `rota.rules.retry.crashes`."""

from __future__ import annotations

import logging
from collections import Counter
from collections.abc import Callable, Iterable
from operator import attrgetter

from rota._utils.clock import SECOND, monotonic, monotonic_ns
from rota.execution.attempt import Attempt
from rota.model import Released
from rota.rules.queues.pauses import is_paused
from rota.rules.retry.crashes import SUSPECT_AFTER, losses_of, max_suspects, runs_alone
from rota.worker.dispatch.completer import EndedAttempt
from rota.worker.dispatch.poller import Poller
from rota.worker.shutdown import Shutdown, release_jobs
from rota.worker.slots import Slots
from rota.worker.waiting import waits_for_job

log = logging.getLogger("rota")

MIN_DRAIN_TIMEOUT = 5.0
"""Seconds for which a worker claims nothing, so that its jobs end, before it gives up on running a suspect alone."""
CHECK_INTERVAL = 0.5
_MIN_DELAY, _MAX_DELAY = 0.1, 30.0
"""Seconds after which a suspect that had to be released is due again."""
_FORGET_AFTER = 300.0
"""Seconds without a suspect after which the survivors of earlier crashes no longer count."""
_DISPLACED = Released("its worker runs another job alone", keeps_position=True)
_APART = "it was repeatedly lost with its worker, and waits for other such jobs to end"
_ALONE = "it was repeatedly lost with its worker, and waits for a worker that can run it alone"
_losses = attrgetter("job.losses")

Start = Callable[[list[Attempt]], None]


class Quarantine:
    """Runs few suspects at once, and more as they survive. Used only by the dispatcher thread.

    A suspect is a job that was repeatedly lost with its worker. For a suspect that must run alone, the worker first waits for
    its other jobs to end. A long job must not idle the other slots, so that wait has a timeout. After the timeout the worker
    claims again, and releases such suspects until the awaited jobs have ended. The next wait allows for jobs twice as long.
    """

    def __init__(self, slots: Slots, poller: Poller, shutdown: Shutdown) -> None:
        self._slots = slots
        self._poller = poller
        self._shutdown = shutdown
        self.alone: Attempt | None = None
        """The attempt that has the worker to itself, from its claim until its outcome is stored. Nothing else is claimed."""
        self._start: Start | None = None
        """Starts the attempt in `alone`. `None` once that attempt has started."""
        self._give_up_at = 0.0
        self._blockers: list[Attempt] = []
        """The attempts that outlasted the last wait."""
        self._suspects: dict[Attempt, int] = {}
        """The suspects that were admitted, with their losses at that time."""
        self._survived = Counter[int]()
        """How many suspects have run and ended here, by their losses."""
        self._screened_at = 0.0
        self.claims_singly = False
        """Whether the last claim had a job that runs alone. More of them are likely, and a larger claim would be released."""
        self.due_at = 0.0
        """When the suspects that were released are all due again, from `monotonic`."""
        self._longest_delay = 0.0
        """The longest delay among the releases since the last `awaits_suspects`."""

    def screen(self, attempts: list[Attempt], start: Start) -> tuple[list[Attempt], list[EndedAttempt]]:
        """Return the claimed attempts that may start, and those to release. One may be kept, and passed to `start` later."""
        if not attempts:
            return [], []
        if self.alone is not None:
            return [], [(each, _DISPLACED) for each in attempts]
        self.claims_singly = False
        if max(map(_losses, attempts)) < SUSPECT_AFTER:
            return attempts, []
        self._count_survivors()
        blockers = _active(self._blockers, self._slots.in_process())
        if not blockers and (first := next(filter(self._runs_alone, attempts), None)) is not None:
            self._hold(first, start)
            return [], [(each, _DISPLACED) for each in attempts if each is not first]
        worst = max((losses_of(each.job) for each in self._suspects), default=0)
        admitted: list[Attempt] = []
        released: list[EndedAttempt] = []
        for attempt in attempts:
            if (losses := losses_of(attempt.job)) < SUSPECT_AFTER:
                admitted.append(attempt)
            elif self._runs_alone(attempt):
                released.append((attempt, self._postpone(_ALONE, blockers)))
            elif len(self._suspects) >= max_suspects(most := max(worst, losses), self._slots.capacity, self._survivors(most)):
                released.append((attempt, self._postpone(_APART, list(self._suspects))))
            else:
                worst = most
                self._suspects[attempt] = losses
                admitted.append(attempt)
        return admitted, released

    def step(self, stored: bool) -> None:
        """Start the attempt that runs alone, give up on it, or resume claiming after it.

        `stored` is whether the store has every outcome that was taken from the slots, and no claim is pending. A crash would
        cost those jobs an attempt too.
        """
        if (alone := self.alone) is None:
            return
        slots = self._slots
        present = slots.in_process()  # a thread that outlives its timeout can still kill the process
        others = _active(present - {alone}, present)
        unrecorded = slots.unrecorded()  # this takes the lock, so a job that has just ended is counted in the next line
        stored = stored and not slots.ended
        if self._start is None or alone not in slots.in_flight:
            ended = stored and alone not in unrecorded
            # The job that it waits for may have no other worker. A new step has given it all its attempts back.
            if ended or waits_for_job(alone) or losses_of(alone.job) < SUSPECT_AFTER:
                self._resume()
        elif self._shutdown.begun or self._poller.quiet or alone.stop or is_paused(alone.job, self._poller.queues.paused):
            release_jobs(slots, [alone], _ALONE)
            self._resume()
        elif not others and stored:
            start = self._start
            self._start = None
            self._blockers = []
            start([alone])
        elif others and monotonic() >= self._give_up_at:
            log.warning("job %s (%s) cannot run alone here until job %s ends", alone.job.id, alone.job.task, others[0].job.id)
            self._blockers = others
            slots.end(alone, self._postpone(_ALONE, others))
            self._resume()

    def awaits_suspects(self) -> bool:
        """Return whether released suspects are not yet due again, unless they wait for an abandoned thread, which may hang.

        Call this when every outcome is stored, because the store counts a delay from its write.
        """
        if self._longest_delay:
            self.due_at = max(self.due_at, monotonic() + self._longest_delay)
            self._longest_delay = 0.0
        abandoned = self._slots.in_process() - self._slots.in_flight
        return monotonic() < self.due_at and abandoned.isdisjoint(self._blockers)

    def _count_survivors(self) -> None:
        """Drop the suspects that no longer run, and count those that ran to their end."""
        before = self._suspects
        present = self._slots.in_process()
        self._survived.update(losses for each, losses in before.items() if each.started is not None and each not in present)
        self._suspects = {each: before[each] for each in _active(before, self._slots.in_flight)}
        if not self._suspects and monotonic() - self._screened_at > _FORGET_AFTER + max(map(_seconds, before), default=0):
            self._survived.clear()
        self._screened_at = monotonic()

    def _survivors(self, losses: int) -> int:
        """Return the survivors with at least this many losses. Those with fewer say nothing about the latest crash."""
        return sum(count for each, count in self._survived.items() if each >= losses)

    def _runs_alone(self, attempt: Attempt) -> bool:
        job = attempt.job
        if (losses := losses_of(job)) < SUSPECT_AFTER:
            return False
        # The store does not know of a thread that has outlived its timeout, and would take its crash for this job's.
        endangered = job.attempt >= job.max_attempts and not self._slots.in_process() <= self._slots.in_flight
        return endangered or runs_alone(job, self._survivors(losses))

    def _hold(self, attempt: Attempt, start: Start) -> None:
        job = attempt.job
        log.warning("job %s (%s) was lost with its worker %d times: it will run alone", job.id, job.task, losses_of(job))
        self.alone = attempt
        self._start = start
        self.claims_singly = True
        self._give_up_at = monotonic() + max([MIN_DRAIN_TIMEOUT, *(2 * _seconds(each) for each in self._blockers)])
        self._suspects[attempt] = losses_of(job)
        self._slots.defer([attempt])

    def _resume(self) -> None:
        self.alone = self._start = None
        self._poller.rescan()

    def _postpone(self, reason: str, running: list[Attempt]) -> Released:
        """Return a release that backs off with the age of the jobs in the way. Suspects come back one by one."""
        now = monotonic()
        interval = max(_MIN_DELAY, _age(running[-1])) / len(running)
        self.due_at = min(max(self.due_at + interval, now + _MIN_DELAY, now + interval), now + _MAX_DELAY)
        self._longest_delay = max(self._longest_delay, self.due_at - now)
        return Released(reason, round((self.due_at - now) * SECOND))


def _active(attempts: Iterable[Attempt], present: set[Attempt]) -> list[Attempt]:
    """Return the attempts that are in `present` and do not wait for another job, which may be a suspect."""
    return [each for each in attempts if each in present and not waits_for_job(each)]


def _age(attempt: Attempt) -> float:
    """Return the seconds since the attempt started. Unlike `took`, the age keeps growing after a timeout."""
    return 0.0 if attempt.started is None else (monotonic_ns() - attempt.started) / 1e9


def _seconds(attempt: Attempt) -> float:
    return attempt.took / SECOND
