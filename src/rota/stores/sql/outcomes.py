"""`End`: an attempt's outcome as the queries read it."""

from __future__ import annotations

from msgspec import Struct

from rota._utils.clock import Micros


class End(Struct, frozen=True, array_like=True, omit_defaults=True, gc=False):
    """An outcome that is sent as a JSON array without its trailing defaults.

    In a query, `{end.FIELD}` is the index of a field in that array.
    """

    claim: int
    took: Micros = 0
    result: str | None = None
    reason: str | None = None
    state: str | None = None
    """The final state of the job."""
    outcome: str | None = None
    """The outcome in the attempt's record. `error_type`, `message` and `trace` go into that record too."""
    error_type: str | None = None
    message: str | None = None
    trace: str | None = None
    only_halting: bool | None = None
    """Set for a failed job that is not to be kept, unless it halts its sequence. Only the store knows whether it does."""
    wait: Micros | None = None
    """The delay of a job that is requeued. Without one, it keeps its due time."""
    excused: int | None = None
    """1 if this claim does not count as an attempt."""
    unknown_releases: int | None = None
    """How many times in a row the job has been released because its task was unknown."""
    parked: bool | None = None
    keeps_start: bool | None = None
    listens: bool | None = None
    own_wait: Micros | None = None
    """`wait` without `Completion.slack`. It is set only if the completion has a slack."""
    cause: str | None = None
