"""Decisions about dependencies between jobs that all stores share."""

from __future__ import annotations

import re
from collections.abc import Iterable

from rota.errors import JobNotFound, MoveRefused
from rota.model import ExportedJob, Link, State
from rota.rules.steps.names import ERROR, INBOX, ONCE, REJECTED, SIGNAL, stored_name, tag_of, wait_mark

DELETED = "deleted"
"""The reason in a link whose parent was deleted before it finished."""
ABANDONED = "the job that enqueued it was cancelled"
"""The reason of a job that was cancelled with the job whose step enqueued it."""
RESTARTED = "the job that enqueued it started over"
"""The reason of a job that was cancelled because a retry forgot the step that enqueued it."""
MISSING = "it is no longer stored, so it has to be enqueued again"
"""The reason in a link to a child that a retry would have repeated, had it not been pruned or deleted.

Releases stored this value, so it is part of the format. Test for it with `is_missing`.
"""
AT_MOST_ONCE = stored_name("", ONCE)
"""Added to the name of a gather, the name of the mark that keeps a retry from repeating its jobs.

The gathering job saves link 0 if it knows the task. The store adds link 1 when one of the jobs starts with `at_most_once`.
"""
LEADS_TO_ONCE = stored_name("", ONCE, 1)
"""The same for a gather further up, whose jobs a retry repeats only while they are stored."""
CAUGHT = stored_name("", ERROR)
"""Added to the name of a gather, the name of the step that saves its error once the task has caught it and gone on."""
KEEPS_SIGNALS = (State.FAILED, State.CANCELLED)
"""The final states in which a job can store a signal for its retry."""

_CASCADED = re.compile(r"\Adependency \S+ was cancelled: (?=dependency \S+ (?:failed|was cancelled))")


def is_missing(link: Link) -> bool:
    """Return whether a link's child has to be enqueued again. A failed child's reason is its task's own text."""
    return link.outcome is State.CANCELLED and link.reason == MISSING


def cancel_reason(parent: str, outcome: State, reason: str | None) -> str:
    """Return the reason of a job whose strict parent did not succeed. It names that parent and the first cause of a cascade.

    >>> cancel_reason("C", State.CANCELLED, "dependency B was cancelled: dependency A failed: it broke")
    'dependency C was cancelled: dependency A failed: it broke'
    """
    summary = f"dependency {parent} {'failed' if outcome is State.FAILED else 'was cancelled'}"
    return f"{summary}: {_CASCADED.sub('', reason)}" if reason and reason != "cancelled" else summary


def unknown_parent(job: str, parent: str) -> JobNotFound:
    """Return the error for an insert that names a parent which the store does not have."""
    return JobNotFound(
        f"job {job} cannot wait for job {parent}, so nothing was enqueued: that job was never enqueued, was deleted or is no "
        "longer kept, or it is in another store; enqueue both inside `app.together()`, or keep finished jobs for longer"
    )


def signal_refused(job: str, state: State | None) -> JobNotFound | MoveRefused:
    """Return the error for a signal to a job that has finished or, without a state, does not exist."""
    if state is None:
        return JobNotFound(f"no job {job} to signal: it was never in this store, was deleted, or is past retention")
    advice = (
        "pass keep=True (--keep) to store the signal for its retry, or retry it first"
        if state in KEEPS_SIGNALS
        else "retry it first, or enqueue another"
    )
    return MoveRefused(f"job {job} has finished ({state}), so it cannot receive a signal: {advice}")


def is_replaceable(signal: Link, steps: Iterable[Link]) -> bool:
    """Return whether a kept signal replaces this link: a signal that was rejected, or a timeout that was not caught."""
    saved = {step.name for step in steps}
    timed_out = signal.outcome is not State.SUCCEEDED
    return wait_mark(signal.name, REJECTED) in saved or (timed_out and wait_mark(signal.name, ERROR) not in saved)


def parent_ids(links: Iterable[Link]) -> list[str]:
    """Return the ids of the parents and children that these links lead to, in order. A predecessor is neither."""
    return sorted({link.parent for link in links if link.parent is not None and link.n})


def uncounted(exported: ExportedJob) -> list[Link]:
    """Return the links with an outcome that an imported job still has to count.

    An export shows only how many there are. Counting a link matters only if it cancels the job or leads to an earlier job of
    its sequence, so those come first. It does not show whether a signal has woken its job either, and a needless wake is
    harmless.
    """
    parents = [link for link in exported.links if link.parent is not None]
    ended = [link for link in parents if link.outcome is not None]
    ended.sort(key=lambda link: (not link.strict or link.outcome is State.SUCCEEDED, link.n))
    signals = [link for link in exported.links if exported.job.listening and link.n and tag_of(link.name) in (SIGNAL, INBOX)]
    return signals + ended[: max(0, (exported.job.waits or 0) - (len(parents) - len(ended)))]
