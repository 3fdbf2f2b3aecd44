"""What a rehearsal finds out about an unfinished job."""

from __future__ import annotations

from enum import StrEnum
from typing import NamedTuple

from msgspec import Struct

from rota._utils.dataclass_view import like_dataclass


class Verdict(StrEnum):
    """What the rehearsed code would make of a job."""

    OK = "ok"
    """Its arguments, saved steps, signals and messages fit."""
    WARNS = "warns"
    """It would go on with a warning."""
    FAILS = "fails"
    STRANDED = "stranded"
    """It has a higher version than the task, so it would wait for another worker."""
    UNJUDGED = "unjudged"
    """The rehearsal could not find out."""


class Finding(NamedTuple):
    verdict: Verdict
    reason: str | None = None


@like_dataclass
class RehearsedJob(Struct, frozen=True):
    """An unfinished job, and what the rehearsed code would make of it.

    Its verdict is one of these:

    - `ok`: the job's arguments and saved steps fit.
    - `warns`: the job would go on with a warning, because its task is not strict. Or the rehearsal refused a write after the
      last saved step.
    - `fails`: the job would fail, or the code lacks its task.
    - `stranded`: the job has a higher version than the task, and would wait for another worker.
    - `unjudged`: the rehearsal could not find out.
    """

    id: str
    task: str
    version: int | None
    """The version that it began with, or `None` if it has not begun."""
    verdict: Verdict
    """`ok`, `warns`, `fails`, `stranded` or `unjudged`."""
    reason: str | None = None
    """Why, unless the verdict is `ok`."""
