"""Links jobs to their parents, their predecessors in a sequence and their children: at an insert, a step or a retry.

A link leads from a job to its target, the job that it waits for. The target is one of:

- a parent, which the job was enqueued `after`
- its predecessor, in a sequence or of a debounce key
- a child, which one of its steps enqueued

The column `parent` stores all three. queries.sql describes the stages of links, and defines gathers, waits and marks.

The parameter `callers` is true if the queries run in the caller's transaction, and false on the store's own connection.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import cache, partial
from operator import itemgetter
from typing import NamedTuple, TypeVar

import msgspec
from msgspec.structs import replace

from rota._utils.clock import Micros
from rota.errors import ConfigError, StoreUnavailable
from rota.model import Dependency, Inserted, NewJob, State
from rota.model.lasting_keys import NO_TASK
from rota.model.workflows import AFTER, Restart
from rota.rules.dependencies import AT_MOST_ONCE, CAUGHT, LEADS_TO_ONCE, MISSING, unknown_parent
from rota.rules.messages import ID_PREFIX
from rota.rules.steps.names import GATHER, REJECTED, SIGNAL, STREAM, stored_name, wait_mark
from rota.stores.base.dialect import Command, Queries, Row, postgres_state
from rota.stores.shared.chunks import MAX_JOBS, is_linked
from rota.stores.sql.batches.items import NewItems
from rota.stores.sql.database import RunQuery, execute, run_queries
from rota.stores.sql.rows import as_dict, as_json

T = TypeVar("T")

_LOCK_TRIES = 4
"""How often an insert tries to lock a target before it leaves the link for `promote` to open."""
_DEADLOCK = "40P01"
"""The SQLSTATE of a deadlock on Postgres."""
TAGS = {tag: stored_name("", tag) for tag in (SIGNAL, GATHER, STREAM)}
"""The parameters by which queries recognise the names with these tags."""
_is_id = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}").fullmatch


class NewLink(NamedTuple):
    """A link from a job to a job that it waits for."""

    job: str
    name: str
    """`AFTER`, or the name of the step that enqueued the target."""
    n: int
    """Its number among the links with this name. Link 0 of `AFTER` leads to the job's predecessor."""
    target: str
    """The id of the parent, predecessor or child."""
    strict: bool = False
    """Whether the job is cancelled if the target does not succeed."""
    output: bool = False
    """Whether the link gets a copy of the target's result."""


class _Detached(NamedTuple):
    """The parents and the sequence that `Linker.detach` has removed from a job."""

    parents: tuple[Dependency, ...]
    sequence: str | None


class Linker:
    """Removes the links from the jobs of one insert, so that any method can insert the jobs, and stores the links afterwards.

    The jobs and their links are stored in one transaction, so no worker sees a job without its links. Full batches are started
    last, so that an item which waits for a parent does not count towards filling its batch.
    """

    def __init__(self, now: Micros | None) -> None:
        self._items = NewItems(now)
        self._linked: dict[str, _Detached] = {}
        self._halting: set[str] = set()

    def detach(self, jobs: Iterable[NewJob]) -> Iterator[NewJob]:
        """Yield the jobs without their parents and sequences."""
        for job in jobs:
            self._items.note(job)
            if is_linked(job):
                self._linked.setdefault(job.id, _Detached(job.after, job.sequence))
                if job.halt:
                    self._halting.add(job.id)
                yield replace(job, after=(), sequence=None, halt=False)
            else:
                yield job

    def link(self, run: RunQuery, results: list[Inserted]) -> list[Inserted]:
        """Run `queries` on the store's own connection, and return `results`."""
        run_queries(run, self.queries(results, callers=False))
        return results

    def queries(self, results: Sequence[Inserted], *, callers: bool) -> Queries[None]:
        """Link the jobs that were added. `results` are in the order of the call. If this raises, roll the insert back."""
        if self._linked:
            yield from self._link_queries(results, callers)
        yield from self._items.start_queries(results)

    def _link_queries(self, results: Sequence[Inserted], callers: bool) -> Queries[None]:
        # The position in the call of each job, except the jobs that were skipped because another job has their key.
        order: dict[str, int] = {}
        for result in results:
            if not result.existed:
                order.setdefault(result.id, len(order))
        # If this insert was resent, its jobs are in `order` but have their links already. `adopt_linked` leaves such jobs out.
        to_link: set[str] = set()
        for batch in batches([id for id in self._linked if id in order]):
            to_link.update(id for (id,) in (yield "adopt_linked", {"ids": batch}))
        ids = sorted(to_link, key=order.__getitem__)
        sequences = {id: name for id in ids if (name := self._linked[id].sequence) is not None}
        links = yield from _join_sequences(sequences)
        for batch in batches([id for id in ids if id in self._halting]):
            yield Command("set_halt", {"ids": batch})
        for id in ids:
            for n, each in enumerate(self._linked[id].parents, 1):
                comes_later = each.parent in order and order[each.parent] >= order[id]  # it could form a cycle
                is_malformed = each.parent not in order and not _is_id(each.parent)
                if comes_later or is_malformed:
                    raise unknown_parent(id, each.parent)
                links.append(NewLink(id, AFTER, n, each.parent, each.strict, each.output))
        yield from _put_links(links, own=order, callers=callers)
        for batch in batches(ids):
            if missing := (yield "missing_parent", {"ids": batch}):
                raise unknown_parent(*missing[0])
            yield from _begin_waiting(batch)


def link_children(job: str, name: str, children: Sequence[str], numbers: Iterable[int] | None = None) -> Queries[None]:
    """Link a running job to the jobs that its step has just inserted. By default they are numbered from 1."""
    numbered = enumerate(children, 1) if numbers is None else zip(numbers, children, strict=True)
    links = [NewLink(job, name, n, child, output=True) for n, child in numbered]
    yield from _put_links(links, own=set(children), callers=False, count=False)
    yield Command("add_waits", {"job_id": job, "number": len(links)})


def retry_finished(
    run: RunQuery, finished: Mapping[str, State], now: Micros | None, *, fresh: bool = False, restart: Restart | None = None
) -> list[str]:
    """Requeue locked, finished jobs, together with their children that left no result, and make the jobs wait again.

    Returns the ids of all requeued jobs, children included. A job of `finished` is not requeued if its key is taken.

    A job keeps its saved steps, unless it had succeeded or `fresh` is true. With `restart`, the jobs of `finished` instead lose
    what `restart` names. `restart` does not apply to their children.
    """
    retried: list[str] = []
    sequences: dict[str, str] = {}
    reopened: list[NewLink] = []  # the links to parents and children that have to be checked again
    # A gather has a wait if it has a timeout or fails fast. The loop deletes such waits, and collects their jobs here. These
    # jobs run again without first waiting for their children, unless they also wait for a parent or a predecessor.
    had_gather_wait: set[str] = set()

    # Requeue the jobs level by level: first the given jobs, then their children, and so on.
    level = dict(finished)
    while level:
        sequence_rows = run("finished_sequences", {"ids": list(level)})
        execute(run, "keep_outcomes", {"ids": list(level)})
        requeued = {id for id, *_ in run("retry_finished", {"ids": list(level), "now": now})}
        ids = sorted(requeued)
        retried += ids
        sequences |= {id: sequence for id, sequence in sequence_rows if id in requeued}
        with releasing_ids(run, ids):
            # Delete each signal whose value the job rejected, together with the wait for it.
            for id, mark in run("delete_rejections", {"ids": ids, "name": stored_name("", REJECTED)}):
                execute(run, "delete_named", {"job_id": id, "names": [wait_mark(mark, SIGNAL)]})
            if restart is None:
                delete_steps(run, [id for id in ids if fresh or level[id] is State.SUCCEEDED])
            else:
                forget(run, ids, restart)
                restart = None
        deleted_waits = run("delete_waits", {"ids": ids, "name": CAUGHT} | TAGS)
        had_gather_wait.update(id for id, name in deleted_waits if name.endswith(TAGS[GATHER]))
        execute(run, "delete_predecessors", {"ids": ids})
        reopened_in_level = [new_link(*row) for row in run("reopen_links", {"ids": ids, "name": CAUGHT})]
        reopened += reopened_in_level
        level = _lock_repeated(run, _repeatable_children(run, reopened_in_level))

    # A job that had halted its sequence has kept its place there. The other retried jobs join their sequences only in
    # `_join_sequences`, so `in_sequences` finds just the halted jobs. They are needed only to filter the reopened links.
    halted: set[str] = set()
    if reopened:
        halted = {id for (id,) in run("in_sequences", {"ids": retried})}
    predecessor_links = run_queries(run, _join_sequences(sequences))

    # Store the links, and make the jobs wait for them.
    if reopened:
        reopened = _without_parents_behind(run, _following_newest(run, reopened), halted)
        execute(run, "restore_outcomes", {"ids": retried})
    all_links = reopened + predecessor_links
    run_queries(run, _put_links(all_links, own=(), callers=False))
    if reopened:
        execute(
            run,
            "mark_missing_children",
            {"ids": retried, "reason": MISSING, "once": AT_MOST_ONCE, "leads_to_once": LEADS_TO_ONCE},
        )
    if linked_jobs := [id for (id,) in run("linked_jobs", {"ids": retried})]:
        # A job with a link to a parent or a predecessor has to wait in any case.
        had_gather_wait.difference_update(link.job for link in all_links if link.name == AFTER)
        execute(run, "count_waits", {"ids": linked_jobs})
        execute(run, "begin_waiting", {"ids": [id for id in linked_jobs if id not in had_gather_wait]})
    return retried


@contextmanager
def releasing_ids(run: RunQuery, ids: list[str]) -> Iterator[None]:
    """Release the id of each message that the `with` block deletes, so that a sender can post a message with that id again.

    The parameter `ids` has the ids of the jobs whose messages may be deleted.
    """
    params = {"ids": ids, "name": ID_PREFIX}
    before = run("message_arrivals", params)
    yield
    # A message and the record of its id are separate rows of `message_arrivals`, with the same job and time of arrival. Only
    # the record of the id has a value.
    id_records = [(job, name, arrival, value) for job, name, arrival, value in before if value is not None]
    if not id_records:
        return
    deleted = _message_arrivals(before) - _message_arrivals(run("message_arrivals", params))
    for job, name, arrival, value in id_records:
        if (job, arrival) in deleted:
            execute(run, "delete_named", {"job_id": job, "names": [name]})
            # If the message was posted to a key, the value names the lasting key that also records its id.
            if lasting_key := msgspec.json.decode(value):
                key, holder, *_ = lasting_key
                execute(run, "delete_key", {"task": NO_TASK, "key": key, "job_id": holder})


def _message_arrivals(rows: Iterable[Row]) -> set[tuple[str, Micros]]:
    """Return the job and the arrival of each signal and message among the rows of `message_arrivals`."""
    return {(job, arrival) for job, _, arrival, value in rows if value is None}


def delete_steps(run: RunQuery, ids: list[str]) -> None:
    """Delete the steps, signals, stream items and versions of these jobs."""
    if ids:
        execute(run, "delete_steps", {"ids": ids} | TAGS)
        execute(run, "clear_streams", {"ids": ids} | TAGS)
        execute(run, "forget_versions", {"ids": ids})


def forget(run: RunQuery, ids: list[str], restart: Restart) -> None:
    """Delete what `restart` names from each of these jobs: steps, signals, and the values of stream items.

    The signals in `restart.signals` are kept: they are stored again under their new names.
    """
    for id in ids:
        kept = []
        for old, new in restart.signals:
            kept += [(new, value, arrival) for value, arrival in run("take_signal", {"job_id": id, "name": old})]
        for names in batches(list(restart.names)):
            execute(run, "delete_named", {"job_id": id, "names": names})
        for name, value, arrival in kept:
            execute(run, "keep_signal", {"job_id": id, "name": name, "result": value})
            execute(run, "set_arrival", {"job_id": id, "name": name, "until": arrival})
        for name, first, last in restart.items:
            execute(run, "clear_items", {"job_id": id, "name": name, "number": first, "until": last})
    execute(run, "forget_versions", {"ids": ids})


def reopen_followers(run: RunQuery, retried: list[str]) -> list[str]:
    """Make the followers of these retried jobs wait for them again. Return those followers, locked.

    A link is reopened only if its follower is unfinished, is not running, and still needs the link. That is so in these cases:

    - The follower has saved no step after the link. For a link named `AFTER`, this means that it has saved no step at all.
    - The link belongs to a step that has other unfinished children.
    - The follower is itself among the retried jobs.
    """
    rows = run("ended_follower_links", {"ids": retried})
    found = [(new_link(*link), last_step, follower_is_awaited) for *link, last_step, follower_is_awaited in rows]
    if not found:
        return []
    states = run("lock_unfinished", {"ids": list({link.job for link, _, _ in found})})
    not_running = {id for id, state in states if state != State.RUNNING}
    # For the second case, look up the steps that have unfinished children.
    with_later_steps = list({link.job for link, last_step, _ in found if link.name not in (last_step, AFTER)})
    open_steps: set[tuple[str, str]] = set()
    if with_later_steps:
        open_steps = {(job, name) for job, name in run("open_steps", {"ids": with_later_steps})}
    is_behind = cache(partial(_is_behind_in_sequence, run))
    retried_ids = set(retried)
    links = []
    for link, last_step, follower_is_awaited in found:
        # `AFTER` is the empty string, and so is the `last_step` of a follower without steps.
        is_still_needed = link.name == last_step or (link.job, link.name) in open_steps or link.job in retried_ids
        if link.job not in not_running or not is_still_needed:
            continue
        if follower_is_awaited and is_behind(link.target):  # the retried job and its follower might wait for each other
            continue
        links.append(link)
    run_queries(run, _put_links(links, own=retried_ids, callers=False))
    followers = list({link.job for link in links})
    execute(run, "count_waits", {"ids": followers})
    return followers


def _repeatable_children(run: RunQuery, reopened: Sequence[NewLink]) -> list[str]:
    """Return the children that these links lead to, except those of a gather in which a job runs at most once."""
    gathers = {(link.job, link.name) for link in reopened if link.name != AFTER}
    repeatable = set()
    for job, name in gathers:
        # Look for the mark `AT_MOST_ONCE`, which may be link 0 or link 1. `"number": -1` starts the search before link 0.
        marks = run("named_links", {"job_id": job, "name": name + AT_MOST_ONCE, "number": -1, "limit": 1})
        if not marks:
            repeatable.add((job, name))
    return [link.target for link in reopened if (link.job, link.name) in repeatable]


def _lock_repeated(run: RunQuery, children: list[str]) -> dict[str, State]:
    """Lock these children, and return the states of those that a retry repeats."""
    if not children:
        return {}
    states = {id: State(state) for id, state in run("lock_finished", {"ids": children})}
    return {id: states[id] for (id,) in run("repeated_children", {"ids": list(states)})}


def _following_newest(run: RunQuery, links: list[NewLink]) -> list[NewLink]:
    """Return the links, with each strict link to a failed or cancelled debounced job redirected.

    Such a parent would cancel the retried job again. The link leads to the newest job with the parent's key instead.
    """
    strict = {link for link in links if link.name == AFTER and link.strict}
    if not strict:
        return links
    parents = list({link.target for link in strict})
    newest = as_dict(run("newest_debounced", {"ids": parents}))
    redirected = []
    for link in links:
        if link in strict and link.target in newest:
            redirected.append(link._replace(target=newest[link.target]))
        else:
            redirected.append(link)
    return redirected


def _without_parents_behind(run: RunQuery, links: list[NewLink], halted: Collection[str]) -> list[NewLink]:
    """Close each reopened link from a halted job to a parent that may be waiting for that job. Return the other links.

    Otherwise the job and its parent could wait for each other.
    """
    is_behind = cache(partial(_is_behind_in_sequence, run))
    closed = {link for link in links if link.job in halted and link.name == AFTER and is_behind(link.target)}
    for link in closed:
        execute(run, "close_link", {"job_id": link.job, "number": link.n})
    return [link for link in links if link not in closed]


def _is_behind_in_sequence(run: RunQuery, job: str) -> bool:
    """Return whether a job has a predecessor, or waits directly or indirectly for a job that has one.

    Only such a job can be waiting for its own follower. For example, a retry puts a job at the end of its sequence, which may
    be behind one of the job's followers.
    """
    seen, level = {job}, [job]
    while level:
        if any(earlier is not None for _, earlier in run("predecessors", {"ids": level})):
            return True
        level = list({id for (id,) in run("open_parents", {"ids": level})} - seen)
        seen.update(level)
    return False


def new_link(job: str, name: str, n: int, target: str, strict: int, output: int) -> NewLink:
    """Convert the columns of a stored link."""
    return NewLink(job, name, n, target, bool(strict), bool(output))


def links_json(links: Iterable[NewLink], awaited: Collection[str]) -> str:
    """Return the parameter of `put_links`."""
    return as_json([(*link, link.target in awaited) for link in links])


def batches(items: list[T]) -> Iterator[list[T]]:
    """Split a list into parts that each fit in one query."""
    return (items[at : at + MAX_JOBS] for at in range(0, len(items), MAX_JOBS))


def _put_links(links: list[NewLink], own: Collection[str], *, callers: bool, count: bool = True) -> Queries[None]:
    """Store links, and mark each target as awaited if that is possible without delaying another transaction.

    `own` has jobs that this transaction has inserted or requeued, which can always be marked. Any other target stays unmarked
    if it cannot be locked, and `promote` opens its link later. With `count`, a link that has already ended and cancels nothing
    is stored as counted.
    """
    for batch in batches(links):
        targets = {link.target for link in batch}
        awaited: set[str] = set()
        if inserted := [id for id in targets if id in own]:
            awaited.update(id for (id,) in (yield "await", {"ids": inserted}))
        await_query = "await_committed" if callers else "await_unlocked"
        tries = 1 if callers else _LOCK_TRIES
        for tries_left in reversed(range(tries)):
            if others := list(targets - awaited):
                awaited.update(id for (id,) in (yield await_query, {"ids": others}))
            if not tries_left or targets == awaited:
                break
            # This query pauses briefly, and returns a row if one of the unmarked targets is still unfinished.
            is_worth_retrying = yield "await_briefly_locked", {"ids": list(targets - awaited)}
            if not is_worth_retrying:
                break
        yield Command("put_links", {"entries": links_json(batch, awaited), "count": count})


def _begin_waiting(ids: list[str]) -> Queries[None]:
    yield Command("count_waits", {"ids": ids})
    yield Command("begin_waiting", {"ids": ids})


def _join_sequences(sequences: Mapping[str, str]) -> Queries[list[NewLink]]:
    """Put jobs at the ends of their sequences, in this order, and return the links to their predecessors."""
    if not sequences:
        return []
    names = list(set(sequences.values()))
    try:
        [[isolation, *_]] = yield "lock_sequences", {"names": names}
    except Exception as error:  # database errors are thrown into this generator only on the caller's connection
        if postgres_state(error) != _DEADLOCK:
            raise
        which = f"the sequence {names[0]!r}" if len(names) == 1 else f"one of {len(names):,} sequences"
        raise StoreUnavailable(
            f"your transaction deadlocked waiting for {which}, which another transaction has enqueued into while it waits for "
            "yours: roll yours back and run it again. A transaction locks each sequence that it enqueues into until it ends, "
            "so enqueue all its jobs in one `app.together()` block, or in the order of `sorted(sequence_names)`, which is the "
            "order in which such a block or `enqueue_many` locks them"
        ) from error
    if isolation not in ("read committed", "read uncommitted"):
        raise ConfigError(
            f"a job with a `sequence` cannot be enqueued at the isolation level {isolation}, which may hide the job before it: "
            "use read committed, or enqueue after your commit"
        )
    # The id and the ticket of the last job of each sequence. The jobs of a sequence run in the order of their tickets.
    last: dict[str, tuple[str | None, int]] = {}
    for batch in batches(names):
        found = yield "last_tickets", {"names": batch}
        by_ticket = sorted(found, key=itemgetter(2))  # so that the highest ticket of each sequence wins
        last |= {name: (id, ticket) for name, id, ticket in by_ticket}
    links: list[NewLink] = []
    for batch in batches(list(sequences)):
        tickets_by_id: dict[str, tuple[str, int]] = {}
        for id in batch:
            name = sequences[id]
            predecessor, ticket = last.get(name, (None, 0))
            last[name] = (id, ticket + 1)
            tickets_by_id[id] = (name, ticket + 1)
            if predecessor is not None:
                links.append(NewLink(id, AFTER, 0, predecessor))
        yield Command("set_tickets", {"ids": batch, "entries": as_json(tickets_by_id)})
    return links
