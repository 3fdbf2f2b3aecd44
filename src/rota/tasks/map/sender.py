"""Enqueues the jobs of a `map`: in bulk if its items come fast, and promptly if they come slowly."""

from __future__ import annotations

import math
import threading
from contextlib import nullcontext, suppress
from contextvars import copy_context
from typing import Any, Protocol

from msgspec.structs import replace

from rota._utils.clock import SECOND, Micros, monotonic
from rota.codec import Signature
from rota.errors import ConfigError, StoreUnavailable
from rota.model import NewJob, State
from rota.rules.options import Options
from rota.stores.transactions.scope import ConnectionScope
from rota.tasks.enqueuer import Enqueuer
from rota.tasks.hooks.surroundings import Caller
from rota.tasks.job import Job

_LINGER = 0.05
"""Seconds that a job is buffered while the caller reads the iterable."""


class MappedTask(Protocol):
    """The parts of a `Task` that its `map` reads."""

    name: str
    signature: Signature
    keep_result: bool

    @property
    def client(self) -> Enqueuer: ...
    @property
    def kept(self) -> frozenset[State]: ...
    @property
    def shortest_retention(self) -> Micros: ...


class Sender:
    """Buffers jobs and enqueues them. A background thread does that while the caller may be blocked in the iterable.

    The caller and the thread share `unsent` and `sent` without a lock, by taking turns:

    - `add` starts the thread. While it runs, the caller may only `add`, which puts a new position into `unsent`. The thread
      inserts a copy of `unsent`, and moves just the positions of that copy to `sent`. So no entry has two writers.
    - `flush` and `stop` join the thread. From then until the next `add`, the caller may read and change everything.
    """

    def __init__(self, task: MappedTask, options: Options, connection: object) -> None:
        self._task, self._client = task, task.client
        self._options, self._connection = options, connection
        self.unsent: dict[int, NewJob] = {}
        """The jobs whose insert has not returned, by the item's position. It may have been committed."""
        self.sent: dict[int, Job[Any]] = {}
        """The stored jobs, in order. The caller removes those that have finished."""
        self.caller: Caller = nullcontext
        """Restores the caller's surroundings around an insert, in whichever thread that runs."""
        self._give_up_at = math.inf
        """When an unconfirmed insert may no longer be repeated: its jobs may have run and been deleted, and would run again."""
        self._has_stored = False
        self._thread: threading.Thread | None = None
        self._stopping = threading.Event()
        self._check_no_transaction()

    def add(self, position: int, job: NewJob) -> None:
        """Buffer the job of the item at this position. Call `flush` or `stop` before you read `unsent` or `sent`."""
        if self._thread is None and not self._client.app.eager:
            self._check_no_transaction()
            self._start_thread()
        self.unsent[position] = job

    def flush(self) -> StoreUnavailable | None:
        """Enqueue the remaining jobs. Return the error of an outage that is worth waiting for."""
        self.stop()
        if not self.unsent:
            return None
        self._check_no_transaction()
        if monotonic() >= self._give_up_at:
            raise StoreUnavailable(f"{self._task.name}.map stopped: the store was unavailable for longer than it keeps jobs")
        try:
            self._send()
        except StoreUnavailable as error:
            if not self._has_stored:  # more likely a wrong URL than an outage
                raise
            return error
        return None

    def stop(self) -> None:
        """End the thread, and wait for its last insert."""
        if self._thread is not None:
            self._stopping.set()
            self._thread.join()
            self._thread = None

    def _start_thread(self) -> None:
        self._stopping.clear()
        thread = threading.Thread(target=copy_context().run, args=(self._send_periodically,), name="rota-map", daemon=True)
        with suppress(RuntimeError):  # without a thread, `flush` sends the jobs
            thread.start()
            self._thread = thread

    def _send_periodically(self) -> None:
        with suppress(Exception):  # `flush` repeats the insert, and reports its error
            while not self._stopping.wait(_LINGER):
                if self.unsent:
                    self._send()

    def _send(self) -> None:
        """Insert the jobs of `unsent`, and move them to `sent`. If this raises, they stay in `unsent`.

        A repeated insert has the same ids, so it adds no second job unless the first has been deleted.
        """
        jobs = self.unsent.copy()  # one atomic step, because the caller may be adding
        if self._give_up_at < math.inf:  # the last insert is unconfirmed
            jobs = {position: replace(job, resent=True) for position, job in jobs.items()}
        retention = self._task.shortest_retention / SECOND
        self._give_up_at = min(self._give_up_at, monotonic() + retention)
        with self.caller():
            stored = self._client.enqueue(list(jobs.values()), None, (self._task.name, self._options))
        self.sent.update(zip(jobs, stored, strict=True))
        for position in jobs:
            del self.unsent[position]
        self._has_stored = True
        self._give_up_at = math.inf

    def _check_no_transaction(self) -> None:
        client = self._client
        if (
            self._connection is not None
            or ConnectionScope.of(client) is not None
            or (not client.app.eager and client.defers_jobs())
        ):
            raise ConfigError(
                "no worker sees the jobs of an open transaction or together() block, so map would never end: use enqueue_many"
            )
