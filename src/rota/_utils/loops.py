"""Event loops on which blocking code runs coroutines, through `EventLoop.run`. asyncio is imported only when one is needed.

The three kinds differ in who runs the loop: somebody else (`EventLoop`), a thread of its own (`ThreadLoop`), or the threads
that call `run` (`CallerLoop`).
"""

from __future__ import annotations

import atexit
import logging
import sys
import threading
from collections.abc import Callable, Coroutine
from contextlib import suppress
from contextvars import Context
from typing import TYPE_CHECKING, Any, Generic, TypeVar

from rota._utils.fork import ForkGuard

if TYPE_CHECKING:
    from asyncio import AbstractEventLoop, Runner, Task

log = logging.getLogger("rota")

T = TypeVar("T")
_POLL_INTERVAL = 0.1
"""Seconds between checks that a loop is still open. Waiting in steps also lets Ctrl+C through on Windows."""
_CANCEL_GRACE = 0.5
"""Seconds that leftover asyncio tasks have to end when their loop is closed."""


def running_loop() -> AbstractEventLoop | None:
    """Return the event loop that is running in this thread, if any."""
    if (asyncio := sys.modules.get("asyncio")) is None:
        return None
    # The private function is several times faster, because it does not raise.
    loop: AbstractEventLoop | None = getattr(asyncio, "_get_running_loop", _public_running_loop)()
    return loop


def has_ready_callback(loop: AbstractEventLoop, matches: Callable[[Context], bool]) -> bool | None:
    """Return whether the loop is about to run a callback in a matching context, or `None` if this kind of loop hides that."""
    try:
        return any(matches(handle._context) for handle in loop._ready.copy())  # type: ignore[attr-defined]
    except AttributeError:
        return None


def call_outside_loop(call: Callable[[], T]) -> T:
    """Make the call in this thread, or in another if this one is running an event loop."""
    if running_loop() is None:
        return call()
    from concurrent.futures import ThreadPoolExecutor

    with ThreadPoolExecutor(1, thread_name_prefix="rota-inline") as pool:
        return pool.submit(call).result()


class ScheduledCoroutine(Generic[T]):
    """A coroutine that any thread can schedule on a loop. Its exceptions, even `SystemExit`, never reach the loop."""

    def __init__(self, loop: AbstractEventLoop, coroutine: Coroutine[Any, Any, T]) -> None:
        self.loop = loop
        self.done = threading.Event()
        self.task: Task[None] | None = None
        self._coroutine = coroutine
        self._values: list[T] = []
        self._error: BaseException | None = None

    def schedule(self, context: Context) -> None:
        """Start the coroutine on the loop, in this context. Raises `RuntimeError` if the loop is closed."""
        try:
            self.loop.call_soon_threadsafe(self._start, context)
        except RuntimeError:
            self._coroutine.close()
            raise

    def cancel(self) -> None:
        def cancel_task() -> None:
            if self.task is not None:
                self.task.cancel()

        with suppress(RuntimeError):  # the loop is closed
            self.loop.call_soon_threadsafe(cancel_task)

    def result(self) -> T:
        """Return the coroutine's value or raise its exception. Call this only once `done` is set."""
        if self._values:
            return self._values[0]
        from asyncio import CancelledError

        raise self._error or CancelledError()

    def _start(self, context: Context) -> None:
        self.task = self.loop.create_task(self._run(), context=context)
        self.task.add_done_callback(self._finish)

    async def _run(self) -> None:
        try:
            self._values.append(await self._coroutine)
        except BaseException as error:  # noqa: BLE001  # raised by `result`
            self._error = error

    def _finish(self, _task: object) -> None:
        self._coroutine.close()  # it never started if the task was cancelled at once
        self.done.set()


class EventLoop:
    """A loop that somebody else runs and closes, such as a web server's. Create it in that loop's thread."""

    def __init__(self, loop: AbstractEventLoop | None) -> None:
        self.loop = loop
        """In subclasses, `None` until `get` has created the loop."""
        self.thread = threading.current_thread()

    def get(self) -> AbstractEventLoop:
        assert self.loop is not None
        return self.loop

    def run(self, coroutine: Coroutine[Any, Any, T], context: Context) -> T:
        """Run the coroutine to completion in this context. Ctrl+C cancels it and is raised once it has ended."""
        call = ScheduledCoroutine(self.get(), coroutine)
        call.schedule(context)
        try:
            self._wait(call)
        except BaseException:
            call.cancel()
            self._wait(call)
            raise
        return call.result()

    def close(self, timeout: float) -> None:
        """Close the loop if Rota created it, waiting at most `timeout` seconds."""

    def _wait(self, call: ScheduledCoroutine[Any]) -> None:
        while not call.done.wait(_POLL_INTERVAL):
            if call.loop.is_closed() and not call.done.is_set():
                raise RuntimeError("the event loop was closed while a job or hook was running on it")


class ThreadLoop(EventLoop):
    """A loop in a thread of its own, started on first use."""

    def __init__(self, name: str) -> None:
        super().__init__(None)
        self._name = name
        self._lock = threading.Lock()
        self._closing = False
        self._serving = True

    def get(self) -> AbstractEventLoop:
        """Start the loop once. Raises `RuntimeError` or `OSError` if the system is out of threads or file descriptors."""
        with self._lock:
            if self.loop is None:
                if self._closing:
                    raise RuntimeError("the event loop is closed")
                from rota._utils.event_loops import new_event_loop

                loop = new_event_loop()
                self.thread = threading.Thread(target=self._serve, args=(loop,), name=self._name, daemon=True)
                try:
                    self.thread.start()
                except RuntimeError:
                    loop.close()
                    raise
                self.loop = loop
            return self.loop

    def close(self, timeout: float) -> None:
        with self._lock:
            loop = self.loop
            closed = self._closing
            self._closing = True
        if loop is None:
            return
        if not closed:
            loop.call_soon_threadsafe(self._stop, loop)
        if self.thread is not threading.current_thread():
            self.thread.join(timeout)

    def _stop(self, loop: AbstractEventLoop) -> None:
        self._serving = False
        loop.stop()

    def _serve(self, loop: AbstractEventLoop) -> None:
        from asyncio import set_event_loop

        set_event_loop(loop)
        while self._serving:
            try:
                loop.run_forever()
            except BaseException:  # asyncio propagates SystemExit from a task that a job created
                log.warning("something on the event loop tried to stop it; the loop keeps running", exc_info=True)
        _close(loop)


class CallerLoop(EventLoop):
    """An event loop that runs in the calling thread, so that coroutines see its thread-local state.

    Only one thread can run a loop, so concurrent callers hand it over. The first caller runs the loop, and with it the
    coroutines of all callers, while the others sleep. When its own coroutine has ended, it stops the loop and wakes the others.
    One whose coroutine is unfinished then runs the loop, so that coroutine goes on in another thread than before.
    """

    def __init__(self) -> None:
        super().__init__(None)
        self._parent_runners: list[object] = []
        self._runner: Runner | None = None
        self._reset()
        self._fork = ForkGuard(self._reset)

    def get(self) -> AbstractEventLoop:
        self._fork.check()
        with self._changed:
            if self.loop is None:
                from asyncio import Runner

                from rota._utils.event_loops import new_event_loop

                self._runner = Runner(loop_factory=new_event_loop)
                self.loop = self._runner.get_loop()
                atexit.unregister(self.close)
                atexit.register(self.close)
            return self.loop

    def close(self, timeout: float = 0.0) -> None:
        """Close the loop unless it is running. The next use creates another."""
        self._fork.check()
        with self._changed:
            if self.loop is None or self._is_running:
                return
            loop = self.loop
            self.loop = self._runner = None
        call_outside_loop(lambda: _close(loop))

    def _reset(self) -> None:
        # A forked child must keep its parent's loop alive: collecting it would damage the selector that they share.
        self._parent_runners.append(self._runner)
        self.loop = self._runner = None
        self._changed = threading.Condition()
        """Notified when the loop becomes free, and when the coroutine of a sleeping caller ends."""
        self._is_running = False

    def _wait(self, call: ScheduledCoroutine[Any]) -> None:
        """Sleep while another caller runs the loop. If the coroutine has not ended by then, take over and run the loop."""
        from asyncio import CancelledError

        with self._changed:
            if self._is_running:
                call.loop.call_soon_threadsafe(self._wake_when_done, call)
            self._changed.wait_for(lambda: call.done.is_set() or not self._is_running)
            if call.done.is_set():
                return
            self._is_running = True
            runner = self._runner
        try:
            assert runner is not None
            while not call.done.is_set():
                with suppress(CancelledError):  # a job cancelled every task; Ctrl+C arrives as KeyboardInterrupt
                    call_outside_loop(lambda: runner.run(_ended(call), context=Context()))
        finally:
            with self._changed:  # hand the loop over
                self._is_running = False
                self._changed.notify_all()

    def _wake_when_done(self, call: ScheduledCoroutine[Any]) -> None:
        def wake(_task: object) -> None:
            with self._changed:
                self._changed.notify_all()

        assert call.task is not None  # the loop has run `_start`, which was scheduled first
        call.task.add_done_callback(wake)


async def _ended(call: ScheduledCoroutine[Any]) -> None:
    from asyncio import wait

    assert call.task is not None
    await wait([call.task])


def _close(loop: AbstractEventLoop) -> None:
    """Cancel what jobs left on a loop that is not running, and close it."""
    from asyncio import all_tasks, wait

    try:
        if left := all_tasks(loop):
            for task in left:
                task.cancel()
            loop.run_until_complete(wait(left, timeout=_CANCEL_GRACE))
        loop.run_until_complete(loop.shutdown_asyncgens())
    finally:
        loop.close()


def _public_running_loop() -> AbstractEventLoop | None:
    try:
        loop: AbstractEventLoop = sys.modules["asyncio"].get_running_loop()
    except (AttributeError, RuntimeError):  # a module that another thread is still importing lacks the function
        return None
    return loop


caller_loop = CallerLoop()
"""The process's loop for jobs that run in the caller. It outlives apps, as the clients that modules keep do."""
