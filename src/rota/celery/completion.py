"""Lets a task end once: either Celery's tracer reports its end, or Rota does and the attempt stores and sends nothing more.

The tracer has no hook between the task function and its callbacks, so this wraps the function, and the result backend's class.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager
from contextvars import ContextVar
from functools import wraps
from typing import Any

from celery.app.trace import task_has_custom

from rota import State, StoreUnavailable
from rota._utils.clock import monotonic
from rota.celery.values import store_at
from rota.execution.attempt import Attempt, Ended
from rota.execution.isolation.main import Terminated

_CLAIM_TRUSTED_FOR = 1.0
"""Seconds between a pool process's checks that its job is still its own. It does not know the worker's lease."""
_WRAPPED = "_rota_ends_once"
_Limit = Callable[[], AbstractContextManager[Any]]


class TracedMessage:
    """One message in the tracer.

    The contexts of `stoppable` and `soft_limit` span `before_start` and the task function. They must not interrupt the rest of
    the tracer, which would report a second end.
    """

    def __init__(self, url: str, attempt: Attempt, task: Any, id: str, stoppable: _Limit, soft_limit: _Limit) -> None:
        self._url = url
        self._attempt = attempt
        self._stoppable = stoppable
        self._soft_limit = soft_limit
        self._limits = ExitStack()
        self._soft = ExitStack()
        self._started = False
        self._checked_at = monotonic()
        self.task = task
        self.id = id
        self.called = False

    @contextmanager
    def guarding(self) -> Iterator[None]:
        token = _current.set(self)
        try:
            with self._limits:
                yield
        finally:
            _current.reset(token)

    def before_start(self, function: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Any:
        try:
            self._start()
            return function(*args, **kwargs)
        except BaseException:
            self._limits.close()
            raise

    def call(self, function: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Any:
        self.called = True
        try:
            with self._limits:
                self._start()
                value = function(*args, **kwargs)
        except (Ended, Terminated):
            raise
        except BaseException:
            self.claim_end()
            raise
        self.claim_end(returned=True)
        return value

    def lift_soft_limit(self) -> None:
        """Call it only in the task's own thread."""
        self._soft.close()

    def claim_end(self, *, returned: bool = False) -> None:
        """Let the tracer report the task's end, or raise `Ended`."""
        if not self._attempt.claim_end(returned):
            raise self._ended()

    def check(self) -> None:
        """Raise `Ended` if Rota has ended the attempt."""
        if not self._attempt.is_current() or (self._attempt.task.isolated and self._was_rescued()):
            raise self._ended()

    def _start(self) -> None:
        if not self._started:
            self._started = True
            self._limits.enter_context(self._stoppable())
            self._limits.enter_context(self._soft).enter_context(self._soft_limit())
        self.check()

    def _was_rescued(self) -> bool:
        attempt = self._attempt
        now = monotonic()
        if attempt.ending_until or attempt.ended is not None or now < self._checked_at + _CLAIM_TRUSTED_FOR:
            return False
        try:
            rows = store_at(self._url).get([attempt.job.id])
        except StoreUnavailable:
            return False  # the result backend may be elsewhere, and the end of the task waits for the lease
        if attempt.finishing or any(row.state is State.RUNNING and row.worker == attempt.worker for row in rows):
            self._checked_at = now
            return False
        return True

    def _ended(self) -> Ended:
        return Ended(f"the worker has ended this attempt of {self.task.name}[{self.id}]")


_current: ContextVar[TracedMessage | None] = ContextVar("rota_celery_run", default=None)


def check() -> None:
    """Raise `Ended` in a task whose attempt Rota has ended."""
    if (run := _current.get()) is not None:
        run.check()


def prepare(task: Any) -> None:
    """Wrap what ends the task or stores its state. Call it before building its tracer. Other callers notice nothing."""
    if task_has_custom(task, "__call__"):
        _wrap(type(task), "__call__", _call)
    else:
        _wrap(task, "run", _call)
    _wrap(task, "before_start", _before_start)
    _wrap(task, "replace", _replace)
    _wrap(type(task.backend), "store_result", _store_result)
    _wrap(type(task.backend), "mark_as_failure", _mark_as_failure)


def _wrap(owner: Any, name: str, around: Callable[..., Any]) -> None:
    function = getattr(owner, name)
    if getattr(function, _WRAPPED, None) is owner:
        return

    @wraps(function)
    def wrapper(*args: Any, **kwargs: Any) -> Any:
        if (run := _current.get()) is None:
            return function(*args, **kwargs)
        return around(run, owner, function, args, kwargs)

    setattr(wrapper, _WRAPPED, owner)
    setattr(owner, name, wrapper)


def _call(run: TracedMessage, owner: Any, function: Callable[..., Any], args: Any, kwargs: Any) -> Any:
    is_tracers = not run.called and owner in (run.task, type(run.task))
    return run.call(function, *args, **kwargs) if is_tracers else function(*args, **kwargs)


def _before_start(run: TracedMessage, _: Any, function: Callable[..., Any], args: Any, kwargs: Any) -> Any:
    is_tracers = not run.called and args[:1] == (run.id,)
    return run.before_start(function, *args, **kwargs) if is_tracers else function(*args, **kwargs)


def _replace(run: TracedMessage, task: Any, function: Callable[..., Any], args: Any, kwargs: Any) -> Any:
    if task.request.id == run.id:  # the replacement inherits the callbacks
        run.lift_soft_limit()
        run.claim_end()
    return function(*args, **kwargs)


def _store_result(run: TracedMessage, _: Any, function: Callable[..., Any], args: Any, kwargs: Any) -> Any:
    run.check()
    return function(*args, **kwargs)


def _mark_as_failure(run: TracedMessage, _: Any, function: Callable[..., Any], args: Any, kwargs: Any) -> Any:
    if args[1:2] == (run.id,):  # also for an error before the task function, as in `before_start`
        run.claim_end()
    return function(*args, **kwargs)
