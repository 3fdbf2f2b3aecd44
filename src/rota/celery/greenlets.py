"""What a worker needs once gevent has turned its threads into greenlets: a lease of its own, and a way to stop a task."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from importlib import import_module

from rota import RotaError
from rota._utils.clock import SECOND, monotonic
from rota._utils.modules import imported_module
from rota.execution.attempt import Attempt, Ended
from rota.stores.base import Store
from rota.worker import Worker

_CHECK_INTERVAL = 1.0
"""Seconds between checks whether the heartbeat is late."""


def are_threads() -> bool:
    """Return whether gevent has patched this process's threads."""
    monkey = imported_module("gevent.monkey", "is_module_patched")
    return monkey is not None and monkey.is_module_patched("threading")


@contextmanager
def stoppable(attempt: Attempt) -> Iterator[None]:
    """Raise `Ended` in the block, when it next yields, if the attempt is interrupted."""
    gevent = import_module("gevent")
    greenlet = gevent.getcurrent()
    loop = gevent.get_hub().loop
    inside = True

    def throw() -> None:
        if inside:
            greenlet.throw(Ended(f"the worker has stopped this task: {attempt.stop}"))

    attempt.on_interrupt(lambda: loop.run_callback(throw))
    try:
        yield
    finally:
        inside = False
        attempt.on_interrupt(None)


@contextmanager
def keeping_lease(worker: Worker) -> Iterator[None]:
    """Renew the worker's lease from a native thread while a task that does not yield blocks the heartbeat."""
    original = import_module("gevent.monkey").get_original
    running = original("_thread", "allocate_lock")()
    with worker.app._core.lazy_store.borrow() as shared:
        store = shared.clone()
    store.close()  # drop the idle connections that it took over: under gevent, each works only in its own thread

    def serve() -> None:
        with closing(store):
            while not running.acquire(timeout=_CHECK_INTERVAL):
                if _is_late(worker):
                    with suppress(RotaError):  # the heartbeat reports it later: a greenlet may hold the log's lock now
                        _renew(worker, store)

    with running:
        original("_thread", "start_new_thread")(serve, ())
        yield


def _is_late(worker: Worker) -> bool:
    """Return whether a heartbeat is overdue. A lease that has expired is left to the heartbeat, which learns what was lost."""
    registration = worker._registration
    overdue = monotonic() - registration.renewed_at > registration.row.lease / SECOND / 3 + _CHECK_INTERVAL
    return worker._store is not None and overdue and not registration.lease_expired


def _renew(worker: Worker, store: Store) -> None:
    registration = worker._registration
    before = monotonic()
    id = registration.id
    if store.heartbeat(id, [], worker.app.now()).alive and registration.owns(id):
        registration.renewed_at = before
