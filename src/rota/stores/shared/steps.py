"""A step as an entry of a write group."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from rota.model import Link
from rota.model.workflows import Timing


class StepWrite(NamedTuple):
    """The arguments of `JournalStore.append_step` for a step without children, apart from the job's id."""

    worker: str
    claim: int
    known: Sequence[Link]
    name: str
    result: str | None
    timing: Timing
