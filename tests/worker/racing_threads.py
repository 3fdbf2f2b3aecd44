"""Races between a job's threads whose winner does not depend on when the system runs them."""

import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor, wait
from typing import Any

import pytest

from rota.execution.steps.order import Order


@pytest.fixture
def patient_handover(monkeypatch: pytest.MonkeyPatch) -> None:
    """Give a thread of `race` seconds to act on an outcome, not milliseconds. Its next step or its end cuts that short."""
    hand_to = Order.hand_to

    def patiently(order: Order, flow: object, *, replayed: bool) -> None:
        hand_to(order, flow, replayed=replayed)
        if isinstance(flow, threading.Thread) and flow.name.startswith("racer"):
            order._recipient.until += 10

    monkeypatch.setattr(Order, "hand_to", patiently)


def race(*calls: Callable[[], Any]) -> Any:
    """Run each call in a thread that ends with it. Wait for all of them, and return the first result."""
    results, futures = [], []
    for call in calls:
        pool = ThreadPoolExecutor(1, "racer")
        futures.append(pool.submit(lambda call=call: results.append(call())))
        pool.shutdown(wait=False)
    wait(futures)
    for future in futures:
        future.result()
    return results[0]
