"""Runs a claimed job's task function and turns the way it ends into an outcome. Used by workers and by `run_one`."""

from __future__ import annotations

import logging
import math
import random
import sys
import threading
import time
from _thread import RLock
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from contextvars import Context, copy_context
from enum import Enum, auto
from functools import partial
from typing import Any

from msgspec import UNSET, Struct
from msgspec.structs import replace

from rota._utils.clock import SECOND, Micros, machine_now, monotonic, monotonic_ns
from rota._utils.contexts import mutable, own_copies
from rota._utils.memory import clear_frames
from rota._utils.threads import current_flow, in_new_thread, run_to_end
from rota.codec import failure_of
from rota.codec.converters.arrays import is_array_class
from rota.codec.json_values import check_size
from rota.codec.pending import PENDING_PREFIX
from rota.codec.remote_errors import RemoteError, rebuild_error
from rota.codec.values import describe_type
from rota.errors import ConfigError, LeaseLost, StoreUnavailable
from rota.execution.awaitables import check_awaited
from rota.execution.hooks.before import acall_wrapped, call_wrapped
from rota.execution.inputs import filled_arguments
from rota.execution.logs.batch_calls import CallLog
from rota.execution.logs.capture import AttemptLog
from rota.execution.stacks import stack_of
from rota.execution.steps import Steps
from rota.execution.versions import pin
from rota.model import (
    SUCCEEDED,
    Again,
    Cancelled,
    Claimed,
    Completion,
    Failed,
    Failure,
    Link,
    Outcome,
    Permits,
    Snoozed,
    Succeeded,
)
from rota.model.control import Abandon, Halt, JobControl, Retry, Snooze, Suspend, find_job_control, is_continue, is_wait
from rota.model.jobs import EXPIRED
from rota.model.workflows import Continuation, version_link
from rota.rules.batches import is_last_retry, is_reordered, item_failure, shared_outcome, split
from rota.rules.limit_sizes import Rate
from rota.rules.options import timeout_in
from rota.rules.outcomes import End, Interrupted, Raised, Stopped, decide
from rota.rules.versions import is_newer, newer_job_outcome
from rota.stores.base import WorkflowStore
from rota.tasks.current_job import CurrentJob, enter
from rota.tasks.events import Event, log_event, log_failed_attempt
from rota.tasks.hooks import Hook
from rota.tasks.resource_scope import ResourceScope
from rota.tasks.task import Task

log = logging.getLogger("rota")
_attempts_lock = threading.Lock()

CANCELLED = "cancelled"
TIMED_OUT = "timed out"
LOST = "lost"
SHUTDOWN = "shutdown"
MISSED = "missed"
DIVERGED = "diverged"

MISSED_REASON = "it missed its start time under a rate limit"
DIVERGED_REASON = "the store has lost or changed what this run had saved or read, as in a failover"
NOBODY = "00000000-0000-0000-0000-000000000000"
"""The worker id of a revoked claim."""

ENDING_GRACE = 10.0
"""Seconds for which an attempt that has claimed its end is not interrupted."""
_LEASE_CHECK_INTERVAL = 0.05
_STALE_STACK = 2.0
"""Seconds after which the last stack of an isolated process is marked as old."""


class Ended(BaseException):
    """Raised in a task whose attempt was interrupted. A framework would report an `Exception` as the task's own failure."""


class Phase(Enum):
    """How far an attempt has got. It can end in any phase, and then keeps it. Most attempts need no record of their start."""

    CLAIMED = auto()
    START_SENT = auto()
    """The store may have recorded the start."""
    START_RECORDED = auto()
    RUNNING = auto()
    """The task function may have been called."""


_CLAIMED, _RUNNING = Phase.CLAIMED, Phase.RUNNING  # looking up a member is slow, and every job needs these


class Reservation(Struct, frozen=True):
    """A job's reserved start under rate limits."""

    rates: Permits
    """The partitions of those limits."""
    start_by: float
    """The latest time at which the job may start, from `monotonic`."""
    misses: int
    """How many start times it has missed since it was claimed."""
    paid_until: Mapping[str, float]
    """The same as `start_by` for each rate alone, by name."""
    kept: Sequence[str] = ()
    """After a miss, the rates that the job need not pay again."""
    paid_at: Micros = 0
    """The earliest start time for which it has paid a rate, by the store's clock."""

    def paid(self, ahead: Micros) -> list[str]:
        """Return the names of the rates under which a start this far from now is still within the tolerance."""
        at = monotonic() + ahead / SECOND
        return [name for name, until in self.paid_until.items() if at < until]


class Attempt:
    """The state of a claimed job in a worker: its task, phase, timing, stop request and progress.

    Any thread may read the fields, but only this module assigns them. The phase and the stop request change under one lock, so
    an attempt never begins to run after a stop request.
    """

    __slots__ = (
        "_lock",
        "_phase_before",
        "_steps",
        "awaited_queue",
        "batch",
        "call_log",
        "cancel",
        "caught",
        "claimed_by",
        "deadline",
        "ended",
        "ending_until",
        "finished",
        "finishing",
        "flow",
        "interrupted",
        "job",
        "log",
        "owns",
        "paid",
        "permits",
        "phase",
        "progress",
        "raised",
        "read_set",
        "remote_error",
        "reservation",
        "resource_scope",
        "result",
        "shares_outcome",
        "spent",
        "stack",
        "start_by",
        "start_error",
        "started",
        "started_at",
        "stop",
        "stop_noticed",
        "task",
        "waited_at",
        "waiting_since",
        "worker",
        "wrapped",
    )  # fmt: skip

    def __init__(
        self,
        job: Claimed,
        task: Task[..., Any, Any],
        worker: str = "",
        permits: Permits = (),
        start_error: Exception | None = None,
        started_at: Micros | None = None,
    ) -> None:
        self.job = job
        self.task = task
        self.claimed_by = worker
        self.worker = worker
        """The worker id that fences its writes. It differs from `claimed_by` after `revoke`."""
        self._lock = RLock()  # a signal handler may request a stop
        self.phase = _CLAIMED
        self._phase_before = _CLAIMED
        """The last phase before `RUNNING`."""
        self.stop: str | None = None
        """Why the task should stop: one of the constants above. The reason of the first interruption is kept."""
        self.interrupted = False
        """Whether the task is being forced to stop, where that is possible."""
        self.stop_noticed = False
        """Whether the task function saw the stop request."""
        self.progress: str | None = None
        self.log: AttemptLog | None = None
        """What the task function has logged and printed, if its task keeps that."""
        self.spent: dict[str, int] | None = None
        """The units that the task function reported, by limit name."""
        self.paid: Mapping[str, int] | None = None
        """The units that its call has paid, by limit name, where they replace the estimate of its claim."""
        self.stack: tuple[float, str] | None = None
        """The stack that its isolated process last sent, or that it had at its timeout, with the time from `monotonic`."""
        self.started: int | None = None
        """When the task function started, from `monotonic_ns`."""
        self.started_at = started_at
        """The same as a timestamp."""
        self.start_by = None if job.expires_in is None else monotonic() + job.expires_in / SECOND
        """When the job expires unless it has started, from `monotonic`."""
        self.ended: int | None = None
        self.deadline: float | None = None
        self.ending_until = 0.0
        """When the grace of `claim_end` is over, from `monotonic`. Zero unless the attempt has claimed its end."""
        self.owns: Callable[[str], bool] | None = None
        """Returns whether the lease of a worker id certainly holds."""
        self.cancel: Callable[[], object] | None = None
        """Interrupts the task from another thread, if it can be interrupted."""
        self.permits = permits
        """The limit permits that the job holds."""
        self.reservation: Reservation | None = None
        self.start_error = start_error
        """Why the task function cannot start, if that is known in advance."""
        self.raised: Raised | None = None
        """The failure, kept for the log and for hooks that need the exception object."""
        self.caught: BaseException | None = None
        """What the task raised, if `raised` holds that exception or a part of it."""
        self.remote_error: RemoteError | None = None
        """The exception that the task raised in its isolated process."""
        self.finishing = False
        """Whether the task called `finish_within`. The call may have failed, or its transaction been rolled back."""
        self.finished = False
        """Whether the store has confirmed that completion."""
        self.result: str | None = None
        """The JSON result passed to `finish_within`, if any."""
        self.waiting_since = 0.0
        """When the job began to wait for a slot, from `monotonic`."""
        self.waited_at = -math.inf
        """When the task last polled for another job in `Job.wait`, from `monotonic`."""
        self.flow: object = None
        """The asyncio task or thread that calls the task function."""
        self._steps: Steps | None = None
        self.resource_scope: ResourceScope | None = None
        """Its per-job resources, once it has asked for one or begun a step."""
        self.read_set: tuple[Sequence[Link], bool] | None = None
        """The links that its outcome rests on, and whether the worker must check them even if it has seen no outage."""
        self.batch: BatchCall | None = None
        """The call that it leads, if its task is a batch."""
        self.call_log: CallLog | None = None
        """What is stored about that call. It stays after the call has ended."""
        self.shares_outcome = False
        """Whether it ended with the outcome of another item's call. Only that item's log line has the traceback."""
        self.wrapped = False
        """Whether `around` hooks were called for this attempt and, in an isolated process, ran to their end."""

    @staticmethod
    def unknown(job: Claimed, worker: str, permits: Permits = ()) -> Attempt:
        """Return an attempt for a job whose task is unknown here. It is used only to report the outcome."""
        return Attempt(job, None, worker, permits)  # type: ignore[arg-type]  # it is never run

    @property
    def start_sent(self) -> bool:
        """Whether the store may have recorded the start."""
        return self._phase_before is not _CLAIMED

    @property
    def start_recorded(self) -> bool:
        return self._phase_before is Phase.START_RECORDED

    @property
    def may_have_run(self) -> bool:
        return self.phase is _RUNNING

    @property
    def has_expired(self) -> bool:
        """Whether it is too late to start the job."""
        return self.start_by is not None and monotonic() >= self.start_by

    @property
    def others(self) -> Sequence[Attempt]:
        """The other items of its batch."""
        return () if self.batch is None else self.batch.others

    @property
    def shares_last_attempt(self) -> bool:
        """Whether it leads a call of several items that have no retry left."""
        return bool(self.others) and is_last_retry(self.job)

    def job_as_of_now(self) -> Claimed:
        """Return the job with the time that it has left to start, for another attempt object."""
        return (
            self.job if self.start_by is None else replace(self.job, expires_in=round((self.start_by - monotonic()) * SECOND))
        )

    def lead(self, call: BatchCall) -> None:
        self.batch, self.call_log = call, CallLog(self, call.others)

    def end_batch(self, outcome: Outcome) -> list[tuple[Attempt, Outcome]]:
        """Detach the other items of its batch, and return them with their outcomes. `outcome` is this attempt's."""
        call, self.batch = self.batch, None
        if call is None:
            return []
        if call.costs and self.may_have_run:
            self.spent = {**call.costs, **(self.spent or {})}
        shared, ended = shared_outcome(outcome), []
        for item in call.others:
            own = call.outcomes.get(item.job.id)
            if own is None:
                item.raised, item.remote_error, item.shares_outcome = self.raised, self.remote_error, True
            item.started, item.started_at, item.ended, item.wrapped = self.started, self.started_at, self.ended, self.wrapped
            item.phase = self.phase
            ended.append((item, own or shared))
        if self.call_log is not None and ended:
            self.call_log.outcomes = ended
        return ended

    @property
    def took(self) -> Micros:
        """How long the task function has run so far, or ran in total."""
        return 0 if self.started is None else ((self.ended or monotonic_ns()) - self.started) // 1000

    @property
    def timeout(self) -> Micros | None:
        """How long the task function may run: the job's own timeout, or else its task's."""
        return self.task.timeout if self.job.context is None else timeout_in(self.job.context) or self.task.timeout

    def exception_for(self, failure: Failure) -> BaseException | None:
        """Return the exception behind this failure, if it was raised in this process and kept."""
        return self.raised.error if self.raised is not None and self.raised.failure.type == failure.type else None

    def log_outcome(self, event: Event, outcome: Outcome) -> None:
        """Log the event of this attempt's recorded outcome, with the exception if it failed."""
        if not isinstance(outcome, Failed | Again) or self.shares_outcome:
            log_event([event])
            return
        error = self.exception_for(outcome.failure) if self.remote_error is None else rebuild_error(self.remote_error)
        log_failed_attempt(event, outcome.failure, error)

    def free_error(self) -> None:
        """Free the variables of a task that raised. Call it when the log and the hooks have had the exception."""
        caught, self.caught, self.raised = self.caught, None, None
        if caught is not None:
            clear_frames(caught)

    def reserve(self, reservation: Reservation) -> None:
        self.reservation = reservation

    def note_paid(self, paid: Mapping[str, int]) -> None:
        self.paid = paid

    def send_start(self) -> None:
        """Note that the store is about to be asked to record the start."""
        self._advance(Phase.START_SENT)

    def settle_start(self, recorded: bool) -> None:
        """Apply the store's reply to `send_start`."""
        self._advance(Phase.START_RECORDED if recorded else _CLAIMED)

    def _advance(self, phase: Phase) -> None:
        with self._lock:
            self.phase = self._phase_before = phase

    def start_clock(self, timed: bool = True, owns: Callable[[str], bool] | None = None) -> None:
        """Record that the task function starts now. If it is `timed`, its deadline counts from here."""
        self.started, self.owns = monotonic_ns(), owns
        if timed and (timeout := self.timeout) is not None:
            self.deadline = monotonic() + timeout / SECOND

    def extend_deadline(self, until: float) -> None:
        """Give an overdue attempt more time to end."""
        self.deadline = until

    def settle_version(self) -> Outcome | None:
        """Give the job its version, if it needs one. Return its outcome if this task must not run it. May block."""
        if is_newer(self.job, self.task.version):
            return newer_job_outcome(self.job, self.task.version)
        if self.needs_version and self.stop is None:
            if not isinstance(pinned := pin(self.job, self.task, self.worker), int):
                return pinned
            self.job = replace(self.job, version=pinned)
        return None

    @property
    def needs_version(self) -> bool:
        return self.job.version is None and self.task.version > 1

    def did_not_run(self) -> None:
        """Undo `begin`, because the task function is known not to have been called."""
        with self._lock:
            self.phase = self._phase_before

    def begin(self) -> Outcome | None:
        """Enter the phase `RUNNING`, or return the outcome of an attempt that must not start."""
        with self._lock:
            if may_run := self.stop is None:
                self.phase = _RUNNING
        if not may_run:
            return conclude(self, not_started(self))
        if self.start_by is not None and self.has_expired:
            self.stop_clock()
            return Cancelled(EXPIRED)
        if self.started_at is None:
            self.started_at = self.task.client.app.now() or machine_now()
        if (mode := self.task.log_mode) != "off" and self.log is None:
            self.log = AttemptLog(mode)
        return None if self.start_error is None else fail_before_start(self, self.start_error)

    def use_log(self, own: AttemptLog) -> None:
        """Collect the task function's lines in this log, whatever the task says. Call it before `begin`."""
        self.log = own

    def stop_clock(self) -> None:
        """Record that the task function ended or was abandoned, so later work is not timed. Only the first call counts."""
        if self.ended is None:
            self.ended = monotonic_ns()

    def reset(self) -> None:
        """Make an attempt that was stopped before its task function started ready to run."""
        with self._lock:
            self.stop = self.started = self.ended = self.deadline = None

    def request_stop(self, reason: str) -> None:
        """Make `should_stop` true."""
        with self._lock:
            if self.stop is None:
                self.stop = reason

    def is_current(self) -> bool:
        """Return false if the attempt was interrupted. If its lease is in doubt, wait until the heartbeat has settled that."""
        while not (self.interrupted or self.finished or self.ended or self.owns is None or self.owns(self.worker)):
            time.sleep(_LEASE_CHECK_INTERVAL)
        return not self.interrupted

    def claim_end(self, returned: bool = False) -> bool:
        """Return whether the task may report its own end to others. Of this and `interrupt`, only the first takes effect.

        A task that has `returned` after handling the signal of a cancellation may too.
        """
        self.is_current()
        with self._lock:
            if not (self.interrupted or self.ending_until):
                self.ending_until = monotonic() + ENDING_GRACE
                if self.deadline is not None:
                    self.deadline = max(self.deadline, self.ending_until)
            return not self.interrupted

    def interrupt(self, reason: str, *, force: bool = False) -> None:
        """Make `should_stop` true, and cancel a coroutine or kill an isolated process.

        During the grace of `claim_end` this does nothing, unless it is forced or the lease is lost: call it again later.
        """
        if reason == TIMED_OUT:
            self.keep_stack()
        with self._lock:
            if self.ending_until and monotonic() < self.ending_until and not force and reason != LOST:
                return
            if not self.interrupted:
                self.stop = reason
            self.interrupted = True
        if (cancel := self.cancel) is not None:
            cancel()

    def current_stack(self) -> str | None:
        """Return where the task function is, or `None` if that is unknown."""
        if self.flow is not None:
            return stack_of(self.job.id, self.flow)
        if self.stack is None:
            return None
        at, text = self.stack
        age = (monotonic() if self.ended is None else self.ended / 1e9) - at
        return text if age < _STALE_STACK else f"{text}\n  (as of {age:.0f} s earlier: its process has not replied since)"

    def keep_stack(self) -> None:
        """Note where the task function is, for the traceback of its timeout."""
        if self.flow is not None and self.stack is None and (text := stack_of(self.job.id, self.flow)) is not None:
            self.stack = monotonic(), text

    def on_interrupt(self, cancel: Callable[[], object] | None) -> None:
        """Set or remove the function that `interrupt` calls."""
        self.cancel = cancel

    def notice_stop(self) -> None:
        """Note that the task function has seen the stop request."""
        self.stop_noticed = True

    def report_progress(self, progress: str) -> None:
        self.progress = progress

    def progress_stored(self, progress: str | None) -> None:
        """Forget this progress, unless the task has reported again since it was read."""
        if self.call_log is not None and progress is not None:
            self.call_log.progress = progress
        if self.progress is progress:
            self.progress = None

    def note_wait(self, queue: str) -> None:
        """Note that the task is polling for another job, of this queue. `awaited_queue` is unset until then."""
        self.awaited_queue = queue
        self.waited_at = monotonic()

    def confirm_finished(self) -> None:
        """Note that the store has committed the completion of `finish_within`."""
        self.finished = True

    def mirror(self, kind: str, value: Any) -> None:
        """Apply a change that the attempt's isolated process has reported."""
        match kind:
            case "progress":
                self.progress = value
            case "spent":
                self.spent = value
            case "stack":
                self.stack = monotonic(), value
            case "line" if self.log is not None:
                self.log.append(*value)
            case "warning":
                self.warn(*value)
            case "finishing":
                self.finishing = True
            case "result":
                self.result = value
            case "first":
                self.count_as_first()
            case "unstarted":
                self.did_not_run()
            case "read_set":
                self.build_on(*value)
            case "awaited_queue":
                self.note_wait(value)
            case "items" if self.batch is not None:
                self.batch.outcomes.update(value)
            case "wrapped":
                self.wrapped = True
            case "raised":
                self.remote_error = value

    def lose_lease(self) -> None:
        """Stop the attempt, because another worker now owns the job."""
        if not self.interrupted:
            log.warning("the lease of job %s (%s) was lost while it ran: it is being stopped", self.job.id, self.job.task)
            self.interrupt(LOST)

    def revoke(self) -> None:
        """Make every fence reject this attempt, even if a store that has lost its claim gives the worker that number again."""
        self.worker = NOBODY

    def steps(self) -> Steps:
        """Return the job's steps, which are read from the store on first use."""
        self._check_not_batch("steps, signals, streams or after()")
        with _attempts_lock:
            if self._steps is None:
                self._steps = Steps(self)
                if (version := self.job.version or 1) > 1 and not self.task.client.app.eager:
                    # If a failover took the version and left the claim, the new steps would count as those of version 1.
                    self._steps._run.read_set.add([version_link(self.job.id, version)])
            return self._steps

    @property
    def may_have_steps(self) -> bool:
        """Whether the task has used steps, or an earlier run may have saved some. A process opens no store to find out."""
        if self._steps is not None or self.job.claim == 1:
            return self._steps is not None
        return self.task.batching is None and (bool(self.task.strict_steps) or self.task.client.app.lazy_store.is_open)

    def resources(self) -> ResourceScope:
        with _attempts_lock:
            if self.resource_scope is None:
                self.resource_scope = ResourceScope(self, blocking=not self.task.is_coroutine)
            return self.resource_scope

    async def close_resources(self, error: BaseException | None, *, last: bool = True) -> BaseException | None:
        """Close the per-job resources after the task has returned or raised, and return an error that this raises."""
        if (scope := self.resource_scope) is None:
            return None
        had_any = bool(scope.opened)
        if error is None or is_wait(error) or is_continue(error):
            error = self.forbids_commit()
        if (failure := await scope.close(error, last=last)) is not None:
            self.fail_in_closing(failure)
        if had_any and (failure or error) is not None and self._steps is not None:
            self._steps.enclosing.rolled_back(contexts=False)
        return failure

    def forbids_commit(self) -> BaseException | None:
        """Return the error that resources see if the task has gone on after its attempt. `finish_within` has its own fence."""
        if (self.ended is None and self.stop != LOST) or self.finishing:
            return None
        return LeaseLost(f"the attempt of job {self.job.id} ({self.job.task}) has ended, and another may repeat its work")

    def commits_steps_at(self, error: BaseException) -> bool:
        """Return whether this is a wait after new steps, whose writes the contexts of `wrap_jobs` must keep.

        Without such steps, the next run repeats all that a rollback undoes.
        """
        return self._steps is not None and self._steps.enclosing.has_new_step and is_wait(error)

    def fail_in_closing(self, error: BaseException) -> None:
        """Note that a resource or context has failed to close, which counts even if the job was about to be suspended."""
        if self._steps is not None and isinstance(error, Exception):
            self._steps.fail(error)

    def warn(self, message: str, trace: str = "") -> None:
        """Keep a warning for the job's page, in the log of this attempt."""
        if self.log is None:
            self.log = AttemptLog("off")
        self.log.warn(message, "" if self.log.captures else trace)  # the log record has the traceback too

    def _check_not_batch(self, feature: str) -> None:
        if self.task.batching is not None:
            raise Abandon(f"{self.task.name} is a batch, which cannot use {feature}: enqueue a job of another task for that")

    def link_store(self) -> WorkflowStore:
        return self.task.client.link_store()

    def must_stop(self) -> bool:
        """Return whether no further step may begin."""
        if self.task.at_most_once and self.stop == SHUTDOWN and not self.interrupted:
            return self.ended is not None  # it could not resume, so it gets the shutdown timeout to finish
        return self.stop is not None or self.ended is not None

    @property
    def stops_for_good(self) -> bool:
        """Whether the task is being interrupted and its job will not run again."""
        last = self.task.at_most_once or self.job.attempt >= self.job.max_attempts
        return self.stop == CANCELLED or (self.stop == TIMED_OUT and last)

    def disown(self) -> None:
        """Note that the store has refused a write, because the job is no longer this attempt's."""
        self.request_stop(LOST)

    def diverge(self) -> None:
        """Note that the stored steps are not those that this run knows."""
        if self.stop is None:
            log.warning("job %s (%s) is being stopped: %s", self.job.id, self.job.task, DIVERGED_REASON)
        self.request_stop(DIVERGED)

    def build_on(self, links: Sequence[Link], in_doubt: bool) -> None:
        """Set `read_set`. It is `in_doubt` if the store could not be asked for these links."""
        self.read_set = links, in_doubt

    def spend(self, name: str, units: int) -> None:
        """Add to `spent`. Raises `ConfigError` unless the task has such a limit."""
        names = [limit.name for limit in self.task.limits if isinstance(limit.size, Rate) and limit.size.is_bucket]
        if name not in names:
            raise ConfigError(
                f"task {self.task.name} has no rate limit named {name!r} with a cost or a burst: "
                + (f"pass {' or '.join(map(repr, names))}" if names else "declare one with Limit(…, name=…, cost=…)")
            )
        with _attempts_lock:
            spent = self.spent or {}
            self.spent = spent | {name: spent.get(name, 0) + units}  # assigned, so that an isolated process forwards it

    def count_as_first(self) -> None:
        """Note that the store counts this attempt as the job's first, because it has saved a new step."""
        self.job = replace(self.job, excused=self.job.claim - 1)

    def check_not_halted(self) -> None:
        """Raise again what a step raised to end this run, in case the task has swallowed it."""
        if self._steps is not None and (halt := self._steps.halt) is not None:
            raise halt

    def finish_within(self, connection: object, result: object) -> None:
        """See `CurrentJob.finish_within`."""
        if self._steps is not None:
            self._steps.check_read_set()
        self.task.client.finish_within(connection, self.worker, *self._finishing(result))

    async def afinish_within(self, connection: object, result: object) -> None:
        if self._steps is not None:
            await in_new_thread(self._steps.check_read_set)
        await self.task.client.afinish_within(connection, self.worker, *self._finishing(result))

    def _finishing(self, result: object) -> tuple[Completion, str | None, list[Link]]:
        """Return the completion to store, the job's progress, and the emitted items that may not be stored yet.

        This sets `finishing` and then checks `ended`. A thread that abandons the attempt sets `ended` and then checks
        `finishing`, so at least one of the two sees the other. `stop_clock` cannot take the lock: a task's fork calls it too,
        and may have copied the lock while it was held.
        """
        self._check_not_batch("finish_within")
        self.check_not_halted()
        if self._steps is not None or (self.task.strict_steps and self.may_have_steps):
            self.steps().check_nothing_skipped()
        if result is not UNSET and not self.task.keep_result:
            raise ConfigError(
                f"finish_within got a result, but {self.task.name} keeps none: declare it with @app.task(keep_result=True)"
            )
        success = SUCCEEDED if result is UNSET else _with_result(self, result)
        self.finishing = True
        if self.ended is not None:
            raise LeaseLost(
                f"cannot complete job {self.job.id} ({self.job.task}): this attempt has already ended; "
                "roll back your transaction"
            )
        self.result = success.result
        items = [] if self._steps is None else self._steps.streams.unwritten()
        return Completion(self.job.id, self.job.claim, success, self.took, places=self.permits), self.progress, items


class BatchCall:
    """The items of one call of a batch task. `first` has the slot, the permits and the clock, and stands for the call."""

    def __init__(self, first: Attempt, others: Sequence[Attempt] = ()) -> None:
        self.first = first
        self.others = list(others)
        self.outcomes: dict[str, Outcome] = {}
        """By job id, the outcomes that other items have of their own. The rest share that of the call."""
        self.costs: Counter[str] = Counter()
        """What all items cost together, by limit name."""
        self.passed: list[Attempt] = []
        """The items in the function's list, in the order in which they were enqueued."""
        self._values: list[object] = []
        self._list: list[object] = []
        """The function's copy of `_values`, which it may change."""

    def arguments(self, own: object) -> list[object]:
        """Return the function's list, given the first job's item. An item that cannot be decoded fails alone."""
        values = {self.first: own}
        for item in self.others:
            try:
                if item.job.id not in self.outcomes:
                    [values[item]] = item.task.signature.decode(item.job.args)[1].values()
            except BaseException as error:  # noqa: BLE001  # a type's own code may raise anything
                self.outcomes[item.job.id] = conclude(item, Raised(error, failure_of(error)))
        self.passed = sorted(values, key=lambda item: item.job.id)
        self._values = [values[item] for item in self.passed]
        self._list = self._values.copy()
        return self._list

    def check(self, value: Any) -> None:
        """Raise `Abandon` unless the function returned `None` or one value for each item. A retry would only hide that."""
        if value is not None and is_reordered(self._values, self._list):
            raise Abandon(
                f"{self.first.task.name} changed the order of its list, so its results cannot be matched to the items: sort a "
                "copy, and return the results in the original order"
            )
        has_rows = isinstance(value, list | tuple) or (is_array_class(type(value)) and value.ndim > 0)
        if value is None or (has_rows and len(value) == len(self.passed)):
            return
        found = f"{len(value)} values" if has_rows else describe_type(value)
        raise Abandon(
            f"{self.first.task.name} got {len(self.passed)} items and returned {found}: return None, or a list with a result "
            "or an exception for each item"
        )

    def settle(self, value: Any) -> Outcome:
        """Give each item the outcome for its part of the returned value, and return that of the first job."""
        jitter = random.random()  # noqa: S311  # the same for all, so that retried items are due together
        outcomes = {}
        for item, own in zip(self.passed, [None] * len(self.passed) if value is None else value, strict=True):
            try:
                check_awaited(item.task, own)
                error = own() if isinstance(own, type) and issubclass(own, BaseException) else own
            except Exception as raised:  # noqa: BLE001
                error = raised
            if isinstance(error, BaseException):
                error = find_job_control(error) or error
                outcomes[item.job.id] = _decide(item, Raised(error, failure_of(error)), jitter)
            else:
                outcomes[item.job.id] = _with_result(item, own) if item.task.keep_result else SUCCEEDED
        self.outcomes.update(outcomes)
        self.first.stop_clock()
        return outcomes[self.first.job.id]


def begin_waiting(attempts: Iterable[Attempt]) -> None:
    """Note that these jobs wait for a slot from now on."""
    now = monotonic()
    for attempt in attempts:
        attempt.waiting_since = now


def perform(attempt: Attempt, context: Context | None = None) -> Outcome:
    """Run a synchronous task function in a copy of this or the current context. Never raises, whatever the task does."""
    return (copy_context() if context is None else context.copy()).run(_perform, attempt)


def _perform(attempt: Attempt) -> Outcome:
    task, text = attempt.task, attempt.job.args
    try:
        if (task.version > 1 or attempt.job.version) and (refusal := attempt.settle_version()) is not None:
            return refusal
        if (refusal := attempt.begin()) is not None:
            return refusal
        if text.startswith(PENDING_PREFIX):
            text = filled_arguments(task.client, attempt.job)
        batch = None if task.batching is None else _batch_of(attempt)
        copies = own_copies() if mutable.get() else None  # no `with`, which would cost every job two calls
        try:
            value = _call(attempt, text, batch, _wrapped)
            if attempt.resource_scope is not None:
                _raise_if(run_to_end(_closed(attempt, value)))
        except BaseException as error:
            if not run_to_end(_continues(attempt, error, blocking=True)):
                raise
            value = None
        finally:
            if copies is not None:
                copies.__exit__(*sys.exc_info())
        continuation = run_to_end(attempt.steps().finish(None, blocking=True)) if attempt.may_have_steps else None
        return _returned(attempt, value, batch, continuation)
    except BaseException as error:  # noqa: BLE001  # a task's SystemExit must not stop the worker
        return _failed(attempt, error)


async def aperform(attempt: Attempt) -> Outcome:
    """Like `perform`, for a coroutine function. It runs in the caller's context, which must be its own."""
    task, text = attempt.task, attempt.job.args
    try:
        refusal = await in_new_thread(attempt.settle_version) if attempt.needs_version else attempt.settle_version()
        if refusal is not None or (refusal := attempt.begin()) is not None:
            return refusal
        if text.startswith(PENDING_PREFIX):
            text = await in_new_thread(partial(filled_arguments, task.client, attempt.job))
        batch = None if task.batching is None else _batch_of(attempt)
        copies = own_copies() if mutable.get() else None
        try:
            value = await _call(attempt, text, batch, _awrapped)
            if attempt.resource_scope is not None:
                _raise_if(await _closed(attempt, value))
        except BaseException as error:
            if isinstance(error, GeneratorExit) or not await _continues(attempt, error, blocking=False):
                raise
            value = None
        finally:
            if copies is not None:
                copies.__exit__(*sys.exc_info())
        continuation = await attempt.steps().finish(None, blocking=False) if attempt.may_have_steps else None
        return _returned(attempt, value, batch, continuation)
    except BaseException as error:  # noqa: BLE001  # nor must its cancellation
        return _failed(attempt, error)


def _batch_of(attempt: Attempt) -> BatchCall:
    if attempt.batch is None:
        attempt.batch = BatchCall(attempt)
    return attempt.batch


def _call(attempt: Attempt, text: str, batch: BatchCall | None, in_hooks: Callable[..., object]) -> Any:
    """Make the attempt's job the current one, and call its task function with the arguments in `text`."""
    task, claimed = attempt.task, attempt.job
    args, kwargs = task.signature.decode_to_run(text)
    if batch is not None:
        args, kwargs = (batch.arguments(*kwargs.values()),), {}
    enter(job := CurrentJob(claimed, attempt))
    attempt.flow = current_flow()
    if claimed.context is not None:
        task.client.restore_context(claimed.context)
    if task.hooks.has_before:
        return in_hooks(attempt, job, args, kwargs)
    return (task.entry_point or task.function)(*args, **kwargs)


async def _continues(attempt: Attempt, error: BaseException, *, blocking: bool) -> bool:
    """Close the resources of a task that raised. Return whether it did so to continue as new, and if not, end its steps."""
    failure = await attempt.close_resources(error)
    if attempt._steps is not None and attempt.flow is not None:
        if failure is None and is_continue(error):
            return True
        await attempt._steps.finish(failure or error, blocking=blocking)
    _raise_if(failure)
    return False


async def _closed(attempt: Attempt, value: object) -> BaseException | None:
    """Close the resources of a task that returned, and return an error that this raises."""
    if attempt.resources().opened:
        _check_returned(attempt, value)
    return await attempt.close_resources(None)


def _raise_if(error: BaseException | None) -> None:
    if error is not None:
        raise error


def _returned(attempt: Attempt, value: object, batch: BatchCall | None, continuation: Continuation | None) -> Outcome:
    """Return the outcome of a task that returned. A result that cannot be stored is logged and dropped; the job succeeds."""
    if value is not None or attempt._steps is not None:
        _check_returned(attempt, value)
    outcome: Outcome = SUCCEEDED
    if continuation is not None:
        outcome = Snoozed(0, reason="continues as new", continuation=continuation)
    elif batch is not None:
        batch.check(value)  # an attempt that was abandoned has lost its call, and has not checked
        outcome = batch.settle(value)
    elif attempt.task.keep_result:
        # After `finish_within`, the return value matters only on a rollback.
        outcome = _with_result(attempt, value, log_failure=not attempt.finishing)
    attempt.stop_clock()
    return outcome


def _failed(attempt: Attempt, error: BaseException) -> Outcome:
    """Return the outcome of a task that raised. Its variables are freed now, unless the log and hooks get the exception."""
    end = classify_error(attempt, error)
    outcome = conclude(attempt, end)
    if isinstance(end, Raised) and attempt.raised is end and end.error.__traceback__ is not None:
        attempt.caught = error
    else:
        clear_frames(error)
    return outcome


def classify_error(attempt: Attempt, error: BaseException) -> End:
    """Classify a task's exception: the task's own failure, or the result of a stop request.

    A stop request excuses the exception only if the task was interrupted or had seen `should_stop`.
    """
    reason = attempt.stop if attempt.interrupted or attempt.stop_noticed else None
    if reason == TIMED_OUT:
        return timed_out(attempt)
    if (steps := attempt._steps) is not None:
        error = steps.last_halt() or error
        if attempt.task.at_most_once and _is_outage(control := find_job_control(error)):
            return Interrupted(str(control))  # the task did not ask to run again
        if isinstance(error, Halt):
            if error.error is None:
                return _stopped(attempt.stop or LOST)
            error = error.error
        elif reason is None and (end := _after_saved_error(attempt, steps, error)) is not None:
            return end
    if (control := find_job_control(error)) is not None:
        return Raised(control, failure_of(control))
    if reason is None:
        return Raised(error, failure_of(error))
    return _stopped(reason)


def _after_saved_error(attempt: Attempt, steps: Steps, error: BaseException) -> Raised | None:
    """Return the end of a run that has not got past the saved error of a step, with the way out."""
    control = find_job_control(error)
    cause: BaseException | None = control
    advice: str | None
    if final := steps.errors.why_final(error):
        advice, cause = final, error
    elif isinstance(control, Suspend | Abandon) or (advice := steps.errors.why_stuck()) is None:
        return None
    elif isinstance(control, Snooze):
        if (in_handler := steps.errors.why_stuck(error)) is None:
            log.warning("job %s (%s) is snoozed, and %s", attempt.job.id, attempt.job.task, advice)
            return None
        advice, cause = in_handler, Retry(control.wait / SECOND, str(control))  # every replay gets here, so it uses attempts
    failure = failure_of(error if final else control or error)
    return Raised(cause or error, replace(failure, message=f"{failure.message or failure.type} ({advice})"), bool(final))


def not_started(attempt: Attempt) -> End:
    """Return the end of an attempt that was asked to stop before its task function started."""
    return _stopped(attempt.stop or SHUTDOWN, started=False)


def timed_out(attempt: Attempt) -> Raised:
    """Return the end of an attempt that exceeded its timeout."""
    limit = (attempt.timeout or 0) / SECOND
    error = TimeoutError(f"timed out after {limit:g} s")
    failure = failure_of(error)
    if attempt.stack is not None:
        stack = attempt.current_stack() if attempt.flow is None else attempt.stack[1]
        failure = replace(failure, trace=f"Traceback (most recent call last):\n{stack}\n{failure.trace}")
    return Raised(error, failure)


def _check_returned(attempt: Attempt, value: object) -> None:
    """Raise if the task function returned without doing all its work."""
    if value is not None:
        check_awaited(attempt.task, value)
    if attempt._steps is not None:
        attempt.check_not_halted()
    if (call := attempt.batch) is not None:
        call.check(value)


def _with_result(attempt: Attempt, value: object, *, log_failure: bool = True) -> Succeeded:
    try:
        result = attempt.task.signature.encode_result(value)
        check_size(result.encode(), attempt.task.client.max_payload, f"the result of {attempt.task.name}")
        return Succeeded(result)
    except Exception as error:  # noqa: BLE001  # the value's own code may raise anything
        why = failure_of(error).message
        with suppress(Exception):  # a logging error must not fail a job whose work is done
            if log_failure:
                log.warning("the result of %s (job %s) is not kept: %s", attempt.task.name, attempt.job.id, why)
        return Succeeded(reason=f"the result was dropped: {why}")


def failed_to_run(attempt: Attempt, error: Exception) -> Outcome:
    """Return a failure for an internal error while running the task or determining its outcome."""
    with suppress(Exception):  # logging itself may be what failed
        log.exception("%s (job %s) could not be run to completion", attempt.task.name, attempt.job.id)
    return conclude(attempt, Raised(error, failure_of(error)))


def fail_before_start(attempt: Attempt, error: Exception) -> Outcome:
    """Return a failure for a claimed job that cannot start because of its own error. It uses an attempt."""
    return conclude(attempt, Raised(error, failure_of(error)))


def conclude(attempt: Attempt, end: End) -> Outcome:
    """Apply the task's retry policy to the end of an attempt, or of the call that it leads, and return the outcome."""
    outcome = _decide(attempt, end, random.random())  # noqa: S311  # for jitter, not for secrets
    if attempt.others and isinstance(end, Raised) and not isinstance(end.error, JobControl):
        return split(attempt.job, outcome, end.failure)
    return outcome


def _decide(attempt: Attempt, end: End, jitter: float) -> Outcome:
    attempt.stop_clock()
    if attempt.task.batching is not None and isinstance(end, Raised):
        failure = item_failure(end.error, end.failure)
        end = end if failure == end.failure else replace(end, failure=failure)
    if attempt.raised is None and isinstance(end, Raised):
        attempt.raised = end
    try:
        if attempt._steps is not None:
            attempt._steps.close()
        return decide(end, attempt.job, attempt.task.policy, jitter, attempt.task.limits)
    except BaseException as error:  # a user's retry function may even raise SystemExit
        log.exception("the retry policy of %s failed, so job %s fails", attempt.task.name, attempt.job.id)
        return Failed(failure_of(error))


def _is_outage(control: BaseException | None) -> bool:
    """Return whether this suspends the job because the store is unavailable."""
    return isinstance(control, Suspend) and isinstance(control.__cause__, StoreUnavailable)


def _stopped(reason: str, *, started: bool = True) -> End:
    match reason:
        case "cancelled":
            return Stopped()
        case "lost":
            return Interrupted("the lease was lost", started)
        case "missed":
            return Interrupted(MISSED_REASON, started)
        case "diverged":
            return Interrupted(DIVERGED_REASON, started)
        case _:
            return Interrupted("the worker was shut down", started)


def _wrapped(attempt: Attempt, job: CurrentJob, args: tuple[Any, ...], kwargs: dict[str, Any]) -> object:
    """Run the task function inside its hooks. They also see the errors of its resources, and that for a returned awaitable."""

    def call() -> object:
        _before_function(attempt)
        try:
            value = (attempt.task.entry_point or attempt.task.function)(*args, **kwargs)
            _check_returned(attempt, value)
        except BaseException as error:
            _raise_if(run_to_end(attempt.close_resources(error, last=False)))
            if is_continue(error):  # a hook's transaction must commit
                return None
            raise
        _raise_if(run_to_end(attempt.close_resources(None, last=False)))
        return value

    with _in_hooks(attempt) as hooks:
        return call_wrapped(hooks, job, call)


async def _awrapped(attempt: Attempt, job: CurrentJob, args: tuple[Any, ...], kwargs: dict[str, Any]) -> object:
    async def call() -> object:
        _before_function(attempt)
        try:
            value = await (attempt.task.entry_point or attempt.task.function)(*args, **kwargs)
            _check_returned(attempt, value)
        except BaseException as error:
            _raise_if(await attempt.close_resources(error, last=False))
            if is_continue(error):  # a hook's transaction must commit
                return None
            raise
        _raise_if(await attempt.close_resources(None, last=False))
        return value

    with _in_hooks(attempt) as hooks:
        return await acall_wrapped(hooks, job, call)


@contextmanager
def _in_hooks(attempt: Attempt) -> Iterator[list[Hook]]:
    attempt.wrapped = True
    try:
        yield attempt.task.hooks.before_hooks(attempt.task.name)
    except BaseException as error:
        if attempt._steps is not None and not is_wait(error):
            attempt._steps.enclosing.rolled_back(contexts=True)
        raise


def _before_function(attempt: Attempt) -> None:
    """Raise `LeaseLost` if the attempt ended or was asked to stop while its hooks ran, so the task does not start."""
    if attempt.ended is not None or attempt.stop is not None:
        attempt.notice_stop()
        attempt.did_not_run()
        raise LeaseLost(f"the attempt of job {attempt.job.id} ({attempt.job.task}) ended before its task function started")
    if (scope := attempt.resource_scope) is not None:
        scope.kept = frozenset(scope.opened)
