"""A worker embedded in another program, such as a web server, a script or a desktop application.

It runs in background threads and, if a coroutine starts it, on that coroutine's event loop. Its errors never stop the program.
"""

from __future__ import annotations

import atexit
import logging
import math
import os
import sys
import threading
from collections.abc import Callable, Iterable, Sequence
from contextlib import nullcontext
from contextvars import Context
from datetime import timedelta
from functools import partial
from types import FrameType
from typing import Any, Generic, Protocol, Self, TypedDict

from rota._utils.clock import SECOND, to_duration
from rota._utils.contexts import inherited
from rota._utils.fork import in_child
from rota._utils.loops import EventLoop, running_loop
from rota._utils.modules import imported_module
from rota._utils.threads import interruptible_sleep, running_trio, sleep, without_asyncio
from rota.errors import ConfigError
from rota.rules.options import check_flag
from rota.rules.queues.choice import QueuesOption, SlotsOption, choose_queues, slots_by_queue
from rota.tasks.resources.environment import Environment
from rota.worker.embedded.console import ConsoleReporter
from rota.worker.embedded.restarter import Restarter
from rota.worker.embedded.sigterm import LoopWorker, SigtermHandler
from rota.worker.reruns import RerunGuard
from rota.worker.worker import AppT, Worker

log = logging.getLogger("rota")

_DEFAULT_SLOTS = 4


class WSGI(Protocol):
    """A WSGI application."""

    def __call__(self, environ: dict[str, Any], start_response: Callable[..., Any], /) -> Iterable[bytes]: ...


class EmbeddedWorkerOptions(TypedDict, total=False):
    """The options of `EmbeddedWorker`, which documents them and their defaults."""

    queues: QueuesOption | None
    concurrency: SlotsOption
    lease: float | timedelta | str
    poll: float | timedelta | str
    poll_minimum: float | timedelta | str
    shutdown_timeout: float | timedelta | str
    name: str | None
    own_loop: bool
    prestart: int
    exclude_queues: Sequence[str] | None
    prefetch: int | None


class EmbeddedWorker(Generic[AppT]):
    """A worker that runs during a `with` or `async with` block, or from `start` to `stop`. Create one with `app.beside()`.

    - `queues`: the queues to serve, or `None` for all. With weights, as in `{"mail": 3, "reports": 1}`, they take turns.
    - `exclude_queues`: the queues not to serve.
    - `concurrency`: the number of jobs that run at once. With `{None: 4, "video": 1}`, at most one is from the queue `video`.
    - `prefetch`: the most jobs to claim beyond the slots. With 0, a crash repeats no more jobs than there are slots.
    - `lease`: the time without a heartbeat after which its jobs are requeued.
    - `poll`: the longest time between polls when no notification arrives.
    - `poll_minimum`: rate-limited tasks shorten `poll` to their interval, but not below this.
    - `shutdown_timeout`: how long a stop waits for running jobs. Unfinished jobs are requeued without using an attempt.
    - `name`: its display name. The default is the host name and process id.
    - `own_loop`: run async tasks on a loop in a background thread. By default, `async with` and `astart` use the caller's.
    - `prestart`: the number of processes for isolated tasks to start before the first job, and to keep running.

    Starting waits for the app's resources, and raises `ResourceError` if one fails. It does not wait for the store: an
    unavailable store is retried and missing tables are created.

    Job outcomes go to standard error, summed up if they are many, unless the program has configured logging. A crashed worker
    is restarted with exponential backoff, and `check` reports the crash. The worker follows the tasks and resources that its
    app declares later. It stops if a notebook cell or a reloaded module declares one of its tasks again for a new app on the
    same store.

    If it is started in the main thread and SIGTERM has its default handler, SIGTERM unwinds the program like Ctrl+C, so
    that its jobs are released. An eager app needs no worker, and none is started.

    >>> from rota import Rota
    >>> app = Rota("memory://")
    >>> @app.task(name="deliver", queue="mail", keep_result=True)
    ... def deliver(to: str) -> str:
    ...     return f"sent to {to}"
    >>> with app.beside(queues=["mail"]):
    ...     deliver.enqueue("Ada").wait(timeout=30).result()
    'sent to Ada'
    >>> app.close()
    """

    def __init__(
        self,
        app: AppT,
        *,
        queues: QueuesOption | None = None,
        concurrency: SlotsOption = _DEFAULT_SLOTS,
        lease: float | timedelta | str = 60.0,
        poll: float | timedelta | str = 1.0,
        poll_minimum: float | timedelta | str = 0.05,
        shutdown_timeout: float | timedelta | str = 5.0,
        name: str | None = None,
        own_loop: bool = False,
        prestart: int = 0,
        exclude_queues: Sequence[str] | None = None,
        prefetch: int | None = None,
    ) -> None:
        check_flag("own_loop", own_loop)
        self.app = app
        self._own_loop = own_loop
        self._environment: Environment | None = None
        self._abort = threading.Event()
        self._options = EmbeddedWorkerOptions(
            queues=queues,
            concurrency=slots_by_queue(concurrency, _DEFAULT_SLOTS),
            lease=lease,
            poll=poll,
            poll_minimum=poll_minimum,
            shutdown_timeout=shutdown_timeout,
            name=name,
            prestart=prestart,
            exclude_queues=exclude_queues,
            prefetch=prefetch,
        )
        self._shutdown_timeout = to_duration(shutdown_timeout, "shutdown_timeout") / SECOND
        self._console = ConsoleReporter()
        self._rerun_guard = RerunGuard(app, self._stop_outdated, self._renew)
        self._restarter: Restarter | None = None
        self._stopping: Restarter | None = None
        self._pid = os.getpid()
        self._lock = threading.Lock()
        self._sigterm_handler: SigtermHandler | None = None
        in_child(self._after_fork)

    def start(self) -> None:
        """Start the worker and return immediately. It stops when the program exits, if `stop` was not called.

        A forked child has no worker and may start its own. Raises `ConfigError` if the worker is already running in this
        process, or if an option, a task or the URL is invalid.
        """
        self._begin(self._inherited())
        self._install_sigterm()

    def stop(self) -> None:
        """Shut down gracefully: stop claiming, wait for running jobs, release unfinished ones and wait for the threads.

        Takes at most `shutdown_timeout` plus three seconds. Ctrl+C releases all jobs immediately. Does nothing if the worker is
        not running.
        """
        self._end()
        self._uninstall_sigterm()

    @property
    def alive(self) -> bool:
        """Whether the worker is running in this process.

        It is false before `start`, after `stop` or an operator's request to stop, in a fork and while the worker is down.
        """
        restarter = self._restarter
        return restarter is not None and not (restarter.down or restarter.dismissed)

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    async def astart(self) -> None:
        """Async variant of `start`. Async tasks then run on the caller's event loop, unless `own_loop` is set."""
        loop = None if self._own_loop else running_loop()
        await run_in_thread(
            partial(self._begin, self._inherited(), None if loop is None else EventLoop(loop)), self._release_now
        )
        self._install_sigterm()

    async def astop(self) -> None:
        """Async variant of `stop`. If the caller is cancelled, all jobs are released before the cancellation is raised."""
        try:
            await run_in_thread(self._end, self._release_now, shield=self._restarter is not None)
        finally:
            self._uninstall_sigterm()

    async def __aenter__(self) -> Self:
        try:
            await self.astart()
        except BaseException:  # cancelled during startup
            await self.astop()
            raise
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.astop()

    def wsgi(self, application: WSGI) -> WSGI:
        """Wrap a WSGI application so that each server process starts a worker on its first request."""
        context = self._inherited()  # now, because the first request's variables are not for jobs

        def serve(environ: dict[str, Any], start_response: Callable[..., Any], /) -> Iterable[bytes]:
            if self._restarter is None:
                self._begin_once(context)
                self._install_sigterm()
            return application(environ, start_response)

        return serve

    def _after_fork(self) -> None:
        """Reset the state in a forked child: the worker and its threads belong to the parent.

        The worker does not restart here, or it would run in every process of a process pool.
        """
        parent, self._pid = self._pid, os.getpid()
        self._lock = threading.Lock()
        self._environment = None
        had_one, self._restarter, self._stopping = self._restarter is not None, None, None
        if self._sigterm_handler is not None:
            self._sigterm_handler.uninstall()
            self._sigterm_handler = None
        if had_one and not _forked_by_multiprocessing():
            log.warning(
                "the embedded worker stays in process %d, and this fork of it (%d) has none: call start() here too, "
                "for example in gunicorn's post_fork, or start it only after the fork",
                parent,
                self._pid,
            )

    def _inherited(self) -> Context:
        return inherited(self.app._core.propagator or ())

    def _begin(self, context: Context, borrowed: EventLoop | None = None) -> None:
        if (restarter := self._restarter) is not None and restarter.dismissed:
            self._end()
        with self._lock:
            if self._restarter is not None:
                raise ConfigError("this worker is already running: create another with app.beside()")
            self._start_restarter(context, borrowed, wait=True)

    def _begin_once(self, context: Context) -> None:
        """Start the worker unless another thread already has. No request waits for resources or fails with them."""
        with self._lock:
            if self._restarter is None:
                self._start_restarter(context, None, wait=False)

    def _start_restarter(self, context: Context, borrowed: EventLoop | None, *, wait: bool) -> None:
        if self.app.eager and (borrowed is None or self._environment is not None):
            return
        self._abort.clear()
        environment = self._environment = self.app._core.runtime.acquire(borrowed)
        environment.inherit(context)
        environment.on_thread_end = self.app._core.hooks.surroundings.thread_ends
        environment.on_end.append(self._loop_ends)
        try:
            choice = choose_queues(self._options["queues"], self._options["exclude_queues"])
            restarter = None if self.app.eager else self._new_restarter(environment)
            if (wait and not environment.open(choice.serves, self._abort, watch=True)) or restarter is None:
                return
            self._console.install()
            try:
                restarter.start()
            except BaseException:
                self._console.uninstall()
                raise
        except BaseException:
            self._release_environment()
            raise
        self._restarter = restarter
        self._rerun_guard.install()
        atexit.register(self._end)

    def _new_restarter(self, environment: Environment) -> Restarter:
        def make(kind: Callable[..., Worker]) -> Worker:
            worker = kind(self.app, **self._options)
            worker._use_environment(environment)
            return worker

        if not self.app._core.lazy_store.is_open:
            # Validate the URL and import the driver in this thread: a fork during another thread's import would leave
            # the child permanently without that module.
            self.app._core.lazy_store.unopened()
        return Restarter(self.app, make)

    def _renew(self) -> None:
        if (restarter := self._restarter) is not None:
            restarter.renew()

    def _stop_outdated(self) -> None:
        environment, restarter = self._environment, self._restarter
        if environment is None or restarter is None or not environment.borrowed:
            self.stop()
            return
        # The caller may be blocking the loop that the jobs and the resources need to end.
        restarter.stop(0.0)
        threading.Thread(target=self._end, name="rota-embedded-call", daemon=True).start()
        self._uninstall_sigterm()

    def _end(self) -> None:
        self._rerun_guard.uninstall()
        self._abort.set()
        with self._lock:
            restarter, self._restarter = self._restarter, None
            environment, self._environment = self._environment, None
            self._stopping = restarter
        try:
            if restarter is not None:
                restarter.stop(self._shutdown_timeout)
        finally:
            self._stopping = None
            self._release(environment)
            if restarter is not None:
                self._console.uninstall()
                atexit.unregister(self._end)

    def _release_environment(self) -> None:
        environment, self._environment = self._environment, None
        self._release(environment)

    def _release(self, environment: Environment | None) -> None:
        if environment is not None:
            environment.on_end.remove(self._loop_ends)
            self.app._core.runtime.release(environment)

    def _loop_ends(self) -> None:
        """Stop claiming, because the resources are about to close with the program's loop."""
        if (restarter := self._restarter) is not None:
            restarter.request_stop(0.0)

    def _release_now(self) -> None:
        self._abort.set()
        if (restarter := self._stopping) is not None:
            restarter.request_stop(0.0)

    def _install_sigterm(self) -> None:
        restarter, environment = self._restarter, self._environment
        if restarter is None or threading.current_thread() is not threading.main_thread():
            return
        if self._sigterm_handler is None:
            self._sigterm_handler = SigtermHandler.acquire()
        if self._sigterm_handler is not None and environment is not None and environment.borrowed:
            self._sigterm_handler.on_programs_loop[self] = LoopWorker(restarter, self._shutdown_timeout, environment.jobs)

    def _uninstall_sigterm(self) -> None:
        if self._sigterm_handler is not None and threading.current_thread() is threading.main_thread():
            handler, self._sigterm_handler = self._sigterm_handler, None
            handler.on_programs_loop.pop(self, None)
            handler.release()


async def run_in_thread(call: Callable[[], None], on_cancel: Callable[[], None], *, shield: bool = False) -> None:
    """Run a blocking call in a new thread, because hung calls may occupy all of the event loop's executor threads.

    If the caller is cancelled, this calls `on_cancel`, waits for the call to end and then raises the cancellation.
    Without `shield`, a cancelled AnyIO scope ends that wait too, and Trio only keeps a call from starting.
    """
    trio = running_trio()
    if running_loop() is None and not (shield and trio):
        await without_asyncio(call)
        return
    sleep_once, wake = interruptible_sleep()
    ended = threading.Event()
    errors: list[BaseException] = []

    def run() -> None:
        try:
            call()
        except BaseException as error:  # noqa: BLE001  # raised again in the awaiting coroutine
            errors.append(error)
        ended.set()
        wake()

    threading.Thread(target=run, name="rota-embedded-call", daemon=True).start()
    try:
        await sleep_once(math.inf)
    except GeneratorExit:  # the loop is gone
        raise
    except BaseException:
        scopes = trio or imported_module("anyio", "CancelScope")
        # A cancelled scope cancels every await. Waiting again each time would spin, and starve the call of the GIL.
        with scopes.CancelScope(shield=True) if shield and scopes else nullcontext():
            while not ended.is_set():
                on_cancel()  # repeated, because it has no effect until the call has begun
                await sleep(0.02)
        if not errors:
            raise
    if errors:
        raise errors.pop()


def _forked_by_multiprocessing() -> bool:
    """Return whether `multiprocessing` made this fork. Such a process is not expected to have a worker."""
    frame: FrameType | None = sys._getframe()
    while frame is not None:
        if frame.f_globals.get("__name__", "").startswith("multiprocessing."):
            return True
        frame = frame.f_back
    return False
