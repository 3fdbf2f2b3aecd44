"""Settles pending links, and queues or cancels the jobs that waited for them.

A link's `target` is the job that `link.job` waits for: a parent, a child of one of its gathers, or its predecessor. A job's
link 0 (`n == 0`) leads to its predecessor, which is the job before it in its sequence or under its debounce key.

A link is pending in three stages. queries.sql describes the stages, and defines gathers and envelopes.

- An 'ended' link is counted: it is subtracted from the number of links that its job waits for. A new signal is an 'ended' link
  too, which has no target and only wakes its job.
- A 'new' link is opened: its target is marked as awaited.
- The child of an 'abandoned' link is cancelled. An abandoned envelope is left to `hand_over`.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import NamedTuple

from rota._utils.clock import Micros
from rota.errors import StoreUnavailable
from rota.model import State
from rota.model.workflows import AFTER
from rota.rules.dependencies import ABANDONED, DELETED, cancel_reason
from rota.rules.messages import envelope_name
from rota.stores.base.dialect import QueryCall
from rota.stores.sql.batches.items import start_calls
from rota.stores.sql.database import Database, RunQuery, Send, execute, run_queries
from rota.stores.sql.dependencies.links import NewLink, links_json, new_link
from rota.stores.sql.keys.debounce import supersede_queries
from rota.stores.sql.messages.envelopes import hand_over
from rota.stores.sql.rows import as_dict, as_json
from rota.stores.sql.transitions import cancel_waiting

_MAX_LINKS = 1_000
"""The most links to settle in one call."""
_MAX_ROUNDS = 20
"""The most transactions in one call. In each transaction, a cancellation moves down a chain of followers by one job."""

_ENVELOPE = envelope_name("")


class Settlement(NamedTuple):
    links: int
    queued: int


class _Pending(NamedTuple):
    """A link that has yet to be settled."""

    address: object
    """The physical address of the link's row. The address changes when the row is written."""
    link: NewLink
    stage: str
    outcome: State
    reason: str | None


def settle(database: Database, now: Micros | None) -> Settlement:
    """Settle a bounded number of links. Return the number of settled links and the number of queued jobs.

    The transactions need not be durable: if a crash undoes one, its links are pending again.
    """
    links = queued = 0
    for _ in range(_MAX_ROUNDS):
        done, more, has_envelopes = database.fast_transaction(partial(_round, limit=_MAX_LINKS - links, now=now))
        if has_envelopes and (handed := hand_over(database, now)):
            # `hand_over` does not report how many jobs it has queued, so they count as one.
            done = Settlement(done.links + handed, done.queued + 1)
        links += done.links
        queued += done.queued
        # Stop if no link is pending, if this round made no progress, or at the limit.
        if not (more and done.links) or links >= _MAX_LINKS:
            break
    return Settlement(links, queued)


def settle_if_pending(database: Database, now: Micros | None) -> None:
    """Settle any pending links after an operation that may have ended jobs.

    `StoreUnavailable` is suppressed, because the operation itself has succeeded. `promote` then settles the links later.
    """
    with suppress(StoreUnavailable):
        if database.read("links_pending", {}):
            settle(database, now)


def _round(send: Send, commit: Send, limit: int, now: Micros | None) -> tuple[Settlement, bool, bool]:
    """Settle up to `limit` links in one transaction.

    Returns what was settled, whether links are still pending, and whether envelopes may have been abandoned.
    """
    run = one_by_one(send)
    pending = []
    for address, *link, stage, outcome, reason in run("lock_pending_links", {"limit": limit}):
        if not outcome:  # the target was deleted
            outcome, reason = State.CANCELLED, DELETED
        pending.append(_Pending(address, new_link(*link), stage, State(outcome), reason))
    # Counting comes first, while the rows' addresses are valid: a cancellation rewrites links.
    ended, successor_links = _redirect_superseded(run, [each for each in pending if each.stage == "ended"])
    counted, earlier_job_links = _count(send, ended, now)
    abandoned = [each.link for each in pending if each.stage == "abandoned" and each.link.target]
    cancelled_child_links = _cancel_children(run, abandoned, now)
    new = [each.link for each in pending if each.stage == "new"]
    # `_open` stores each link in the stage that its target's state calls for. The links to the cancelled children are included,
    # because they would otherwise stay 'abandoned' and be settled again.
    opened = _open(run, new + cancelled_child_links + earlier_job_links + successor_links, now)
    _delete_orphans(run, {link.job for link in cancelled_child_links})
    done = Settlement(counted.links + opened, counted.queued)
    notify: list[QueryCall] = [("notify", {})] if counted.links or cancelled_child_links else []
    *_, still_pending = commit([*notify, ("links_pending", {})])
    more = bool(still_pending)
    has_envelopes = more and any(each.link.name.endswith(_ENVELOPE) for each in pending)
    return done, more, has_envelopes


def _redirect_superseded(run: RunQuery, ended: list[_Pending]) -> tuple[list[_Pending], list[NewLink]]:
    """Split ended links into those to count, and those that must lead to the successor of a superseded parent."""
    cancelled = {each.link.target for each in ended if each.link.name == AFTER and each.outcome is State.CANCELLED}
    if not cancelled:
        return ended, []
    successors = as_dict(run("superseded", {"ids": list(cancelled)}))
    to_count: list[_Pending] = []
    redirected: list[NewLink] = []
    for each in ended:
        if each.link.n > 0 and each.link.target in successors:
            redirected.append(each.link._replace(target=successors[each.link.target]))
        else:
            to_count.append(each)
    return to_count, redirected


def _count(send: Send, ended: Sequence[_Pending], now: Micros | None) -> tuple[Settlement, list[NewLink]]:
    """Count these ended links, and queue, wake or cancel their jobs.

    A link stays pending if another transaction has locked its job. A link to a predecessor (link 0) is not counted if its job
    must still wait for an earlier job of the sequence. The second result has the links to those earlier jobs.
    """
    if not ended:
        return Settlement(0, 0), []
    jobs = {each.link.job for each in ended}
    locked, busy, earlier_job = _lock_waiting(send, jobs, ended)
    # Leave out the links of the jobs that could not be locked, and each link 0 whose job must wait for an earlier job.
    counted = [each for each in ended if each.link.job not in busy and not (each.link.n == 0 and each.link.job in earlier_job)]
    causes = _cancel_causes(counted, locked)
    # `live` has the counted links whose jobs are unfinished and are not about to be cancelled.
    live = [each for each in counted if each.link.job in locked and each.link.job not in causes]
    to_subtract = Counter(each.link.job for each in live if each.link.target is not None)  # a signal is no part of `waits`
    wakes = _wake_calls(live, now)
    _, _, released, *later_results = send(
        [
            ("set_stage", {"rowids": [each.address for each in counted], "stage": "counted"}),
            ("subtract_waits", {"ids": list(to_subtract), "entries": as_json(dict(to_subtract))}),
            ("release_linked", {"ids": list(to_subtract), "now": now}),
            *wakes,
            *_cancel_calls(causes, now),
        ]
    )
    woken = later_results[: len(wakes)]

    # A job that is neither locked nor busy has finished or was deleted. An envelope that reached it late is abandoned now.
    with_envelopes = {each.link.job for each in ended if each.link.name.endswith(_ENVELOPE)}
    if late := with_envelopes - locked - busy:
        send([("abandon_envelopes", {"ids": list(late), "name": _ENVELOPE})])
    _delete_orphans(one_by_one(send), jobs - locked - busy)

    earlier_job_links = [NewLink(job=id, name=AFTER, n=0, target=other) for id, other in earlier_job.items()]
    queued = {id for rows in (released, *woken) for id, is_queued, *_ in rows if is_queued}
    # A released job may be an item that fills its batch.
    if starts := start_calls((context for _, _, context in released), now):
        queued.update(id for rows in send(starts) for id, *_ in rows)
    return Settlement(len(counted), len(queued)), earlier_job_links


def _lock_waiting(send: Send, jobs: set[str], ended: Sequence[_Pending]) -> tuple[set[str], set[str], dict[str, str]]:
    """Lock the unfinished jobs among `jobs`, and return `locked`, `busy` and `earlier_job`.

    `locked` has the jobs that this transaction has locked now, and `busy` has the jobs that it could not lock. `earlier_job`
    maps a locked job to an earlier job of its sequence that it must still wait for. Such a job can exist, because the direct
    predecessor can be cancelled before its turn.
    """
    # On Postgres, a running job can be shielded from Rota's own writes, which could conflict with its task's open transaction.
    # The parameter "shielded" means "lock shielded jobs too". Here a shielded job is not locked, and so counts as busy.
    calls: list[QueryCall] = [("lock_linked", {"ids": list(jobs), "shielded": False})]
    if in_sequence := [each.link.job for each in ended if each.link.n == 0]:
        calls.append(("predecessors", {"ids": in_sequence}))
    unfinished, *predecessors = send(calls)
    busy = {id for id, _, is_locked in unfinished if not is_locked}
    locked = {id for id, _, _ in unfinished} - busy
    earlier_job = {id: other for found in predecessors for id, other in found if other is not None and id in locked}
    return locked, busy, earlier_job


def _cancel_causes(counted: Sequence[_Pending], locked: set[str]) -> dict[str, tuple[str, str]]:
    """Return the locked jobs that a parent's outcome cancels, each with the first such parent and the reason."""
    causes: dict[str, tuple[str, str]] = {}
    for each in counted:
        link = each.link
        if link.strict and each.outcome is not State.SUCCEEDED and link.job in locked:
            causes.setdefault(link.job, (link.target, cancel_reason(link.target, each.outcome, each.reason)))
    return causes


def _cancel_calls(causes: Mapping[str, tuple[str, str]], now: Micros | None) -> list[QueryCall]:
    by_cause: dict[tuple[str, str], list[str]] = {}
    for id, cause in causes.items():
        by_cause.setdefault(cause, []).append(id)
    calls: list[QueryCall] = []
    for (parent, reason), ids in by_cause.items():
        calls.append(("finalize", {"ids": ids, "state": "cancelled", "reason": reason, "now": now}))
        calls.append(("set_cancelled_by", {"ids": ids, "cause": parent}))
    return calls


def _wake_calls(counted: Sequence[_Pending], now: Micros | None) -> list[QueryCall]:
    """Return the queries that wake the jobs of these links.

    A signal always wakes its job, and so does a child that did not succeed. A child that succeeded wakes its job only if all
    children of the same gather have finished.
    """
    by_gather: dict[str | None, set[str]] = {}
    for each in counted:
        if each.link.name != AFTER:
            always_wakes = each.link.target is None or each.outcome is not State.SUCCEEDED
            gather = None if always_wakes else each.link.name
            by_gather.setdefault(gather, set()).add(each.link.job)
    return [("wake", {"ids": list(ids), "name": gather, "now": now}) for gather, ids in by_gather.items()]


def _cancel_children(run: RunQuery, links: Sequence[NewLink], now: Micros | None) -> list[NewLink]:
    """Cancel the children that these abandoned links lead to.

    Returns the links that were dealt with. A link is left out if another transaction has locked its child.
    """
    if not links:
        return []
    # Shielded children are locked too, because a shield must not delay a cancellation.
    children = run("lock_linked", {"ids": [link.target for link in links], "shielded": True})
    cancel_waiting(run, [id for id, is_running, is_locked in children if is_locked and not is_running], ABANDONED, now)
    execute(run, "request_cancel", {"ids": [id for id, is_running, is_locked in children if is_locked and is_running]})
    busy = {id for id, _, is_locked in children if not is_locked}
    return [link for link in links if link.target not in busy]


def _open(run: RunQuery, links: Sequence[NewLink], now: Micros | None) -> int:
    """Store these links, and mark their unfinished targets as awaited. A link to a finished target gets its outcome.

    Returns the number of links that made progress, which excludes a link whose target could not be locked. If the predecessor
    of a debounced job waits to run again, that predecessor is superseded.
    """
    if not links:
        return 0
    targets = {link.target for link in links}
    awaited = {id for (id,) in run("await_unlocked", {"ids": list(targets)})}
    # A predecessor that has halted its sequence is finished, but its successor must still wait for it. So it counts as awaited.
    if unmarked_predecessors := [link.target for link in links if link.n == 0 and link.target not in awaited]:
        awaited.update(id for (id,) in run("lock_halted", {"ids": unmarked_predecessors}))
    execute(run, "put_links", {"entries": links_json(links, awaited), "count": False})
    if locked_predecessors := [link.target for link in links if link.n == 0 and link.target in awaited]:
        run_queries(run, supersede_queries(locked_predecessors, now))
    busy: set[str] = set()
    if targets != awaited:
        busy = {id for (id,) in run("unfinished_ids", {"ids": list(targets - awaited)})}
    return sum(link.target not in busy for link in links)


def _delete_orphans(run: RunQuery, jobs: set[str]) -> None:
    """Delete the links of each job in `jobs` that no longer exists. They were kept only to cancel the job's children."""
    if jobs and (gone := jobs - {id for (id,) in run("existing_ids", {"ids": list(jobs)})}):
        execute(run, "delete_links", {"ids": list(gone), "name": _ENVELOPE})


def one_by_one(send: Send) -> RunQuery:
    """Return a function that sends each query in a round trip of its own."""
    return lambda query, params: send([(query, params)])[0]
