"""Carries the control commands that only a worker can answer, and their replies, through the store."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping, Sequence
from typing import Any
from uuid import uuid4

from kombu.utils import json

from rota.celery.event_log import MONITOR
from rota.celery.values import values_at

POLL_INTERVAL = 0.5
"""Seconds between a worker's checks for a command."""
_TIMEOUT = 10.0
"""Seconds for which a sender waits, and for which a command or a reply is kept."""
_SHUTDOWN_KEPT = 3600.0


def ask(url: str, workers: Sequence[str], method: str, arguments: Mapping[str, Any]) -> dict[str, Any]:
    """Return the replies of the workers with these ids, if they arrive in time. A worker takes one command at a time."""
    values = values_at(url)
    ticket = uuid4().hex
    deadline = time.monotonic() + _TIMEOUT
    command = json.dumps([ticket, method, arguments]).encode()
    unsent = list(workers)
    replies = dict[str, Any]()
    while (waiting := [each for each in workers if each not in replies]) and time.monotonic() < deadline:
        unsent = [each for each in unsent if not values.add(f"command:{each}", command, _TIMEOUT)]
        time.sleep(POLL_INTERVAL / 10)
        for worker, reply in zip(waiting, values.get([f"reply:{ticket}:{each}" for each in waiting]), strict=True):
            if reply is not None:
                replies[worker] = json.loads(reply)
                values.delete(f"reply:{ticket}:{worker}")
    return replies


def request_shutdown(url: str, worker: str) -> None:
    values_at(url).set(f"shutdown:{worker}", b"yes", _SHUTDOWN_KEPT)


def serve(url: str, worker: str, answer: Callable[[str, dict[str, Any]], Any], shut_down: Callable[[], object]) -> bool:
    """Carry out what waits for this worker, and return whether a monitor listens."""
    values = values_at(url)
    shutdown, command, monitor = values.get([f"shutdown:{worker}", f"command:{worker}", MONITOR])
    if shutdown is not None:
        shut_down()
    if command is not None:
        values.delete(f"command:{worker}")
        ticket, method, arguments = json.loads(command)
        try:
            reply = json.dumps(answer(method, arguments))
        except Exception as error:  # noqa: BLE001  # an application's command may raise anything
            reply = json.dumps({"error": repr(error)})
        values.set(f"reply:{ticket}:{worker}", reply.encode(), _TIMEOUT)
    return monitor is not None
