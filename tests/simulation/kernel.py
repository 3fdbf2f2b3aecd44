"""Runs threads as greenlets on virtual time. A thread runs until it blocks, and the seed decides which one is next."""

from __future__ import annotations

import heapq
import logging
import math
import random
import time
import traceback
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from functools import partial
from itertools import count
from typing import Any
from unittest.mock import patch
from uuid import UUID

from greenlet import GreenletExit, getcurrent, greenlet

from rota._utils.clock import virtual_time
from rota.worker import primitives

EPOCH = 1_800_000_000
"""The machine's time minus the monotonic time, in seconds."""
START = 1000.0
SWITCH = 0.0002
"""The most seconds that a thread takes to wake up."""
MAX_POLLS = 300
"""A thread spins if it yields this often in a row without waiting for any time to pass."""
MAX_CLOCK_READS = 200_000
"""A thread spins if it reads the clock this often without yielding."""


class Process:
    """A group of threads that freeze and die together."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.frozen_until = 0.0

    def kill(self) -> None:
        self.frozen_until = math.inf


class Kernel:
    """The clock and the scheduler."""

    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)
        self.now = START
        self.threads: list[Thread] = []
        self._nanoseconds = round(START * 1e9)
        self._timers: list[tuple[float, int, Thread, int]] = []
        self._order = count()
        self._clock_reads = 0
        self._main = getcurrent()
        self._closing = False

    @contextmanager
    def installed(self) -> Iterator[None]:
        """Make Rota use this kernel's clock and threads. All threads are unwound at the end."""
        replacements: dict[str, Any] = {
            "thread": lambda name, target, *args: Thread(self, self.current.process, name, partial(target, *args)),
            "current_thread": lambda: self.current,
            "sleep": self.sleep,
            "worker_id": lambda: str(UUID(int=self.random.getrandbits(128), version=4)),
        } | {kind.__name__.lower(): partial(kind, self) for kind in (Lock, Event, Condition, Queue, Future, Wakeup)}
        with ExitStack() as stack:
            stack.enter_context(patch.multiple(primitives, **replacements))
            stack.enter_context(patch("rota.stores.shared.write_groups._new_lock", replacements["lock"]))
            stack.enter_context(patch("rota._utils.own_threads._current", Local()))
            stack.enter_context(patch("rota._utils.lock_waits._thread", Local()))
            stack.enter_context(patch("time.sleep", partial(self._sleep_if_simulated, time.sleep)))
            stack.enter_context(virtual_time(self._read_clock, lambda: self._nanoseconds + EPOCH * 10**9))
            stack.callback(random.setstate, random.getstate())
            random.seed(self.random.random())  # for the jitter of retries
            stack.callback(self._unwind)
            yield

    def _read_clock(self) -> int:
        self._clock_reads += 1
        if self._clock_reads > MAX_CLOCK_READS and hasattr(getcurrent(), "thread"):
            self._fail_for_spin()
        return self._nanoseconds

    def _fail_for_spin(self) -> None:
        """Raise in `run`, and not in the thread, where a worker would handle the error."""
        self._clock_reads = 0
        where = "".join(traceback.format_stack(limit=10))
        self._main.throw(AssertionError(f"the thread {self.current.name} of {self.current.process.name} spins:\n{where}"))

    def _sleep_if_simulated(self, real_sleep: Callable[[float], None], seconds: float) -> None:
        """Replace `time.sleep`. Real threads, such as those of the test servers, keep the real clock."""
        if hasattr(getcurrent(), "thread"):
            self.sleep(seconds)
        else:
            real_sleep(seconds)

    @property
    def current(self) -> Thread:
        return getcurrent().thread

    def spawn(self, process: Process, target: Callable[[], object]) -> Thread:
        thread = Thread(self, process, process.name, target)
        thread.start()
        return thread

    def run(self, main: Callable[[], object]) -> None:
        """Run all threads until `main` returns. Raises any error that ends a thread, and fails if a thread spins."""
        first = self.spawn(Process("main"), main)
        while first.is_alive():
            at, _, thread, turn = heapq.heappop(self._timers)
            if turn != thread.turn:
                continue
            if at < thread.process.frozen_until:
                self.wake(thread, thread.process.frozen_until)
                continue
            self._nanoseconds = math.ceil(at * 1e9)
            self.now = self._nanoseconds / 1e9
            thread.turn += 1
            self._clock_reads = 0
            thread.greenlet.switch()

    def wake(self, thread: Thread, at: float = 0.0) -> None:
        """End the thread's current wait at this time, or now."""
        if at < math.inf:
            at = max(at, self.now) + SWITCH * (0.01 + 0.99 * self.random.random())
            heapq.heappush(self._timers, (at, next(self._order), thread, thread.turn))

    def sleep(self, seconds: float) -> None:
        """Block the current thread for this long, or until `wake`."""
        if self._closing:
            raise GreenletExit
        thread = self.current
        thread.polls = thread.polls + 1 if seconds < 1e-6 else 0
        if thread.polls > MAX_POLLS and thread.process.name != "main":  # a scenario may yield after each job of a backlog
            self._fail_for_spin()
        self.wake(thread, self.now + seconds)
        self._main.switch()

    def _unwind(self) -> None:
        self._closing = True
        disabled = logging.root.manager.disable
        logging.disable()  # workers report the exit of a thread as a fatal error
        try:
            while self.threads:
                self.threads.pop().greenlet.throw()
        finally:
            logging.disable(disabled)


class Condition:
    """Needs no lock, since a thread is never preempted."""

    def __init__(self, kernel: Kernel) -> None:
        self._kernel = kernel
        self._waiters: list[Thread] = []

    def __enter__(self) -> None:
        pass

    def __exit__(self, *_: object) -> None:
        pass

    def wait(self, timeout: float | None = None) -> None:
        self._waiters.append(thread := self._kernel.current)
        self._kernel.sleep(math.inf if timeout is None else timeout)
        if thread in self._waiters:
            self._waiters.remove(thread)

    def notify(self) -> None:
        if self._waiters:
            self._kernel.wake(self._waiters.pop(0))

    def notify_all(self) -> None:
        while self._waiters:
            self.notify()


class Event:
    def __init__(self, kernel: Kernel) -> None:
        self._changed = Condition(kernel)
        self._set = False

    def is_set(self) -> bool:
        return self._set

    def set(self) -> None:
        self._set = True
        self._changed.notify_all()

    def clear(self) -> None:
        self._set = False

    def wait(self, timeout: float | None = None) -> bool:
        if not self._set:
            self._changed.wait(timeout)
        return self._set


class Wakeup(Event):
    notify = Event.set

    def __init__(self, kernel: Kernel) -> None:
        super().__init__(kernel)
        self._hash = kernel.random.getrandbits(32)

    def __hash__(self) -> int:
        return self._hash  # the store notifies a set of these, whose order must not depend on their addresses

    def wait(self, timeout: float | None = None, *sockets: Socket) -> bool:
        if not any(socket.readable for socket in sockets):
            for socket in sockets:
                socket.on_arrival = self._changed.notify_all
            super().wait(timeout)
            for socket in sockets:
                socket.on_arrival = None
        notified = self.is_set()
        self.clear()
        return notified

    def close(self) -> None:
        pass


class Socket:
    """The messages that have arrived on a connection and have not been read."""

    def __init__(self) -> None:
        self.unread: deque[Any] = deque()
        self.broken = False
        self.on_arrival: Callable[[], None] | None = None

    @property
    def readable(self) -> bool:
        return self.broken or bool(self.unread)

    def put(self, message: object) -> None:
        self.unread.append(message)
        self._signal()

    def sever(self) -> None:
        self.broken = True
        self._signal()

    def _signal(self) -> None:
        if self.on_arrival is not None:
            self.on_arrival()


class Future(Event):
    def set_running_or_notify_cancel(self) -> None:
        pass

    def set_result(self, value: object) -> None:
        self._value = value
        self.set()

    def result(self) -> object:
        self.wait()
        return self._value


class Queue:
    def __init__(self, kernel: Kernel) -> None:
        self._changed = Condition(kernel)
        self._items: deque[object] = deque()

    def put(self, item: object) -> None:
        self._items.append(item)
        self._changed.notify()

    def get(self) -> object:
        while not self._items:
            self._changed.wait()
        return self._items.popleft()


class Lock(Queue):
    def __init__(self, kernel: Kernel) -> None:
        super().__init__(kernel)
        self.put(None)

    def __enter__(self) -> None:
        self.get()

    def __exit__(self, *_: object) -> None:
        self.put(None)

    def acquire(self, timeout: float = -1) -> bool:
        if timeout >= 0 and not self._items:
            self._changed.wait(timeout)
            if not self._items:
                return False
        self.get()
        return True

    release = __exit__


class Local:
    """Like `threading.local`."""

    def __getattr__(self, name: str) -> object:
        return getattr(getcurrent(), f"local_{name}")

    def __setattr__(self, name: str, value: object) -> None:
        setattr(getcurrent(), f"local_{name}", value)


class Thread:
    def __init__(self, kernel: Kernel, process: Process, name: str, target: Callable[[], object]) -> None:
        self.process = process
        self.name = name
        self.turn = 0
        """How often it has been resumed. A timer from an earlier turn is void."""
        self.polls = 0
        """How often in a row it has yielded without waiting."""
        self._kernel = kernel
        self._target = target
        self._started = False
        self._ended = Event(kernel)
        self.greenlet = greenlet(self._run, kernel._main)
        self.greenlet.thread = self

    def start(self) -> None:
        self._started = True
        self._kernel.threads.append(self)
        self._kernel.wake(self)

    def is_alive(self) -> bool:
        return self._started and not self._ended.is_set()

    def join(self, timeout: float | None = None) -> None:
        self._ended.wait(timeout)

    def _run(self) -> None:
        self._target()
        self._ended.set()
