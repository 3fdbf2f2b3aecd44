"""A worker embedded in another program, such as a web server, a script or a desktop application.

It runs in background threads, and its errors never stop the program.
"""

from __future__ import annotations

import atexit
import logging
import os
import signal
import sys
import threading
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from datetime import timedelta
from functools import partial
from types import FrameType
from typing import Any, Generic, Protocol, Self, TypedDict

from rota._utils.clock import SECOND, to_duration
from rota._utils.fork import in_child
from rota.errors import ConfigError
from rota.worker.embedded.console import ConsoleReporter
from rota.worker.embedded.restarter import Restarter
from rota.worker.worker import AppT, Worker

log = logging.getLogger("rota")


class WSGI(Protocol):
    """A WSGI application."""

    def __call__(self, environ: dict[str, Any], start_response: Callable[..., Any], /) -> Iterable[bytes]: ...


class EmbeddedWorkerOptions(TypedDict, total=False):
    """The options of `EmbeddedWorker`, which documents them and their defaults."""

    queues: Sequence[str] | None
    concurrency: int
    lease: float | timedelta | str
    poll: float | timedelta | str
    poll_minimum: float | timedelta | str
    shutdown_timeout: float | timedelta | str
    name: str | None


class EmbeddedWorker(Generic[AppT]):
    """A worker that runs during a `with` or `async with` block, or from `start` to `stop`. Create one with `app.beside()`.

    - `queues`: the queues to serve, or `None` for all.
    - `concurrency`: the number of jobs that run at once.
    - `lease`: the time without a heartbeat after which its jobs are requeued.
    - `poll`: the longest time between polls when no notification arrives.
    - `poll_minimum`: rate-limited tasks shorten `poll` to their interval, but not below this.
    - `shutdown_timeout`: how long a stop waits for running jobs. Unfinished jobs are requeued without using an attempt.
    - `name`: its display name. The default is the host name and process id.

    Starting does not block: an unavailable store is retried and missing tables are created. Job outcomes go to standard error
    if the program has not configured logging. A crashed worker is restarted with exponential backoff, and `check` reports the
    crash. If it is started in the main thread and SIGTERM has its default handler, SIGTERM unwinds the program like Ctrl+C, so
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
        queues: Sequence[str] | None = None,
        concurrency: int = 4,
        lease: float | timedelta | str = 60.0,
        poll: float | timedelta | str = 1.0,
        poll_minimum: float | timedelta | str = 0.05,
        shutdown_timeout: float | timedelta | str = 5.0,
        name: str | None = None,
    ) -> None:
        self.app = app
        self._make = partial(
            Worker,
            app,
            queues=queues,
            concurrency=concurrency,
            lease=lease,
            poll=poll,
            poll_minimum=poll_minimum,
            shutdown_timeout=shutdown_timeout,
            name=name,
        )
        self._shutdown_timeout = to_duration(shutdown_timeout, "shutdown_timeout") / SECOND
        self._console = ConsoleReporter()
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
        self._begin()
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
        """Whether the worker is running in this process: false before `start`, after `stop`, in a fork and while it is down."""
        return self._restarter is not None and not self._restarter.down

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    async def astart(self) -> None:
        """Async variant of `start`. It does not block the event loop."""
        await run_in_thread(self._begin, self._release_now)
        self._install_sigterm()

    async def astop(self) -> None:
        """Async variant of `stop`. If the caller is cancelled, all jobs are released before the cancellation is raised."""
        try:
            await run_in_thread(self._end, self._release_now)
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

        def serve(environ: dict[str, Any], start_response: Callable[..., Any], /) -> Iterable[bytes]:
            if self._restarter is None:
                self._begin_once()
                self._install_sigterm()
            return application(environ, start_response)

        return serve

    def _after_fork(self) -> None:
        """Reset the state in a forked child: the worker and its threads belong to the parent."""
        parent, self._pid = self._pid, os.getpid()
        self._lock = threading.Lock()
        had_one, self._restarter, self._stopping = self._restarter is not None, None, None
        if self._sigterm_handler is not None:
            self._sigterm_handler.uninstall()
            self._sigterm_handler = None
        if had_one and not _forked_by_multiprocessing():
            log.warning(
                "the worker beside this program stays in process %d, and this fork of it (%d) has none: call start() here too, "
                "for example in gunicorn's post_fork, or start it only after the fork",
                parent,
                self._pid,
            )

    def _begin(self) -> None:
        with self._lock:
            if self._restarter is not None:
                raise ConfigError("this worker is already running: create another with app.beside()")
            self._start_restarter()

    def _begin_once(self) -> None:
        """Start the worker unless another thread already has."""
        with self._lock:
            if self._restarter is None:
                self._start_restarter()

    def _start_restarter(self) -> None:
        if self.app.eager:
            return
        if not self.app.holding.is_open:
            # Validate the URL and import the driver in this thread: a fork during another thread's import would leave
            # the child permanently without that module.
            self.app.holding.unopened()
        restarter = Restarter(self.app, self._make)
        self._console.install()
        try:
            restarter.start()
        except BaseException:
            self._console.uninstall()
            raise
        self._restarter = restarter
        atexit.register(self._end)

    def _end(self) -> None:
        with self._lock:
            restarter, self._restarter = self._restarter, None
            self._stopping = restarter
        if restarter is None:
            return
        try:
            restarter.stop(self._shutdown_timeout)
        finally:
            self._stopping = None
            self._console.uninstall()
            atexit.unregister(self._end)

    def _release_now(self) -> None:
        if (restarter := self._stopping) is not None:
            restarter.request_stop(0.0)

    def _install_sigterm(self) -> None:
        if (
            self._restarter is not None
            and self._sigterm_handler is None
            and threading.current_thread() is threading.main_thread()
        ):
            self._sigterm_handler = SigtermHandler.acquire()

    def _uninstall_sigterm(self) -> None:
        if self._sigterm_handler is not None and threading.current_thread() is threading.main_thread():
            self._sigterm_handler.release()
            self._sigterm_handler = None


class SigtermHandler:
    """Unwinds the program on SIGTERM, with the exit status that a shell reports for that signal.

    By default SIGTERM kills the process immediately. Its jobs would wait for the lease to expire and lose an attempt.
    """

    def __init__(self) -> None:
        self._users = 1

    @staticmethod
    def acquire() -> SigtermHandler | None:
        """Return the installed handler, or install one if SIGTERM has its default. Call it in the main thread."""
        now = signal.getsignal(signal.SIGTERM)
        if isinstance(now, SigtermHandler):
            now._users += 1
            return now
        if now is not signal.SIG_DFL:
            return None  # the program or its server has its own handler
        handler = SigtermHandler()
        signal.signal(signal.SIGTERM, handler)
        return handler

    def __call__(self, number: int, _frame: FrameType | None) -> None:
        raise SystemExit(128 + number)

    def release(self) -> None:
        self._users -= 1
        if not self._users:
            self.uninstall()

    def uninstall(self) -> None:
        if signal.getsignal(signal.SIGTERM) is self:
            signal.signal(signal.SIGTERM, signal.SIG_DFL)


async def run_in_thread(call: Callable[[], None], on_cancel: Callable[[], None]) -> None:
    """Run a blocking call in a new thread, because hung calls may occupy all of the event loop's executor threads.

    If the caller is cancelled, this calls `on_cancel`, waits for the call to end and then raises the cancellation.
    """
    import asyncio

    loop = asyncio.get_running_loop()
    ended: asyncio.Future[None] = loop.create_future()

    def settle(error: BaseException | None) -> None:
        if not ended.done():
            ended.set_result(None) if error is None else ended.set_exception(error)

    def run() -> None:
        error: BaseException | None = None
        try:
            call()
        except BaseException as raised:  # noqa: BLE001  # raised again in the awaiting coroutine
            error = raised
        with suppress(RuntimeError):  # the loop is closed, so nothing awaits the result
            loop.call_soon_threadsafe(settle, error)

    threading.Thread(target=run, name="rota-embedded-call", daemon=True).start()
    try:
        await asyncio.shield(ended)
    except asyncio.CancelledError:
        on_cancel()
        await ended
        raise


def _forked_by_multiprocessing() -> bool:
    """Return whether `multiprocessing` made this fork. Such a process is not expected to have a worker."""
    frame: FrameType | None = sys._getframe()
    while frame is not None:
        if frame.f_globals.get("__name__", "").startswith("multiprocessing."):
            return True
        frame = frame.f_back
    return False
