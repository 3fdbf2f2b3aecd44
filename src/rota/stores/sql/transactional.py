"""Transactional completion in SQL: finishes a job inside the caller's transaction."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec.structs import replace

from rota._utils.clock import Micros
from rota.errors import LeaseLost, MoveRefused
from rota.model import Completion, JobRow, Link, Report, State
from rota.stores.base.dialect import Steps
from rota.stores.shared.completion import visible_state, was_requeued
from rota.stores.sql import rows
from rota.stores.sql.signals import add_links_call


def finish_steps(
    worker: str, completion: Completion, progress: str | None, now: Micros | None, items: Sequence[Link] = ()
) -> Steps[None]:
    """Record an attempt's outcome, progress and last stream items, fenced by its claim like `Store.finish`.

    The finished job is always kept, so that its worker can see that the transaction committed. Partitions are not touched,
    because every claim under the limit would wait for their lock. The job's permits stop counting at the commit, and its worker
    releases them when the task function returns.

    Raises `LeaseLost` if the attempt no longer owns the job, and `MoveRefused` if it has already finished it.
    """
    if progress is not None:
        yield "progress", rows.report_params(worker, [Report(completion.id, completion.claim, progress)])
    for call in rows.completion_calls(worker, [replace(completion, keep=True)], now):
        if (yield call):
            if items:
                yield add_links_call(completion.id, items)
            return
    state = yield from attempt_state(worker, completion.id, completion.claim)
    _raise_not_running(completion, state, (yield from _row(completion.id)))


def attempt_state(worker: str, id: str, claim: int) -> Steps[State | None]:
    """Return the state of an attempt that uses transactional completion: running, succeeded, or `None` for neither.

    Every outcome but success leaves an attempt record. An attempt that has ended without one therefore succeeded, even if the
    job was retried manually since. A deleted job proves nothing, because another attempt may have succeeded.
    """
    row = yield from _row(id)
    if not was_requeued(claim, row):
        return visible_state(worker, claim, row)
    attempts = yield "attempts", {"ids": [id]}
    if claim in (rows.attempt(attempt).claim for attempt in attempts):
        return None
    still = yield from _row(id)  # the records may have been deleted with the job
    return State.SUCCEEDED if still is not None else None


def _row(id: str) -> Steps[JobRow | None]:
    found = yield "get", {"ids": [id]}
    return rows.job(found[0]) if found else None


def _raise_not_running(completion: Completion, state: State | None, row: JobRow | None) -> None:
    if state is State.SUCCEEDED:
        raise MoveRefused(
            f"job {completion.id} has already been finished by this attempt, in this transaction or in a committed one: roll "
            "back the repeated work"
        )
    current = "gone" if row is None else f"{row.state} (claim {row.claim})"
    raise LeaseLost(
        f"cannot complete job {completion.id}: this attempt (claim {completion.claim}) lost its lease, and the job is "
        f"{current} now; roll back your transaction"
    )
