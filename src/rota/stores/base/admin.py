"""The store role for inspecting, changing and pruning jobs, and pausing queues."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Collection, Generator, Mapping, Sequence
from typing import Protocol

from rota._utils.clock import Micros
from rota.model import (
    AttemptRow,
    Changed,
    Count,
    Edit,
    Filter,
    JobRow,
    Paused,
    PauseRow,
    RepairProgress,
    State,
    StoreHealth,
    Throughput,
    Transition,
    Unfinished,
)


class JobAdmin(Protocol):
    """The part of a `Store` for inspecting, changing and pruning jobs, and pausing queues."""

    @abstractmethod
    def pause(
        self, queue: str, until: Micros | None = None, span: Micros | None = None, by: str = "", now: Micros | None = None
    ) -> None:
        """Pause a queue, which need not exist, until the time `until`, for the duration `span`, or, with neither, indefinitely.

        The store only records the pause, and still inserts, promotes and claims jobs on request. The workers enforce the pause.
        They learn of it by polling `paused` and by a notification, and stop claiming from the queue. A second pause replaces
        the first.
        """

    @abstractmethod
    def resume(self, queue: str, now: Micros | None = None) -> bool:
        """Resume a queue, notify idle workers, and return whether the queue was paused."""

    @abstractmethod
    def paused(self, now: Micros | None = None) -> Paused:
        """Return the queues that are paused now. Workers call this often, so it must be one fast read."""

    @abstractmethod
    def pauses(self) -> list[PauseRow]:
        """Return every pause that was not resumed, ordered by queue. Some may have expired."""

    @abstractmethod
    def attempts(self, id: str) -> list[AttemptRow]:
        """Return a job's unsuccessful attempts, oldest first."""

    @abstractmethod
    def find(self, which: Filter, limit: int, before: str | None = None) -> list[JobRow]:
        """Return up to `limit` jobs, newest first. With `before`, return only jobs with a smaller id (the next page)."""

    @abstractmethod
    def counts(self) -> list[Count]:
        """Count jobs by queue, task and state."""

    @abstractmethod
    def unfinished(self) -> list[Unfinished]:
        """Count unfinished jobs by queue, state and worker. Reads every unfinished job and no finished one."""

    @abstractmethod
    def flow(self, span: Micros, now: Micros | None = None) -> list[Throughput]:
        """Count the jobs that were enqueued, and those that finished, within the last `span`, by queue, worker and state.

        Finished jobs that are not retained are in neither count. Reads only recent jobs, however large the store is. A job's id
        begins with the job's creation time, so enqueued jobs are found by id. To allow for clock skew, that search starts five
        seconds before the period.
        """

    @abstractmethod
    def latest(self, state: State, limit: int) -> list[JobRow]:
        """Return up to `limit` jobs in a final state, most recently finished first. Fast for any number of jobs."""

    @abstractmethod
    def change(
        self, move: Transition, ids: Sequence[str], now: Micros | None = None, only: Collection[State] = ()
    ) -> list[Changed]:
        """Cancel, retry or delete these jobs, and return a result for each, in the order of `ids`.

        `TRANSITIONS` defines the states in which each of these actions is allowed. If `only` is given, a job whose state is not
        in `only` is left unchanged.

        A retry resets the attempts and makes the job due now. Claim numbers keep increasing, so earlier claims stay fenced. The
        job takes its unique key again; if another unfinished job has that key, the retry is refused and the state is unchanged.
        Cancelling a running job asks its worker to stop it. Deleting a job also deletes its attempts.
        """

    @abstractmethod
    def edit(self, edit: Edit, ids: Sequence[str], now: Micros | None = None, only: Collection[State] = ()) -> list[Changed]:
        """Change the priority, queue or due time of the waiting jobs among `ids`, and return a result for each id.

        `only` works as in `change`. A scheduled job whose due time is not changed stays scheduled. Any other waiting job
        becomes scheduled if it is due in the future, and otherwise queued. So a held job is queued, and its limits are checked
        again. Running and finished jobs are left unchanged. Notifies idle workers.

        A job is postponed if its new due time is in the future and later than `JobRow.earliest`. Its expiry then moves by as
        much. No other edit changes the expiry.
        """

    @abstractmethod
    def set_arguments(self, id: str, expected: str, args: str, key: str | None, fair: str | None) -> bool:
        """Replace the arguments, the unique key and the fairness key of a failed or cancelled job, atomically.

        Nothing changes unless its arguments equal `expected` or `args`. Returns whether it now has `args`.
        """

    @abstractmethod
    def prune(self, ages: Mapping[State, Micros], limit: int, now: Micros | None = None) -> dict[State, int]:
        """Delete up to `limit` finished jobs that are older than the retention period of their state in `ages`.

        Age is measured from when the job finished. Jobs whose state is not in `ages` are kept. Also deletes unused limit
        partitions, and schedules whose `keep_until` has passed.
        """

    @abstractmethod
    def prunable(self, ages: Mapping[State, Micros], now: Micros | None = None) -> dict[State, int]:
        """Count the jobs that `prune` would delete if it had no `limit`."""

    @abstractmethod
    def health(self) -> StoreHealth:
        """Return the store's clock, size and warnings."""

    def full_disk(self) -> str | None:
        """Return a warning if a trial write finds the disk full. Only health checks call this: it costs more than `health`."""
        return None

    def repair(self, now: Micros | None = None) -> Generator[RepairProgress, None, None]:
        """Check for missing data and repair the store in small steps, yielding the progress after each.

        Yields nothing if a quick check finds nothing missing, or if the store cannot lose a part of its data. Other clients
        keep working during the repair. Close the generator if you stop early: another process can then resume immediately,
        instead of waiting minutes as it does after a crash.
        """
        yield from ()
