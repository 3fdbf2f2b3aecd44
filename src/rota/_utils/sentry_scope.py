"""Keeps what a task has told Sentry for the log of its failure. Does nothing unless the program has imported Sentry 2.12+."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import msgspec

from rota._utils.modules import imported_module

_DETAILS = ("user", "tags", "contexts", "extra", "breadcrumbs", "fingerprint", "level")


def create() -> bool:
    """Create the current context's scopes now, so that a copy of it shares them. Return false without Sentry."""
    if (sentry := _sentry()) is not None:
        sentry.get_isolation_scope()
        sentry.get_current_scope()
    return sentry is not None


def exported() -> bytes | None:
    """Return the details that the current scopes would add to an event, as JSON."""
    if (sentry := _sentry()) is None:
        return None
    try:
        event = sentry.get_current_scope().apply_to_event(sentry.get_isolation_scope().apply_to_event({}, {}), {})
        return msgspec.json.encode({name: event[name] for name in _DETAILS if event.get(name)}, enc_hook=repr)
    except Exception:  # noqa: BLE001  # the application's event processors may raise anything, or drop the event
        return None


@contextmanager
def imported(details: bytes) -> Iterator[None]:
    """Make a scope current that adds these details to its events."""
    if (sentry := _sentry()) is None:
        yield
        return

    def add(event: dict[str, Any], _hint: object) -> dict[str, Any]:
        for name, value in msgspec.json.decode(details).items():
            event[name] = {**event.get(name, {}), **value} if isinstance(value, dict) else value
        return event

    with sentry.isolation_scope() as scope:
        scope.add_event_processor(add)
        yield


def _sentry() -> Any:
    return imported_module("sentry_sdk", "get_isolation_scope", "get_current_scope", "isolation_scope")
