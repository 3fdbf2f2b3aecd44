"""Runs SQLite's queries for the first queued or held jobs, and applies a request's `skip_paused` and `max_bytes`."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import msgspec

from rota.rules.queues.pauses import is_queue_paused
from rota.stores.base.dialect import Row
from rota.stores.sqlite.queries import Cursor

FIRST_QUEUED = {
    "claim": ("merge_queues", "claim"),
    "plain_claim": ("merge_queues", "claim"),
    "claim_skipping": ("first_skipping", "claim"),
    "claim_items": ("first_items", "claim_items"),
    "candidates": ("merge_queues", "candidates"),
    "candidates_merged": ("merge_queues", "candidates"),
    "candidates_chosen": ("chosen_rowids", "candidates"),
    "candidates_skipping": ("first_skipping", "candidates"),
}
"""For each query that callers name, the two queries that implement it on SQLite.

The find query returns row ids. The jobs query reads the jobs with those row ids, and may claim them.
"""
FIRST_HELD = {"release_held": "release_held_by_task", "first_held_jobs": "first_held_jobs_by_task"}
"""For each query, the variant that uses the index of held jobs by task."""
_SELECT = slice(1)
"""The first statement of a jobs query, which reads the jobs."""
_UPDATE = slice(1, None)
"""The other statements, which claim the jobs."""
MAX_INLINE = 65_536
"""Arguments of this many characters or more are faster to read directly than packed into JSON."""
_ID, _ARGS, _PRIORITY, _DUE = 0, 3, 7, 8
"""Columns of a claimed job."""


def first_queued(cursor: Cursor, query: str, given: Mapping[str, Any]) -> list[Row]:
    """Run one of `FIRST_QUEUED` with the parameters `given`, and return its jobs.

    For `plain_claim`, the row of `plain_claim_status` follows the jobs. If that row leaves the jobs to `admit`, nothing is
    claimed and only that row is returned.

    Each job has an equal share of `max_bytes`, capped at `MAX_INLINE`. The jobs query returns null in place of arguments that
    reach this share. If no arguments are null, all the jobs therefore fit in `max_bytes`. Otherwise `_with_large_args` reads
    the missing arguments, and drops the jobs that come after `max_bytes` is reached.
    """
    params = {**without_paused(cursor, given)}
    params["max_inline"] = min(MAX_INLINE, given["max_bytes"] // (given["limit"] or 1))
    find_query, jobs_query = FIRST_QUEUED[query]
    if find_query == "merge_queues" and len(params["queues"]) == 1:
        find_query = "first_of_queue"
        params["queue"] = params["queues"][0]
    elif find_query == "first_skipping" and _ensure_index(cursor, "task_index_status", "create_task_index"):
        find_query = "first_by_task"
    [[rowids]] = cursor.run(find_query, params)
    params["rowids"] = rowids

    status: list[Row] = []
    if query == "plain_claim":
        status = cursor.run("plain_claim_status", params)
        needs_admit = status and status[0][0]
        if needs_admit:
            return status

    found = cursor.run(jobs_query, params, _SELECT)
    if any(row[_ARGS] is None for row in found):
        found = _with_large_args(cursor, found, params["max_bytes"])
        params["rowids"] = msgspec.json.decode(rowids)[: len(found)]
    if found:
        cursor.run(jobs_query, params, _UPDATE)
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
