"""Keeps the dead index entries of finished jobs out of a worker's queries while some client holds an old snapshot.

Postgres cannot remove dead entries meanwhile, so a query from the start of an index reads them all. To avoid that, a *survey*
records the index ranges in which jobs are waiting. The survey also records its own snapshot.

Every job carries the id of the transaction that gave the job its position in the index. So a waiting job is either within the
ranges, or has a transaction id that the survey's snapshot did not see. The queries of `ranges.sql` read only those two sets of
jobs. This works with a survey of any age, and needs no notification. The same method finds the held jobs of the partitions in
use, and the links between jobs that `promote` has yet to process.

A claim has to read past the jobs of a paused or unknown task, just as it reads past dead entries. Claims that skip tasks
therefore have a survey of their own, whose ranges leave those tasks out. Releases of held jobs that skip tasks also have
surveys of their own.

A user who may not read `pg_stat_activity` gets no survey, because it could not notice a crash that has made one wrong.
"""

from __future__ import annotations

import math
import threading
from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from itertools import groupby
from typing import NamedTuple, cast

import msgspec

from rota._utils.clock import Micros, monotonic
from rota.errors import StoreError
from rota.stores.base.dialect import Params, QueryCall, Row
from rota.stores.postgres.optional import is_refusal
from rota.stores.sql.queries import IN_RANGES
from rota.stores.sql.rows import MERGE_FROM, as_json

_CHECK_INTERVAL = 2.0
"""The minimum interval, in seconds, between checks for an old snapshot."""
_REFUSED_INTERVAL = 600.0
"""The same, after the server has refused a check. It logs each refusal."""
_CONNECTIONS_PER_CALL = 20
"""Spaces out the checks while no survey is needed: for every this many server connections, one more call of `update` must pass.

A check reads a row for each connection. Without this spacing, the cost of idle workers' checks would grow with the square of
the number of workers.
"""
_MAX_LINGER = 90.0
"""The longest time, in seconds, for which ranges are used after the old snapshot ends. Dead entries stay until a vacuum."""
_SURVEY_INTERVAL = (0.1, 1.0)
"""The minimum and maximum seconds between surveys. Within these bounds, the interval is ten times the duration of a survey."""
_FULL_SURVEY_INTERVAL = 60.0
"""The minimum seconds between surveys of the whole indexes. Those surveys find jobs written with triggers disabled."""
_FULL_SURVEY_SHARE = 0.002
"""The largest share of the time that surveys of the whole indexes may take."""
_MAX_RANGES = 2_000
"""With more ranges than this, sending them would cost about as much as it saves."""
_RANGES_PER_PRIORITY = 4
_MAX_PARTITIONS = 50
"""A survey covers the held jobs of this many partitions, those that were used most often."""
_MAX_HELD_RANGES = 100
"""A partition with this many ranges is treated as not surveyed."""

_CLAIMS = {
    "claim": "claim",
    "claim_merged": "claim",
    "claim_skipping": "claim",
    "candidates": "candidates",
    "candidates_merged": "candidates",
    "candidates_skipping": "candidates",
    "plain_claim": "plain_claim",
    "plain_claim_merged": "plain_claim",
}
"""The basic form of each claim query. Within ranges, the basic form can also skip tasks."""
_READING_HELD = frozenset({"hand_over", "release_held", "first_held_jobs", "update_partitions"})
_ADAPTED = frozenset(
    {*_CLAIMS, *_READING_HELD, "queues", "has_wakeup_to_pass", "next_due", "promote", "lock_expired"}
    | {"waiting_queues", "links_pending", "lock_pending_links"}
)
_SURVEYED = ("snapshot", "first_due", "first_expiry", "first_link")
"""The first columns of a survey, which become parameters of the same names."""


# The index entries of one queue and priority, from the entry (`due`, `id`) up to the due time `last_due`.
class Range(NamedTuple):
    queue: str
    priority: int
    due: Micros
    id: str
    last_due: Micros


_Partition = tuple[str, str]
_Held = Mapping[_Partition, Sequence[Range]]


class _Survey(NamedTuple):
    params: Params
    """The parameters that the queries of `ranges.sql` take from the survey, including the ranges of queued jobs."""
    queues: frozenset[str]
    """The queues that have a range."""
    held: _Held
    """The ranges of held jobs, by partition."""
    stale_at: float
    """The monotonic time at which the survey is due for renewal."""


class Ranges:
    """The latest survey of a store, if it needs one. Thread-safe. `read` runs a query on a connection of the pool.

    A store creates one instance, without `skip` or `skip_held`. That instance creates and updates nested instances for the
    queries that skip tasks. A nested instance always needs a survey, even without an old snapshot. There are two kinds:

    - An instance with `skip` serves the claims whose `skip` parameter has that value. It is kept in `_skipping`.
    - An instance with `skip_held` serves the releases of held jobs whose `skip` parameter has that value. It is kept in
      `_skipping_held`.
    """

    def __init__(self, read: Callable[[str, Params], list[Row]], skip: str | None = None, skip_held: str | None = None) -> None:
        self._read = read
        self._skip = skip
        self._skipping: Ranges | None = None
        """The nested instance for the latest claim, if that claim skipped tasks."""
        self._skip_held = skip_held
        self._skipping_held: dict[str, Ranges] = {}
        """The nested instances for the recent releases that skipped tasks, keyed by their `skip` parameter."""
        self._lock = threading.Lock()
        self._survey: _Survey | None = None
        self._check_at = 0.0
        self._full_survey_at = 0.0
        self._needed_until = 0.0
        """The monotonic time until which a survey is needed."""
        if skip is not None or skip_held is not None:
            self._needed_until = math.inf
        self._old_snapshot_since = math.inf
        """When a check first found the old snapshot, or infinity if the last check found none."""
        self._calls_until_check = 0
        # The next transaction id as of the last check. A snapshot from before this id counts as old at the next check.
        self._mark: str | None = None
        # Identifies the server as of the last check. The value changes after a restart, a failover or a crash.
        self._server: str | None = None
        self._is_refused = False
        """Whether the last check could not read `pg_stat_activity`."""
        self._uses: dict[_Partition, float] = {}
        """How often each partition was used lately. Threads may lose each other's counts."""

    def update_for(self, calls: Sequence[QueryCall]) -> None:
        """Call `update` if `adapt` may change one of these calls."""
        if not _ADAPTED.isdisjoint(query for query, _ in calls):
            self.update()

    def update(self) -> None:
        """Check for an old snapshot and renew the survey, if it is time to. The caller must hold no connection of the pool."""
        if (skipping := self._skipping) is not None:
            skipping.update()
        for skip, ranges in self._skipping_held.copy().items():
            ranges.update()
            if not ranges._uses:  # no recent release has used this instance
                self._skipping_held.pop(skip, None)
        # If the lock is taken, another thread is already updating the survey.
        if not self._lock.acquire(blocking=False):
            return
        try:
            now = monotonic()
            self._calls_until_check -= 1
            ignores_call_count = self._old_snapshot_since < math.inf or now < self._needed_until
            if now >= self._check_at and (ignores_call_count or self._calls_until_check <= 0):
                self._check(now)
            if self._is_refused or now >= self._needed_until:
                self._drop()
            elif now >= self._full_survey_at:
                # A full survey reads the whole indexes. One range more than the maximum shows that there are too many.
                self._renew("survey", {"limit": _MAX_RANGES + 1}, {})  # no held ranges are carried over
                self._full_survey_at = now + max(_FULL_SURVEY_INTERVAL, (monotonic() - now) / _FULL_SURVEY_SHARE)
            elif self._survey is not None and now >= self._survey.stale_at:
                # A renewal reads only the known ranges and the jobs that have changed since.
                self._renew("survey" + IN_RANGES, self._survey.params, self._survey.held)
        finally:
            self._lock.release()

    def check_soon(self) -> None:
        """Make the next `update` check whether the server is still the same."""
        self._check_at = 0
        self._calls_until_check = 0
        self._skipping = None
        self._skipping_held = {}

    def adapt(self, calls: Sequence[QueryCall]) -> Sequence[QueryCall]:
        """Replace the queries that look for waiting jobs with their equivalents within the ranges, if there are any."""
        if self._is_refused:
            return calls
        return [self._adapt(*call) if call[0] in _ADAPTED else call for call in calls]

    def _survey_for_claim(self, skip: str | None) -> _Survey | None:
        if skip is None:
            self._skipping = None
            return self._survey
        skipping = self._skipping
        if skipping is None or skipping._skip != skip:
            skipping = Ranges(self._read, skip)
            self._skipping = skipping
        return skipping._survey or self._survey

    def _survey_for_release(self, skip: str, partitions: Sequence[_Partition]) -> _Survey | None:
        ranges = self._skipping_held.get(skip) or Ranges(self._read, skip_held=skip)
        ranges._count_uses(partitions)
        self._skipping_held[skip] = ranges
        return ranges._survey or self._survey

    def _count_uses(self, partitions: Sequence[_Partition]) -> None:
        for partition in partitions:
            self._uses[partition] = self._uses.get(partition, 0) + 1

    def _adapt(self, query: str, params: Params) -> QueryCall:
        survey = self._survey
        if query in _CLAIMS:
            survey = self._survey_for_claim(cast("str | None", params.get("skip")))
        elif query in _READING_HELD:
            skip = cast("str", params.get("skip", "[]"))
            if skip != "[]":
                survey = self._survey_for_release(skip, _partitions(params))
        if survey is None:
            return query, params
        if query in _CLAIMS:
            # Within ranges, only the queues that have jobs add to a claim's cost. A merged claim stays merged if there are
            # enough such queues. Every other claim takes its basic form.
            busy_queues = survey.queues.intersection(cast("Sequence[str]", params["queues"]))
            stays_merged = len(busy_queues) >= MERGE_FROM and query.endswith("_merged")
            if not stays_merged:
                query = _CLAIMS[query]
        elif query in _READING_HELD:
            partitions = _partitions(params)
            if survey is self._survey:  # uses of a nested instance's survey are counted by `_survey_for_release`
                self._count_uses(partitions)
            params = {**params, "held_ranges": _held_json(survey.held, partitions)}
        return query + IN_RANGES, {"skip": None, **params, **survey.params}

    def _check(self, now: float) -> None:
        """Ask the server whether a client holds an old snapshot, and if so, extend the time for which a survey is needed."""
        try:
            [(has_old_snapshot, self._mark, server, connections)] = self._read("horizon", {"mark": self._mark})
        except StoreError as error:
            if not is_refusal(error):
                raise
            self._is_refused = True
            self._check_at = now + _REFUSED_INTERVAL
            self._skipping = None
            self._skipping_held = {}
            return
        self._is_refused = False
        if server != self._server:  # a crash undoes the latest claims, and their transaction ids are used again
            self._server = server
            self._drop()
        self._check_at = now + _CHECK_INTERVAL
        self._calls_until_check = connections // _CONNECTIONS_PER_CALL
        if has_old_snapshot:
            self._old_snapshot_since = min(self._old_snapshot_since, now)
            # The survey outlasts the snapshot by as long as the snapshot has been held, up to `_MAX_LINGER`.
            linger = min(now - self._old_snapshot_since, _MAX_LINGER)
            self._needed_until = max(self._needed_until, self._check_at + linger)
        else:
            self._old_snapshot_since = math.inf

    def _drop(self) -> None:
        self._survey = None
        self._full_survey_at = 0.0

    def _renew(self, query: str, params: Params, known: _Held) -> None:
        """Run a survey query and keep its result. `known` has the ranges of held jobs from the previous survey."""
        began = monotonic()
        partitions = self._busiest_partitions()
        new = [partition for partition in partitions if partition not in known]
        params = {**params, "held_ranges": _held_json(known, partitions), "partitions": as_json(new), "many": _MAX_HELD_RANGES}
        [(*surveyed, ranges_json, held_json)] = self._read(query, {**params, "skip": self._skip, "skip_held": self._skip_held})
        ranges = coalesce(msgspec.json.decode(ranges_json, type=list[Range]))
        if len(ranges) > _MAX_RANGES:
            self._survey = None
            return
        now = monotonic()
        least, most = _SURVEY_INTERVAL
        interval = min(max(least, 10 * (now - began)), most)
        self._survey = _Survey(
            params=dict(zip(_SURVEYED, surveyed, strict=True), ranges=as_json(ranges), server=self._server),
            queues=frozenset(each.queue for each in ranges),
            held=_parse_held(held_json, partitions),
            stale_at=now + interval,
        )

    def _busiest_partitions(self) -> list[_Partition]:
        """Return the partitions to survey. Their use counts decay, so that an unused partition is soon forgotten."""
        busiest = Counter(self._uses.copy()).most_common(_MAX_PARTITIONS)
        self._uses = {partition: uses * 0.9 for partition, uses in busiest if uses > 0.01}
        return [partition for partition, _ in busiest]


def coalesce(ranges: Sequence[Range]) -> list[Range]:
    """Merge neighbouring ranges until each priority of a queue has at most `_RANGES_PER_PRIORITY` ranges.

    The given ranges must not overlap. The widest gaps between them are kept.
    """
    joined: list[Range] = []
    for _, group in groupby(sorted(ranges), lambda each: (each.queue, each.priority)):
        band = list(group)  # the ranges of one queue and priority, by due time
        # The differences are negative, so the widest gap sorts first.
        gaps = sorted((band[at - 1].last_due - band[at].due, at) for at in range(1, len(band)))
        cuts = sorted(at for _, at in gaps[: _RANGES_PER_PRIORITY - 1])
        for start, end in zip([0, *cuts], [*cuts, len(band)], strict=True):
            joined.append(band[start]._replace(last_due=band[end - 1].last_due))
    return joined


def _partitions(params: Params) -> list[_Partition]:
    return [(name, key) for name, key, *_ in msgspec.json.decode(cast("str", params["partitions"]))]


def _parse_held(found: str, partitions: Iterable[_Partition]) -> _Held:
    """Return the ranges of each surveyed partition.

    A partition with `_MAX_HELD_RANGES` ranges is omitted, because the survey may have stopped before its last range.
    """
    held: dict[_Partition, list[Range]] = {partition: [] for partition in partitions}
    for name, key, each in msgspec.json.decode(found, type=list[tuple[str, str, Range]]):
        held[name, key].append(each)
    return {partition: coalesce(ranges) for partition, ranges in held.items() if len(ranges) < _MAX_HELD_RANGES}


def _held_json(held: _Held, partitions: Iterable[_Partition]) -> str:
    """Encode the ranges by limit and key, for each of `partitions` that was surveyed."""
    by_limit: dict[str, dict[str, Sequence[Range]]] = {}
    for name, key in partitions:
        if (name, key) in held:
            by_limit.setdefault(name, {})[key] = held[name, key]
    return as_json(by_limit)
