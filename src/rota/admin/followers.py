"""Retries jobs together with their followers: the dependent jobs that were cancelled because of them."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from time import monotonic

from rota._utils.clock import Micros
from rota._utils.ids import is_id
from rota.admin.jobs import BATCH_SIZE, change
from rota.admin.waits import workflows_of
from rota.model import FINAL, Changed, State, Transition
from rota.rules.dependencies import cancelled_by
from rota.rules.waits import levels
from rota.stores.base import Store, WorkflowStore

_SETTLE_SECONDS = 10.0


def retry_with_followers(
    store: Store, ids: Sequence[str], now: Micros | None, only: Collection[State] = ()
) -> tuple[list[Changed], list[Changed]]:
    """Retry these jobs and their cancelled followers. Return a result for each id, and one for each follower.

    Parents come first, because a job that is retried while a parent is still cancelled is cancelled again. If `only` is given,
    those of `ids` that are in other states are left unchanged, and so are their followers.
    """
    _settle(store, now)
    edges, causes = cancelled_followers(store, ids)
    results: dict[str, Changed] = {}
    for level in levels(edges):
        given = [id for id in level if id not in causes]
        revived = [id for id in level if id in causes and _is_alive(results.get(causes[id]))]
        for group, states in ((given, only), (revived, (State.CANCELLED,))):
            for batch in _batches(group):
                results |= {each.id: each for each in change(store, Transition.RETRY, batch, FINAL, now, states)}
    return [results[id] for id in ids], [each for id, each in results.items() if id in causes]


def cancelled_followers(store: Store, ids: Sequence[str]) -> tuple[dict[str, list[str]], dict[str, str]]:
    """Find the jobs that were cancelled because of these, through all levels.

    Returns the cancelled followers of each job, given or found, and the parent that cancelled each one that was found.
    """
    edges: dict[str, list[str]] = {id: [] for id in ids}
    causes: dict[str, str] = {}
    if (flows := workflows_of(store)) is None:
        return edges, causes
    blamed: dict[str, str | None] = {}
    pending = [id for id in edges if is_id(id)]
    while pending:
        parent = pending.pop()
        for page in _follower_pages(flows, parent):
            if unread := [id for id in page if id not in blamed]:
                blamed |= dict.fromkeys(unread) | {row.id: cancelled_by(row) for row in store.get(unread)}
            edges[parent] += [id for id in page if blamed[id] is not None or id in edges]
            for id in page:
                if blamed[id] == parent and id not in edges:
                    edges[id], causes[id] = [], parent
                    pending.append(id)
    return edges, causes


def _settle(store: Store, now: Micros | None) -> None:
    """Finish the cancellations that no worker has passed on yet. They would otherwise arrive after the retry."""
    deadline = monotonic() + _SETTLE_SECONDS
    while workflows_of(store) is not None and monotonic() < deadline:
        promoted = store.promote(BATCH_SIZE, now)
        if not promoted.settled or promoted.next_in != 0:
            return


def _is_alive(parent: Changed | None) -> bool:
    return parent is not None and parent.after not in (None, State.FAILED, State.CANCELLED)


def _follower_pages(flows: WorkflowStore, parent: str) -> Iterator[list[str]]:
    page = flows.followers(parent, BATCH_SIZE)
    while page:
        yield page
        page = flows.followers(parent, BATCH_SIZE, page[-1]) if len(page) == BATCH_SIZE else []


def _batches(ids: list[str]) -> Iterator[list[str]]:
    return (ids[at : at + BATCH_SIZE] for at in range(0, len(ids), BATCH_SIZE))
