"""`ExtendedStore`: every operation that was added after `Store` was released."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Protocol

from msgspec import Struct

from rota._utils.clock import Micros
from rota.errors import StoreUnavailable
from rota.model import (
    AttemptRow,
    Backlog,
    Changed,
    Claimed,
    Count,
    DueSchedules,
    Filter,
    HistoryRange,
    HistoryRow,
    Inserted,
    JobRow,
    KeptOutcome,
    Link,
    NewJob,
    Reserved,
    ScheduleChange,
    ScheduledRun,
    ScheduleKey,
    Start,
    StartResult,
    State,
    StoredSchedule,
    Waiting,
)
from rota.model.admin import PrunePosition, PruneRule
from rota.model.batches import Group, ItemClaim
from rota.model.jobs import Envelope
from rota.model.lasting_keys import KeyName, LastingKey
from rota.model.limits import KeySize
from rota.model.logs import LogRow
from rota.model.queries import FailedJob, UnfinishedCount, VersionCount
from rota.model.signal_waits import SignalWait
from rota.model.workflows import Appended, Delivery, Message, Posted, Restart
from rota.rules.limits.admission import Costs
from rota.rules.limits.partitions import Partition
from rota.rules.limits.sizes import Size
from rota.stores.base.gates import Gate
from rota.stores.base.key_values import KeyValues
from rota.stores.base.limits import Limits
from rota.stores.base.store import Store
from rota.stores.base.waiter import Waiter

PREVIEW_LENGTH = 2_000
"""The characters of a large value that a listing reads."""
DETAIL_LENGTH = 50_000
"""The characters of a large value that the page of one job reads."""


class Reader(Protocol):
    """The reads whose results may hold many large values."""

    def get(self, ids: Sequence[str]) -> list[JobRow]: ...

    def find(self, which: Filter, limit: int, before: str | None = None) -> list[JobRow]: ...

    def latest(self, state: State, limit: int) -> list[JobRow]: ...

    def links(self, job: str, limit: int, name: str | None = None, after: tuple[str, int] | None = None) -> list[Link]: ...

    def steps(self, job: str) -> list[Link]: ...


class HistoryStore(Protocol):
    """The methods of `Feature.HISTORY`: ordered series of opaque rows.

    Despite the names, the rows hold more than the history: also the audit log, stacks, notices and facts about workers.

    Under a transfer lock, `put_history` and `swap_history` raise `StoreSealed`.
    """

    def read_history(self, ranges: Sequence[HistoryRange], now: Micros | None = None) -> tuple[Micros, list[HistoryRow]]:
        """Return the current time and the rows in these disjoint ranges, in any order, as one consistent snapshot."""
        ...

    def put_history(self, row: HistoryRow) -> int:
        """Write a row, replacing the one at its series and position. Return the number of rows that the series now has."""
        ...

    def swap_history(
        self, expected: str | None, version: HistoryRow, delete: Sequence[HistoryRange], put: Sequence[HistoryRow]
    ) -> bool:
        """Compare and swap: write `version`, delete the ranges and then write the rows, atomically. Return whether it did.

        Nothing changes unless the row at the series and position of `version` has the data `expected`, or is missing if that is
        `None`. Of concurrent calls that expect the same data, one succeeds. No two rows have the same series and position.
        """
        ...

    def load_history(self, seal: str, delete: Sequence[HistoryRange], put: Sequence[HistoryRow]) -> None:
        """Delete the ranges and then write the rows, atomically. Durable on return.

        Raises `StoreError` unless the store has the transfer lock with the id `seal`.
        """
        ...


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


class SignalStore(WorkflowStore, Protocol):
    """The methods for signals and streams, which eager mode also implements. With them, a store follows these rules.

    - A job that was snoozed with `listens` is queued early when a signal to it is committed, one of its children does not
      succeed, or the last child of a step finishes. If that happens while it runs, it is queued as soon as it is snoozed so. A
      caller's transaction may leave this to `promote`. No other waiting job is affected.
    - A manual retry of a finished job drops its waits that have no signal, with their timeouts, unless the job had caught the
      error and gone on. If that is the wait of a gather, the job does not wait for its children before it runs.
    - A retry that drops a job's steps drops its signals and items too. The last item of a stream stays without its result.
    - A job with `halt` that fails is always kept, and never pruned. It counts as unfinished for the later jobs of its sequence,
      and a manual retry leaves it in its place. It then keeps the outcome of a parent that is behind another job in a sequence,
      or waits for one that is.
    - The first signal, item or job with `halt` shuts out older workers (`ExtendedStore.require`).
    """

    def require(self, gate: Gate) -> None: ...

    def signal(self, job: str, name: str, value: str, now: Micros | None = None) -> bool:
        """Store link 1 of this name and wake the job, unless that link exists. Return whether it did. Durable on return.

        Raises `JobNotFound`, or `MoveRefused` if the job has finished.
        """
        ...

    def add_links(self, worker: str, job: str, claim: int, links: Sequence[Link], *, durable: bool) -> bool:
        """Store those of these links without parents that do not exist, atomically, and wake the job's waiters.

        Returns false, and changes nothing, unless the worker holds this claim of the job. Raises `Locked` after a brief wait
        for a transaction that has stored one of them.
        """
        ...

    def last_items(self, job: str) -> list[Link]:
        """Return the last link of each of a job's streams."""
        ...


class JournalStore(SignalStore, Protocol):
    """The methods by which a run saves only onto the links that it knows. Eager mode also implements them.

    A write returns `LOST` unless the worker holds this claim, and else `DIVERGED` unless each of the `known` links is stored
    with its outcome, and with its result unless that is `None`. Then it changes nothing. The check is atomic with the write,
    and its cost does not depend on the job's other links.
    """

    def append_step(
        self,
        worker: str,
        job: str,
        claim: int,
        known: Sequence[Link],
        name: str,
        result: str | None,
        children: Sequence[NewJob] = (),
        now: Micros | None = None,
    ) -> Appended:
        """Like `save_step`. It also returns `DIVERGED` if the step exists with another result."""
        ...

    def append_links(
        self, worker: str, job: str, claim: int, known: Sequence[Link], links: Sequence[Link], durable: bool
    ) -> Appended:
        """Like `add_links`."""
        ...

    def server_start(self) -> int:
        """Return a number that changes when another server takes over the callers' transactions. Zero if none can."""
        ...


class KeyStore(Protocol):
    """The methods for lasting keys that eager mode also implements."""

    def find_keys(self, names: Sequence[KeyName]) -> list[LastingKey]:
        """Return those of these lasting keys that are stored, expired or not. A store with this method follows these rules.

        - Adding a job with `key_for` stores its key atomically. A job that is skipped for an unfinished one stores no live key.
        - Until the key expires, a job with `key_for` gets its job's id, with `existed` unless that is its own. Its parents are
          not checked. A job without `key_for` ignores the key.
        - No change of a job changes the key. `prune` deletes expired keys.
        - Storing a schedule whose job has `key_for` shuts out older workers (`require`).
        """
        ...

    def list_keys(self, limit: int, after: KeyName = ("", "")) -> list[LastingKey]:
        """Return up to `limit` lasting keys that follow `after`, expired or not, in the order of their names' code points."""
        ...

    def delete_key(self, key: LastingKey) -> None:
        """Delete a lasting key, unless another job has taken it since. Durable on return."""
        ...


class ExtendedStore(Store, HistoryStore, JournalStore, KeyStore, Protocol):
    """The interface of the built-in stores. Methods that no `Feature` names may change in any release.

    A custom store may implement any part, and must not inherit from this class. `rota.stores.fallback` supplies the rest.

    With `record_starts`, a store follows these rules.

    - `lost` releases a job on its last attempt if its worker has `records_starts` and this claim has no recorded start. The
      attempt does not count, and the job is not returned, though it counts toward the limit of the call.
    - A start with `at_most_once` stays in force until the job finishes, or `finish` records `Again`, `Snoozed` or a `Released`
      that has `withdraws_start`. Meanwhile `lost`, `leave` and `reconcile` fail the job instead of requeuing it, with the
      attempt outcome `lost` and a reason that begins with "interrupted: ". A requested cancellation still comes first.
    - `lost`, `leave` and `reconcile` clear the expiry time of a job that they requeue if this claim has a recorded start.
    - `workers` reports `records_starts`, and `dump` and `load` transfer `ExportedJob.start`.
    - The first start with `at_most_once` shuts out older workers (`require`).

    With `kept_outcome`, `replace_children`, `followed` and `unsettled_counts`, its links follow their parents.

    - A manual retry of a parent makes its followers wait for it again, unless they are running, have finished, or have saved a
      step since they went on from that link. So that no two jobs wait for each other, a follower that has a sequence or
      followers of its own does not wait if the parent, or a job that the parent waits for, is behind another in a sequence.
    - A manual retry of a finished job gives all its links their parents' current outcomes, or else their kept ones. It also
      retries the children whose results were dropped. If a child that it would retry is gone, that link becomes `cancelled`
      with the reason `rota.rules.dependencies.MISSING`.
    - The links of a gather whose error was caught (`rota.rules.dependencies.CAUGHT`) keep their outcomes in a retry, and its
      children are not repeated: the job replays the error, and may have undone their work.

    With `retry_from` and `keep_signal`, it follows these too.

    - A manual retry of a finished job drops each signal that has the mark `REJECTED`, with its wait and the mark.
    - A start with `at_most_once` marks the gather that enqueued the job (`AT_MOST_ONCE`), and each gather above that one
      (`LEADS_TO_ONCE`), before it returns. A retry repeats no child of the first, and no child of either becomes `MISSING`.
    """

    def require(self, gate: Gate) -> None:
        """Raise the required version to the gate's, unless it is already as high. It is never lowered.

        From then on an older worker can neither claim nor register. It can still finish or release the jobs that it has, and
        its heartbeats renew its lease but raise `SchemaMismatch`. If it dies, its jobs are rescued when its lease expires.
        """
        ...

    def cancel_expired(self, limit: int, now: Micros | None = None) -> int:
        """Cancel up to `limit` waiting jobs whose expiry time has come, and return how many. `promote` does this first.

        Storing the first job with an expiry time raises the gate `EXPIRY`. A claim reports the time that is left, and the
        worker decides. The time is cleared by the outcome of an attempt that started: any but a release that took no time.
        """
        ...

    def debounce(self, job: NewJob, now: Micros | None = None) -> Inserted:
        """Insert a job as if it had `replace` set. `insert` and `fire` do the same for the jobs that have it.

        A waiting job with the key keeps its id and creation time, takes everything else from `job`, and gets all its attempts
        back. A running job gives up the key, and `job` is added.
        """
        ...

    def try_insert(self, jobs: Sequence[NewJob], now: Micros | None = None, *, again: bool = False) -> list[Inserted]:
        """Like `insert`, but raise `Locked` after a brief wait for a lock. With `again`, it does not wait at all.

        Only a store with row locks has it, so ask `implements` first.
        """
        ...

    def load_keys(self, seal: str, keys: Sequence[LastingKey]) -> None:
        """Import lasting keys in place of those with the same names, like `load_schedules`."""
        ...

    def used_keys(self, names: Sequence[KeyName]) -> list[str]:
        """Return those of these unique keys that a stored job has, finished or not. It may include keys of other tasks.

        A store with this method follows these rules for jobs with a `request`.

        - The insert stores the request's key atomically, under `NO_TASK`, with the id that each call got.
        - While that key is stored, no job of the request is added or replaces another. Each gets the id at its position,
          or else the last, with `existed` unless that is its own.
        - `prune` extends an expired key of a request while one of its jobs is stored.
        """
        ...

    def scheduled_at(self, due: Micros, limit: int) -> list[str]:
        """Return the ids of up to `limit` scheduled jobs with exactly this due time. The cost ignores all other jobs."""
        ...

    def locked_jobs(self, id: str | None = None) -> list[LockedJob]:
        """Return the locked jobs, or only this one if it is locked. A read-only user gets none."""
        ...

    def retire(self, worker: str) -> None:
        """Record that a worker only finishes its jobs: its row lists no queues from now on. An unknown worker is ignored.

        A store that has this method also honours `ClaimRequest.skip_tasks`.
        """
        ...

    def ask_workers(self, workers: Sequence[str], request: str) -> list[str]:
        """Store a `WorkerRequest` for those of these workers that have `takes_requests`, and return their ids.

        Durable on return. It replaces the last request, except that only a stop follows a stop. `beat` and `workers` report
        it. A store with this method keeps `takes_requests` and `quiet` of the row that joins.
        """
        ...

    def set_quiet(self, worker: str, quiet: bool) -> None:
        """Record whether a worker has stopped claiming on request. An unknown worker is ignored."""
        ...

    def record_starts(self, worker: str, starts: Sequence[Start]) -> list[StartResult]:
        """Record that these jobs start now, and return a result for each, in order. Repeating a start changes nothing.

        A start with `at_most_once` is durable on return, and so is its claim. Any other survives the death of the worker, but
        like a claim it need not survive a crash of the store.
        """
        ...

    def reserve_starts(
        self, jobs: Mapping[str, Sequence[Partition]], limits: Limits, now: Micros | None = None, costs: Costs | None = None
    ) -> Reserved:
        """Reserve new start times, in order, for claimed jobs that missed theirs. `jobs` has each one's rate partitions.

        A job gets none if it could not start within `rota.rules.limits.admission.RETRY_HORIZON`. A store that has this method
        also honours `ClaimRequest.starts`. `costs` is passed only to a store that has `backlogs`.
        """
        ...

    def adjust_costs(
        self, units: Mapping[Partition, int], paid_at: Micros, limits: Limits, now: Micros | None = None
    ) -> dict[Partition, int]:
        """Apply `rota.rules.limits.admission.adjust` to each of these rate partitions, and return the extra units granted.

        Negative units are a refund, after which held jobs are rechecked. A repeated call applies again.
        """
        ...

    def set_key_sizes(self, sizes: Sequence[KeySize], now: Micros | None = None) -> None:
        """Set or clear the sizes of keys, each named once. Their held jobs are examined again.

        A size applies to the partitions that `rota.rules.limits.key_text.spellings` names, wherever that of their limit
        would, from the next claim on. Nothing prunes it. The first one shuts out older workers.
        """
        ...

    def find_key_sizes(self, partitions: Sequence[tuple[str, str]]) -> dict[tuple[str, str], Size]:
        """Return the own sizes of those of these partitions that have one."""
        ...

    def list_key_sizes(self, limit: int, after: tuple[str, str] = ("", "")) -> list[KeySize]:
        """Return up to `limit` sizes of keys that follow `after`, by the code points of their limit and key."""
        ...

    def retentions(self) -> dict[str, dict[State, Micros]]:
        """Return the `TaskRow.retention` of each task that has one. Declaring the first shuts out older workers.

        A store with this method also keeps `WorkerRow.retentions`.
        """
        ...

    def prune_tasks(
        self, rule: PruneRule, since: Micros, limit: int, now: Micros | None = None, *, dry_run: bool = False
    ) -> tuple[int, Micros]:
        """Delete up to `limit` of the jobs that a rule selects and that finished from `since` on, as `prune` would.

        Returns their number, and a time before which no such job is left. It works in short steps, however many other jobs
        lie between them.
        """
        ...

    def prune_positions(self) -> dict[str, PrunePosition]:
        """Return what was last saved. Losing it costs only time."""
        ...

    def save_prune_positions(self, positions: Mapping[str, PrunePosition]) -> None: ...

    def permit_holders(self, name: str, key: str, limit: int) -> list[str]:
        """Return the ids of up to `limit` running jobs that hold a permit of this partition, in ascending order."""
        ...

    def held_jobs(self, name: str, key: str, limit: int) -> list[str]:
        """Return the ids of the first `limit` jobs that this partition holds, in claim order."""
        ...

    def backlogs(self, queue: str, limit: int) -> list[Backlog]:
        """Return the `limit` fairness keys that have the most queued and held jobs in this queue, most first.

        A store that has this method also keeps `NewJob.fair`, whose first use raises the gate `FAIR_SHARE`, and honours
        `ClaimRequest.rotation`: both when it claims and when a partition releases held jobs. It honours the burst and
        costs of a rate, and `Completion.charges`.
        """
        ...

    def unfinished_counts(self, now: Micros | None = None) -> list[UnfinishedCount]:
        """Count unfinished jobs by queue, task and state. Reads no finished job.

        `jobs` is exact. `oldest` may be too early for a task whose jobs all wait behind 10,000 others, and `overdue` may be an
        estimate once more than 10,000 jobs are overdue.
        """
        ...

    def finished_counts(self) -> list[Count]:
        """Count finished jobs by queue, task and state, reading a bounded number of them. `oldest` is approximate."""
        ...

    def scan(self, which: Filter, before: str | None = None) -> Iterator[tuple[str, bool]]:
        """Yield ids below `before` in descending order, each with whether its job has the filter's state, queue and task.

        Jobs that do not match may be left out. The store is read in bounded steps as the iterator advances, and nothing is held
        between steps, so the caller may stop at any point. The filter's key and worker are not tested.
        """
        ...

    def scan_from(
        self, which: Filter, start: str | None, *, oldest_first: bool = False, attempted: bool = False
    ) -> Iterator[tuple[str, bool]]:
        """Like `scan`, in either direction from `start`. With `attempted`, an unfinished job must have used an attempt."""
        ...

    def error_types(self, ids: Sequence[str]) -> dict[str, str]:
        """Return the exception type of each job's last unsuccessful attempt, by id. Jobs without one are left out."""
        ...

    def failures(self, limit: int) -> list[FailedJob]:
        """Return up to `limit` failed jobs, most recently failed first."""
        ...

    def retrying(self, limit: int) -> list[FailedJob]:
        """Return up to `limit` waiting jobs whose last attempt failed and that have not been retried by hand since.

        Reads no finished job. A store without an index for them may examine only the `limit` scheduled jobs that are due first,
        and as many that are due already.
        """
        ...

    def prepare_steps(self, worker: str, job: str, claim: int) -> None:
        """Take the locks for saving steps in the caller's transaction. Only SQL stores have it, so ask `implements` first."""
        ...

    def reset_attempts(self, worker: str, job: str, claim: int) -> None:
        """Count the running attempt as the job's first. Changes nothing unless the worker holds this claim."""
        ...

    def pin_version(self, worker: str, job: str, claim: int, version: int) -> int | None:
        """Give a running job this version unless it has one, and return its version. Durable on return.

        Returns `None`, and changes nothing, unless the worker holds this claim. A store with this method follows these rules.

        - Claims and rows report the version, also of a finished job, and `dump` and `load` transfer it.
        - A debounced call clears it. So does a retry that drops steps, if the job has none afterwards. Other retries keep it.
        - `links` with the name `VERSION_LINK` returns it as a `version_link`, which may be among the `known` links of a write.
        - `workers` reports `WorkerRow.task_versions` and `WorkerRow.fault`.
        - The first version shuts out older workers (`require`).
        """
        ...

    def version_counts(self) -> list[VersionCount]:
        """Count the waiting jobs that have a version above 1. Reads no job unless a version has ever been stored."""
        ...

    def halted_job(self, sequence: str) -> JobRow | None:
        """Return the failed job that the other jobs of this sequence wait for, if there is one."""
        ...

    def kept_outcome(self, parent: str) -> KeptOutcome | None:
        """Return how a job with followers had ended when it was last pruned, deleted or retried."""
        ...

    def replace_children(
        self, worker: str, job: str, claim: int, name: str, children: Mapping[int, NewJob], now: Micros | None = None
    ) -> bool:
        """Insert jobs in place of a step's `MISSING` children, by link number. Other links, and their jobs, are left out.

        Returns false, and changes nothing more, unless the worker holds this claim of the job. Durable on return.
        """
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

    def retry_fresh(self, ids: Sequence[str], now: Micros | None = None, only: Collection[State] = ()) -> list[Changed]:
        """Retry jobs like `change`. Those that are retried lose their steps, and their unfinished children are cancelled."""
        ...

    def retry_from(self, id: str, restart: Restart, now: Micros | None = None, only: Collection[State] = ()) -> Changed | None:
        """Retry a job like `change`. If it is retried, it atomically forgets `restart`, and keeps its other steps in any state.

        The unfinished children of the deleted links are cancelled. Returns `None`, and changes nothing, if the job exists and
        no longer has `restart.claim`.
        """
        ...

    def retry_keeping_signals(
        self, id: str, restart: Restart, now: Micros | None = None, only: Collection[State] = ()
    ) -> Changed | None:
        """Like `retry_from`, and atomically keep `restart.signals`, but no timeouts. Of two for one name, the first stays."""
        ...

    def keep_signal(self, job: str, name: str, value: str, now: Micros | None = None) -> bool:
        """Like `signal`, but a failed or cancelled job stores the signal for its retry.

        There it replaces a rejected signal, whose mark is deleted, or a timeout whose error was not caught.
        """
        ...

    def signal_waits(self, limit: int) -> list[SignalWait]:
        """Return up to `limit` waits of scheduled jobs for signals that have not come, the longest first.

        A store that examines only some scheduled jobs returns `PartialWaits`, and examines at least `limit` of them.
        """
        ...

    def early_signal_bytes(self, job: str, name: str) -> int | None:
        """Return the size of the signals that a job has not asked for, or `None` if it has any link of this stored name."""
        ...

    def post(self, message: Message, now: Micros | None = None) -> Posted:
        """Append a message to its inbox, record its id and wake the job like `signal`, atomically. Durable on return.

        A known id is a duplicate even if the job has finished. Otherwise raises `MoveRefused` for such a job, or `JobNotFound`.
        A retry that drops all steps also drops the job's messages. Every retry drops the ids of the messages that it drops.
        """
        ...

    def post_to_key(self, envelope: Envelope, max_size: int, id_for: Micros, now: Micros | None = None) -> Delivery:
        """Insert the envelope's job unless its key is held, and `post` to the holder, atomically. Raises the gate `ENVELOPES`.

        The message is a duplicate while its `id_key` lasts, which is for `id_for`, or if the holder has its id.

        If a job succeeds, or its run ends it and it is not kept, its unread messages of this kind are posted to the key again,
        in order and ahead of later ones. That may take a `promote`. The message that started the job is not, and neither are
        those of any other job that ends. These stay with their job, and lose their ids when that is deleted. A `promote` logs
        both.
        """
        ...

    def take_message(self, worker: str, job: str, claim: int, known: Sequence[Link], inbox: str, wait: str) -> Appended:
        """Move the oldest message of an inbox, if any, to link 1 of `wait`, unless that exists. Otherwise like `append_links`.

        A store with this method also applies `Snoozed.continuation`, atomically with that outcome, unless the job is being
        cancelled. The job then has no version, progress or earlier attempts. It keeps its inboxes, the ids of its messages, the
        signals for which no wait has begun, and the links to its parents. Its unfinished children go on.
        """
        ...

    def unread_messages(self, job: str, limit: int) -> list[Link]:
        """Return the first `limit` links of a job's inboxes, by name and then oldest first."""
        ...

    def first_links(self, job: str, names: Sequence[str]) -> list[Link]:
        """Return the first link after link 0 of each of these names that has one, in any order, as of one moment.

        A store with this method gives each signal and message a `Link.arrival`, which stays when the link gets another name.
        """
        ...

    def preview_reader(self) -> Reader:
        """Return reads that may drop the end of arguments, contexts and results, but keep more than `PREVIEW_LENGTH` of it."""
        ...

    def job_detail(self, id: str) -> JobRow | None:
        """Return a job, or `None`. Its arguments, context and result may lack their end, but keep more than `DETAIL_LENGTH`."""
        ...

    def last_attempts(self, id: str, limit: int) -> tuple[list[AttemptRow], int]:
        """Return a job's last `limit` unsuccessful attempts, oldest first, and the number of earlier ones."""
        ...

    def save_logs(self, worker: str, logs: Sequence[LogRow]) -> None:
        """Add or replace the logs of runs. Empty data deletes one. Like a claim, this need not survive a crash of the store.

        A log is ignored unless this is its job's last claim, and no other worker has or has finished it. A job keeps its last
        `MAX_RUNS` logs. They are deleted and pruned with it, and `dump` and `load` transfer `ExportedJob.logs`.
        """
        ...

    def logs(self, job: str) -> list[LogRow]:
        """Return the logs of a job's runs, oldest first."""
        ...

    def sweep_logs(self, limit: int) -> int:
        """Examine about `limit` logs, and delete those whose job an earlier release has deleted. The next call goes on there.

        Returns the number of such jobs.
        """
        ...

    def claim_items(self, request: ItemClaim, now: Micros | None = None) -> list[Claimed]:
        """Claim the oldest waiting items of a group, without permits, unless their queue or task is paused.

        An item that was never claimed may be taken the `wait` of its own context before it is due, and any other once it is
        due. That wait is therefore added to a future time that `edit` sets, and to the time at which the item's last link is
        counted, there up to half of the time until it expires.

        When `Group.size` such new items wait, the insert or release of one of them and this call queue one early. They queue
        no other until that one is among `ItemClaim.own`, so that it finds a full batch.
        """
        ...

    def count_items(self, group: Group, now: Micros | None = None) -> int:
        """Return how many new items of a group a call could take now, up to its size."""
        ...

    def key_values(self) -> KeyValues:
        """Return the store's expiring values. The first call may create their table."""
        ...

    def set_arguments(self, id: str, expected: str, args: str) -> bool:
        """Replace the arguments of a failed or cancelled job if they are `expected`. Return whether it now has `args`."""
        ...

    def change_schedule(self, key: ScheduleKey, change: ScheduleChange, now: Micros | None = None) -> bool:
        """Atomically replace the records under a task and name with what `change` returns, and return whether they differ.

        Durable on return, and wakes idle workers. An error of `change` changes nothing.
        """
        ...

    def schedule_keys(self, limit: int, after: ScheduleKey = ("", "")) -> list[ScheduleKey]:
        """Return up to `limit` tasks and names of stored schedules that follow `after`, in the order of their code points."""
        ...

    def stored_schedules(self, keys: Sequence[ScheduleKey]) -> list[StoredSchedule]:
        """Return those of these stored schedules that exist, in any order."""
        ...

    def due_schedules(self, limit: int, skip: int = 0, now: Micros | None = None) -> DueSchedules:
        """Return up to `limit` stored schedules that are due, after the first `skip`. The cost ignores those that are not."""
        ...

    def enqueue_runs(self, runs: Sequence[ScheduledRun], now: Micros | None = None) -> dict[ScheduleKey, Inserted | None]:
        """Advance each stored schedule that still has the revision of `before`, atomically with the insert of its job.

        Returns those that advanced, each with the result of its insert. One that another transaction has locked is left out.
        Raises `Locked`, and changes nothing, if a transaction holds the unique key of a job.
        """
        ...

    def load_stored_schedules(self, seal: str, schedules: Sequence[StoredSchedule]) -> None:
        """Import stored schedules unchanged, like `load_schedules`."""
        ...

    def waiter(self, id: str) -> Waiter:
        """Return a waiter that is woken when the job has finished, is gone or has new items. Does no I/O in this thread."""
        ...

    def full_disk(self) -> str | None:
        """Return a warning if a trial write finds the disk full. Only health checks call this: it costs more than `vitals`."""
        ...


class Locked(StoreUnavailable):
    """Another transaction holds a lock that the operation needs. Nothing was changed."""

    def __init__(self, message: str, timeout: float | None = None) -> None:
        super().__init__(message)
        self.timeout = timeout
        """The seconds for which the database's settings allow waiting for a lock, or `None` for no limit."""


class LockedJob(Struct, frozen=True):
    """A waiting job that workers pass over because an open transaction has joined or replaced it."""

    id: str
    queue: str
    task: str
    due: Micros


def retry_delay(waited: float) -> float:
    """Return the seconds until the next try of an operation that has been `Locked` for `waited` seconds."""
    return min(max(waited / 4, 0.02), 0.5)
