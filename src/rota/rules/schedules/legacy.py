"""The form in which 0.3.0 keeps a stored schedule's inherited options: their values, as JSON in the id of its job.

That release, and a custom store written for it, drops `StoredSchedule.inherited` but keeps the id. If a still earlier release
has edited an option, the two values differ, and the option counts as given.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

import msgspec
from msgspec.structs import replace

from rota.model import NewJob

_decode = msgspec.json.Decoder(dict[str, Any]).decode


def with_marks(job: NewJob, names: Iterable[str]) -> NewJob:
    """Return the job of a schedule with exactly these options marked as inherited."""
    values = {name: getattr(job, name) for name in sorted(names)}
    return replace(job, id=msgspec.json.encode(values).decode() if values else "")


def marked(job: NewJob, names: Iterable[str]) -> tuple[str, ...]:
    """Return those of these options that are marked as inherited."""
    try:
        values = _decode(job.id or "{}")
    except msgspec.MsgspecError:
        return ()
    return tuple(name for name in names if name in values and values[name] == getattr(job, name))
