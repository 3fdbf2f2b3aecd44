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
from contextvars import Context
from functools import partial
from itertools import count
from types import FrameType
from typing import TYPE_CHECKING, Any, Final, assert_never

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
from rota.execution.isolation import messages
from rota.execution.isolation.process_tree import lead_tree
from rota.execution.isolation.task_loader import TaskLoader, TaskSource, load_hooks
from rota.execution.limits.rates import Reservation
from rota.execution.logs.capture import AttemptLog, capturing_prints
from rota.execution.logs.relay import Forwarder
from rota.execution.perform import perform
from rota.execution.secrets import Seen
from rota.execution.stacks import stack_of
from rota.model import Claimed, Link, Outcome, Succeeded
from rota.model.control import Halt, JobControl
from rota.rules.logs import LogMode
from rota.stores.shared.lifecycle import close_unused
from rota.tasks.resources.runtime import Runtime
from rota.tasks.task import Task

if TYPE_CHECKING:  # multiprocessing is imported only for isolated tasks
    from multiprocessing.connection import Connection

log = logging.getLogger("rota")

Send = Callable[[str, messages.Report], None]
"""Sends a message about the job with this id to the worker."""

_STACK_INTERVAL = 0.25
"""Seconds between the stacks that are sent while a job runs. A timeout kills the process, so it cannot be asked then."""


class Terminated(SystemExit):
    """Raised in an isolated task before its process is killed, so that its `finally` blocks run."""


def _forwarded_progress() -> Any:
    """Return a property that wraps the slot `Attempt.progress`, and sends each report to the worker."""
    slot = vars(Attempt)["progress"]

    def set_and_send(attempt: _ForwardingAttempt, progress: str | None) -> None:
        slot.__set__(attempt, progress)
        if progress:
            attempt.report(messages.Progressed(progress))

    return property(slot.__get__, set_and_send)


class _ForwardingAttempt(Attempt):
    """An attempt that sends its progress and `finish_within` state to the worker before they take effect."""

    __slots__ = ("_interruption", "_pid", "_pipe", "_send", "signalled_at")

    progress = _forwarded_progress()

    def __init__(self, job: Claimed, task: Task[..., Any, Any], worker: str, send: Send, pipe: Connection[Any, Any]) -> None:
        self._send = send
        self._pipe = pipe
        self._pid = os.getpid()
        self._interruption: messages.Interruption | None = None
        self.signalled_at = -math.inf
        """When this process last got a stop signal that was not its worker's."""
        super().__init__(job, task, worker)

    @property
    def is_in_fork(self) -> bool:
        """Whether the caller is a process that the task has forked, which must not use the pipe."""
        return os.getpid() != self._pid

    def take_start(self, request: messages.RunJob) -> None:
        """Take over the start time and the units that the worker has reserved under rate limits."""
        self.rate_use = request.rate_use

    def report(self, message: messages.Report) -> None:
        self._send(self.job.id, message)

    def report_end(self, outcome: Outcome) -> None:
        """Send what the worker has yet to learn about the attempt, and then its outcome."""
        if self.log is not None:
            self.log.flush()
        if self.batch.call is not None:
            self.report(messages.ItemsEnded(self.batch.call.outcomes))
        # The code that this process has loaded may be of another version.
        if self.stop == MISSED or not (self.may_have_run or self.wrapped):
            self.report(messages.DidNotRun())
        if self.wrapped:
            self.report(messages.HooksCalled())
        if (raised := raised_by(self)) is not None:
            if self.context is not None and (scope := self.context.run(sentry_scope.exported)):
                self.report(messages.SentryScopeExported(scope))
            if not self.is_terminated:  # the worker has its own error, with the stack at the timeout
                self.report(messages.ErrorRaised(describe_error(raised.error)))
            free_error(self)
        self.report(messages.Ended(outcome))

    def note_signal(self) -> None:
        self.signalled_at = monotonic()

    def look_for_stop(self) -> None:
        # Until `claim_end`, the worker sends only requests to stop, which `_JobLoop` discards afterwards.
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
        if self.thread_or_task is None or self.ended is not None or self._interruption is not None or self.is_in_fork:
            return False
        while not self.ending_until and self._pipe.poll(0):
            self.request_stop(SHUTDOWN)
            if isinstance(message := self._pipe.recv(), messages.Interruption):
                self._interruption, self.stop, self.stop_noticed = message, message.reason, True
                return True
        return False

    @property
    def is_terminated(self) -> bool:
        return self._interruption is not None and not self._interruption.may_succeed

    def claim_end(self, returned: bool = False) -> bool:
        if not self.ending_until and not self.is_in_fork:
            self.ending_until = math.inf
            self.report(messages.Ending(returned))
            while not isinstance(self._pipe.recv(), messages.MayEnd):
                pass
        return True

    def note_spent(self, spent: Mapping[str, int]) -> None:
        super().note_spent(spent)
        self.report(messages.UnitsSpent(spent))

    def note_paid(self, paid: Mapping[str, int]) -> None:
        super().note_paid(paid)
        self.report(messages.UnitsPaid(paid))

    def reserve(self, reservation: Reservation) -> None:
        super().reserve(reservation)
        self.report(messages.StartReserved(reservation))

    def note_completion(self, results: Mapping[str, str | None]) -> None:
        super().note_completion(results)
        self.report(messages.CompletionWritten(results))

    def note_value(self, value: Claimed | Seen) -> None:
        """The worker masks the log, the progress and the errors that it gets from this process."""
        if self.secrets.may_be_in(value):
            super().note_value(value)
            if not self.is_in_fork:
                self.report(messages.ValueSeen(value))

    def warn(self, message: str, trace: str = "") -> None:
        self.report(messages.Warned(message, trace))

    def note_wait(self, queue: str) -> None:
        super().note_wait(queue)
        if queue:
            self.report(messages.QueueAwaited(queue))

    def time_out(self, step_timeout: StepTimeout) -> None:
        if self.ended is None:
            self.report(messages.StepTimedOut(step_timeout))

    @property
    def may_be_overtaken(self) -> bool:
        """This process does not know the worker's lease."""
        return True

    def count_as_first(self) -> None:
        super().count_as_first()
        self.report(messages.CountedAsFirst())

    def build_on(self, links: Sequence[Link], in_doubt: bool) -> None:
        self.report(messages.LinksRead(links, in_doubt))


class _ForwardingLog(AttemptLog):
    """A log that sends each line to the worker at once, because the process may be killed at any time."""

    __slots__ = ("_job", "_process", "_send")

    def __init__(self, mode: LogMode, job: str, send: Send) -> None:
        super().__init__(mode)
        self._job = job
        self._send = send
        self._process = os.getpid()

    def append(self, at: Micros, level: str, logger: str, text: str) -> None:
        if os.getpid() == self._process:  # a process that the task forked must not write to the pipe
            with suppress(OSError):  # the worker is gone
                self._send(self._job, messages.LineLogged(at, level, logger, text))


class _Sender:
    """Writes whole messages to the pipe, from any thread, and from a signal handler that interrupts a write."""

    def __init__(self, pipe: Connection[Any, Any]) -> None:
        self._pipe = pipe
        self._lock = threading.RLock()
        self._unsent: deque[bytes] = deque()
        self._writing = False

    def send(self, job: str, message: messages.Report) -> None:
        data = pickle.dumps((job, message))  # outside the lock: pickling may run finalizers that log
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


class IsolatedProcess:
    """The state of an isolated process. Its integrations, and a fork server before the fork, reach it as `this_process`."""

    def __init__(self) -> None:
        self.index = 0
        """The number of this process among those of its worker. A replacement takes that of its predecessor."""
        self.loader = TaskLoader()
        self.before_exit: list[Callable[[], object]] = []
        """Called in reverse order after the last job, before the process waits for its threads."""
        self.given: Any = None
        """What the pool's `around_job` has yielded for the running job."""
        self.running: _ForwardingAttempt | None = None

    def relay(self, value: object) -> bool:
        """Pass a value to the pool's `on_relay`. Return `False` outside a job, when the worker does not listen."""
        if (attempt := self.running) is None or attempt.is_in_fork:
            return False
        attempt.report(messages.Relayed(value))
        return True

    def raise_on_stop(self, number: int, error: type[BaseException]) -> None:
        """Raise `error` in the running task if the worker stops it with this signal. An async task is cancelled instead."""
        install_handler(number, partial(self._on_stop_signal, error))

    def _on_stop_signal(self, error: type[BaseException], number: int, frame: FrameType | None) -> None:
        if (attempt := self.running) is not None and attempt.accept_interruption():
            if not attempt.task.is_coroutine:
                raise_from_handler(error, frame)
            else:
                attempt.cancel_coroutines()
        elif number == signal.SIGTERM:
            self.note_signal(number, frame)

    def note_signal(self, _number: int, _frame: FrameType | None) -> None:
        """Note a signal that a service manager sends to every process. The worker decides when a job stops.

        This is a handler, not `SIG_IGN`, because programs that the task starts would inherit `SIG_IGN`.
        """
        if (attempt := self.running) is not None:
            attempt.note_signal()


this_process: Final = IsolatedProcess()


def serve(pipe: Connection[Any, Any], start_method: str | None, preload: Sequence[TaskSource] = (), index: int = 0) -> None:
    """Load the `preload` tasks, then run jobs until the worker sends `Exit`.

    `start_method` is the worker's default for `multiprocessing`.
    """
    import multiprocessing

    for number in {signal.SIGINT, TERMINATE}:
        install_handler(number, this_process.note_signal)
    this_process.raise_on_stop(signal.SIGTERM, Terminated)
    this_process.index = index
    lead_tree()
    worker_process.set_dedicated(True)
    multiprocessing.current_process().daemon = False  # a daemon may not have children
    multiprocessing.set_start_method(None, force=True)  # the app may set it on import, which works only once
    _JobLoop(this_process, pipe, start_method).run(preload)
    caller_loop.close()
    _stop_executors()


class _JobLoop:
    """Receives one job after another from the pipe, and runs it."""

    def __init__(self, process: IsolatedProcess, pipe: Connection[Any, Any], start_method: str | None) -> None:
        self._process = process
        self._pipe = pipe
        self._start_method = start_method
        self._send = _Sender(pipe).send
        self._forwarder = Forwarder(lambda job, record: self._send(job, messages.Logged(record)))
        self._runtimes: set[Runtime] = set()
        """The runtimes of the apps whose jobs this process has run. `multiprocessing` skips their `atexit` functions."""

    def run(self, preload: Sequence[TaskSource]) -> None:
        threading.Thread(target=self._watch, name="rota-stacks", daemon=True).start()
        for source in preload:
            with suppress(BaseException):  # the task's first job loads it again, and reports the error
                self._process.loader.load(source)
        load_lazy_modules()
        with suppress(OSError):  # the worker is gone
            self._send("", messages.Ready())
        setting = None
        while (request := self._next_job()) is not None:
            setting = request.setting or setting
            assert setting is not None
            self._process.given = request.given
            self._perform(request, setting)
        for callback in reversed(self._process.before_exit):
            callback()
        for runtime in self._runtimes:
            runtime.close()

    def _next_job(self) -> messages.RunJob | None:
        """Wait for the next job. Return `None` if the process must exit."""
        while True:
            try:
                request: messages.Request = self._pipe.recv()
            except (EOFError, OSError):
                return None
            match request:
                case messages.RunJob():
                    return request
                case messages.Exit():
                    return None
                case messages.Stop() | messages.Interruption() | messages.MayEnd():
                    pass  # its job has ended meanwhile
                case _:
                    assert_never(request)

    def _watch(self) -> None:
        """Send the running job's stack at intervals, and close the connections that jobs have left unused."""
        pause = threading.Event()  # a task may patch `time.sleep`
        with suppress(OSError):  # the worker is gone
            while not pause.wait(_STACK_INTERVAL):
                attempt = self._process.running
                if attempt is not None and (stack := stack_of(attempt.job.id, attempt.thread_or_task)) is not None:
                    attempt.report(messages.StackSampled(stack))
                attempt = None
                close_unused()

    def _perform(self, request: messages.RunJob, setting: messages.Setting) -> None:
        job = request.job
        send = self._send
        stack = ExitStack()
        try:
            task, context = self._load(job, setting, stack)
        except BaseException as error:  # noqa: BLE001  # a module may raise anything, or exit
            send(job.id, messages.ErrorRaised(describe_error(error)))
            send(job.id, messages.LoadFailed(failure_of(error)))
            return
        if (reservation := request.rate_use.reservation) is not None and monotonic() > reservation.start_by:
            # A late job asks the store for another start time. Opening the store must not use up the job's timeout.
            with suppress(RotaError):
                _ = task.client.app.store
        send(job.id, messages.Started())
        job_log = None
        if setting.log_mode != "off":
            job_log = _ForwardingLog(setting.log_mode, job.id, send)
            stack.enter_context(capturing_prints())
        for run in count():
            attempt = _ForwardingAttempt(job, task, setting.worker, send, self._pipe)
            if run == 0:  # a replay is not another start
                attempt.take_start(request)
            self._process.running = attempt
            if request.others:
                begin_batch(BatchCall(attempt, [Attempt(each, task, setting.worker) for each in request.others]))
            if job_log is not None:
                attempt.use_log(job_log)
            outcome = context.run(perform_on_loop, attempt, timed=False) if task.is_coroutine else context.run(perform, attempt)
            if not attempt.wants_replay or attempt.stop is not None or attempt.is_in_fork:
                break
        self._process.running = None
        if attempt.is_in_fork:
            exit_forked_child(job.task, job.id, isinstance(outcome, Succeeded))
        attempt.report_end(outcome)
        context.run(stack.close)

    def _load(self, job: Claimed, setting: messages.Setting, stack: ExitStack) -> tuple[Task[..., Any, Any], Context]:
        """Return the job's task and the context to run it in. Raises whatever the app's modules raise."""
        import multiprocessing

        task = self._process.loader.load(setting.source)
        task.strict_steps = setting.strict_steps or "off"  # a blueprint's task may be loaded without its app
        self._forwarder.set_job(job.id, setting.log_settings)
        if setting.source.hooks:
            load_hooks(task, setting.source.hooks)
        if multiprocessing.get_start_method(allow_none=True) is None:
            multiprocessing.set_start_method(self._start_method, force=True)
        core = task.client.app._core
        self._runtimes.add(core.runtime)
        context = inherited(core.propagator or ())
        copied = context[mutable]
        context.run(stack.enter_context, core.runtime.inline(lambda queue: queue == job.queue))
        context.run(mutable.set, copied)  # as in a worker, not as in an inline run
        return task, context


def _stop_executors() -> None:
    """Shut down executors as Python does at exit. `multiprocessing` would first wait for their processes, forever."""
    if (shutdown := getattr(threading, "_shutdown", None)) is not None:
        shutdown()
