"""Stored values, moments and spans as documents have them: JSON, ISO 8601 in UTC, and seconds."""

from __future__ import annotations

import json
from typing import Any

from rota.clock import SECOND, Micros, at


def moment(micros: Micros | None) -> str | None:
    return None if micros is None else at(micros).isoformat()


def span(micros: Micros | None) -> float | None:
    return None if micros is None else micros / SECOND


def value(text: str | None) -> Any:
    """A stored payload; as its text where it is no JSON."""
    if text is None:
        return None
    try:
        return json.loads(text)
    except (ValueError, RecursionError):
        return text


def arguments(text: str) -> tuple[Any, Any]:
    """A job's arguments by position and by name."""
    payload = value(text)
    if not isinstance(payload, dict):
        return [payload], {}
    return payload.pop("*", []), payload
