"""Helpers for tests that use a `WorkerChannel` as a worker does."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing, contextmanager

import pytest

from rota._utils.clock import monotonic
from rota._utils.wakeup import Wakeup
from rota.model import FinishResult
from rota.stores.base import Store, WorkerChannel

SOON = 10.0
"""Timeout in seconds for something that must happen."""


@contextmanager
def open_channel(store: Store) -> Iterator[WorkerChannel]:
    channel = store.open_channel()
    try:
        yield channel
    finally:
        channel.close()


def notified(channel: WorkerChannel, within: float) -> bool:
    """Wait up to `within` seconds and return whether the store signalled new work."""
    with closing(Wakeup()) as wakeup:
        return channel.wait(within, wakeup)


def drain_notifications(channel: WorkerChannel) -> None:
    """Consume the notifications sent before the test's own action."""
    end = monotonic() + SOON
    while notified(channel, 0.02):
        if monotonic() > end:
            pytest.fail("the channel keeps signalling new work although nothing is happening")


def next_result(channel: WorkerChannel) -> FinishResult:
    """Wait for the reply to the oldest pending request."""
    end = monotonic() + SOON
    while (result := channel.answered()) is None:
        assert monotonic() < end, "the store did not reply"
        notified(channel, 0.1)
    return result
