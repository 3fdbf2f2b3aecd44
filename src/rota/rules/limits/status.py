"""The status of a limit partition for display: its size, its usage, and whether another job may start."""

from __future__ import annotations

import math

from msgspec import Struct
from msgspec.structs import replace

from rota._utils.clock import Micros
from rota._utils.dataclass_view import like_dataclass
from rota.model import NEVER, LimitRow
from rota.rules.limits import overridden
from rota.rules.limits.admission import Usage, next_start, opens_at, units_in_use
from rota.rules.limits.sizes import Rate, Size, own_burst


@like_dataclass
class LimitPause(Struct, frozen=True):
    """The pause of a limit or of one of its keys."""

    at: Micros
    """When the pause began."""
    until: Micros | None
    """When the pause ends by itself, if it does."""
    by: str
    """Who paused it, as free text; may be empty."""


@like_dataclass
class LimitStatus(Struct, frozen=True):
    """The size and usage of one limit partition. Sizes are strings in the declared notation, such as `2` and `10/m`."""

    name: str
    key: str
    """The partition key as JSON. Empty if the limit has no key function, or if no job is using the limit."""
    tasks: list[str]
    """This app's tasks that have the limit. Empty if the app does not have their code."""
    declared: str | None
    """The size declared in this app's code, if any."""
    set: str | None
    """The run-time override, if any."""
    size: str | None
    """The effective size: the key's, the override, or else the declared size. One of the wrong kind is ignored.

    Without the task's code it is `None`, unless a live worker or a recent start shows that the size is of the right kind.
    """
    running: int
    held: int
    full: bool
    """Whether no job may start now."""
    opens_at: Micros | None
    """When the next job may start, if the partition is full and needs neither a resume nor the end of a running job."""
    started_at: Micros | None
    """When the last job started, for a rate limit."""
    closed_until: Micros | None
    """The end of a cooldown that a job requested, unless a pause outlasts it."""
    burst: int | None = None
    """For a rate with a burst or costs, how many units it can save up."""
    left: int | None = None
    """How many of those units are available now. It is negative while a debt is paid off."""
    key_size: str | None = None
    """The size that was set for this key, if any."""
    pause: LimitPause | None = None
    """Its pause, or `None` if it is not paused."""
    set_burst: int | None = None
    """The own burst of the run-time override, if any."""
    key_burst: int | None = None
    """The own burst of the size that was set for this key, if any."""


def is_closed(status: LimitStatus) -> bool:
    """Return whether a partition is paused or cooling down."""
    return status.pause is not None or status.closed_until is not None


def limit_status(
    row: LimitRow,
    tasks: list[str],
    declared: Size | None,
    override: Size | None,
    now: Micros,
    cost: int | None = None,
    key_size: Size | None = None,
    kind: type[Size] | None = None,
) -> LimitStatus:
    """Combine a stored partition with the declared size and the override of its limit, and with the size of its key.

    `kind` is the kind of limit that the store shows, for one without a declared size.

    With a job's `cost`, `opens_at` is when the bucket has that cost. A dearer job may be behind that job, or cancelled.
    """
    if declared is None:
        size = next((each for each in (key_size, override) if type(each) is kind), None)
    else:
        size = overridden(overridden(declared, override), key_size)
    closed = row.closed_until if row.closed_until is not None and row.closed_until > now else None
    opening: Micros | None = closed or now
    usage = Usage(row.running, row.started_at, closed, row.used, row.wanted if row.held else None, unit_span=row.unit_span)
    if size is not None and (declared is not None or row.used is None):  # an override does not show the burst
        opening = opens_at(size, usage, now)
    bucket = size if isinstance(size, Rate) and size.is_bucket else None
    full = opening != now
    if bucket is not None and cost is not None:
        opening = next_start(bucket, replace(usage, wanted=None), now, cost)
    return LimitStatus(
        name=row.name,
        key=row.key,
        tasks=tasks,
        declared=None if declared is None else str(declared),
        set=None if override is None else str(override),
        size=None if size is None else str(size),
        running=row.running,
        held=row.held,
        full=full or opening != now,
        opens_at=None if opening == now or closed == NEVER else opening,
        started_at=row.started_at,
        closed_until=None if closed == row.paused_until else closed,
        burst=None if bucket is None else bucket.burst,
        left=None if bucket is None else bucket.burst - math.ceil(units_in_use(bucket, usage, now)),
        key_size=None if key_size is None else str(key_size),
        pause=pause_of(row, now),
        set_burst=own_burst(override),
        key_burst=own_burst(key_size),
    )


def burst_phrase(burst: int | None) -> str:
    """Return the words that follow the size of an override in a message."""
    return "" if burst is None else f" with a burst of {burst}"


def pause_of(row: LimitRow, now: Micros) -> LimitPause | None:
    if row.paused_at is None or row.paused_until is None or row.paused_until <= now:
        return None
    return LimitPause(row.paused_at, None if row.paused_until == NEVER else row.paused_until, row.paused_by or "")
