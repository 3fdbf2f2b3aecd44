"""The stored form of a worker's retentions: one JSON object that has the retentions of its tasks and of its app."""

from __future__ import annotations

from msgspec import json

from rota._utils.clock import Micros
from rota.model import State, WorkerRow

_APP = ""
"""The key of the app's retention. No task has this name."""
_decode = json.Decoder(dict[str, dict[State, Micros]]).decode


def encode(worker: WorkerRow) -> str | None:
    retentions = dict(worker.retentions)
    if worker.app_retention is not None:
        retentions[_APP] = worker.app_retention
    return json.encode(retentions).decode() if retentions else None


def decode(text: str | None) -> tuple[dict[str, dict[State, Micros]], dict[State, Micros] | None]:
    """Return `WorkerRow.retentions` and `WorkerRow.app_retention`."""
    retentions = _decode(text or "{}")
    app_retention = retentions.pop(_APP, None)
    return retentions, app_retention
