"""The main function of an isolated process, which runs the jobs that `Child` sends it."""

from __future__ import annotations

import logging
import math
import os
import pickle
import signal
import threading
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack, suppress
from functools import partial
from types import FrameType
from typing import TYPE_CHECKING, Any, NamedTuple

from rota._utils import sentry_scope, worker_process
from rota._utils.alarm import raise_from_handler
from rota._utils.clock import Micros, monotonic
from rota._utils.contexts import inherited, mutable
from rota._utils.fork import exit_forked_child
from rota._utils.lazy_modules import load_lazy_modules
from rota._utils.loops import caller_loop
from rota._utils.os_signals import SAME_REQUEST, TERMINATE, install_handler
from rota.codec import failure_of, kind_and_message
from rota.codec.remote_errors import describe_error
from rota.errors import LeaseLost, RotaError
from rota.execution.attempt import MISSED, SHUTDOWN, Attempt
from rota.execution.attempt_error import StepTimeout, free_error, raised_by
from rota.execution.batches.call import BatchCall
from rota.execution.batches.items import begin_batch
from rota.execution.coroutines import perform_on_loop
from rota.execution.isolation import task_loader
from rota.execution.isolation.process_tree import lead_tree
from rota.execution.isolation.task_loader import TaskSource, load_hooks, load_task
from rota.execution.limits.rates import NO_UNITS, Reservation, Units
from rota.execution.logs.capture import AttemptLog, capturing_prints
from rota.execution.logs.relay import Forwarder, LogSettings
from rota.execution.perform import perform
from rota.execution.secrets import Seen
from rota.execution.stacks import stack_of
from rota.model import Claimed, Link, Succeeded
from rota.model.control import Halt, JobControl
from rota.rules.logs import LogMode
from rota.rules.settings import StrictSteps
from rota.stores.shared.lifecycle import close_unused
from rota.tasks.resources.runtime import Runtime
from rota.tasks.task import Task

if TYPE_CHECKING:  # multiprocessing is imported only for isolated tasks
    from multiprocessing.connection import Connection

log = logging.getLogger("rota")

SendMessage = Callable[[str, str, object], None]
"""Sends a message to the worker: its kind, the job's id and a payload."""


Setting = tuple[TaskSource, str, LogSettings, LogMode, StrictSteps]
"""What a process needs to run a job: the task's source, the worker's id and log settings, `job_logs` and `strict_steps`."""
Pacing = tuple[Reservation | None, Units]
"""A job's start time under rate limits, and what it has paid. All processes of a machine share the `monotonic` clock."""
JobRequest = tuple[Claimed, Setting | None, list[Claimed], object, Pacing]
"""A job, its setting unless that is the previous job's, the other items of its batch, the value for `given`, and its pacing."""

STOP = "stop"
"""The message that asks the running job to begin no further step."""


class Interruption(NamedTuple):
    """The message that announces a stop signal. One that comes without it is a service manager's, and stops nothing."""

    reason: str
    may_succeed: bool


class Terminated(SystemExit):
    """Raised in an isolated task before its process is killed, so that its `finally` blocks run."""


MAY_END = "may end"
"""The reply to `claim_end`. A process that may not gets no reply, and is killed."""

_STACK_INTERVAL = 0.25
"""Seconds between the stacks that are sent while a job runs. A timeout kills the process, so it cannot be asked then."""

before_exit: list[Callable[[], object]] = []
"""Called in reverse order after the last job, before the process waits for its threads."""
given: Any = None
"""What the pool's `around_job` has yielded for the running job."""
_running: _ForwardingAttempt | None = None
_runtimes: set[Runtime] = set()
"""The runtimes of the apps whose jobs this process has run. `multiprocessing` skips their `atexit` functions."""


def _forwarded(name: str, unset: object) -> Any:
    """Return a property that wraps this slot of `Attempt` and sends each value but `unset` to the worker."""
    slot = getattr(Attempt, name)

    def set_and_send(attempt: _ForwardingAttempt, value: object) -> None:
        slot.__set__(attempt, value)
        if value and value != unset:
            attempt._send(name, attempt.job.id, value)

    return property(slot.__get__, set_and_send)


class _ForwardingAttempt(Attempt):
    """An attempt that sends its progress and `finish_within` state to the worker before they take effect."""

    __slots__ = ("_interruption", "_pid", "_pipe", "_send", "signalled_at")

    progress = _forwarded("progress", None)

    def __init__(
        self,
        job: Claimed,
        task: Task[..., Any, Any],
        worker: str,
        send: SendMessage,
        pipe: Connection[Any, Any],
        pacing: Pacing,
    ) -> None:
        self._send = send
        self._pipe = pipe
        self._pid = os.getpid()
        self._interruption: Interruption | None = None
        self.signalled_at = -math.inf
        """When this process last got a stop signal that was not its worker's."""
        super().__init__(job, task, worker)
        self.reservation, self.units = pacing

    def note_signal(self) -> None:
        self.signalled_at = monotonic()

    def look_for_stop(self) -> None:
        # Until `claim_end`, the worker sends only requests to stop, which `serve` discards afterwards.
        if self.stop is None and self.ended is None and not self.ending_until and self._pipe.poll(0):
            self.request_stop(SHUTDOWN)

    def must_stop(self) -> bool:
        self.look_for_stop()
        return super().must_stop()

    def _stop_expected_by(self, error: BaseException) -> float:
        # The worker must confirm the shutdown. A script that signals its own group and fails would otherwise run for ever.
        return max(super()._stop_expected_by(error), self.signalled_at + SAME_REQUEST)

    def note_raised(self, error: BaseException) -> None:
        if self.is_terminated and isinstance(error, Exception) and not isinstance(error, Halt | JobControl | LeaseLost):
            problem = f"its cleanup raised {kind_and_message(error)}"
            log.warning("job %s (%s): %s", self.job.id, self.job.task, problem, exc_info=error)
            self.warn(problem, failure_of(error).trace)

    def accept_interruption(self) -> bool:
        """Read the worker's messages, and return whether they announce a signal. Only a signal handler calls this."""
        if self.thread_or_task is None or self.ended is not None or self._interruption is not None or os.getpid() != self._pid:
            return False
        while not self.ending_until and self._pipe.poll(0):
            self.request_stop(SHUTDOWN)
            if isinstance(message := self._pipe.recv(), Interruption):
                self._interruption, self.stop, self.stop_noticed = message, message.reason, True
                return True
        return False

    @property
    def is_terminated(self) -> bool:
        return self._interruption is not None and not self._interruption.may_succeed

    def claim_end(self, returned: bool = False) -> bool:
        if not self.ending_until and os.getpid() == self._pid:  # a process that the task forked must not use the pipe
            self.ending_until = math.inf
            self._send("ending", self.job.id, returned)
            while self._pipe.recv() != MAY_END:
                pass
        return True

    def note_spent(self, spent: Mapping[str, int]) -> None:
        super().note_spent(spent)
        self._send("spent", self.job.id, spent)

    def note_paid(self, paid: Mapping[str, int]) -> None:
        super().note_paid(paid)
        self._send("paid", self.job.id, paid)

    def reserve(self, reservation: Reservation) -> None:
        super().reserve(reservation)
        self._send("reservation", self.job.id, reservation)

    def note_completion(self, results: Mapping[str, str | None]) -> None:
        super().note_completion(results)
        self._send("completion", self.job.id, results)

    def note_value(self, value: Claimed | Seen) -> None:
        """The worker masks the log, the progress and the errors that it gets from this process."""
        if self.secrets.may_be_in(value):
            super().note_value(value)
            if os.getpid() == self._pid:  # a process that the task forked must not use the pipe
                self._send("value", self.job.id, value)

    def warn(self, message: str, trace: str = "") -> None:
        self._send("warning", self.job.id, (message, trace))

    def note_wait(self, queue: str) -> None:
        super().note_wait(queue)
        if queue:
            self._send("awaited_queue", self.job.id, queue)

    def time_out(self, step_timeout: StepTimeout) -> None:
        if self.ended is None:
            self._send("step_timeout", self.job.id, step_timeout)

    @property
    def may_be_overtaken(self) -> bool:
        """This process does not know the worker's lease."""
        return True

    def count_as_first(self) -> None:
        super().count_as_first()
        self._send("first", self.job.id, None)

    def build_on(self, links: Sequence[Link], in_doubt: bool) -> None:
        self._send("read_set", self.job.id, (links, in_doubt))


class _ForwardingLog(AttemptLog):
    """A log that sends each line to the worker at once, because the process may be killed at any time."""

    __slots__ = ("_job", "_process", "_send")

    def __init__(self, mode: LogMode, job: str, send: SendMessage) -> None:
        super().__init__(mode)
        self._job = job
        self._send = send
        self._process = os.getpid()

    def append(self, at: Micros, level: str, logger: str, text: str) -> None:
        if os.getpid() == self._process:  # a process that the task forked must not write to the pipe
            with suppress(OSError):  # the worker is gone
                self._send("line", self._job, (at, level, logger, text))


class _Sender:
    """Writes whole messages to the pipe, from any thread, and from a signal handler that interrupts a write."""

    def __init__(self, pipe: Connection[Any, Any]) -> None:
        self._pipe = pipe
        self._lock = threading.RLock()
        self._unsent: deque[bytes] = deque()
        self._writing = False

    def send(self, kind: str, job: str, payload: object) -> None:
        data = pickle.dumps((kind, job, payload))  # outside the lock: pickling may run finalizers that log
        with self._lock:
            self._unsent.append(data)
            if self._writing:
                return
            try:
                self._writing = True
                while self._unsent:
                    self._pipe.send_bytes(self._unsent.popleft())
            finally:
                self._writing = False


def serve(pipe: Connection[Any, Any], start_method: str | None, preload: Sequence[TaskSource] = (), index: int = 0) -> None:
    """Load the `preload` tasks, then run jobs until the worker sends `None`.

    `start_method` is the worker's default for `multiprocessing`.
    """
    import multiprocessing

    global given
    for number in {signal.SIGINT, TERMINATE}:
        install_handler(number, _note_signal)
    raise_on_stop(signal.SIGTERM, Terminated)
    lead_tree()
    worker_process.set_dedicated(True)
    task_loader.process_index = index
    multiprocessing.current_process().daemon = False  # a daemon may not have children
    multiprocessing.set_start_method(None, force=True)  # the app may set it on import, which works only once
    send = _Sender(pipe).send
    forwarder = Forwarder(lambda job, data: send("log", job, data))
    threading.Thread(target=_watch, args=(send,), name="rota-stacks", daemon=True).start()
    for source in preload:
        with suppress(BaseException):  # the task's first job loads it again, and reports the error
            load_task(source)
    load_lazy_modules()
    with suppress(OSError):  # the worker is gone
        send("ready", "", None)
    while True:
        try:
            while (request := pipe.recv()) in (STOP, MAY_END) or isinstance(request, Interruption):
                pass
        except (EOFError, OSError):
            break
        if request is None:
            break
        job, changed, others, given, pacing = request
        if changed is not None:
            setting = changed
        _perform(job, others, pacing, setting, pipe, send, forwarder, start_method)
    for callback in reversed(before_exit):
        callback()
    for runtime in _runtimes:
        runtime.close()
    caller_loop.close()
    _stop_executors()


def raise_on_stop(number: int, error: type[BaseException]) -> None:
    """Raise `error` in the running task if the worker stops it with this signal. An async task is cancelled instead."""
    install_handler(number, partial(_on_stop_signal, error))


def _on_stop_signal(error: type[BaseException], number: int, frame: FrameType | None) -> None:
    if (attempt := _running) is not None and attempt.accept_interruption():
        if not attempt.task.is_coroutine:
            raise_from_handler(error, frame)
        elif attempt.cancel is not None:
            attempt.cancel()
    elif number == signal.SIGTERM:
        _note_signal(number, frame)


def relay(payload: object) -> bool:
    """Pass a value to the pool's `on_relay`. Return `False` outside a job, when the worker does not listen."""
    if (attempt := _running) is None or os.getpid() != attempt._pid:
        return False
    attempt._send("relayed", attempt.job.id, payload)
    return True


def _watch(send: SendMessage) -> None:
    """Send the running job's stack at intervals, and close the connections that jobs have left unused."""
    pause = threading.Event()  # a task may patch `time.sleep`
    with suppress(OSError):  # the worker is gone
        while not pause.wait(_STACK_INTERVAL):
            if (attempt := _running) is not None and (stack := stack_of(attempt.job.id, attempt.thread_or_task)) is not None:
                send("stack", attempt.job.id, stack)
            attempt = None
            close_unused()


def _stop_executors() -> None:
    """Shut down executors as Python does at exit. `multiprocessing` would first wait for their processes, forever."""
    if (shutdown := getattr(threading, "_shutdown", None)) is not None:
        shutdown()


def _perform(
    job: Claimed,
    others: Sequence[Claimed],
    pacing: Pacing,
    setting: Setting,
    pipe: Connection[Any, Any],
    send: SendMessage,
    forwarder: Forwarder,
    start_method: str | None,
) -> None:
    import multiprocessing

    global _running
    source, worker, log_settings, log_mode, strict_steps = setting
    stack = ExitStack()
    try:
        task = load_task(source)
        task.strict_steps = strict_steps or "off"  # a blueprint's task may be loaded without its app
        forwarder.set_job(job.id, log_settings)
        if source.hooks:
            load_hooks(task, source.hooks)
        if multiprocessing.get_start_method(allow_none=True) is None:
            multiprocessing.set_start_method(start_method, force=True)
        _runtimes.add(task.client.app._core.runtime)
        context = inherited(task.client.app._core.propagator or ())
        copied = context[mutable]
        context.run(stack.enter_context, task.client.app._core.runtime.inline(lambda queue: queue == job.queue))
        context.run(mutable.set, copied)  # as in a worker, not as in an inline run
    except BaseException as error:  # noqa: BLE001  # a module may raise anything, or exit
        send("raised", job.id, describe_error(error))
        send("load_failed", job.id, failure_of(error))
        return
    reservation, _ = pacing
    if reservation is not None and monotonic() > reservation.start_by:
        # A late job asks the store for another start time. Opening the store must not use up the job's timeout.
        with suppress(RotaError):
            _ = task.client.app.store
    send("started", job.id, None)
    pid = os.getpid()
    if (job_log := None if log_mode == "off" else _ForwardingLog(log_mode, job.id, send)) is not None:
        stack.enter_context(capturing_prints())
    while True:
        attempt = _running = _ForwardingAttempt(job, task, worker, send, pipe, pacing)
        pacing = None, NO_UNITS  # a replay is not another start
        if others:
            begin_batch(BatchCall(attempt, [Attempt(each, task, worker) for each in others]))
        if job_log is not None:
            attempt.use_log(job_log)
        outcome = context.run(perform_on_loop, attempt, timed=False) if task.is_coroutine else context.run(perform, attempt)
        if not attempt.wants_replay or attempt.stop is not None or os.getpid() != pid:
            break
    _running = None
    if os.getpid() != pid:
        exit_forked_child(job.task, job.id, isinstance(outcome, Succeeded))
    if attempt.log is not None:
        attempt.log.flush()
    if attempt.batch is not None:
        send("items", job.id, attempt.batch.outcomes)
    # The code that this process has loaded may be of another version.
    if attempt.stop == MISSED or not (attempt.may_have_run or attempt.wrapped):
        send("unstarted", job.id, None)
    if attempt.wrapped:
        send("wrapped", job.id, None)
    if (raised := raised_by(attempt)) is not None:
        if attempt.context is not None and (details := attempt.context.run(sentry_scope.exported)):
            send("sentry", job.id, details)
        if not attempt.is_terminated:  # the worker has its own error, with the stack at the timeout
            send("raised", job.id, describe_error(raised.error))
        free_error(attempt)
    send("ended", job.id, outcome)
    context.run(stack.close)


def _note_signal(_number: int, _frame: FrameType | None) -> None:
    """Note a signal that a service manager sends to every process. The worker decides when a job stops.

    This is a handler, not `SIG_IGN`, because programs that the task starts would inherit `SIG_IGN`.
    """
    if (attempt := _running) is not None:
        attempt.note_signal()
