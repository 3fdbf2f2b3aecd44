"""Runs SQLite's queries for the first queued or held jobs, and applies a request's `skip_paused` and `max_bytes`."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple

import msgspec

from rota.rules.queues.pauses import is_queue_paused
from rota.stores.base.dialect import Row
from rota.stores.sqlite.queries import Cursor


class _Queries(NamedTuple):
    find: str
    """Returns row ids."""
    jobs: str
    """Reads the jobs with those row ids, and may claim them."""


FIRST_QUEUED = {
    "claim": _Queries(find="merge_queues", jobs="claim"),
    "plain_claim": _Queries(find="merge_queues", jobs="claim"),
    "claim_skipping": _Queries(find="first_skipping", jobs="claim"),
    "claim_items": _Queries(find="first_items", jobs="claim_items"),
    "candidates": _Queries(find="merge_queues", jobs="candidates"),
    "candidates_merged": _Queries(find="merge_queues", jobs="candidates"),
    "candidates_chosen": _Queries(find="chosen_rowids", jobs="candidates"),
    "candidates_skipping": _Queries(find="first_skipping", jobs="candidates"),
}
"""For each query that callers name, the two queries that implement it on SQLite."""
FIRST_HELD = {"release_held": "release_held_by_task", "first_held_jobs": "first_held_jobs_by_task"}
"""For each query, the variant that uses the index of held jobs by task."""
_READ_STATEMENT = slice(1)
"""Picks the first statement of a jobs query: the `select` that reads the jobs."""
_CLAIM_STATEMENTS = slice(1, None)
"""Picks the remaining statements: the `update` that claims the jobs. `candidates` has none."""
MAX_INLINE = 65_536
"""Arguments of this many characters or more are faster to read directly than packed into JSON."""
_ID, _ARGS, _PRIORITY, _DUE = 0, 3, 7, 8
"""Columns of a claimed job."""


def first_queued(cursor: Cursor, query: str, params: Mapping[str, Any]) -> list[Row]:
    """Run one of `FIRST_QUEUED`, and return its jobs.

    For `plain_claim`, the row of `plain_claim_status` follows the jobs. If that row leaves the jobs to `admit`, nothing is
    claimed and only that row is returned.

    Each job has an equal share of `max_bytes`, capped at `MAX_INLINE`. The jobs query returns null in place of arguments that
    reach this share. If no arguments are null, all the jobs therefore fit in `max_bytes`. Otherwise `_with_large_args` reads
    the missing arguments, and drops the jobs that come after `max_bytes` is reached.
    """
    query_params = {**without_paused(cursor, params)}
    query_params["max_inline"] = min(MAX_INLINE, params["max_bytes"] // (params["limit"] or 1))
    find_query, jobs_query = FIRST_QUEUED[query]
    if find_query == "merge_queues" and len(query_params["queues"]) == 1:
        find_query = "first_of_queue"
        query_params["queue"] = query_params["queues"][0]
    elif find_query == "first_skipping" and _ensure_index(cursor, "task_index_status", "create_task_index"):
        find_query = "first_by_task"
    [[rowids]] = cursor.run(find_query, query_params)
    query_params["rowids"] = rowids

    status: list[Row] = []
    if query == "plain_claim":
        status = cursor.run("plain_claim_status", query_params)
        for needs_admit, _next_opening_in in status:  # at most one row
            if needs_admit:
                return status

    found = cursor.run(jobs_query, query_params, _READ_STATEMENT)
    if any(row[_ARGS] is None for row in found):
        found = _with_large_args(cursor, found, query_params["max_bytes"])
        query_params["rowids"] = msgspec.json.decode(rowids)[: len(found)]
    if found:
        cursor.run(jobs_query, query_params, _CLAIM_STATEMENTS)
    return found + status


def first_held(cursor: Cursor, query: str, params: Mapping[str, Any]) -> list[Row]:
    """Run one of `FIRST_HELD`."""
    if params["skip"] != "[]" and _ensure_index(cursor, "held_index_status", "create_held_index"):
        query = FIRST_HELD[query]
    return cursor.run(query, params)


def without_paused(cursor: Cursor, params: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return a claim's parameters. If `skip_paused` is set, the queues that are paused now are removed."""
    if not params["skip_paused"]:
        return params
    pauses = cursor.run("paused", {"now": params["now"]})
    if not pauses:
        return params
    paused = {row[0] for row in pauses}
    return {**params, "queues": [queue for queue in params["queues"] if not is_queue_paused(queue, paused)]}


def _ensure_index(cursor: Cursor, status: str, create: str) -> bool:
    """Index the queued or held jobs by task if there are many, and return whether that index exists.

    `status` and `create` are the names of the index's queries.
    """
    [[exists, is_needed]] = cursor.run(status, {})
    if is_needed and not exists:
        cursor.run(create, {})
    return bool(exists or is_needed)


def _with_large_args(cursor: Cursor, found: list[Row], max_bytes: int) -> list[Row]:
    """Return the jobs in claim order with all their arguments, up to the job that reaches `max_bytes`."""
    kept: list[Row] = []
    for row in sorted(found, key=lambda row: (-row[_PRIORITY], row[_DUE], row[_ID])):
        args = row[_ARGS]
        if args is None:
            [[_, args]] = cursor.run("large_args", {"ids": [row[_ID]]})
        kept.append([*row[:_ARGS], args, *row[_ARGS + 1 :]])
        max_bytes -= len(args)
        if max_bytes <= 0:
            break
    return kept
