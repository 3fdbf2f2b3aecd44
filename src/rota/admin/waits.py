"""Reads a job's steps, and what it waits for."""

from __future__ import annotations

from typing import Literal

from msgspec import Struct

from rota._utils.clock import Micros
from rota.codec.step_errors import decode_error
from rota.model import AFTER, JobRow, Link, State, Waiting
from rota.rules.steps import ERROR, ONCE, split_name
from rota.rules.waits import Wait, gathered, wake_time
from rota.stores.base import Store, WorkflowStore
from rota.stores.fallback import extended

MAX_STEPS = 100
"""The most steps of a job that are described."""
_MAX_LINKS = 200
"""The most links in which unfinished parents are looked for."""


class SavedStep(Struct, frozen=True):
    """A step of a job."""

    name: str
    kind: Literal["step", "sleep", "gather", "error"]
    value: str | None = None
    """The value of a `step`, as JSON."""
    until: Micros | None = None
    """When a `sleep` ends."""
    jobs: Waiting | None = None
    """The counts of the jobs of a `gather`."""
    error: str | None = None
    """The class and message of an `error`, which the step raised and the task caught."""


def steps_of(store: Store, job: JobRow) -> tuple[list[SavedStep], int]:
    """Return the job's last steps in the order in which they were saved, and the number of earlier ones."""
    if not job.claim:
        return [], 0
    flows = extended(store)
    saved = [step for step in flows.steps(job.id) if split_name(step.name)[1] != ONCE]
    return [_described(flows, step) for step in saved[-MAX_STEPS:]], max(0, len(saved) - MAX_STEPS)


def parents_of(store: Store, job: JobRow) -> tuple[Waiting | None, list[Link], Link | None]:
    """Return the counts of the job's parents, its first links to them, and its link to its predecessor in its sequence."""
    flows = extended(store)
    links = flows.links(job.id, _MAX_LINKS, AFTER)
    predecessor = links.pop(0) if links and links[0].n == 0 else None
    counts = flows.waiting([job.id], AFTER).get(job.id) if links else None
    if counts is not None and predecessor is not None:
        unfinished, succeeded = predecessor.outcome is None, predecessor.outcome is State.SUCCEEDED
        failed = not unfinished and not succeeded
        counts = Waiting(counts.total - 1, counts.succeeded - succeeded, counts.failed - failed, counts.open - unfinished)
    return counts, links, predecessor


def wait_of(store: Store, job: JobRow, now: Micros) -> Wait | None:
    """Return the jobs that a job waits for, or the step in which it sleeps."""
    if job.state is not State.SCHEDULED:
        return None
    if not job.blocked:
        asleep = [step for step in steps_of(store, job)[0] if step.until is not None and step.until > now]
        return Wait(step=asleep[-1].name) if asleep else None
    counts, links, predecessor = parents_of(store, job)
    broken = next((link.parent for link in links if link.strict and link.outcome not in (None, State.SUCCEEDED)), None)
    name = None
    if counts is None or not counts.open:
        for step in steps_of(store, job)[0]:
            if step.jobs is not None and step.jobs.open:
                name, counts, links = step.name, step.jobs, extended(store).links(job.id, _MAX_LINKS, step.name)
                break
    unfinished = list(dict.fromkeys(link.parent for link in links if link.parent and link.outcome is None))
    ahead = None if predecessor is None or predecessor.outcome is not None else predecessor.parent
    return Wait(counts, name, unfinished, broken, ahead)


def _described(flows: WorkflowStore, step: Link) -> SavedStep:
    name, tag = split_name(step.name)
    if tag == ERROR:
        return SavedStep(name, "error", error=decode_error(step.result or "").summary)
    if (until := wake_time(step)) is not None:
        return SavedStep(step.name, "sleep", until=until)
    if gathered(step) and (jobs := flows.waiting([step.job], step.name).get(step.job)) is not None:
        return SavedStep(step.name, "gather", jobs=jobs)
    return SavedStep(name, "step", '{"jobs":0}' if gathered(step) == 0 else step.result)
