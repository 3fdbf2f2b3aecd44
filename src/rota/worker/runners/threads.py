"""The worker's thread pool. One thread is the dispatcher; the others run synchronous tasks or wait for isolated ones."""

from __future__ import annotations

import threading
from collections import deque
from collections.abc import Callable, Sequence
from contextvars import Context
from functools import partial
from queue import SimpleQueue

from rota._utils.clock import monotonic
from rota._utils.own_threads import mark_own_thread
from rota.execution.attempt import Attempt
from rota.execution.isolation.pool import ChildPool
from rota.execution.outcomes import failed_to_run
from rota.execution.perform import perform
from rota.execution.shortages import NO_THREAD, log_shortage
from rota.execution.starts import needs_record
from rota.model import Outcome
from rota.worker import primitives
from rota.worker.slots import Slots

Dispatch = Callable[[], Attempt | None]
"""Dispatches until there is a job for this thread, and returns that job. Returns `None` once the worker has stopped."""


class Threads:
    """One thread per running job and one for the dispatcher, started on demand."""

    def __init__(self, slots: Slots, start_attempts: Callable[[Sequence[Attempt]], None]) -> None:
        self._slots = slots
        self._start_attempts = start_attempts
        self._inbox: SimpleQueue[Attempt | Dispatch | None] = primitives.queue()
        self._idle: deque[None] = deque()
        """One entry per thread that is waiting for work or about to. A semaphore would add ten calls to a single job."""
        self._threads: list[threading.Thread] = []
        self._starting = threading.Lock()
        self.children = ChildPool()
        self.context = Context()
        """Each thread and each job runs in a copy of this context. A thread's own copy gains variables while it dispatches."""
        self.delegate: Callable[[Callable[[], Outcome]], Outcome] | None = None
        """Makes the call that runs a job in another thread, and waits for it."""
        self.on_thread_end: Callable[[], None] = lambda: None

    def start(self, attempts: Sequence[Attempt]) -> None:
        """Run these attempts, which have slots."""
        for attempt in attempts:
            if not self.submit(attempt):
                self._release(attempt)

    def submit(self, work: Attempt | Dispatch) -> bool:
        """Give this work to an idle or new thread. Return false if no thread can be started."""
        try:
            self._idle.pop()
        except IndexError:
            if not self._spawn():
                return False
        self._inbox.put(work)
        return True

    def close(self) -> None:
        """Stop the idle threads and isolated processes. A thread that is running a job ends with the process."""
        with self._starting:
            threads = list(self._threads)
        for _ in threads:
            self._inbox.put(None)
        self.children.close()

    def join(self, timeout: float) -> None:
        """Wait at most `timeout` seconds for the threads to end."""
        end = monotonic() + timeout
        for thread in self._threads:
            if thread is not primitives.current_thread():
                thread.join(max(0.0, end - monotonic()))

    def _spawn(self) -> bool:
        with self._starting:
            self._threads = [thread for thread in self._threads if thread.is_alive()]
            name = f"rota-runner-{len(self._threads) + 1}"
            thread = primitives.thread(name, self.context.copy().run, self._work)
            try:
                thread.start()
            except RuntimeError as error:
                log_shortage("thread", error)
                return False
            self._threads.append(thread)
            return True

    def _release(self, attempt: Attempt) -> None:
        """Release a job for which no thread could be started, and pass its slot on."""
        if self._slots.end(attempt, NO_THREAD):
            next_attempt = self._slots.next()
            if next_attempt is not None:
                self._start_attempts([next_attempt])

    def _work(self) -> None:
        mark_own_thread()
        while (work := self._inbox.get()) is not None:
            if not self._serve(work if isinstance(work, Attempt) else self._dispatch(work)):
                break
            self._idle.append(None)
        self.on_thread_end()

    def _dispatch(self, dispatch: Dispatch) -> Attempt | None:
        """Dispatch until there is a job for this thread and another thread has taken over."""
        while (attempt := dispatch()) is not None and not self.submit(dispatch):
            self._release(attempt)
        return attempt

    def _serve(self, attempt: Attempt | None) -> bool:
        """Run this attempt and those that inherit its slot. Return false if the slot was reassigned meanwhile."""
        slots = self._slots
        while attempt is not None:
            outcome = self._outcome(attempt) if self.delegate is None else self.delegate(partial(self._outcome, attempt))
            if not slots.end(attempt, outcome):
                return False
            attempt = slots.next()
            if attempt is not None and attempt.task.on_loop:
                self._start_attempts([attempt])
                return True
        return True

    def _outcome(self, attempt: Attempt) -> Outcome:
        """Record the attempt's start if necessary, run the attempt and return its outcome."""
        try:
            self._slots.check_lease(attempt)
            if attempt.task.batching or needs_record(attempt):
                if (refusal := self._slots.starts.record(attempt, self._slots.capacity - self._slots.free)) is not None:
                    return refusal
                self._slots.check_lease(attempt)
            if attempt.task.isolated and attempt.start_error is None:
                return self.children.perform(attempt, self._slots.start_timer)
            self._slots.start_timer(attempt)
            return perform(attempt, self.context)
        except Exception as error:  # noqa: BLE001  # an escaping error would leak the slot and the job
            return failed_to_run(attempt, error)
