"""Creates the worker's threads and everything that they block on.

Call these functions through the module. The simulation in `tests/simulation` replaces them, and the clocks, to run whole
workers in one thread on virtual time. A lock that is never held during a blocking call can be a plain `threading.Lock`.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Callable
from concurrent.futures import Future
from queue import SimpleQueue
from typing import Any
from uuid import uuid4

from rota._utils.wakeup import Wakeup


def thread(name: str, target: Callable[..., object], *args: object) -> threading.Thread:
    """Return a thread that has not started. It is a daemon, so that a hung job or store cannot keep the process alive."""
    return threading.Thread(target=target, args=args, name=name, daemon=True)


def current_thread() -> threading.Thread:
    return threading.current_thread()


def lock() -> threading.Lock:
    return threading.Lock()


def event() -> threading.Event:
    return threading.Event()


def condition() -> threading.Condition:
    return threading.Condition()


def queue() -> SimpleQueue[Any]:
    return SimpleQueue()


def future() -> Future[Any]:
    return Future()


def wakeup() -> Wakeup:
    return Wakeup()


def sleep(seconds: float) -> None:
    time.sleep(seconds)


def worker_id() -> str:
    # Unlike job ids, worker ids need not sort by time.
    return str(uuid4())
