"""Reads several apps' stores at once, so that one that is down or hung does not hold up the others."""

from __future__ import annotations

import re
import threading
from collections.abc import Callable, Mapping
from typing import Any, Generic, TypeVar
from weakref import WeakKeyDictionary

from rota._utils.clock import monotonic
from rota._utils.redaction import redact
from rota.app.app import Rota
from rota.errors import ConfigError, RotaError, StoreError, StoreUnavailable

T = TypeVar("T")

STORE_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9_.-]{0,63}")
"""Needs no escaping in a URL's path or a metric's label."""
NAME_RULE = "up to 64 letters, digits, dots, hyphens and underscores, starting with a letter or digit"

_reads: WeakKeyDictionary[Rota, dict[str, _Read[Any]]] = WeakKeyDictionary()
"""For each app and purpose, the read that has missed its deadline and has not returned yet."""


def checked_stores(apps: Mapping[str, Rota]) -> dict[str, Rota]:
    """Return a copy of a mapping of names to apps. Raises `ConfigError` if it is empty or has anything else."""
    if not apps:
        raise ConfigError("no store is given: pass an app, or a dict of names and apps")
    for name, app in apps.items():
        if not isinstance(name, str) or not STORE_NAME.fullmatch(name):
            raise ConfigError(f"{redact(str(name))!r} cannot name a store: use a string of {NAME_RULE}")
        if not isinstance(app, Rota):
            raise ConfigError(f"the store {name!r} is of type {type(app).__name__}: pass a Rota app, such as Rota(url)")
    return dict(apps)


def read_each(apps: Mapping[str, Rota], read: Callable[[str], T], *, purpose: str, timeout: float) -> dict[str, T | RotaError]:
    """Call `read` with each name, in parallel, and return each result or error within `timeout` seconds.

    A store that does not exist is an error, because a mistyped URL would otherwise look like an idle store. While a read that
    missed its deadline goes on, later ones with its `purpose` fail at once, so a hung store collects no threads.
    """
    deadline = monotonic() + timeout
    reads = {}
    for name, app in apps.items():
        late = _reads.get(app, {}).get(purpose)
        if late is None or not late.is_alive():
            reads[name] = _Read(app, name, read)
            reads[name].start()
    results: dict[str, T | RotaError] = {
        name: StoreUnavailable(f"the store gave no reply within {timeout:g} s") for name in apps
    }
    for name, each in reads.items():
        each.join(max(0, deadline - monotonic()))
        if each.is_alive():
            each.abandon(purpose)
        else:
            results[name] = each.result()
    return results


def check_exists(app: Rota) -> None:
    """Raise `StoreError` instead of creating a store that does not exist."""
    if not app.there():
        raise StoreError("the store does not exist: check its URL, or create it with `rota migrate`")


class _Read(threading.Thread, Generic[T]):
    """One read. It is a daemon, so that a hung store does not keep the process from exiting."""

    _outcome: T | Exception

    def __init__(self, app: Rota, name: str, read: Callable[[str], T]) -> None:
        super().__init__(name=f"rota-store-{name}", daemon=True)
        self._app, self._store_name, self._read = app, name, read
        self._purpose = ""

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
