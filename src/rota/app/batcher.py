"""Batches concurrent enqueues from coroutines into one transaction, which a background thread runs.

Stores are blocking and fastest in batches, so one thread hand-over serves many jobs. With 32 concurrent callers an enqueue
costs 43 µs this way, against 245 µs through an async driver.
"""

from __future__ import annotations

import threading
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from contextvars import copy_context
from queue import SimpleQueue
from typing import TYPE_CHECKING, TypeVar

from rota._utils.fork import ForkGuard
from rota._utils.loops import running_loop
from rota._utils.threads import without_asyncio
from rota.errors import StoreUnavailable
from rota.model import Inserted, NewJob

if TYPE_CHECKING:
    from asyncio import AbstractEventLoop, Future
    from concurrent.futures import ThreadPoolExecutor

    _Waiter = tuple[NewJob, Future[Inserted]]

T = TypeVar("T")
_MAX_BATCH = 1_000
_THREADS = 4


class AsyncBatcher:
    """Runs blocking store operations for coroutines. Its threads start on first use and stop at `close`."""

    _thread: threading.Thread | None

    def __init__(self, insert: Callable[[Sequence[NewJob]], list[Inserted]]) -> None:
        self._insert = insert
        self._reset()
        self._fork = ForkGuard(self._reset)

    def insert(self, job: NewJob) -> Awaitable[Inserted]:
        """Insert the job, possibly in one transaction with other callers' jobs. Their errors do not fail this one."""
        self._fork.check()
        if (loop := running_loop()) is None:
            return self._insert_alone(job)
        future: Future[Inserted] = loop.create_future()
        with self._lock:  # so that `close` cannot stop the thread before the job is queued
            if self._thread is None:
                thread = threading.Thread(target=self._serve, args=(self._waiting,), name="rota-batcher", daemon=True)
                try:
                    thread.start()
                except RuntimeError:
                    return self._insert_alone(job)
                self._thread = thread  # set last: if the thread failed to start, the next caller tries again
            self._waiting.put((job, future))
        return future

    async def run(self, call: Callable[[], T]) -> T:
        """Run a blocking call in a small thread pool, in a copy of the caller's context. It must not wait for another call."""
        self._fork.check()
        if (loop := running_loop()) is None:
            return await without_asyncio(call)
        unclaimed = [call]  # a pool that failed to start a thread may still run the call later
        context = copy_context()

        def in_context() -> T:
            return context.run(unclaimed.pop())

        try:
            with self._lock:
                waiting = loop.run_in_executor(self._threads(), in_context)
        except RuntimeError:  # the interpreter is exiting, or the system is out of threads
            if not unclaimed:
                raise
        else:
            return await waiting
        return in_context()

    async def _insert_alone(self, job: NewJob) -> Inserted:
        return (await without_asyncio(lambda: self._insert([job])))[0]

    def close(self) -> None:
        """Insert the pending jobs and stop the threads. The batcher can be used again afterwards."""
        self._fork.check()
        with self._lock:
            thread, pool = self._thread, self._pool
            self._waiting.put(None)
            self._clear_threads()
        if thread is not None:
            thread.join()
        if pool is not None:
            pool.shutdown()

    def _reset(self) -> None:
        """Initialize the state. Also runs in a forked child, which has no threads and may have inherited a held lock."""
        self._lock = threading.Lock()
        self._clear_threads()

    def _clear_threads(self) -> None:
        self._waiting: SimpleQueue[_Waiter | None] = SimpleQueue()
        self._thread = None
        self._pool: ThreadPoolExecutor | None = None

    def _threads(self) -> ThreadPoolExecutor:
        from concurrent.futures import ThreadPoolExecutor

        if self._pool is None:
            self._pool = ThreadPoolExecutor(_THREADS, thread_name_prefix="rota-call")
        return self._pool

    def _serve(self, waiting: SimpleQueue[_Waiter | None]) -> None:
        while (first := waiting.get()) is not None:
            batch = [first, *(waiting.get() for _ in range(min(waiting.qsize(), _MAX_BATCH - 1)))]
            self._insert_batch(list(filter(None, batch)))
            if batch[-1] is None:  # the stop marker is always the last item
                return

    def _insert_batch(self, batch: list[_Waiter]) -> None:
        """Insert the jobs together. If that fails although the store is available, insert them one by one."""
        results: Sequence[Inserted | BaseException]
        try:
            results = self._insert([job for job, _ in batch])
        except BaseException as error:  # noqa: BLE001  # passed to the callers; the thread keeps running
            if len(batch) > 1 and not isinstance(error, StoreUnavailable):
                for waiter in batch:
                    self._insert_batch([waiter])
                return
            results = [error] * len(batch)
        for loop in {future.get_loop() for _, future in batch}:
            with suppress(RuntimeError):  # the loop is closed, so no caller is waiting
                loop.call_soon_threadsafe(_resolve_futures, loop, batch, results)


def _resolve_futures(loop: AbstractEventLoop, batch: list[_Waiter], results: Sequence[Inserted | BaseException]) -> None:
    """Resolve the futures that belong to this loop and were not cancelled."""
    for (_, future), result in zip(batch, results, strict=True):
        if future.get_loop() is not loop or future.done():
            continue
        if isinstance(result, Inserted):
            future.set_result(result)
        else:
            future.set_exception(result)
