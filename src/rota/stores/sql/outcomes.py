"""`End`: an attempt's outcome as the queries read it."""

from __future__ import annotations

from msgspec import Struct

from rota._utils.clock import Micros


class End(Struct, frozen=True, array_like=True, omit_defaults=True, gc=False):
    """Sent as a JSON array without its trailing defaults. In a query, `{end.FIELD}` is the index of a field."""

    claim: int
    took: Micros = 0
    result: str | None = None
    reason: str | None = None
    state: str | None = None
    """The final state of the job."""
    outcome: str | None = None
    """The outcome in the record of the attempt, to which the next three fields belong too."""
    error_type: str | None = None
    message: str | None = None
    trace: str | None = None
    only_halting: bool | None = None
    """Set if a failed job is kept only if it halts its sequence, which only the store knows."""
    wait: Micros | None = None
    """The delay of a job that is requeued. Without one, it keeps its due time."""
    excused: int | None = None
    looks: int | None = None
    parked: bool | None = None
    keeps_start: bool | None = None
    listens: bool | None = None
    own_wait: Micros | None = None
    """The part of `wait` that is not `Completion.slack`, if there is any."""
    cause: str | None = None
