"""Enqueues the jobs of a `map`: in bulk if its items come fast, and promptly if they come slowly."""

from __future__ import annotations

import math
import threading
from contextlib import nullcontext, suppress
from contextvars import copy_context
from typing import Any, Protocol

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
    """Between `add` and `flush`, a thread enqueues the jobs, because the caller may be blocked in the iterable."""

    def __init__(self, task: MappedTask, options: Options, connection: object) -> None:
        self._task, self._client = task, task.client
        self._options, self._connection = options, connection
        self.unsent: dict[int, NewJob] = {}
        """The jobs whose insert has not returned, by the item's position. It may have been committed."""
        self.sent: dict[int, Job[Any]] = {}
        """The stored jobs, in order. The caller removes those that have finished."""
        self.caller: Caller = nullcontext
        self._give_up_at = math.inf
        self._has_stored = False
        self._thread: threading.Thread | None = None
        self._stopping = threading.Event()
        self._check_no_transaction()

    def add(self, position: int, job: NewJob) -> None:
        if self._thread is None and not self._client.app.eager:
            self._check_no_transaction()
            self._stopping.clear()
            thread = threading.Thread(target=copy_context().run, args=(self._serve,), name="rota-map", daemon=True)
            with suppress(RuntimeError):  # without a thread, `flush` sends them
                thread.start()
                self._thread = thread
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
        """Wait for the thread's last insert."""
        if self._thread is not None:
            self._stopping.set()
            self._thread.join()
            self._thread = None

    def _serve(self) -> None:
        with suppress(Exception):  # `flush` repeats the insert, and reports its error
            while not self._stopping.wait(_LINGER):
                if self.unsent:
                    self._send()

    def _send(self) -> None:
        """A repeated insert has the same ids, so it adds no second job unless the first has been deleted."""
        jobs = self.unsent.copy()
        retention = self._task.shortest_retention / SECOND
        self._give_up_at = min(self._give_up_at, monotonic() + retention)
        with self.caller():
            stored = self._client.enqueue(list(jobs.values()), None, (self._task.name, self._options))
        self.sent.update(zip(jobs, stored, strict=True))
        for position in jobs:
            del self.unsent[position]
        self._has_stored, self._give_up_at = True, math.inf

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
