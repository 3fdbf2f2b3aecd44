"""Reads several apps' stores at once, so that one that is down or hung does not hold up the others."""

from __future__ import annotations

import threading
from collections.abc import Callable, Mapping
from typing import Any, Generic, Protocol, TypeVar
from weakref import WeakKeyDictionary

from rota._utils.clock import Micros, monotonic
from rota.errors import RotaError, StoreError, StoreUnavailable
from rota.stores.base import Store

T = TypeVar("T")


class WatchedApp(Protocol):
    @property
    def url(self) -> str: ...
    @property
    def store(self) -> Store: ...
    def now(self) -> Micros | None: ...
    def store_exists(self) -> bool: ...


_reads: WeakKeyDictionary[WatchedApp, dict[str, _Read[Any]]] = WeakKeyDictionary()
"""For each app and purpose, the read that has missed its deadline and has not returned yet."""


def read_each(
    apps: Mapping[str, WatchedApp], read: Callable[[str], T], *, purpose: str, timeout: float
) -> dict[str, T | RotaError]:
    """Call `read` with each name, in parallel, and return each result or error within `timeout` seconds.

    A store that does not exist is an error, because a mistyped URL would otherwise look like an idle store. A read that missed
    its deadline keeps running. Until it ends, later reads of that app with the same `purpose` fail at once, so that threads do
    not pile up on a hung store.
    """
    deadline = monotonic() + timeout
    threads = {}
    for name, app in apps.items():
        abandoned = _reads.get(app, {}).get(purpose)
        if abandoned is None or not abandoned.is_alive():
            threads[name] = _Read(app, name, read)
            threads[name].start()
    # Every store starts with a timeout as its result. A read that ends in time replaces it.
    results: dict[str, T | RotaError] = {
        name: StoreUnavailable(f"the store gave no reply within {timeout:g} s") for name in apps
    }
    for name, each in threads.items():
        each.join(max(0, deadline - monotonic()))
        if each.is_alive():
            each.abandon(purpose)
        else:
            results[name] = each.result()
    return results


def check_exists(app: WatchedApp) -> None:
    """Raise `StoreError` instead of creating a store that does not exist."""
    if not app.store_exists():
        raise StoreError("the store does not exist: check its URL, or create it with `rota migrate`")


class _Read(threading.Thread, Generic[T]):
    """One read. It is a daemon, so that a hung store does not keep the process from exiting."""

    _outcome: T | Exception

    def __init__(self, app: WatchedApp, name: str, read: Callable[[str], T]) -> None:
        super().__init__(name=f"rota-store-{name}", daemon=True)
        self._app, self._store_name, self._read = app, name, read
        self._purpose = ""  # set only by `abandon`, which registers this read in `_reads`

    def run(self) -> None:
        try:
            check_exists(self._app)
            self._outcome = self._read(self._store_name)
        except Exception as error:  # noqa: BLE001  # passed to the caller
            self._outcome = error
        if _reads.get(self._app, {}).get(self._purpose) is self:
            _reads[self._app].pop(self._purpose, None)

    def abandon(self, purpose: str) -> None:
        self._purpose = purpose
        _reads.setdefault(self._app, {})[purpose] = self

    def result(self) -> T | RotaError:
        if isinstance(self._outcome, Exception) and not isinstance(self._outcome, RotaError):
            raise self._outcome
        return self._outcome
