"""Runs isolated tasks (`isolated=True`) in a separate process, which is ended on timeout, cancellation or shutdown.

The child is spawned, or forked by a `ForkServer`. It loads the app and runs one job after another until it is closed or
killed. Only names, the store's settings, JSON text and outcomes cross the pipe.
"""

from __future__ import annotations

import atexit
import errno
import logging
import math
import os
import pickle
import signal
import sys
import threading
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any, assert_never

from msgspec import Struct

from rota._utils import sentry_scope
from rota._utils.clock import SECOND, monotonic
from rota._utils.memory import resident
from rota._utils.os_signals import describe_exit, is_terminated
from rota._utils.wakeup import ready
from rota.codec import failure_of
from rota.execution.attempt import LOST, SHUTDOWN, TIMED_OUT, Attempt
from rota.execution.attempt_error import keep_context, keep_remote_error
from rota.execution.isolation import messages
from rota.execution.isolation.main import serve
from rota.execution.isolation.process_tree import kill_tree, members, terminate_programs
from rota.execution.isolation.task_loader import TaskSource, source_of
from rota.execution.logs.relay import LogSettings, RecordData, log_forwarded
from rota.execution.outcomes import classify_error, conclude, not_started, refusal_to_begin, timed_out
from rota.execution.shortages import NO_PROCESS, log_shortage
from rota.execution.stacks import note_stack
from rota.model import Cause, Failed, Outcome, Released, Succeeded
from rota.model.starts import INTERRUPTED_PREFIX
from rota.rules.outcomes import End, Raised
from rota.tasks.current_job import CurrentJob

if TYPE_CHECKING:  # multiprocessing is imported only for isolated tasks
    from multiprocessing.connection import Connection
    from multiprocessing.process import BaseProcess

    from rota.execution.isolation.fork_server import ForkedProcess, ForkServer

log = logging.getLogger("rota")

START_TIMEOUT = 60.0
"""Seconds that a process may take to start and import a task's module. A task's timeout applies instead if it is longer."""
EXIT_TIMEOUT = 5.0
"""Seconds that an idle process may take to exit before it is killed."""
_STOP_GRACE = 2.0
"""Seconds that a stopped task has for its `finally` blocks, and its process to exit."""
_SHUTDOWN_GRACE = 0.5
"""The same at the end of a shutdown, which releases the job after one second."""
_PROGRAMS_DELAY = 0.5
"""Seconds that a stopped task has to end its programs in its own way before they get SIGTERM. A short grace shortens it."""
_POLL_INTERVAL = 0.1
"""Seconds between checks for a stop request."""
_OUT_OF_RESOURCES = (errno.EMFILE, errno.ENFILE, errno.EAGAIN, errno.ENOMEM)
"""The error numbers for too many open files, too many processes and too little memory."""


class ChildDied(Exception):
    """The isolated process is gone: it was killed, crashed, or called `os._exit`."""

    returncode: int | None = None


class StopSignal(Struct, frozen=True):
    """A signal that lets a job clean up before its process is killed."""

    number: int
    grace: float
    """Seconds for the job to end and for its process to exit."""
    may_succeed: bool = False
    """Whether the job succeeds if it handles the signal and returns."""


SignalFor = Callable[[Attempt], StopSignal | None]
"""Returns the signal for a job that must stop, or `None` to kill its process at once."""


def stop_signal(attempt: Attempt) -> StopSignal | None:
    """The usual `SignalFor`. A lost job gets none: its cleanup could undo the work of its next attempt."""
    if attempt.stop == LOST or attempt.ending_until or sys.platform == "win32":
        return None
    return StopSignal(signal.SIGTERM, _SHUTDOWN_GRACE if attempt.stop == SHUTDOWN else _STOP_GRACE)


class Child:
    """A process for isolated tasks, used by one thread at a time. It starts with the first job, and again after a kill."""

    def __init__(
        self,
        index: int = 0,
        fork_server: ForkServer | None = None,
        signal_for: SignalFor = stop_signal,
        on_relay: Callable[[Any], object] = lambda _: None,
    ) -> None:
        self.index = index
        self._on_relay = on_relay
        self._fork_server = fork_server
        self._signal_for = signal_for
        self._signalled: StopSignal | None = None
        """The signal that the running job has been sent."""
        self._descendants: set[int] = set()
        """Those of a process that has been signalled, and so may exit before it is killed."""
        self._refused = False
        """Whether the running job may no longer claim its end: it has asked too late, or its process was killed."""
        self._process: BaseProcess | ForkedProcess | None = None
        self._pipe: Connection[Any, Any] | None = None
        self._owner = os.getpid()
        self._exiting = False
        self._ready = False
        """Whether the process is known to be waiting for a job."""
        self._jobs = 0
        self._setting: messages.Setting | None = None
        """What the process was last sent."""

    @property
    def started(self) -> bool:
        """Whether it has a process that was not killed or closed."""
        return self._process is not None

    @property
    def pid(self) -> int | None:
        """The id of its process. Any thread may read it."""
        with suppress(ValueError):  # it has just been closed
            return None if (process := self._process) is None else process.pid
        return None

    def perform(
        self, attempt: Attempt, on_start: Callable[[Attempt], object] = Attempt.start_clock, given: object = None
    ) -> Outcome:
        """Run the job in the process until it ends, or kill the process when the job must stop.

        `on_start` is called when the task function starts, so process startup and imports do not count as the job's time. They
        are limited to `START_TIMEOUT` or the task's timeout, whichever is longer, and a stop request ends them at once.
        """
        if (refusal := attempt.settle_version()) is not None or not attempt.begin():
            return refusal or refusal_to_begin(attempt)
        start_deadline = monotonic() + _start_limit(attempt)
        self._signalled, self._refused = None, False
        try:
            if (released := self._start_or_release(attempt)) is not None:
                return released
            end = self._send(attempt, start_deadline, given)
            asked_to_stop = False
            while end is None:
                if attempt.stop is not None and not (asked_to_stop or attempt.interrupted) and self._pipe is not None:
                    asked_to_stop = True
                    with suppress(OSError):  # it has died, perhaps after its last message
                        self._write(messages.Stop())
                if self._poll(_POLL_INTERVAL) and (outcome := self._receive(attempt, on_start)) is not None:
                    if attempt.started is None:  # its import failed, and what is half imported may fail every later job
                        self.close()
                    return outcome
                end = _reason_to_kill(attempt, start_deadline)
            if (outcome := self._signal(attempt, on_start)) is not None:
                return outcome
            return self._terminate(attempt, on_start, end)
        except (EOFError, OSError) as error:
            outcome = conclude(attempt, self._died(attempt, error))
            if attempt.task.at_most_once and isinstance(outcome, Failed):
                return Failed(outcome.failure, cause=Cause.INTERRUPTED)
            return outcome

    def wait_until_ready(self, stopping: threading.Event, deadline: float) -> None:
        """Wait until the started process can take a job. It is killed if `stopping` is set or `deadline` passes first."""
        with suppress(EOFError, OSError):  # it has died; a job will start another and report why
            while not self._check_ready() and not stopping.is_set():
                if monotonic() >= deadline:
                    log.error("isolated process %s did not start in time, and is killed", self.index)
                    break
        if not self._ready:
            self.kill()

    def exceeds(self, max_jobs: int | None, max_memory: int | None) -> str | None:
        """Return which limit the process has reached with its jobs, in words, or `None`."""
        if self._process is None or self._process.pid is None or not self._jobs:
            return None
        if max_jobs is not None and self._jobs >= max_jobs:
            return f"it has finished {self._jobs} jobs"
        if max_memory is not None and (size := resident(self._process.pid) or 0) > max_memory:
            return f"it uses {size // 1_000_000} MB of memory"
        return None

    def kill(self) -> None:
        """Immediately kill the process and the processes that its tasks started."""
        self._kill_tree()
        self._discard()

    def request_exit(self) -> None:
        """Ask the idle process to exit, without waiting. Call `close` next."""
        if self._pipe is not None and not self._exiting:
            self._exiting = True
            with suppress(OSError):  # it has died
                self._write(messages.Exit())  # closing the pipe is not enough: a fork of the worker may hold it open

    def close(self, deadline: float | None = None) -> None:
        """Let the idle process exit normally, so that it runs its exit handlers and flushes its files.

        It is killed at `deadline`, a `monotonic` value that defaults to `EXIT_TIMEOUT` from now.
        """
        if self._process is None or self._pipe is None:
            return
        with suppress(EOFError, OSError):
            while not self._jobs and not self._ready and self._poll(0):
                self._check_ready()
        if not self._jobs and not self._ready:  # it may still be importing, and has nothing to flush
            self.kill()
            return
        deadline = monotonic() + EXIT_TIMEOUT if deadline is None else deadline
        self.request_exit()
        try:
            with suppress(EOFError, OSError):
                while (has_message := self._poll(0.01)) or monotonic() < deadline:
                    if has_message and isinstance(message := self._read()[1], messages.Logged):
                        _log(None, message.record)
                    if monotonic() > deadline + _POLL_INTERVAL:
                        break
            self._wait(deadline - monotonic())
        finally:
            if self._process.is_alive():
                log.warning("isolated process %s did not exit within %g s and is killed", self._process.pid, EXIT_TIMEOUT)
                self._kill_tree()
            self._discard()

    def _wait(self, timeout: float) -> None:
        """Wait for the process to exit. `join` with a timeout would also wait for its forks, which hold its sentinel."""
        assert self._process is not None
        end = monotonic() + timeout
        while self._process.is_alive() and monotonic() < end:
            time.sleep(0.005)

    def _kill_tree(self) -> None:
        if (process := self._process) is not None and process.pid is not None and os.getpid() == self._owner:
            kill_tree(process.pid, self._descendants)
            process.kill()  # it may not lead a group yet

    def _discard(self) -> None:
        """Reap the process, which has exited or been killed."""
        if self._pipe is not None:
            self._pipe.close()
        if self._process is not None:
            atexit.unregister(self._kill_tree)
            self._process.join()
            self._process.close()
        self._pipe = self._process = self._setting = None
        self._exiting = self._ready = False
        self._jobs, self._descendants = 0, set()

    def _start_or_release(self, attempt: Attempt) -> Released | None:
        """Start the process if needed. If the system is out of resources, release the job: it is not at fault."""
        try:
            self.start()
        except OSError as error:
            if error.errno not in _OUT_OF_RESOURCES:
                raise
            log_shortage("isolated process", error)
            attempt.stop_clock()
            attempt.did_not_run()
            return NO_PROCESS
        return None

    def start(self, preload: Sequence[TaskSource] = ()) -> None:
        """Start the process if needed, and have it load these tasks. It may not be ready yet on return; see `_send`."""
        if self._process is not None and not self._process.is_alive():
            self._discard()
        if self._pipe is not None:
            return
        import multiprocessing

        context = multiprocessing.get_context("spawn")
        parent_end, child_end = context.Pipe()
        start_method = multiprocessing.get_start_method(allow_none=True)
        with child_end:
            process: BaseProcess | ForkedProcess | None = self._fork(child_end, start_method, preload, self.index)
            if process is None:
                _require_working_directory()
                process = context.Process(
                    None, serve, "rota-isolated", (child_end, start_method, preload, self.index), daemon=True
                )
                process.start()
        # The child ignores the SIGTERM that Python sends to daemon processes at exit.
        atexit.register(self._kill_tree)
        self._pipe, self._process = parent_end, process

    def _fork(self, pipe: Connection[Any, Any], *args: object) -> ForkedProcess | None:
        try:
            return None if self._fork_server is None else self._fork_server.start(serve, pipe, *args)
        except EOFError as error:
            log.warning("%s, so this isolated process is spawned and imports the app", error)
            return None

    def _send(self, attempt: Attempt, start_deadline: float, given: object) -> End | None:
        """Send the job once the process is ready, or return the end of an attempt that must stop first.

        The process imports the program's main module first. If that hangs, sending large arguments earlier would block.
        """
        while (end := _reason_to_kill(attempt, start_deadline)) is None:
            if self._check_ready():
                task = attempt.task
                setting = messages.Setting(
                    source_of(task), attempt.worker, LogSettings.current(), task.log_mode, task.strict_steps
                )
                others = [
                    each.job for each in attempt.others if attempt.batch.call and each.job.id not in attempt.batch.call.outcomes
                ]
                changed = None if setting == self._setting else setting
                request = messages.RunJob(attempt.job_as_of_now(), changed, others, given, attempt.rate_use)
                self._ready = False
                self._jobs += 1
                self._write(request)
                self._setting = setting
                break
        return end

    def _check_ready(self) -> bool:
        """Return whether the process is waiting for a job. If that is not known, wait briefly for its next message."""
        if not self._ready and self._poll(_POLL_INTERVAL):
            match self._read():
                case _, messages.Ready():
                    self._ready = True
                case _, messages.Logged(record):
                    _log(None, record)
        return self._ready

    def _poll(self, timeout: float) -> bool:
        """Return whether the process sent a message. Raises `EOFError` if it exited without one."""
        assert self._pipe is not None
        assert self._process is not None
        # `Connection.poll` builds a selector for each call.
        if self._pipe.poll(timeout) if sys.platform == "win32" else ready([self._pipe.fileno()], timeout=timeout)[0]:
            return True
        # A process that the task started may keep the pipe open, so EOF alone does not detect an exit.
        if self._process.is_alive() or self._pipe.poll(0):
            return False
        raise EOFError

    def _receive(self, attempt: Attempt, on_start: Callable[[Attempt], object]) -> Outcome | None:
        """Handle one message from the process. Return the outcome if it was the job's last."""
        job, message = self._read()
        match message:
            case messages.Logged(record):
                _log(attempt if job == attempt.job.id else None, record)
            case messages.Ready():
                pass
            case _ if job != attempt.job.id:
                pass  # it is from a thread that an earlier job left running
            case messages.Started():
                on_start(attempt)
            case messages.Relayed(value):
                self._on_relay(value)
            case messages.Ending(has_returned):
                self._reply_to_ending(attempt, returned=has_returned)
            case messages.LoadFailed(failure):
                return conclude(attempt, Raised(ImportError(failure.message), failure))
            case messages.Ended(outcome):
                attempt.stop_clock()
                self._ready = True  # the process sends `Ready` only before its first job
                return outcome
            case _:
                mirror(attempt, message)
        return None

    def _read(self) -> tuple[str, messages.Report]:
        """Return the process's next message, after the id of its job."""
        assert self._pipe is not None
        job, message = self._pipe.recv()
        return job, message

    def _write(self, request: messages.Request) -> None:
        assert self._pipe is not None
        self._pipe.send_bytes(pickle.dumps(request))  # `send` builds a pickler for each call

    def _reply_to_ending(self, attempt: Attempt, *, returned: bool) -> None:
        signalled = self._signalled
        if not self._refused and (returned and signalled.may_succeed if signalled else attempt.claim_end()):
            self._write(messages.MayEnd())
        else:
            self._refused = True

    def _signal(self, attempt: Attempt, on_start: Callable[[Attempt], object]) -> Outcome | None:
        """Send a job that must stop its signal, if it has one. Return the outcome if it succeeds; otherwise let it exit."""
        if attempt.started is None or (sent := self._signal_for(attempt)) is None:
            return None
        assert self._process is not None
        assert self._process.pid is not None
        self._descendants = members(self._process.pid)
        deadline, self._signalled = monotonic() + sent.grace, sent
        # A job that may still succeed must not take the partial output of a program for its result.
        programs_at = math.inf if sent.may_succeed else monotonic() + min(_PROGRAMS_DELAY, sent.grace / 5)
        has_ended = False
        with suppress(EOFError, OSError):  # the process has exited
            reason = attempt.stop if attempt.interrupted and attempt.stop else TIMED_OUT
            self._write(messages.Interruption(reason, sent.may_succeed))
            os.kill(self._process.pid, sent.number)
            while not self._refused and monotonic() < deadline and attempt.stop != LOST:
                if not has_ended and monotonic() >= programs_at:
                    programs_at = math.inf
                    terminate_programs(self._process.pid, self._descendants)  # not those that the cleanup has started
                if self._poll(_POLL_INTERVAL) and (outcome := self._receive(attempt, on_start)) is not None:
                    if sent.may_succeed and isinstance(outcome, Succeeded):
                        self._descendants = set()
                        return outcome
                    self._descendants |= members(self._process.pid)
                    self.request_exit()
                    has_ended = True
            if not (has_ended or self._refused):
                problem = "its process was killed before the task had ended, so its cleanup may be incomplete"
                log.warning("job %s (%s): %s", attempt.job.id, attempt.job.task, problem)
                attempt.warn(problem)
        return None

    def _terminate(self, attempt: Attempt, on_start: Callable[[Attempt], object], end: End) -> Outcome:
        """Kill the process and return the outcome: the job's own if it finished first."""
        assert self._pipe is not None
        assert self._process is not None
        self._kill_tree()
        self._process.join()
        outcome, self._refused = None, True
        try:
            while outcome is None and self._pipe.poll(0):
                outcome = self._receive(attempt, on_start)
        except (EOFError, OSError):
            pass
        self._discard()
        if attempt.started is None:  # the process reports that before it calls the function
            attempt.did_not_run()
        if self._signalled and not (self._signalled.may_succeed and isinstance(outcome, Succeeded)):
            outcome = None  # it is the effect of the signal
        return conclude(attempt, end) if outcome is None else outcome

    def _died(self, attempt: Attempt, reason: EOFError | OSError) -> End:
        exit_code = None
        if self._process is None:
            cause = f"could not be started: {reason}"
        else:
            self._wait(5)
            cause = describe_exit(exit_code := self._process.exitcode)
            self.kill()
        prefix = INTERRUPTED_PREFIX if attempt.task.at_most_once else ""
        error = ChildDied(f"{prefix}worker lost: the isolated process {cause}")
        error.returncode = exit_code
        if is_terminated(error) and attempt.is_stopped_by(error):  # a process that is starting has no handler yet
            return classify_error(attempt, error)
        return Raised(error, failure_of(error))


def _reason_to_kill(attempt: Attempt, start_deadline: float) -> End | None:
    """Return the end of the attempt if the process must be killed now, otherwise `None`."""
    now = monotonic()
    if attempt.started is None and attempt.stop is not None:
        return not_started(attempt)
    if attempt.started is None and now >= start_deadline:
        error = TimeoutError(
            f"timed out before it started: its process did not start and import {attempt.task.__module__} "
            f"within {_start_limit(attempt):g} s"
        )
        return Raised(error, failure_of(error))
    if attempt.interrupted:
        return classify_error(attempt, ChildDied())
    if attempt.deadline is not None and now >= attempt.deadline:
        return timed_out(attempt)
    return None


def _start_limit(attempt: Attempt) -> float:
    """Return how many seconds a process may take before it starts this task's function."""
    return max(START_TIMEOUT, (attempt.timeout or 0) / SECOND)


def _log(attempt: Attempt | None, data: RecordData) -> None:
    with suppress(Exception):  # an application's log filter may raise anything, and the job must continue
        log_forwarded(data, None if attempt is None else CurrentJob(attempt.job, attempt))


def mirror(attempt: Attempt, change: messages.Change) -> None:
    """Apply a change that the attempt's isolated process has reported."""
    match change:
        case messages.Progressed(progress):
            attempt.report_progress(progress)
        case messages.UnitsSpent(by_limit):
            attempt.note_spent(by_limit)
        case messages.UnitsPaid(by_limit):
            attempt.note_paid(by_limit)
        case messages.StartReserved(reservation):
            attempt.reserve(reservation)
        case messages.StackSampled(stack):
            note_stack(attempt, stack)
        case messages.LineLogged(at, level, logger, text):
            if attempt.log is not None:
                attempt.log.append(at, level, logger, text)
        case messages.ValueSeen(value):
            attempt.note_value(value)
        case messages.Warned(message, trace):
            attempt.warn(message, trace)
        case messages.CompletionWritten(results):
            attempt.note_completion(results)
        case messages.CountedAsFirst():
            attempt.count_as_first()
        case messages.StepTimedOut(timeout):
            attempt.time_out(timeout)
        case messages.DidNotRun():
            attempt.did_not_run()
        case messages.LinksRead(links, in_doubt):
            attempt.build_on(links, in_doubt)
        case messages.QueueAwaited(queue):
            attempt.note_wait(queue)
        case messages.ItemsEnded(outcomes):
            if attempt.batch.call is not None:
                attempt.batch.call.outcomes.update(outcomes)
        case messages.HooksCalled():
            attempt.note_hooks()
        case messages.SentryScopeExported(scope):
            with sentry_scope.imported(scope):
                keep_context(attempt)
        case messages.ErrorRaised(error):
            keep_remote_error(attempt, error)
        case _:
            assert_never(change)


def _require_working_directory() -> None:
    """Raise the error that spawning a process would, with its cause."""
    try:
        Path.cwd()
    except FileNotFoundError:
        message = "the worker's working directory was deleted, so no isolated process can start: restart the worker"
        raise FileNotFoundError(errno.ENOENT, message) from None
