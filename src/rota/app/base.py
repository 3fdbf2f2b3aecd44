"""The base of `Rota`: settings, task declarations, hooks and enqueueing."""

from __future__ import annotations

import os
from collections.abc import Callable, Coroutine, Sequence
from contextvars import ContextVar
from datetime import timedelta
from typing import Any, ParamSpec, TypeVar, overload

from rota._utils.celery_hints import hint_keywords
from rota._utils.clock import Clock, Micros, to_duration, to_timestamp
from rota._utils.text import safe_repr
from rota._utils.threads import in_new_thread
from rota.app.async_methods import async_variant
from rota.app.client import Client
from rota.codec.json_values import describe_type
from rota.errors import ConfigError, NotSupported
from rota.execution.isolated import check_isolated
from rota.rules.limits import ConcurrencyOption, Declared, RateOption
from rota.rules.options import (
    Options,
    UserConnection,
    check_attempts,
    check_expires,
    check_flag,
    check_name,
    check_priority,
)
from rota.rules.retry import DEFAULT
from rota.rules.retry_policies import Never, never, policy_of
from rota.rules.settings import DAY, MAX_PAYLOAD, settings
from rota.stores.base import Store
from rota.stores.lazy import LazyStore
from rota.stores.transactions import check_known
from rota.stores.transactions.scope import ConnectionScope
from rota.tasks.decorators import is_coroutine_function
from rota.tasks.hooks import AroundHook, EnqueueHook, FailureHook, Hooks, StartHook, SuccessHook, When
from rota.tasks.job import Job
from rota.tasks.limits import LimitRegistry, declared_limits
from rota.tasks.named_task import NamedTask
from rota.tasks.names import is_second_import, name_conflict, name_of
from rota.tasks.propagation import ContextPropagator
from rota.tasks.runtime import Runtime
from rota.tasks.schedules import ScheduleRegistry
from rota.tasks.task import Task, TaskDecorator, check_function, declarations

P = ParamSpec("P")
R = TypeVar("R")
T = TypeVar("T")


class BaseApp:
    """The part of `Rota` that declares tasks and hooks, and enqueues jobs."""

    def __init__(
        self,
        url: str | None = None,
        *,
        keep_succeeded: float | timedelta | str | None = DAY,
        keep_failed: float | timedelta | str | None = None,
        keep_cancelled: float | timedelta | str | None = 7 * DAY,
        max_payload: int = MAX_PAYLOAD,
        clock: Clock | None = None,
        eager: bool = False,
        context: Sequence[ContextVar[Any]] = (),
        history: bool = True,
        **store_options: Any,
    ) -> None:
        url = _url(url)
        if clock is not None and not callable(clock):
            raise ConfigError(f"clock={safe_repr(clock)}: pass a function that returns an aware datetime")
        check_flag("eager", eager)
        check_flag("history", history)
        self.settings = settings(keep_succeeded, keep_failed, keep_cancelled, max_payload, history)
        self.max_payload = max_payload
        self.clock = clock
        self.eager = eager
        self.carried = ContextPropagator(context) if context else None
        """Propagates context variables to jobs; `None` if the app declares none."""
        self.tasks: dict[str, Task[..., Any, Any]] = {}
        """The declared tasks by name."""
        self.hooks = Hooks()
        self.runtime = Runtime()
        self.limiting: LimitRegistry | None = None
        """The registry of concurrency and rate limits; `None` while no task has a limit."""
        self.timetable: ScheduleRegistry | None = None
        """The registry of schedules; `None` while no task has a schedule."""
        self.holding = LazyStore(url, store_options)
        """The app's store, opened on first use."""
        self._client = Client(self)

    @overload
    def task(self, function: Callable[P, Coroutine[Any, Any, R]], /) -> Task[P, R, Coroutine[Any, Any, R]]: ...
    @overload
    def task(self, function: Callable[P, R], /) -> Task[P, R, R]: ...
    @overload
    def task(
        self,
        /,
        *,
        name: str | None = None,
        queue: str = "default",
        priority: int = 0,
        max_attempts: int = 5,
        retry: object = DEFAULT,
        timeout: float | timedelta | str | None = None,
        keep_result: bool = False,
        isolated: bool = False,
        concurrency: ConcurrencyOption | None = None,
        rate: RateOption | None = None,
        expires: float | timedelta | str | None = None,
        at_most_once: bool = False,
    ) -> TaskDecorator: ...
    @hint_keywords("declaration")
    def task(
        self,
        function: Any = None,
        /,
        *,
        name: str | None = None,
        queue: str = "default",
        priority: int = 0,
        max_attempts: int = 5,
        retry: object = DEFAULT,
        timeout: float | timedelta | str | None = None,
        keep_result: bool = False,
        isolated: bool = False,
        concurrency: ConcurrencyOption | None = None,
        rate: RateOption | None = None,
        expires: float | timedelta | str | None = None,
        at_most_once: bool = False,
    ) -> Any:
        """Declare a function as a task, with `@app.task` or `@app.task(queue="mail")`.

        - `name`: the name that jobs refer to. The default is the function's module and name.
        - `queue`, `priority` (higher runs first), `max_attempts`: the defaults for its jobs.
        - `retry`: the backoff between attempts: a policy from `rota.retries`, seconds, a list of seconds, a function of
          `(attempt, error)`, a dict keyed by exception class, or `None` for no retries. The default is attempt⁴ + 2 seconds.
        - `at_most_once`: never start a job again unless it asks for that or is retried manually. A job that raises, times out
          or is interrupted by a crash or a shutdown fails.
        - `timeout`: the maximum duration of an attempt, in seconds.
        - `expires`: how long a job may wait once it is due. If it has not started by then, it is cancelled.
        - `keep_result`: store the return value for `job.result()`.
        - `isolated`: run jobs in a separate process, which is killed on timeout or cancellation.
        - `concurrency`: the most jobs that run at once across all workers: a number, a `Limit` or a list of these.
        - `rate`: a rate limit across all workers, with evenly spaced starts: a string such as `"10/m"`, a `Limit` or a list of
          these.

        Raises `ConfigError` for an invalid option or a duplicate name.
        """
        options = Options(
            queue=check_name("queue", queue),
            priority=check_priority(priority),
            max_attempts=check_attempts(max_attempts),
            expires=None if expires is None else check_expires(expires),
        )
        policy = DEFAULT if retry is DEFAULT else policy_of(retry)
        check_flag("at_most_once", at_most_once)
        if at_most_once:
            if retry is not DEFAULT and not isinstance(policy, Never):
                raise ConfigError(
                    f"retry={safe_repr(retry)} contradicts at_most_once=True: omit retry, and raise rota.Retry in the task "
                    "where another attempt is safe"
                )
            policy = never
        time_limit = None if timeout is None else to_duration(timeout, "timeout")
        if time_limit == 0:
            raise ConfigError(f"timeout={timeout!r}: a job could never run; omit the timeout for no limit")
        if name is not None:
            check_name("task", name)
        check_flag("keep_result", keep_result)
        check_flag("isolated", isolated)

        def declare(function: Callable[..., Any]) -> Task[..., Any, Any]:
            check_function(function)
            task_name = check_name("task", name_of(function) if name is None else name)
            task: Task[..., Any, Any] = Task(
                self._client,
                function,
                task_name,
                options,
                policy=policy,
                timeout=time_limit,
                keep_result=keep_result,
                isolated=isolated,
                is_coroutine=is_coroutine_function(function),
                limits=_limits(task_name, function, concurrency, rate),
                at_most_once=at_most_once,
            )
            self._register(task)
            return task

        return declare if function is None else declare(function)

    def named(self, name: str) -> NamedTask:
        """Refer to a task by name, in a process that does not have its code. The result supports `using` and `enqueue`.

        The task's declared queue, priority and `max_attempts` apply once a worker has recorded them in the store.
        """
        return NamedTask(self._client, name)

    def within(self, connection: UserConnection) -> ConnectionScope:
        """Transaction scope: enqueue every job of this app on your own connection, as `using(connection=…)` does.

        Use `with app.within(connection):`, or `async with` for an async connection. The scope covers this thread and coroutines
        started inside the block, until the block exits. It does not begin or end a transaction, so nest it in your own.

        >>> import sqlite3
        >>> from rota import Rota
        >>> app = Rota("sqlite:///shop.db")
        >>> made = app.migrate()
        >>> shop = sqlite3.connect("shop.db")
        >>> with shop, app.within(shop):
        ...     job = app.send("shop.send_receipt", 42)
        >>> job.status
        <State.QUEUED: 'queued'>
        >>> shop.close()
        >>> app.close()
        """
        check_known(connection)
        return ConnectionScope(self._client, connection)

    def send(self, name: str, /, *args: Any, **kwargs: Any) -> Job[Any]:
        """Enqueue a task by name. Short for `app.named(name).enqueue(…)`."""
        return self.named(name).enqueue(*args, **kwargs)

    async def asend(self, name: str, /, *args: Any, **kwargs: Any) -> Job[Any]:
        return await self.named(name).aenqueue(*args, **kwargs)

    def declare(self) -> None:
        """Record every task's declared defaults in the store, as a worker does at startup."""
        self.store.declare(declarations(self.tasks.values()))

    adeclare = async_variant(declare)

    def _register(self, task: Task[..., Any, Any]) -> None:
        if (first := self.tasks.get(task.name)) is not None:
            if not is_second_import(first.function, task.function):
                raise name_conflict(task.name, first.function, task.function)
            task.second_import = True
            return
        if task.isolated:
            check_isolated(task)
        if task.limits:
            if self.limiting is None:
                self.limiting = LimitRegistry()
            self.limiting.add(task)
        self.tasks[task.name] = task

    def on_enqueue(self, function: EnqueueHook) -> EnqueueHook:
        """Register a hook that is called with an `EnqueueCall` once per enqueue call, in the caller, before jobs are stored.

        Strings that it puts in `call.metadata` are stored with the jobs. A generator function wraps the call: after its
        `yield`, `call.jobs` has the result, or the call's exception is raised there. The hook must be synchronous. An exception
        from it is logged and does not affect the call.

        >>> from rota import Rota, current_job
        >>> app = Rota("memory://")
        >>> @app.on_enqueue
        ... def stamp(call):
        ...     call.metadata["release"] = "2.4"
        >>> @app.task
        ... def report() -> None:
        ...     print(current_job().metadata)
        >>> job = report.enqueue()
        >>> _ = app.run_one()
        {'release': '2.4'}
        >>> app.close()
        """
        return self.hooks.add(When.ENQUEUE, function)

    def on_start(self, function: StartHook) -> StartHook:
        """Register a hook that is called with the job before each attempt.

        The hook runs where the task function runs, inside the `around` hooks, and its time counts as part of the attempt. It
        may be a coroutine function. An exception from a hook is logged and does not affect the job. Use `@task.on_start` for a
        single task; every kind of hook has such a form.

        >>> from rota import Rota
        >>> app = Rota("memory://")
        >>> @app.on_start
        ... def note(job):
        ...     print("attempt", job.attempt, "with", job.arguments)
        >>> @app.task
        ... def greet(name: str) -> None: ...
        >>> job = greet.enqueue("Ada")
        >>> _ = app.run_one()
        attempt 1 with {'name': 'Ada'}
        >>> app.close()
        """
        return self.hooks.add(When.START, function)

    def around(self, function: AroundHook) -> AroundHook:
        """Register a generator function, sync or async, as a hook that wraps each attempt.

        The task function runs at the hook's single `yield`, and its exception is raised there. The hook shares the task
        function's thread, event loop or process, and its context, so the task sees context variables that the hook sets. The
        first hook registered is the outermost. A hook cannot prevent the task from running or change its outcome.

        >>> from rota import Rota
        >>> app = Rota("memory://")
        >>> @app.around
        ... def trace(job):
        ...     print("before", job.attempt)
        ...     try:
        ...         yield
        ...     finally:
        ...         print("after")
        >>> @app.task
        ... def greet(name: str) -> None:
        ...     print("hello,", name)
        >>> job = greet.enqueue("Ada")
        >>> _ = app.run_one()
        before 1
        hello, Ada
        after
        >>> app.close()
        """
        return self.hooks.add(When.AROUND, function)

    def on_success(self, function: SuccessHook) -> SuccessHook:
        """Register a hook that is called with the job and its result after a success has been recorded.

        The result is what `job.result()` returns, or `None` if the task does not keep results. A worker calls these hooks one
        at a time in a dedicated thread. A hook runs at most once: it is skipped if the worker is killed after recording the
        success.

        >>> from rota import Rota
        >>> app = Rota("memory://")
        >>> @app.on_success
        ... def note(job, result):
        ...     print(job.task, "returned", result)
        >>> @app.task(name="add", keep_result=True)
        ... def add(a: int, b: int) -> int:
        ...     return a + b
        >>> job = add.enqueue(1, 2)
        >>> _ = app.run_one()
        add returned 3
        >>> app.close()
        """
        return self.hooks.add(When.SUCCESS, function)

    def on_failure(self, function: FailureHook) -> FailureHook:
        """Register a hook that is called with the job and a `FailedAttempt` after a failed attempt has been recorded.

        `failure.final` is true if the job will not be retried. Failures include timeouts, unknown tasks and lost workers; for a
        lost worker, the worker that rescues the job calls the hook. It is not called for jobs that were cancelled, snoozed or
        released. It runs in the same way as an `on_success` hook.

        >>> from rota import Rota
        >>> app = Rota("memory://")
        >>> @app.on_failure
        ... def alert(job, failure):
        ...     if failure.final:
        ...         print(job.task, "failed permanently:", failure.reason)
        >>> @app.task(name="charge", max_attempts=1)
        ... def charge() -> None:
        ...     raise ConnectionError("the bank is unreachable")
        >>> job = charge.enqueue()
        >>> _ = app.run_one()
        charge failed permanently: the bank is unreachable
        >>> app.close()
        """
        return self.hooks.add(When.FAILURE, function)

    @property
    def url(self) -> str:
        """The store's URL. A new value takes effect the next time the store is opened."""
        return self.holding.url

    @url.setter
    def url(self, url: str) -> None:
        self.holding.url = url

    @property
    def store(self) -> Store:
        """The open store. First access creates any missing tables. Raises `NotSupported` in eager mode, which has no store."""
        if self.eager:
            raise NotSupported("eager mode has no store: use the Job that enqueue returned, or an app without eager=True")
        return self.holding.open()

    def now(self) -> Micros | None:
        """Return the time of the app's `clock`, or `None` if the app uses the store's clock."""
        return None if self.clock is None else to_timestamp(self.clock(), "clock")

    async def _in_thread(self, call: Callable[[], T]) -> T:
        return await self._client.in_thread(call)

    def close(self) -> None:
        """Close the app's resources and connections, and stop its threads. The app can be used again afterwards."""
        self.runtime.close()
        self._client.batcher.close()
        self.holding.close()

    async def aclose(self) -> None:
        await in_new_thread(self.close)


def _limits(
    task: str, function: Callable[..., Any], concurrency: ConcurrencyOption | None, rate: RateOption | None
) -> tuple[Declared, ...]:
    if concurrency is None and rate is None:
        return ()
    return declared_limits(task, function, concurrency, rate)


def _url(url: str | None) -> str:
    if url is not None and not isinstance(url, str):
        raise ConfigError(f"url= is {describe_type(url)}: pass a string, for example 'sqlite:///jobs.db'")
    return url if url is not None else os.environ.get("ROTA_URL") or "sqlite:///rota.db"
