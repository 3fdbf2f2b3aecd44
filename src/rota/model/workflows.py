"""Records of dependencies between jobs, of sequences, and of the steps within a job."""

from __future__ import annotations

from enum import Enum, auto

from msgspec import Struct

from rota._utils.clock import SECOND, Micros
from rota._utils.dataclass_view import like_dataclass
from rota.model.states import State

NEVER: Micros = 253_370_764_800 * SECOND
"""The due time of a job that waits for other jobs: the first of January 9999."""

AFTER = ""
"""The name of the links that a job gets when it is enqueued. A step's name is never empty."""
VERSION_LINK = "\x1fversion"
"""The name under which a job's version reads as a link; see `version_link`. No such link is stored."""


class Dependency(Struct, frozen=True, gc=False):
    """A parent that a new job waits for."""

    parent: str
    strict: bool = True
    """Whether the job is cancelled unless the parent succeeds."""
    output: bool = False
    """Whether the link keeps a copy of the parent's result."""


class Link(Struct, frozen=True, gc=False):
    """A stored dependency or step of a job, identified by `job`, `name` and `n`. It is deleted with the job.

    - Under the name `AFTER`, links 1 and up are `NewJob.after` in order, and link 0 is the job's predecessor in its sequence,
      or the earlier job with its debounce key.
    - Under any other name, link 0 is a step, which has no parent, and links 1 and up are the jobs that the step enqueued.
    - A link from 1 up without a parent is a signal, or an item of a stream. `rota.rules.steps.names` has their tags.
    """

    job: str
    name: str
    n: int
    parent: str | None = None
    strict: bool = False
    output: bool = False
    outcome: State | None = None
    """The parent's final state, or `None` until that is known. A deleted parent is `cancelled`, and a step is `succeeded`."""
    result: str | None = None
    """As JSON: a step's value, or with `output`, the parent's result."""
    reason: str | None = None
    """Why the parent did not succeed."""
    arrival: Micros | None = None
    """When a signal or message arrived, by the store's clock, if that is recorded. It rises within a job."""
    started_at: Micros | None = None
    """When a step's function was called or its wait began. Only `dump`, and `steps` with `times`, return this and `took`."""
    took: Micros | None = None
    """How long a step's function ran."""


Timing = tuple[Micros | None, Micros | None]
"""A step's `Link.started_at` and `Link.took`."""
NO_TIMING: Timing = (None, None)
StepEntry = tuple[str, str, Timing]
"""The name, result and timing of a step to save."""


@like_dataclass
class Waiting(Struct, frozen=True):
    """How many of the jobs that a job waits for have finished."""

    total: int
    succeeded: int
    failed: int
    """The number that failed or were cancelled."""
    open: int
    """The number that have not finished."""


class Head(Struct, frozen=True, array_like=True):
    """The job for which the others of a sequence wait: the one that has halted it, or else its first unfinished job."""

    id: str
    queue: str
    task: str
    state: State
    attempt: int
    """The attempts that it has used, including a running one."""
    due: Micros
    """If it only waits for `promote` to notice that its predecessor has finished, this is its own due time."""


class SequenceBacklog(Struct, frozen=True, array_like=True):
    """The jobs behind a head. `queue`, `task` and `due` are those of the next job, the one directly behind the head."""

    head: Head
    jobs: int
    queue: str
    task: str
    due: Micros
    """The time at which the next job would be due without its sequence."""


class SequenceSample(Struct, frozen=True, array_like=True):
    """The backlogs of some or all of a store's sequences."""

    backlogs: list[SequenceBacklog] = []
    is_partial: bool = False
    """Whether other sequences may have a backlog too."""


class SequencePosition(Struct, frozen=True, array_like=True):
    """Where a job is in its sequence."""

    head: str
    """The id of the head."""
    ahead: int
    """The number of jobs before it, including the head."""


class KeptOutcome(Struct, frozen=True, gc=False):
    """How a job had ended when it was pruned, deleted or retried. One copy serves all its followers, and goes with the last."""

    id: str
    task: str
    state: State
    result: str | None = None
    reason: str | None = None


class Restart(Struct, frozen=True):
    """What a job forgets when it is retried from a step."""

    claim: int
    """The job's number of claims when its steps were read."""
    names: tuple[str, ...]
    """The links with these names are deleted, whatever their numbers."""
    items: tuple[tuple[str, int, int], ...] = ()
    """The items that lose their values: the stored name of a stream, and the first and last number of a range."""
    signals: tuple[tuple[str, str], ...] = ()
    """The signals that are kept: one of `names`, and the name under which its signal, if it has one, is stored anew."""


class Continuation(Struct, frozen=True, array_like=True):
    """What changes when a job continues as new. It loses all its steps, with their signals and the links to their children."""

    args: str
    names: tuple[str, ...] = ()
    """The stored names of further links that are deleted."""
    signals: tuple[tuple[str, str], ...] = ()
    """The signals that are kept: the stored name of a wait, and the name under which its signal, if it has one, is stored."""
    streams: tuple[tuple[str, int], ...] = ()
    """The stored name of a stream, and the number of the item that loses its value. Those before it are deleted."""
    mark: str | None = None
    """The new result of link 1 of the tag `CONTINUED`."""
    version: int | None = None
    """The version of the code that made the new arguments, if it is above 1. It becomes the job's."""


class Message(Struct, frozen=True):
    """A message that is being posted."""

    job: str
    inbox: str
    """The stored name of the job's unread messages with its name."""
    value: str
    max_size: int
    """The most that those may take, with this one."""
    posted: str | None = None
    """The stored name of the link that records its id, if it has one."""


class Posted(Enum):
    """The result of posting a message."""

    ADDED = "added"
    DUPLICATE = "duplicate"
    FULL = "full"


class Delivery(Struct, frozen=True):
    """The result of posting a message to a key."""

    posted: Posted
    job: str | None = None
    """The job that has the key. It is unknown for a duplicate."""


class Appended(Enum):
    """The result of a write that builds on links that the run knows."""

    SAVED = "saved"
    LOST = "lost"
    """The attempt no longer owns the job."""
    DIVERGED = "diverged"
    """The stored links are not those that the run knows."""


class Joined(Enum):
    """The result of saving a step in the caller's transaction."""

    SAVED = auto()
    EXISTS = auto()
    """The step was saved before, so the transaction repeats its writes."""
    LOST = auto()
    """The attempt no longer owns the job."""


def version_link(job: str, version: int) -> Link:
    """Return a job's version as a link, so that a run's writes can depend on it as they do on its earlier steps."""
    return Link(job, VERSION_LINK, 0, outcome=State.SUCCEEDED, result=str(version))
