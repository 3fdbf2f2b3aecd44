"""Explains which jobs or step a scheduled job waits for, and sorts a graph of jobs by dependency."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from rota._utils.clock import Micros
from rota._utils.dataclass_view import like_dataclass
from rota.model import Link, Waiting
from rota.model.signal_waits import SignalWait
from rota.model.workflows import NEVER
from rota.rules.messages import MESSAGE, message_name
from rota.rules.steps.names import SEEN, SIGNAL, split_name, step_of, tag_of

_MAX_LISTED = 5
_GATHER = re.compile(r'\{"jobs":(\d{1,10})(\}$|,"task )')
_GATHER_WITH_HEIRS = re.compile(r'\{"jobs":\d+,"task (?:[^"\\]|\\.)*":1(?:,"field \(priority\)":(-?\d+))?[,}]')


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
    """The id of the unfinished job before it in its sequence, or with its debounce key."""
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
    any_of: list[str] = []
    """The names that it has passed to `wait_any`. Each may be that of a signal or of a message."""
    head: str | None = None
    """The id of the job that blocks its sequence: the first unfinished one, or the one that has halted it."""
    ahead: int | None = None
    """The number of jobs before it in its sequence, including `head`."""

    @property
    def names(self) -> list[str]:
        """All the signals and messages that it waits for."""
        return [*self.signals, *self.messages, *self.any_of]


class AnyWait(Struct, frozen=True):
    """The saved value of a `wait_any`. It has the tag `SIGNAL`, and its signal is the name that it returns."""

    any: list[str]
    until: Micros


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
        relation = "an earlier call with its key" if sequence is None else f"before it in the sequence {sequence!r}"
        sentences.append(f"It waits for job {wait.predecessor}, which is {relation}.")
    if wait.ahead == 1:
        sentences.append("1 job is ahead of it in the sequence.")
    elif wait.ahead:
        sentences.append(f"{wait.ahead:,} jobs are ahead of it in the sequence, and the first is job {wait.head}.")
    if wait.head is not None and wait.halted_by is None:
        sentences.append(f"See what that job is doing with rota jobs explain {wait.head}.")
    if (head := wait.halted_by) is not None:
        sentences.append(f"The sequence {sequence!r} is halted, because job {head} failed: {wait.halt_reason}.")
        sentences.append(f"Fix the cause and use rota jobs retry {head}, or skip that job with rota jobs delete {head}.")
    return sentences or ["The jobs that it waited for have finished: the next worker to poll releases it."]


def wake_time(step: Link) -> Micros | None:
    """Return the time at which a step ends, if it is a sleep."""
    fields = _fields(step) if (wait := any_wait(step)) is None else {"until": wait.until}
    until = fields.get("until") if len(fields) == 1 or tag_of(step.name) == SIGNAL else None
    return until if until is not None and 10**15 < until < NEVER else None  # a smaller number is a function's value


def is_for_message(wait: Link) -> bool:
    """Return whether a step with the tag `SIGNAL` waits for a message."""
    return MESSAGE in _fields(wait)


def is_wait_any(step: Link) -> bool:
    """Return whether a step is a `wait_any`. The beginning of its value is enough."""
    return tag_of(step.name) == SIGNAL and (step.result or "").startswith('{"any":')


def any_wait(step: Link) -> AnyWait | None:
    """Return the value of a step that is a `wait_any`, unless that is cut."""
    with suppress(msgspec.MsgspecError):
        return msgspec.json.decode(str(step.result), type=AnyWait) if is_wait_any(step) else None
    return None


def with_renewals(steps: Sequence[Link]) -> list[Link]:
    """Give each wait that was cancelled and called again the deadline of its last call."""
    deadlines: dict[str, Micros] = {}
    for step in steps:
        if split_name(step.name) == ("", SEEN) and (step.result or "").startswith('{"renewals":'):
            with suppress(msgspec.MsgspecError):  # it is cut
                deadlines |= {name: until for name, (_, until) in msgspec.json.decode(str(step.result))["renewals"].items()}
    return [_with_deadline(step, deadlines[step.name]) if step.name in deadlines else step for step in steps]


def _with_deadline(wait: Link, until: Micros) -> Link:
    with suppress(msgspec.MsgspecError):
        if "until" in (fields := msgspec.json.decode(str(wait.result), type=dict[str, object])):
            return replace(wait, result=msgspec.json.encode(fields | {"until": until}).decode())
    return wait


def awaited_names(wait: Link) -> list[str]:
    """Like `awaited_name`, with all the names of a `wait_any`."""
    return [awaited_name(wait)] if (found := any_wait(wait)) is None else found.any


def awaited_name(wait: Link) -> str:
    """Return the name of the signal or of the message that a step with the tag `SIGNAL` waits for."""
    step = step_of(wait.name)
    return message_name(step) if is_for_message(wait) else step


def signal_waits_of(
    job: str, task: str, queue: str, stored: str, text: str, since: Micros, due: Micros | None
) -> list[SignalWait]:
    """Return a record for each name that the wait with this stored name and saved value waits for."""
    wait = Link(job, stored, 0, result=text)
    return [
        SignalWait(job, task, queue, name, since, due, is_for_message(wait), is_wait_any(wait)) for name in awaited_names(wait)
    ]


def gathered(step: Link) -> int | None:
    """Return the number of jobs that a step enqueued, if its value is that of a gather."""
    found = _GATHER.match(step.result or "")
    return None if found is None else int(found[1])


def inherited_priority(step: Link) -> int | None:
    """Return the priority that a gather's jobs inherited at their enqueue, if any. The beginning of its value is enough."""
    found = _GATHER_WITH_HEIRS.match(step.result or "")
    return None if found is None else int(found[1] or 0)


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
    left = set(edges)
    result = []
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
