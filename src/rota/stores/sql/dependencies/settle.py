"""Counts the links whose parents have finished and the new signals, and queues or cancels the jobs that waited."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from typing import NamedTuple

from rota._utils.clock import Micros
from rota.errors import StoreUnavailable
from rota.model import State
from rota.model.workflows import AFTER
from rota.rules.dependencies import ABANDONED, DELETED, cancel_reason
from rota.rules.messages import envelope_name
from rota.stores.base.dialect import Call
from rota.stores.sql.batches.items import start_calls
from rota.stores.sql.database import Database, Run, Send, run_steps
from rota.stores.sql.dependencies.links import NewLink, links_json, new_link
from rota.stores.sql.keys.debounce import supersede_steps
from rota.stores.sql.messages.envelopes import hand_over
from rota.stores.sql.rows import as_json
from rota.stores.sql.transitions import cancel_waiting

_MAX_LINKS = 1_000
"""The most links to settle in one call."""
_MAX_ROUNDS = 20
"""The most transactions in one call. A cancellation moves down a chain by one job in each."""

_ENVELOPE = envelope_name("")


class Settlement(NamedTuple):
    links: int
    queued: int


class _Pending(NamedTuple):
    address: object
    link: NewLink
    stage: str
    outcome: State
    reason: str | None


def settle(database: Database, now: Micros | None) -> Settlement:
    """Settle a bounded number of links, and return how many, and how many jobs were queued.

    The transactions need not be durable: a link stays pending until the one that settles it is.
    """
    links = queued = 0
    for _ in range(_MAX_ROUNDS):
        done, more, has_envelopes = database.fast_transaction(partial(_round, limit=_MAX_LINKS - links, now=now))
        if has_envelopes and (handed := hand_over(database, now)):
            done = Settlement(done.links + handed, done.queued + 1)
        links, queued = links + done.links, queued + done.queued
        if not (more and done.links) or links >= _MAX_LINKS:
            break
    return Settlement(links, queued)


def settle_if_pending(database: Database, now: Micros | None) -> None:
    """Settle after an operation that may have ended jobs. That operation has succeeded, so `promote` makes up for a failure."""
    with suppress(StoreUnavailable):
        if database.read("links_pending", {}):
            settle(database, now)


def _round(send: Send, commit: Send, limit: int, now: Micros | None) -> tuple[Settlement, bool, bool]:
    """Return what was settled, whether links are still pending, and whether envelopes may have been abandoned."""
    run = one_by_one(send)
    pending = [
        _Pending(address, new_link(*link), stage, State(outcome or State.CANCELLED), reason if outcome else DELETED)
        for address, *link, stage, outcome, reason in run("lock_pending_links", {"limit": limit})
    ]
    # Counting comes first, while the rows' addresses are valid: a cancellation rewrites links.
    ended, redirected = _redirect_superseded(run, [each for each in pending if each.stage == "ended"])
    counted, relinked = _count(send, ended, now)
    stopped = _cancel_children(run, [each.link for each in pending if each.stage == "abandoned" and each.link.parent], now)
    opened = _open(run, [each.link for each in pending if each.stage == "new"] + stopped + relinked + redirected, now)
    _delete_orphans(run, {link.job for link in stopped})
    done = Settlement(counted.links + opened, counted.queued)
    notify: list[Call] = [("notify", {})] if counted.links or stopped else []
    more = bool(commit([*notify, ("links_pending", {})])[-1])
    return done, more, more and any(each.link.name.endswith(_ENVELOPE) for each in pending)


def _redirect_superseded(run: Run, ended: list[_Pending]) -> tuple[list[_Pending], list[NewLink]]:
    """Split ended links into those to count, and those that must lead to the successor of a superseded parent."""
    cancelled = {each.link.parent for each in ended if each.link.name == AFTER and each.outcome is State.CANCELLED}
    if not cancelled:
        return ended, []
    successors = {row[0]: row[1] for row in run("superseded", {"ids": list(cancelled)})}
    to_count: list[_Pending] = []
    redirected: list[NewLink] = []
    for each in ended:
        if each.link.n > 0 and each.link.parent in successors:
            redirected.append(each.link._replace(parent=successors[each.link.parent]))
        else:
            to_count.append(each)
    return to_count, redirected


def _count(send: Send, ended: Sequence[_Pending], now: Micros | None) -> tuple[Settlement, list[NewLink]]:
    """Count the links whose jobs are not locked. Also return the links that must lead to an earlier job of a sequence."""
    if not ended:
        return Settlement(0, 0), []
    jobs = {each.link.job for each in ended}
    # The predecessor may have been cancelled while a job before it is still unfinished.
    in_sequence = [each.link.job for each in ended if each.link.n == 0]
    calls: list[Call] = [("lock_linked", {"ids": list(jobs), "shielded": False})]
    unfinished, *predecessors = send([*calls, ("predecessors", {"ids": in_sequence})] if in_sequence else calls)
    busy = {id for id, _, locked in unfinished if not locked}
    locked = {id for id, _, _ in unfinished} - busy
    earlier = {id: other for found in predecessors for id, other in found if other is not None and id in locked}
    counted = [each for each in ended if each.link.job not in busy and not (each.link.n == 0 and each.link.job in earlier)]
    causes: dict[str, tuple[str, str]] = {}
    for each in counted:
        if each.link.strict and each.outcome is not State.SUCCEEDED and each.link.job in locked:
            causes.setdefault(each.link.job, (each.link.parent, cancel_reason(each.link.parent, each.outcome, each.reason)))
    cancelled: dict[tuple[str, str], list[str]] = {}
    for id, cause in causes.items():
        cancelled.setdefault(cause, []).append(id)
    cancellations: list[Call] = []
    for (parent, reason), ids in cancelled.items():
        cancellations.append(("finalize", {"ids": ids, "state": "cancelled", "reason": reason, "now": now}))
        cancellations.append(("set_cancelled_by", {"ids": ids, "cause": parent}))
    live = [each for each in counted if each.link.job in locked and each.link.job not in causes]
    waits = Counter(each.link.job for each in live if each.link.parent is not None)
    # A signal or a child that did not succeed wakes its job. Any other child does so only if it was the last of its gather.
    woken: dict[str | None, set[str]] = {}
    for each in live:
        if each.link.name != AFTER:
            is_urgent = each.link.parent is None or each.outcome is not State.SUCCEEDED
            woken.setdefault(None if is_urgent else each.link.name, set()).add(each.link.job)
    _, _, *results = send(
        [
            ("set_stage", {"rowids": [each.address for each in counted], "stage": "counted"}),
            ("subtract_waits", {"ids": list(waits), "entries": as_json(dict(waits))}),
            ("release_linked", {"ids": list(waits), "now": now}),
            *(("wake", {"ids": list(ids), "name": name, "now": now}) for name, ids in woken.items()),
            *cancellations,
        ]
    )
    if late := {each.link.job for each in ended if each.link.name.endswith(_ENVELOPE)} - locked - busy:
        send([("abandon_envelopes", {"ids": list(late), "name": _ENVELOPE})])
    _delete_orphans(one_by_one(send), jobs - locked - busy)
    relinked = [NewLink(id, AFTER, 0, other) for id, other in earlier.items()]
    queued = {id for rows in results[: 1 + len(woken)] for id, is_queued, *_ in rows if is_queued}
    if starts := start_calls((context for _, _, context in results[0]), now):
        queued.update(id for rows in send(starts) for id, *_ in rows)
    return Settlement(len(counted), len(queued)), relinked


def _cancel_children(run: Run, links: Sequence[NewLink], now: Micros | None) -> list[NewLink]:
    """Cancel the jobs that these links lead to, and return the links, except those whose jobs are locked."""
    if not links:
        return []
    children = run("lock_linked", {"ids": [link.parent for link in links], "shielded": True})
    cancel_waiting(run, [id for id, running, locked in children if locked and not running], ABANDONED, now)
    run("request_cancel", {"ids": [id for id, running, locked in children if locked and running]})
    busy = {id for id, _, locked in children if not locked}
    return [link for link in links if link.parent not in busy]


def _open(run: Run, links: Sequence[NewLink], now: Micros | None) -> int:
    """Mark the parents of these links as awaited, or copy their outcomes. Return how many links had no locked parent.

    The predecessor of a debounced job is superseded if it waits to run again.
    """
    if not links:
        return 0
    parents = {link.parent for link in links}
    awaited = {id for (id,) in run("await_unlocked", {"ids": list(parents)})}
    if predecessors := [link.parent for link in links if link.n == 0 and link.parent not in awaited]:
        awaited.update(id for (id,) in run("lock_halted", {"ids": predecessors}))
    run("put_links", {"entries": links_json(links, awaited), "count": False})
    if locked_predecessors := [link.parent for link in links if link.n == 0 and link.parent in awaited]:
        run_steps(run, supersede_steps(locked_predecessors, now))
    busy = {id for (id,) in run("unfinished_ids", {"ids": list(parents - awaited)})} if parents != awaited else set()
    return sum(link.parent not in busy for link in links)


def _delete_orphans(run: Run, jobs: set[str]) -> None:
    """Delete the links of those of these jobs that are gone. Such links were left only to cancel the job's children."""
    if jobs and (gone := jobs - {id for (id,) in run("existing_ids", {"ids": list(jobs)})}):
        run("delete_links", {"ids": list(gone), "name": _ENVELOPE})


def one_by_one(send: Send) -> Run:
    return lambda query, params: send([(query, params)])[0]
