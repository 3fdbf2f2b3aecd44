"""Runs SQLite's queries for the first queued jobs, and applies a request's `skip_paused` and `max_bytes` to them."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import msgspec

from rota.stores.base.dialect import Row
from rota.stores.sqlite.queries import Cursor

_SINGLE_QUEUE = {"claim": "claim_one_queue", "candidates": "candidates_one_queue"}
"""The queries that read the head of several queues, and their variants for one queue."""
_SKIPPING = {"claim_skipping": "claim_merged", "candidates_skipping": "candidates_merged"}
"""The queries that skip tasks, and those that read the jobs once their row ids are known."""
FIRST_QUEUED = frozenset({*_SINGLE_QUEUE, *_SKIPPING, "claim_merged", "candidates_merged"})
"""Each selects jobs with its first statement. A claim then updates the same jobs."""
_SELECT, _UPDATE = slice(1), slice(1, None)
MAX_INLINE = 65_536
"""Arguments of this many characters are faster to read directly than packed into JSON."""
_ID, _ARGS, _PRIORITY, _DUE = 0, 3, 7, 8


def first_queued(cursor: Cursor, query: str, given: Mapping[str, Any]) -> list[Row]:
    """Run one of `FIRST_QUEUED`.

    The select leaves out any arguments above an equal share of `max_bytes`, so only then can the jobs be too large together.
    """
    params = {**without_paused(cursor, given), "max_inline": min(MAX_INLINE, given["max_bytes"] // given["limit"])}
    if query in _SKIPPING:
        query, [[params["rowids"]]] = _SKIPPING[query], cursor.run("first_skipping", params)
    elif query not in _SINGLE_QUEUE:
        [[params["rowids"]]] = cursor.run("merge_queues", params)
    elif len(params["queues"]) == 1:
        query, [params["queue"]] = _SINGLE_QUEUE[query], params["queues"]
    found = cursor.run(query, params, _SELECT)
    if any(row[_ARGS] is None for row in found):
        found = _with_large_args(cursor, found, params["max_bytes"])
        params["limit"] = len(found)
        if "rowids" in params:
            params["rowids"] = msgspec.json.decode(params["rowids"])[: len(found)]
    if found:
        cursor.run(query, params, _UPDATE)
    return found


def without_paused(cursor: Cursor, params: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return a claim's parameters without the queues that are paused now, if it skips them."""
    if not params["skip_paused"] or not (pauses := cursor.run("paused", {"now": params["now"]})):
        return params
    paused = {row[0] for row in pauses}
    return {**params, "queues": [queue for queue in params["queues"] if queue not in paused]}


def _with_large_args(cursor: Cursor, found: list[Row], max_bytes: int) -> list[Row]:
    """Return the jobs in claim order with all their arguments, up to the job that reaches `max_bytes`."""
    kept: list[Row] = []
    for row in sorted(found, key=lambda row: (-row[_PRIORITY], row[_DUE], row[_ID])):
        args = cursor.run("large_args", {"ids": [row[_ID]]})[0][1] if row[_ARGS] is None else row[_ARGS]
        kept.append([*row[:_ARGS], args, *row[_ARGS + 1 :]])
        max_bytes -= len(args)
        if max_bytes <= 0:
            break
    return kept
