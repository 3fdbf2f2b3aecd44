"""Finds the jobs that wait for a signal."""

from __future__ import annotations

from rota.model.signal_waits import SignalWait
from rota.stores.base import Store


def longest(store: Store, signal: str | None, limit: int) -> list[SignalWait]:
    raise NotImplementedError
