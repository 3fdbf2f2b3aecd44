"""Explains which jobs or step a scheduled job waits for, and sorts a graph of jobs by dependency."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Mapping

import msgspec
from msgspec import Struct

from rota._utils.clock import Micros
from rota._utils.dataclass_view import like_dataclass
from rota.model import Link, Waiting
from rota.model.signal_waits import SignalWait
from rota.model.workflows import NEVER
from rota.rules.messages import MESSAGE, message_name
from rota.rules.steps import SIGNAL, split_name

_MAX_LISTED = 5
_GATHER = re.compile(r'\{"jobs":(\d{1,10})(\}$|,"task )')


@like_dataclass
class Wait(Struct, frozen=True):
    """The jobs, the signals or the step that a job waits for."""

    jobs: Waiting | None = None
    """The counts of its parents, or of the jobs of `step`."""
    step: str | None = None
    """The step in which it is suspended: a gather if there are `jobs`, otherwise a sleep or a step that is retried."""
    unfinished: list[str] = []
    """The ids of some of those jobs that have not finished."""
    broken: str | None = None
    """The id of a parent that had to succeed and did not."""
    predecessor: str | None = None
    """The id of the unfinished job before it in its sequence."""
    signals: list[str] = []
    """The names of the signals that it waits for."""
    halted_by: str | None = None
    """The id of the failed job that has halted its sequence."""
    halt_reason: str | None = None
    """Why that job failed."""
    expects: dict[str, str] = {}
    """The type of each of those `signals` and `messages` that has one, in words."""
    messages: list[str] = []
    """The names of the messages that it waits for."""
    failed_attempt: str | None = None
    """If it waits to retry `step`, which attempt of that has failed, such as "2 of 5"."""
    error: str | None = None
    """The class and message of that attempt's error."""


def wait_sentences(wait: Wait, sequence: str | None) -> list[str]:
    """Explain why a job is still waiting for other jobs.

    >>> wait_sentences(Wait(Waiting(total=10, succeeded=6, failed=1, open=3), unfinished=["A", "B"]), None)
    ['It waits for 3 of 10 jobs (6 succeeded, 1 did not): A, B and 1 more.']
    """
    if wait.broken is not None:
        return [f"Job {wait.broken}, which it waits for, did not succeed: the next worker to poll cancels it."]
    sentences = []
    if (jobs := wait.jobs) is not None and jobs.open:
        step = "" if wait.step is None else f" of the step {wait.step!r}"
        ended = f" ({jobs.succeeded:,} succeeded, {jobs.failed:,} did not)" if jobs.failed else ""
        listed = wait.unfinished[:_MAX_LISTED]
        more = f" and {jobs.open - len(listed):,} more" if jobs.open > len(listed) else ""
        names = f": {', '.join(listed)}{more}" if listed else ""
        amount = "1 job" if jobs.total == 1 else f"{jobs.open:,} of {jobs.total:,} jobs"
        sentences.append(f"It waits for {amount}{step}{ended}{names}.")
    if wait.predecessor not in (None, wait.halted_by):
        sentences.append(f"It waits for job {wait.predecessor}, which is before it in the sequence {sequence!r}.")
    if (head := wait.halted_by) is not None:
        sentences.append(f"The sequence {sequence!r} is halted, because job {head} failed: {wait.halt_reason}.")
        sentences.append(f"Fix the cause and use rota jobs retry {head}, or skip that job with rota jobs delete {head}.")
    return sentences or ["The jobs that it waited for have finished: the next worker to poll releases it."]


def wake_time(step: Link) -> Micros | None:
    """Return the time at which a step ends, if it is a sleep."""
    fields = _fields(step)
    until = fields.get("until") if len(fields) == 1 or split_name(step.name)[1] == SIGNAL else None
    return until if until is not None and 10**15 < until < NEVER else None  # a smaller number is a function's value


def is_for_message(wait: Link) -> bool:
    """Return whether a step with the tag `SIGNAL` waits for a message."""
    return MESSAGE in _fields(wait)


def awaited_name(wait: Link) -> str:
    """Return the name of the signal or of the message that a step with the tag `SIGNAL` waits for."""
    step = split_name(wait.name)[0]
    return message_name(step) if is_for_message(wait) else step


def signal_wait(job: str, task: str, queue: str, stored: str, text: str, since: Micros, due: Micros | None) -> SignalWait:
    """Return the record of the wait with this stored name and saved value."""
    wait = Link(job, stored, 0, result=text)
    return SignalWait(job, task, queue, awaited_name(wait), since, due, is_for_message(wait))


def gathered(step: Link) -> int | None:
    """Return the number of jobs that a step enqueued, if its value is that of a gather."""
    found = _GATHER.match(step.result or "")
    return None if found is None else int(found[1])


def _fields(step: Link) -> dict[str, int]:
    if step.result is None or len(step.result) > 50:
        return {}
    try:
        return msgspec.json.decode(step.result, type=dict[str, int])
    except msgspec.MsgspecError:
        return {}


def levels(edges: Mapping[str, Collection[str]]) -> list[list[str]]:
    """Arrange the keys of `edges` in levels, each before all the keys that it points to.

    A retried job joins its sequence behind its former successors, which can make a cycle. It is broken at the oldest job.

    >>> levels({"a": ["b", "c"], "b": ["c"], "c": []})
    [['a'], ['b'], ['c']]
    """
    incoming: defaultdict[str, int] = defaultdict(int)
    for targets in edges.values():
        for target in targets:
            incoming[target] += 1
    left, result = set(edges), []
    level = [id for id in edges if not incoming[id]]
    while left:
        level = level or [min(left)]
        result.append(level)
        left.difference_update(level)
        following = []
        for id in level:
            for target in edges[id]:
                incoming[target] -= 1
                if not incoming[target] and target in left:
                    following.append(target)
        level = following
    return result
