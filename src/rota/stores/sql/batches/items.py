"""Inserts the items of batches, and starts a full batch before its wait is over.

A group consists of the items that may share a batch. An item is scheduled for its own time plus the wait of its group. To start
a full batch, one item is queued early as the leader. The worker that claims the leader collects the other items.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from msgspec.structs import replace

from rota._utils.clock import SECOND, Micros
from rota.model import NEVER, Inserted, NewJob
from rota.model.batches import Group, group_in, with_group
from rota.stores.base.dialect import Command, Params, Queries, QueryCall
from rota.stores.shared.chunks import has_options, is_linked
from rota.stores.sql import rows

_COMMIT_TIME = SECOND // 10
"""The time within which an insert is expected to commit.

On Postgres, a scheduled item wakes no worker if an earlier item of its group is due more than this time from now. The workers
find the new item when the earlier one is due. If the insert commits too late for that, the item may have to wait for a poll.
"""

_StartOrder = tuple[bool, Micros, Micros]
"""An item's sort key: `(is_linked, run_at, delay)`. The item that sorts first is the likeliest to be able to run."""


def insert_item_call(job: NewJob, now: Micros | None, *, callers: bool) -> QueryCall | None:
    """Return the one query that inserts an item, or `None` if the job is not an item or has other options.

    `callers` is true if the query runs in the caller's own transaction, which may commit at any time.
    """
    group = group_in(job.context)
    # `has_options` is true for every item because of its context, so the job is tested without the context.
    if group is None or has_options(replace(job, context=None)):
        return None
    return "insert_item", {
        **rows.job_params(job, now),
        **group_params(group, now),
        "needed_items": group.size - 1,  # the new item is not stored yet
        "span": NEVER if callers else _COMMIT_TIME,  # the time that this insert may take to commit
    }


def start_calls(contexts: Iterable[str | None], now: Micros | None, leader: str | None = None) -> list[QueryCall]:
    """Return the queries that start the full batches of the jobs with these contexts.

    Each query queues one item to lead its batch, and returns that item's id. The item is `leader`, or by default the oldest.
    """
    groups = dict.fromkeys(map(group_in, contexts))
    # A group without a wait has no batch to start early.
    return [("start_full_batch", {**group_params(group, now), "job_id": leader}) for group in groups if group and group.wait]


class NewItems:
    """The items of one insert, which may fill their batches."""

    def __init__(self, now: Micros | None) -> None:
        self._now = now
        self._groups: dict[Group, list[tuple[_StartOrder, str]]] = {}

    def note(self, job: NewJob) -> None:
        """Remember a job if it is an item."""
        if (group := group_in(job.context)) is not None and group.wait:
            start_order = (is_linked(job), job.run_at or 0, job.delay)
            self._groups.setdefault(group, []).append((start_order, job.id))

    def start_queries(self, results: Sequence[Inserted]) -> Queries[None]:
        """Start each full batch. Its leader is the added item that is likeliest to be able to run.

        Call this after the items' links have been stored.
        """
        if not self._groups:
            return
        added = {result.id for result in results if not result.existed}
        for group, items in self._groups.items():
            if candidates := [(start_order, id) for start_order, id in items if id in added]:
                _, leader = min(candidates)
                yield Command("start_full_batch", {**group_params(group, self._now), "job_id": leader})


def group_params(group: Group, now: Micros | None) -> Params:
    """Return the parameters of a query about a group's items.

    `needed_items` is how many stored items fill a batch. `name` stands for the group in a note for `promote`.
    """
    return {"group_id": group.id, "needed_items": group.size, "wait": group.wait, "name": with_group(None, group), "now": now}
