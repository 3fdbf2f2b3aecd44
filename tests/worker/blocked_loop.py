"""Fixtures and helpers of `test_blocked_loop` and `test_blocked_loop_release`."""

from __future__ import annotations

import threading
from collections.abc import Iterator

import pytest

from rota.worker import Worker
from rota.worker.dispatch import timeouts
from rota.worker.runners import coroutines, loop_watchdog
from support.patience import PATIENCE


class Gate:
    """What blocks here, blocks until the test opens it, which it does at its end at the latest."""

    def __init__(self) -> None:
        self.open = threading.Event()
        self._arrived = threading.Semaphore(0)

    def block(self) -> None:
        self._arrived.release()
        self.open.wait(2 * PATIENCE)

    def compute(self) -> None:
        self._arrived.release()
        while not self.open.is_set():
            pass

    def reached(self) -> bool:
        """Wait for the next that blocks."""
        return self._arrived.acquire(timeout=PATIENCE)


@pytest.fixture
def gate() -> Iterator[Gate]:
    gate = Gate()
    yield gate
    gate.open.set()


@pytest.fixture(autouse=True)
def fast_loop_watchdog(monkeypatch: pytest.MonkeyPatch) -> None:
    """The loop counts as blocked after two looks in half a second: that it may take five only makes tests long."""
    monkeypatch.setattr(loop_watchdog, "BLOCKED_AFTER", 0.5)
    monkeypatch.setattr(loop_watchdog, "BLOCKED_AFTER_AT_SHUTDOWN", 0.5)
    monkeypatch.setattr(coroutines, "_CLOSE_TIMEOUT", 0.5)
    monkeypatch.setattr(timeouts, "_INTERRUPT_GRACE", 1.0)


def is_blocked(worker: Worker) -> bool:
    found = worker._coroutines
    return found is not None and found.watchdog.refusal is not None
