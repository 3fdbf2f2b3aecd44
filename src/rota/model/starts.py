"""Records of the starts of task functions, by which a store tells an interrupted job from one that was only claimed."""

from __future__ import annotations

from enum import Enum

from msgspec import Struct

INTERRUPTED_PREFIX = "interrupted: "
"""Begins the reason of a job that failed because it was interrupted and runs at most once."""


class Start(Struct, frozen=True, gc=False):
    """The start of a job's task function under one claim."""

    id: str
    claim: int
    at_most_once: bool = False
    marks_gather: bool = True
    """Whether `at_most_once` also keeps a manual retry of the gathering job from repeating this job."""


class StartResult(Enum):
    """A store's reply to a `Start`."""

    RECORDED = "recorded"
    """The task function may start."""
    LOST = "lost"
    """The worker no longer holds this claim."""
    REPEATED = "repeated"
    """The job runs at most once, and started under an earlier claim."""
