"""Job timeouts: interrupts overdue jobs and abandons those that keep running.

The task's retry policy decides what happens next. The policy may be a user function that blocks, so each call runs in its own
thread and the dispatcher never waits.

In a sequence or a debounce, the outcome is delayed while the task's code still runs. The job stays running in the store, which
therefore starts no later job on any worker. Nothing that the code returns or raises meanwhile changes the outcome.
The job gives up its slot and its permits, like any timed-out job. If the outcome is a permanent failure, the job's start is
recorded as if it ran at most once, so that a rescue fails the job too.
"""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable

from msgspec import Struct

from rota._utils.clock import SECOND, Micros, monotonic
from rota.execution.attempt import LOST, TIMED_OUT, Attempt
from rota.execution.outcomes import conclude, timed_out
from rota.execution.stacks import jobs_in_executors
from rota.model import Failed, Outcome
from rota.model.starts import Start
from rota.rules.outcomes import decide
from rota.rules.retry import BadWait, Polynomial
from rota.rules.retry.policies import never
from rota.rules.workers.timeouts import delay_limit, is_ordered
from rota.stores.base import Store
from rota.worker import primitives
from rota.worker.slots import Delay, Slots

log = logging.getLogger("rota")

_INTERRUPT_GRACE = 5.0
"""Seconds that a coroutine has to stop after its timeout before its job is recorded as failed."""
_KILL_GRACE = 30.0
"""The same for an isolated process. Its job keeps its permits until the kill, which a busy worker may take seconds to send."""
_POLICY_TIMEOUT = 5.0
"""Seconds that a retry policy has to return."""
ALL_BLOCKED_TIMEOUT = 60.0
"""Seconds for which abandoned jobs may occupy every slot before the worker exits."""
_THREAD_RETRY = 1.0
"""Seconds before trying again after a thread could not be started."""
_STALL_CHECK = 0.05
"""Seconds between checks of an overdue job whose event loop is running other code."""
_DELAY_CHECK = 0.1
"""Seconds between checks of whether the code of a job with a delayed outcome has ended."""


class _PolicyCall(Struct, frozen=True):
    attempt: Attempt
    until: float
    thread: threading.Thread


class Timeouts:
    """Enforces the deadlines of running jobs. Used only by the dispatcher thread."""

    def __init__(self, slots: Slots) -> None:
        self._slots = slots
        self._policy_calls: list[_PolicyCall] = []
        self.is_stalled: Callable[[Attempt], bool] = lambda _attempt: False
        """Returns whether other code keeps an attempt from running."""

    def end_overdue(self) -> None:
        """Interrupt overdue jobs. A thread cannot be stopped, so its job is recorded as failed while it keeps running."""
        if not self._slots.timed:
            return
        now = monotonic()
        for attempt in list(self._slots.timed):
            if (delay := self._slots.delays.get(attempt)) is not None and delay.outcomes:
                self._check_delay(attempt, delay, now)
                continue
            if attempt.deadline is None or now < attempt.deadline:
                continue
            if self.is_stalled(attempt):
                attempt.extend_deadline(now + _STALL_CHECK)
                continue
            stoppable = attempt.task.is_coroutine or attempt.task.isolated or attempt.cancel is not None
            if attempt.stop != LOST and any(is_ordered(each.job) for each in (attempt, *attempt.others)):
                self._slots.delay_outcome(attempt, now + _delay_limit(attempt))  # first, because an interruption may end it
            if not attempt.interrupted:
                attempt.interrupt(TIMED_OUT)
                if not attempt.interrupted:  # it has just claimed its end, which has moved its deadline
                    self._slots.end_delay(attempt)
                    continue
            if stoppable and not attempt.had_grace:  # also after a cancellation, which may have only just arrived
                attempt.give_grace(now + (_KILL_GRACE if attempt.task.isolated else _INTERRUPT_GRACE))
                continue
            self._abandon(attempt)

    def bar_reruns(self, store: Store) -> None:
        """Keep the jobs whose delayed outcome is a permanent failure from running again if this worker is lost."""
        for attempt, delay in self._slots.delays.copy().items():
            if delay.has_barred_reruns or not delay.outcomes:
                continue
            # A finishing job's own transaction may have locked the job, and may yet commit its success.
            failed = [each.job for each, outcome in delay.outcomes if isinstance(outcome, Failed) and not each.finishing]
            if starts := [Start(job.id, job.claim, at_most_once=True, marks_gather=False) for job in failed]:
                store.record_starts(attempt.worker, starts)
            delay.has_barred_reruns = True

    def fatal_reason(self) -> str | None:
        """Return an error message if abandoned jobs have occupied every slot for so long that the worker must exit."""
        if self._slots.blocked_for() < ALL_BLOCKED_TIMEOUT:
            return None
        queue = self._slots.blocked_queue()
        slots = self._slots.capacity if queue is None else f"{self._slots.queue_slots[queue]} of the queue {queue!r}"
        return (
            f"every slot ({slots}) is held by a job that is still running after its timeout: "
            "the worker exits so that it can be restarted"
        )

    def _check_delay(self, attempt: Attempt, delay: Delay, now: float) -> None:
        """Record a delayed outcome if the task's code has ended, or the delay has reached its limit."""
        if now >= delay.check_at:
            if not self._is_running(attempt):
                self._slots.end_delay(attempt)
            elif now >= delay.until:
                self._slots.end_delay(attempt, gave_up=f"later jobs have waited for {_delay_limit(attempt):g} s")
            delay.check_at = now + _DELAY_CHECK
        attempt.extend_deadline(delay.check_at)

    def _is_running(self, attempt: Attempt) -> bool:
        """Return whether the task function still runs, or a blocking call that it has passed to a thread."""
        return attempt in self._slots.in_process() or (attempt.task.on_loop and attempt.job.id in jobs_in_executors())

    def _abandon(self, attempt: Attempt) -> None:
        """Arrange to record the attempt as failed and reassign its slot, so that hung jobs do not use up the worker.

        This method extends the attempt's deadline, and is called again at the new deadline. A retry policy that has not
        returned by then is replaced by the default. A hung policy is not called for other jobs of the task, and so hangs at
        most one thread per slot.
        """
        now = monotonic()
        self._policy_calls = [call for call in self._policy_calls if call.thread.is_alive()]
        if any(call.attempt.task is attempt.task and now >= call.until for call in self._policy_calls):
            self._record(attempt, _default_outcome(attempt))
        else:
            self._call_policy(attempt, now)

    def _call_policy(self, attempt: Attempt, now: float) -> None:
        attempt.extend_deadline(now + _POLICY_TIMEOUT)
        thread = primitives.thread("rota-timeout", self._decide, attempt)
        try:
            thread.start()
        except RuntimeError:
            attempt.extend_deadline(now + _THREAD_RETRY)
        else:
            self._policy_calls.append(_PolicyCall(attempt, now + _POLICY_TIMEOUT, thread))

    def _decide(self, attempt: Attempt) -> None:
        self._record(attempt, conclude(attempt, timed_out(attempt)))

    def _record(self, attempt: Attempt, outcome: Outcome) -> None:
        if attempt in self._slots.delays:
            effect = f"Its job stays running for up to {_delay_limit(attempt):g} s more, so that later jobs keep their order"
        else:
            effect = "It can overwrite the work of its retry, or of a later job with its key"
        reassigned = self._slots.abandon(attempt, outcome)
        if reassigned is None:
            return
        log.error(
            "%s (job %s) is still running after its timeout and cannot be stopped; %s. %s. Use isolated=True to have it killed",
            attempt.job.task,
            attempt.job.id,
            "its slot is reassigned" if reassigned else "too many jobs are hung, so it keeps its slot",
            effect,
        )


class _TimedOutPolicy:
    """Stands in for a retry policy that did not return in time."""

    def wait(self, attempt: int, error: BaseException, dice: float) -> Micros:
        raise BadWait(
            f"the retry function did not return within {_POLICY_TIMEOUT:g} s; using the default policy's delay",
            fallback=Polynomial().wait(attempt, error, dice),
        )


def _delay_limit(attempt: Attempt) -> float:
    """Return for how many seconds the outcome of this overdue attempt may be delayed."""
    timeout = attempt.timeout if attempt.step_timeout is None else attempt.step_timeout.timeout
    return delay_limit(timeout or 0) / SECOND


def _default_outcome(attempt: Attempt) -> Outcome:
    attempt.stop_clock()
    return decide(timed_out(attempt), attempt.job, never if attempt.task.at_most_once else _TimedOutPolicy(), 0.0)
