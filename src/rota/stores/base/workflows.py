"""The store role for dependencies between jobs, steps and sequences."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Protocol

from rota._utils.clock import Micros
from rota.model import Link, NewJob, Waiting


class WorkflowStore(Protocol):
    """A store whose jobs can wait for other jobs. Optional: `Feature.WORKFLOWS`. Its other operations follow these rules.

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
    - The first link, step or sequence shuts out older workers (`GatedStore`).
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


class AttemptResetStore(Protocol):
    """The optional role behind `Feature.ATTEMPT_RESET`."""

    def reset_attempts(self, worker: str, job: str, claim: int) -> None:
        """Count the running attempt as the job's first. Changes nothing unless the worker holds this claim."""
        ...
