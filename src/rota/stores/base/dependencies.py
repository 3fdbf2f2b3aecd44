"""The store roles for dependencies and sequences."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Protocol

from rota._utils.clock import Micros
from rota.model import Count, JobRow, KeptOutcome, Link, NewJob, Waiting


class WorkflowStore(Protocol):
    """The methods of `Feature.WORKFLOWS`, which eager mode also implements. With them, a store follows these rules.

    - `insert` stores a job with `after`, or with an unfinished predecessor in its `sequence`, as `scheduled` and due `NEVER`. A
      parent may come earlier in the same insert. An unknown parent raises `JobNotFound`, and nothing is inserted. A job that is
      skipped for its key gets no links. A job whose parents have all finished may be released by the insert itself.
    - However a parent finishes or is deleted, its outcome is copied to its links atomically, even if the parent is not kept.
    - `promote` counts finished links, a bounded number per call, and `next_in` is zero while more remain. It queues a job whose
      last link was counted, or schedules it for `not_before`. It cancels a job whose strict parent did not succeed, with that
      parent's id and reason. `FinishResult.promote` asks the worker for this call, and `Promoted.settled` shows progress.
    - Cancelling or deleting an unfinished job cancels the unfinished jobs that its steps enqueued.
    - A manual retry or edit never skips a wait: a new time becomes `not_before`. A retry waits again for the parents that had
      not succeeded, retries the jobs of its steps that had not, and joins its sequence at the end. It keeps the steps of a job
      that failed or was cancelled, and drops those of a job that succeeded.
    - A job of a sequence starts only after all jobs inserted earlier with that sequence have finished, in whatever state.
    - `Snoozed.parked` makes a job wait for its children. `counts` reports `NEVER` as the oldest due time of a group whose jobs
      all wait. `dump` and `load` transfer `ExportedJob.links` and `ExportedJob.ticket`.
    - The reasons and errors are those of `rota.rules.dependencies`.
    - The first link, step or sequence shuts out older workers (`ExtendedStore.require`).
    """

    def links(self, job: str, limit: int, name: str | None = None, after: tuple[str, int] | None = None) -> list[Link]:
        """Return up to `limit` of a job's links in the order of name and number, following `after`. `name` selects one name."""
        ...

    def steps(self, job: str) -> list[Link]:
        """Return a job's steps in the order in which they were saved, without the links to the jobs that they enqueued."""
        ...

    def followers(self, parent: str, limit: int, after: str | None = None) -> list[str]:
        """Return the ids of up to `limit` stored jobs that have a link to this parent, in order, following `after`."""
        ...

    def waiting(self, ids: Sequence[str], name: str | None = None) -> dict[str, Waiting]:
        """Count each job's links to parents by outcome. `name` selects one name. A job without such links is omitted."""
        ...

    def save_step(
        self,
        worker: str,
        job: str,
        claim: int,
        name: str,
        result: str | None,
        children: Sequence[NewJob] = (),
        now: Micros | None = None,
    ) -> bool:
        """Save a step of a running job, insert `children` and link the job to them, atomically. Durable on return.

        The links keep the children's results and are not strict. Children have no key, sequence or parents. Returns false, and
        changes nothing, unless the worker holds this claim of the job. If the step exists, returns true and changes nothing.
        A job with a step has started, and no longer expires.
        """
        ...


class DependencyOperations(WorkflowStore, Protocol):
    """Dependencies across retries and pruning.

    With `kept_outcome`, `replace_children`, `followed` and `unsettled_counts`, its links follow their parents.

    - A manual retry of a parent makes its followers wait for it again, unless they are running, have finished, or have saved a
      step since they went on from that link. So that no two jobs wait for each other, a follower that has a sequence or
      followers of its own does not wait if the parent, or a job that the parent waits for, is behind another in a sequence.
    - A manual retry of a finished job gives all its links their parents' current outcomes, or else their kept ones. It also
      retries the children whose results were dropped. If a child that it would retry is gone, that link becomes `cancelled`
      with the reason `rota.rules.dependencies.MISSING`.
    - The links of a gather whose error was caught (`rota.rules.dependencies.CAUGHT`) keep their outcomes in a retry, and its
      children are not repeated: the job replays the error, and may have undone their work.
    """

    def halted_job(self, sequence: str) -> JobRow | None:
        """Return the failed job that the other jobs of this sequence wait for, if there is one."""
        ...

    def blocking_halted(self, limit: int) -> list[str]:
        """Return the ids of up to `limit` halted jobs whose sequence has unfinished ones, oldest first."""
        ...

    def kept_outcome(self, parent: str) -> KeptOutcome | None:
        """Return how a job with followers had ended when it was last pruned, deleted or retried."""
        ...

    def followed(self, ids: Sequence[str]) -> list[str]:
        """Return those of these jobs that may have followers, at less cost than `followers` for each."""
        ...

    def with_links(self, ids: Sequence[str]) -> list[str]:
        """Return those of these jobs that have a link, and so steps, dependencies or children."""
        ...

    def unsettled_counts(self, now: Micros | None = None) -> list[Count]:
        """Count the scheduled jobs that are not due, but that `promote` would queue or cancel now, by queue and task.

        Those are the jobs whose links have ended and are not counted yet, and the expired jobs that others wait for. `oldest`
        is since when, or the current time if that is unknown. Writes nothing.
        """
        ...

    def replace_children(
        self, worker: str, job: str, claim: int, name: str, children: Mapping[int, NewJob], now: Micros | None = None
    ) -> bool:
        """Insert jobs in place of a step's `MISSING` children, by link number. Other links, and their jobs, are left out.

        Returns false, and changes nothing more, unless the worker holds this claim of the job. Durable on return.
        """
        ...
