"""Makes other work wait for a connection that a resource keeps and interrupted work still has.

Rota cannot know whether the resource would replace a dropped connection. So the connection is dropped only if the interrupted
work hangs and other work has asked for the connection.
"""

from __future__ import annotations

import time
from collections.abc import Iterator
from typing import Protocol, runtime_checkable

from rota._utils.clock import monotonic
from rota._utils.loops import running_loop
from rota.tasks.current_job import attempt_of, running_job
from rota.tasks.resources.kept import BusyConnection, busy_connections, kept_by

POLL_INTERVAL = 0.01
_MAX_WAIT = 15.0
"""Seconds after which a wait ends in any case. By then the connection has normally been dropped."""


@runtime_checkable
class _Timed(Protocol):
    def postpone_deadline(self, seconds: float) -> None: ...


def waiting(busy: BusyConnection, attempt: object) -> Iterator[None]:
    """Yield while `attempt` must wait, and the caller sleeps each time. The wait does not count toward the job's timeout."""
    busy.is_requested = True
    last = monotonic()
    give_up_at = last + _MAX_WAIT
    while busy in busy_connections and last < give_up_at:
        yield
        now = monotonic()
        if isinstance(attempt, _Timed):
            attempt.postpone_deadline(now - last)
        last = now


def wait_for_resource(value: object) -> None:
    """Wait for the busy connections that this value of a resource keeps. On an event loop, only ask for them."""
    job = running_job()
    if job is None:
        return
    attempt: object = attempt_of(job)
    kept = kept_by(value)
    for busy in list(busy_connections):
        if busy.attempt is attempt or not any(each is busy.connection for each in kept):
            continue
        busy.is_requested = True
        if running_loop() is None:
            for _ in waiting(busy, attempt):
                time.sleep(POLL_INTERVAL)
