"""Awaits blocking calls without blocking the event loop."""

from __future__ import annotations

import sys
import threading
from collections import deque
from collections.abc import Awaitable, Callable, Coroutine, Generator
from contextlib import suppress
from contextvars import copy_context
from functools import partial
from typing import Any, TypeGuard, TypeVar

from rota._utils.fork import in_every_child
from rota._utils.loops import running_loop
from rota._utils.modules import imported_module
from rota._utils.own_threads import mark_own_thread

T = TypeVar("T")

_SPARE_SECONDS = 0.05
"""How long a spare thread waits for more work. This also delays the end of the process."""


async def in_new_thread(call: Callable[[], T], name: str = "rota-inline") -> T:
    """Run a slow call in a new thread, in a copy of the caller's context. If the caller is cancelled, the call continues.

    A pool would not do: the call may wait for coroutines that need the pool's threads.
    """
    return await SerialThread(name).run(call)


async def call_blocking(call: Callable[[], T], *, in_place: bool) -> T:
    """Make a blocking call in a new thread, or `in_place`, without yielding."""
    if in_place:
        return call()
    return await in_new_thread(call)


class SerialThread:
    """Runs the blocking calls of coroutines one after another, in one thread that lasts while there are any.

    With `spares`, that thread is borrowed.
    """

    def __init__(self, name: str, spares: SpareThreads | None = None) -> None:
        self._name = name
        self._spares = spares
        self._calls: deque[tuple[Callable[[], None], Callable[[threading.Thread | None], None]]] = deque()
        self._lock = threading.Lock()

    async def run(self, call: Callable[[], T]) -> T:
        """Make a call in a copy of the caller's context. If the caller is cancelled, the call is made all the same."""
        loop = running_loop()
        if loop is None:
            return await without_asyncio(call)
        ended = loop.create_future()
        values: list[T] = []
        errors: list[BaseException] = []

        def run() -> None:
            try:
                values.append(call())
            except BaseException as error:  # noqa: BLE001  # raised again in the awaiting coroutine
                errors.append(error)

        def wake_caller(ending: threading.Thread | None) -> None:
            if not ended.done():
                ended.set_result(ending)

        def report(ending: threading.Thread | None) -> None:
            """`ending` is the serving thread if this call was its last, so that the caller can join the thread."""
            with suppress(RuntimeError):  # the loop is closed, so nothing awaits the result
                loop.call_soon_threadsafe(wake_caller, ending)

        with self._lock:
            self._calls.append((partial(copy_context().run, run), report))
            is_first = len(self._calls) == 1
        if is_first:
            try:
                if self._spares is None:
                    threading.Thread(target=self._serve, name=self._name, daemon=False).start()
                else:
                    self._spares.start(self._serve, self._name)
            except RuntimeError:  # the interpreter is exiting, or the system is out of threads
                self._serve()
        if (ending := await ended) not in (None, threading.current_thread()):
            ending.join()  # it has nothing left to do
        if errors:
            raise errors.pop()
        return values[0]

    def _serve(self) -> None:
        is_last = False
        while not is_last:
            self._calls[0][0]()
            with self._lock:
                report = self._calls.popleft()[1]  # frees the copy of the context before the caller goes on
                is_last = not self._calls
            report(threading.current_thread() if is_last and self._spares is None else None)


class SpareThreads:
    """Threads that wait a moment for more work before they end. Their number has no bound, so no work waits for other work.

    Work is handed over before a thread is woken or started, so an interruption of that leaves no thread waiting.
    """

    def __init__(self) -> None:
        self._work: deque[Callable[[], None]] = deque()
        self._idle: list[threading.Lock] = []
        """The lock on which each idle thread waits."""
        in_every_child(self._work.clear)
        in_every_child(self._idle.clear)

    def start(self, work: Callable[[], None], name: str) -> None:
        """Raises `RuntimeError` if the work needs a new thread that cannot be started."""
        self._work.append(work)
        try:
            self._idle.pop().release()
        except IndexError:
            try:
                threading.Thread(target=self._serve, name=name, daemon=False).start()
            except RuntimeError:
                with suppress(ValueError):  # another thread has taken the work
                    self._work.remove(work)
                    raise

    def _serve(self) -> None:
        mark_own_thread()
        is_needed = True
        while is_needed:
            while work := self._next_work():
                work()
            woken = threading.Lock()
            woken.acquire()
            self._idle.append(woken)
            if not woken.acquire(timeout=_SPARE_SECONDS):
                with suppress(ValueError):  # it has just been chosen for more work
                    self._idle.remove(woken)
                    is_needed = False

    def _next_work(self) -> Callable[[], None] | None:
        try:
            return self._work.popleft()
        except IndexError:
            return None


def run_to_end(coroutine: Coroutine[Any, Any, T] | Generator[Any, Any, T]) -> T:
    """Run a coroutine or generator that never yields, so that blocking code can share it."""
    try:
        coroutine.send(None)
    except StopIteration as end:
        value: T = end.value
        return value
    raise RuntimeError("a blocking call has awaited something")


def current_thread_or_task() -> object:
    """Return the running asyncio task, or else the thread."""
    return (running_loop() and sys.modules["asyncio"].current_task()) or threading.current_thread()


def is_thread(thread_or_task: object) -> TypeGuard[threading.Thread]:
    """Return whether this is a thread, not a task. Under gevent, a greenlet's thread object is no `threading.Thread`."""
    return hasattr(thread_or_task, "is_alive")


async def without_asyncio(call: Callable[[], T]) -> T:
    """Run a blocking call for a coroutine that asyncio does not run: in a thread under Trio, and otherwise directly."""
    trio = running_trio()
    if trio is None:
        return call()
    result: T = await trio.to_thread.run_sync(partial(copy_context().run, call))
    return result


async def sleep(seconds: float) -> None:
    """Sleep under asyncio or Trio."""
    sleep_once, _ = interruptible_sleep()
    await sleep_once(seconds)


def interruptible_sleep() -> tuple[Callable[[float], Awaitable[None]], Callable[[], None]]:
    """Return a function that sleeps once under asyncio or Trio, and one with which any thread can end that sleep."""
    trio = running_trio()
    if trio is not None:
        event = trio.Event()
        call_soon = trio.lowlevel.current_trio_token().run_sync_soon
    else:
        import asyncio

        loop = asyncio.get_running_loop()
        event = asyncio.Event()
        call_soon = loop.call_soon_threadsafe

    async def sleep(seconds: float) -> None:
        if trio is not None:
            with trio.move_on_after(seconds):
                await event.wait()
            return
        timer = loop.call_later(seconds, event.set)
        try:
            await event.wait()
        finally:
            timer.cancel()

    def interrupt() -> None:
        with suppress(RuntimeError):  # the loop is closed, so nothing sleeps
            call_soon(event.set)

    return sleep, interrupt


def running_trio() -> Any:
    """Return the module `trio` if it runs the caller, and no asyncio loop does."""
    trio = imported_module("trio", "lowlevel", "to_thread")
    if trio is not None and running_loop() is None:
        with suppress(RuntimeError):
            trio.lowlevel.current_task()
            return trio
    return None
