"""Saves steps and their children in a SQL database, and converts the rows of links.

A step is stored as a link, which is a row of `rota_links`. A gather is a step that enqueues child jobs and waits for them. The
job has a further link to each child.

The parameter `known` has the links that the running attempt relies on. A write is refused as `DIVERGED` if the stored links
differ from the known links.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from msgspec.structs import replace

from rota._utils.clock import Micros
from rota.model import KeptOutcome, Link, NewJob, State
from rota.model.workflows import VERSION_LINK, Appended, Joined, StepEntry, Timing, version_link
from rota.rules.dependencies import AT_MOST_ONCE, DELETED, LEADS_TO_ONCE, MISSING
from rota.stores.base.dialect import Command, Params, Queries, Row
from rota.stores.base.steps import has_page, pages
from rota.stores.shared.chunks import chunked
from rota.stores.shared.steps import StepWrite
from rota.stores.sql.database import RunQuery, Send, execute, run_queries
from rota.stores.sql.dependencies.links import link_children
from rota.stores.sql.insert import add
from rota.stores.sql.rows import as_json

_STATES = {state.value: state for state in State}


def is_simple(known: Sequence[Link]) -> bool:
    """Return whether `save_steps` can check these links. It checks only one, and only that the link has succeeded."""
    return not known or (len(known) == 1 and known[0].result is None and known[0].outcome is State.SUCCEEDED)


def save_steps(send: Send, steps: Mapping[str, StepWrite]) -> set[str]:
    """Try to save a new step for each of these jobs in one round trip, and return the jobs whose step was saved.

    For any other job, `save_step` finds the reason.
    """
    entries = {}
    for job, (worker, claim, known, name, result, timing) in steps.items():
        known_name, known_n = (known[0].name, known[0].n) if known else (None, 0)
        entries[job] = (worker, claim, name, result, known_name, known_n, *timing)
    params = {"ids": list(steps), "workers": list({step.worker for step in steps.values()}), "entries": as_json(entries)}
    _, saved = send([("lock_claims", params), ("save_steps", params)])
    return {job for (job,) in saved}


def save_step(run: RunQuery, job: str, step: StepWrite, children: Sequence[NewJob], now: Micros | None) -> Appended:
    """Save a step, insert its children and link the job to them, in the current transaction."""
    worker, claim, known, name, result, timing = step
    if (refused := refusal(run, worker, job, claim, known)) is not None:
        return refused
    if not run(*insert_step_call(job, name, result, timing)):
        # The step is already saved. If its stored result is the same, this call is a harmless repeat.
        found = run_queries(run, _named_queries(job, limit=1, name=name, after=None))
        return Appended.SAVED if [each.result for each in found] == [result] else Appended.DIVERGED
    run_queries(run, mark_steps_queries(worker, job, claim))
    for chunk in chunked(children):
        add(run, chunk, now)
    if children:
        run_queries(run, link_children(job, name, [child.id for child in children]))
    return Appended.SAVED


def insert_step_call(job: str, name: str, result: str | None, timing: Timing) -> tuple[str, Params]:
    started_at, took = timing
    return "insert_step", {"job_id": job, "name": name, "result": result, "started_at": started_at, "took": took}


def refusal(run: RunQuery, worker: str, job: str, claim: int, known: Sequence[Link]) -> Appended | None:
    """Lock a running job. Return the reason if this attempt may not write to the job, and otherwise `None`."""
    return run_queries(run, refusal_queries(worker, job, claim, known))


def refusal_queries(worker: str, job: str, claim: int, known: Sequence[Link]) -> Queries[Appended | None]:
    """Yield the queries of `refusal`."""
    if not (yield "lock_claim", claim_params(worker, job, claim)):
        return Appended.LOST
    for query, page in pages(known):
        stored = yield from _named_queries(*query)
        if not has_page(stored, page):
            return Appended.DIVERGED
    return None


def _named_queries(job: str, limit: int, name: str, after: tuple[str, int] | None) -> Queries[list[Link]]:
    """Return a page of a job's links with this name.

    The job's version is stored in a column, but is returned as a link under the name `VERSION_LINK`.
    """
    if name == VERSION_LINK:
        versions = yield "job_version", {"ids": [job]}
        return [version_link(job, version) for (version,) in versions if version is not None]
    # The page begins after `number`, so -1 includes link 0.
    params = {"job_id": job, "name": name, "number": -1 if after is None else after[1], "limit": limit}
    found = yield "named_links", params
    return list(map(link, found))


def pin_version(run: RunQuery, worker: str, job: str, claim: int, version: int) -> int | None:
    if not (found := run("pin_version", {**claim_params(worker, job, claim), "job_version": version})):
        return None
    return int(found[0][0])


def version_links(run: RunQuery, job: str) -> list[Link]:
    """Return the job's version as a list of one link, or an empty list if the job has no version."""
    return run_queries(run, _named_queries(job, limit=1, name=VERSION_LINK, after=None))


def replace_children(
    run: RunQuery, worker: str, job: str, claim: int, name: str, children: Mapping[int, NewJob], now: Micros | None
) -> bool:
    """Insert new children in place of a step's children that a retry found missing. Return false if the claim is lost.

    `children` maps the number of each link to the new job for that link.
    """
    if not run("lock_claim", claim_params(worker, job, claim)):
        return False
    missing = run("missing_children", {"job_id": job, "name": name, "reason": MISSING})
    new = {n: children[n] for (n,) in missing if n in children}
    for chunk in chunked(list(new.values())):
        add(run, chunk, now)
    run_queries(run, link_children(job, name, [child.id for child in new.values()], numbers=new.keys()))
    return True


def mark_gathers(run: RunQuery, gathers: Sequence[Row]) -> None:
    """Record that a child of each of these gathers runs at most once. A row of `gathers` has a job id and a step name.

    The record is a mark: a link whose name is the gather's name plus a suffix. The given gathers get the suffix `AT_MOST_ONCE`.
    Their jobs may themselves be children of other gathers. The loop climbs to those ancestor gathers, one level in each pass,
    and marks them with the suffix `LEADS_TO_ONCE`.
    """
    suffix = AT_MOST_ONCE
    while gathers:
        for job, name in sorted(map(tuple, gathers)):
            execute(run, "mark_gather", {"job_id": job, "name": name, "mark": name + suffix})
        suffix = LEADS_TO_ONCE
        gathers = run("unmarked_gathers", {"ids": [job for job, _ in gathers], "name": suffix})


def join_queries(worker: str, job: str, claim: int, links: Sequence[StepEntry], *, prepared: bool) -> Queries[Joined]:
    """Yield the queries that save a job's steps in the caller's transaction.

    The generator returns `LOST` if the claim is no longer current. Otherwise it returns `SAVED` if the last step was inserted,
    and `EXISTS` if that step was already stored.

    `prepared` is true if the job has already been marked as having steps. The job is not locked, so its lease can be lost
    before the commit. The primary key of the links still lets only one attempt commit a step.
    """
    if not (yield "holds_claim", claim_params(worker, job, claim)):
        return Joined.LOST
    if not prepared:
        yield from mark_steps_queries(worker, job, claim)
    inserted: list[Row] = []
    for entry in links:
        inserted = yield insert_step_call(job, *entry)
    return Joined.SAVED if inserted else Joined.EXISTS


def has_written_queries() -> Queries[bool]:
    """Yield the query `has_written`. The generator returns whether the caller's transaction may have written anything."""
    return bool((yield "has_written", {}))


def kept_outcome(row: Row) -> KeptOutcome:
    id, task, state, result, reason = row
    return KeptOutcome(id, task, State(state), result, reason)


def mark_steps_queries(worker: str, job: str, claim: int) -> Queries[None]:
    """Yield the query that marks a running job as having steps.

    A marked job no longer expires, and its links are processed when the job ends.
    """
    yield Command("mark_steps", claim_params(worker, job, claim))


def claim_params(worker: str, job: str, claim: int) -> Params:
    return {"ids": [job], "worker": worker, "number": claim}


def timed_link(row: Row) -> Link:
    """Convert a row of `timed_link_columns`."""
    *fields, started_at, took = row
    return replace(link(fields), started_at=started_at, took=took)


def link(row: Row) -> Link:
    """Convert a link's row.

    A link's parent, if it has one, is the job that the link waits for. Only a link in the stage "ended" or "counted" has an
    outcome. If such a link has no stored outcome, its parent was deleted.
    """
    job, name, n, parent, strict, output, stage, outcome, result, reason, arrival = row
    if stage not in ("ended", "counted"):
        return Link(job, name, n, parent, bool(strict), bool(output))
    if outcome is None:
        outcome, reason = State.CANCELLED, DELETED
    return Link(job, name, n, parent, bool(strict), bool(output), _STATES[outcome], result, reason, arrival)
