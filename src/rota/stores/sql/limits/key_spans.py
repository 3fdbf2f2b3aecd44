"""Finds the fairness keys that have jobs to claim, in a band that has many jobs of skipped tasks.

A band is the waiting jobs of one queue and priority. A skipped task is a task whose jobs this worker leaves unclaimed, such as
a paused or unknown task. The keys of a band take turns in rounds. In a round, each key supplies one job.

No index has both the key and the task, so every round would read the skipped jobs. Instead, a worker reads the whole band now
and then. For each key it remembers a span: the range in which the key's jobs lie, not counting skipped jobs. A span begins at a
position, which is a due time and an id. It ends at a due time.

Between these full reads, the worker reads only the jobs that were added at the end of the band. A job that arrives with an
earlier due time gets its turn after the next full read, or as one of the oldest jobs.
"""

from __future__ import annotations

from rota._utils.clock import Micros, monotonic
from rota.model.workers import KeySpan, KeySpans, Rotation
from rota.stores.base.dialect import Params
from rota.stores.sql.database import Send
from rota.stores.sql.feature import MIN_ID
from rota.stores.sql.rows import as_json

RESCAN_INTERVAL = 1.0
"""The minimum time, in seconds, between full reads of a band. These reads find the jobs that were committed late."""
RESCAN_SHARE = 0.05
"""The largest fraction of a worker's time that full reads may take."""
_MAX_SKIPPED = 200
"""Spans are not used for a band that has at most this many skipped jobs. The turns simply step over those jobs."""
_MAX_KEYS = 1_000
"""Spans are not used for a band with at least this many keys.

A round in such a band supplies many jobs, so reading the skipped jobs costs little per job.
"""
_START = (-(2**63), MIN_ID)
"""A position before every job."""


def survey(suffix: str, params: Params, send: Send) -> KeySpans:
    """Read a whole band, and return its spans. `suffix` and `params` are those of the band's query `next_in_turn`."""
    began = monotonic()
    spans = KeySpans(_START)
    skipped = extend(spans, suffix, params, send)
    if skipped <= _MAX_SKIPPED:
        spans.is_useful = False
    spans.expires_at = began + max(RESCAN_INTERVAL, (monotonic() - began) / RESCAN_SHARE)
    return spans


def extend(spans: KeySpans, suffix: str, params: Params, send: Send) -> int:
    """Widen the spans to include the jobs after `spans.end`, and return how many of those jobs belong to skipped tasks."""
    since, since_id = spans.end
    params = {**params, "since": since, "since_id": since_id, "limit": _MAX_KEYS + 1}
    # The end is read first, so that a job that arrives between the two queries is not missed.
    [(due, id)], rows = send([("last_in_band" + suffix, params), ("key_spans" + suffix, params)])
    spans.end = (due, id)
    skipped = 0
    for key, job_count, first_due, last_due in rows:
        # The row without a key counts the skipped jobs.
        if key is None:
            skipped = job_count
        else:
            # The row has no id, so the range begins at the lowest id, but not before the position at which the query began.
            first = max((first_due, MIN_ID), (since, since_id))
            widen(spans, key, first, last_due)
    if len(spans.by_key) >= _MAX_KEYS:
        spans.is_useful = False
    return skipped


def widen(spans: KeySpans, key: str, first: tuple[Micros, str], last_due: Micros) -> None:
    """Make the span of a key include these positions."""
    known = spans.by_key.get(key, KeySpan(first, last_due))
    spans.by_key[key] = KeySpan(min(known.first, first), max(known.last_due, last_due))


def forget_expired(rotation: Rotation) -> None:
    """Delete the spans that are due for another full read."""
    now = monotonic()
    for band, by_skip in list(rotation.key_spans.items()):
        if current := {skip: spans for skip, spans in by_skip.items() if spans.expires_at > now}:
            rotation.key_spans[band] = current
        else:
            del rotation.key_spans[band]


def next_keys(spans: KeySpans, after: str, wanted: int, suffix: str, params: Params, send: Send) -> str:
    """Return, as JSON, the spans of the first `wanted` keys after `after` that still have jobs.

    Each span that is checked then begins at its key's first remaining job. A key that has no job left is forgotten.
    """
    keys = sorted(spans.by_key, key=lambda key: (key <= after, key))  # wraps around after the last key
    found: list[str] = []
    keys_per_query = wanted
    while keys and len(found) < wanted:
        asked, keys = keys[:keys_per_query], keys[keys_per_query:]
        [rows] = send([("first_in_spans" + suffix, {**params, "entries": _spans_json(spans, asked)})])
        for key, due, id in rows:
            if id is None:
                del spans.by_key[key]
            else:
                spans.by_key[key] = KeySpan((due, id), spans.by_key[key].last_due)
        found += [key for key in asked if key in spans.by_key]
        # If some keys had no jobs left, the next query checks twice as many.
        keys_per_query *= 2
    return _spans_json(spans, found[:wanted])


def _spans_json(spans: KeySpans, keys: list[str]) -> str:
    return as_json([(key, *spans.by_key[key].first, spans.by_key[key].last_due) for key in keys])
