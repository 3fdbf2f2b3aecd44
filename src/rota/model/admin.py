"""Records for inspecting, changing and transferring a store."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from enum import StrEnum

from msgspec import Struct

from rota._utils.clock import Micros, to_datetime
from rota._utils.dataclass_view import like_dataclass
from rota.model.jobs import AttemptRow, JobRow
from rota.model.limits import Permits
from rota.model.logs import LogRow
from rota.model.starts import Start
from rota.model.states import State
from rota.model.workflows import KeptOutcome, Link


@like_dataclass
class PauseRow(Struct, frozen=True):
    """A queue's pause. It is over once `until` has passed, even if the row still exists."""

    queue: str
    at: Micros
    """When the pause began."""
    until: Micros | None = None
    """When the pause ends by itself, if it does."""
    by: str = ""
    """Who paused the queue, as free text; may be empty."""


class Paused(Struct, frozen=True):
    """The queues that are paused now, and the time until the next pause expires (`None` if none will)."""

    queues: frozenset[str]
    next_in: Micros | None


class RepairPhase(StrEnum):
    """A phase of a store's repair. The phases run in this order, and each scans all jobs."""

    JOBS = "jobs"
    """Add each job to the indexes that should list it."""
    FINDERS = "finders"
    """Remove stale entries from the indexes."""
    NUMBERS = "numbers"
    """Recount the jobs in each state."""


class RepairProgress(Struct, frozen=True):
    """The progress of a store's repair."""

    walk: RepairPhase = RepairPhase.JOBS
    jobs: int = 0
    """The approximate number of jobs scanned in this phase."""
    total: int = 0
    """The number of jobs in the store."""
    gone: int = 0
    """In the last report: the number of jobs that are permanently lost."""
    found: int = 0
    """In the last report: the number of jobs that were missing from the indexes."""
    done: bool = False
    """Whether this is the last report."""
    by_another: bool = False
    """Whether another process or thread is running the repair, so this one does nothing more."""


class ExportedJob(Struct, frozen=True):
    """A job with all its related data, as transferred between stores."""

    job: JobRow
    attempts: tuple[AttemptRow, ...] = ()
    """The unsuccessful attempts, oldest first."""
    unknown_releases: int = 0
    """How many times in a row it was released because the worker did not know its task."""
    permits: Permits = ()
    """The limit permits that it holds while running, by limit name and partition key."""
    links: Sequence[Link] = ()
    """Its dependencies and steps. The parent of a link without an outcome may be loaded before or after the job.

    The links to its parents come first, and then each step in the order in which it was saved, followed by its children.
    """
    ticket: int | None = None
    """For an unfinished job of a sequence: its place there. A job with a greater ticket runs later."""
    kept: Sequence[KeptOutcome] = ()
    """The kept outcomes of the parents of its links, in the order of their ids."""
    start: Start | None = None
    """The recorded start of its running attempt, or an earlier one that keeps the unfinished job from starting again."""
    logs: Sequence[LogRow] = ()
    """The logs of its runs, oldest first."""


@like_dataclass
class TransferLock(Struct, frozen=True):
    """The lock that makes a store read-only while its contents are transferred to or from another store."""

    id: str
    """Identifies the transfer; the same in both stores."""
    source: str
    """The location of the source store, for messages."""
    target: str
    """The location of the target store, for messages."""
    at: Micros
    """When the transfer began."""
    leaving: bool
    """Whether this store is the source."""
    done: bool = False
    """Whether the transfer is complete."""
    run: str = ""
    """The run of `rota move` that holds the lock: a four-digit number that grows with each takeover, then the run's id."""

    @property
    def takes_over(self) -> bool:
        """Whether this lock replaces an earlier run's lock on the source, which must therefore exist."""
        return self.leaving and self.run >= "0002"

    @property
    def words(self) -> str:
        """The error message for a write to the locked store."""
        since = f"{to_datetime(self.at):%Y-%m-%d %H:%M:%S} UTC"
        if not self.leaving:
            message = f"the jobs of {self.source} are being moved into this store since {since}: retry when `rota move` is done"
        elif self.done:
            message = f"the jobs of this store were moved to {self.target} ({since}), and it is now read-only: use that store"
        else:
            message = (
                f"the jobs of this store are being moved to {self.target} since {since}: "
                "use that store when `rota move` is done"
            )
        return " ".join(message.split())


class Filter(Struct, frozen=True):
    """Selects jobs. A job must match every field that is set."""

    states: tuple[State, ...] = ()
    queue: str | None = None
    task: str | None = None
    key: str | None = None
    """Matches `JobRow.given_key`."""
    worker: str | None = None


class Edit(Struct, frozen=True):
    """Changes to a waiting job. Unset fields stay as they are. At most one of `run_at` and `delay` is set."""

    priority: int | None = None
    queue: str | None = None
    run_at: Micros | None = None
    delay: Micros | None = None
    """The time until the job is due, measured by the store's clock."""


class Changed(Struct, frozen=True, repr_omit_defaults=True):
    """The result of `change` or `edit` for one job. `before` is `None` for an unknown id, `after` for a deleted job.

    Equal states mean that the transition was refused, with two exceptions. Cancelling a running job only requests the
    cancellation. An edit is refused only in the states from which `TRANSITIONS` has no edit.
    """

    id: str
    before: State | None
    after: State | None
    refusal: str | None = None
    """Why the retry of a debounced job, or of a Celery task's job, was refused."""


@like_dataclass
class Count(Struct, frozen=True):
    """The number of jobs with one queue, task and state, and the due time of the oldest."""

    queue: str
    task: str
    state: State
    jobs: int
    oldest: Micros


class Backlog(Struct, frozen=True):
    """The queued and held jobs of one fairness key in a queue."""

    key: str
    jobs: int
    oldest: Micros
    """The earliest of their due times."""


class Unfinished(Struct, frozen=True):
    """The number of unfinished jobs with one queue and state, and the due time of the oldest.

    Running jobs are counted per worker. For other states `worker` is `None`.
    """

    queue: str
    state: State
    worker: str | None
    jobs: int
    oldest: Micros


class Throughput(Struct, frozen=True):
    """The number of a queue's jobs that were recently enqueued, or that a worker recently brought to a final state."""

    queue: str
    worker: str | None
    state: State | None
    """The final state, or `None` for enqueued jobs."""
    jobs: int


class StoreWarning(StrEnum):
    """The stable names of the warnings that stores report, as `rota check --ignore` takes them."""

    DISK_FULL = "disk-full"
    """The store's disk is full, or Redis cannot write to it for another reason."""
    NETWORK_FILE_SYSTEM = "network-file-system"
    """The SQLite file is on a network or shared file system."""
    WAL_SIZE = "wal-size"
    """SQLite's write-ahead log keeps growing."""
    NO_WAL = "no-wal"
    """The SQLite file cannot use a write-ahead log."""
    FSYNC = "fsync"
    """Postgres runs with `fsync=off`."""
    SYNCHRONOUS_COMMIT = "synchronous-commit"
    """Postgres runs with `synchronous_commit=off`."""
    AUTOVACUUM = "autovacuum"
    """Postgres runs with `autovacuum=off`."""
    READ_ONLY = "read-only"
    """Postgres transactions are read-only by default, the SQLite file is read-only, or Redis has too few replicas to write."""
    CONNECTIONS = "connections"
    """Postgres has few connections left."""
    ISOLATION = "isolation"
    """Postgres transactions are not `read committed`."""
    LONG_TRANSACTION = "long-transaction"
    """An open Postgres transaction blocks vacuum."""
    NOTIFY_QUEUE = "notify-queue"
    """Postgres's queue of notifications is at least half full."""
    ENCODING = "encoding"
    """The Postgres database cannot store every character."""
    PUBLIC_ACCESS = "public-access"
    """PUBLIC or a role of Supabase's web API has rights on Rota's tables."""
    REPLICA = "replica"
    """The Postgres or Redis server is a standby or replica."""
    EVICTION = "eviction"
    """Redis may evict jobs, which is allowed or takes effect only with a memory limit."""
    EVICTS_JOBS = "evicts-jobs"
    """Redis evicts jobs at its memory limit, so enqueues are refused."""
    MEMORY = "memory"
    """Redis has little memory left."""
    MEMORY_FULL = "memory-full"
    """Redis is out of memory, and rejects new jobs."""
    NO_APPEND_ONLY = "no-append-only"
    """Redis writes snapshots, but no append-only file."""
    NO_PERSISTENCE = "no-persistence"
    """Redis writes nothing to disk."""
    LOST_KEYS = "lost-keys"
    """Keys of the Redis store were deleted."""


class StoreHealth(Struct, frozen=True):
    """A store's report on itself: its clock, its size and its warnings."""

    now: Micros
    warnings: list[str]
    facts: dict[str, str | int | float]
    """For example `{"store": "sqlite", "path": …, "wal_bytes": …}`."""
    names: Mapping[str, StoreWarning] = {}
    """The name of each warning, by its text. `check` reports a warning without one under the name `store`."""

    @classmethod
    def named(cls, now: Micros, warnings: Mapping[StoreWarning, str], facts: dict[str, str | int | float]) -> StoreHealth:
        """Build a report from a mapping of warning names to texts."""
        return cls(now, list(warnings.values()), facts, {text: name for name, text in warnings.items()})


class Migration(Struct, frozen=True):
    """A pending schema migration."""

    name: str
    older: bool
    """Whether processes running an older Rota can keep running after it. If not, they exit by themselves."""
    remark: str
    """A note about those processes; may be empty."""
    locks: list[str]
    """What the migration blocks and reads while it runs, by table."""
    concurrent_sql: str = ""
    """For an index that is built without blocking writes, its statements. They cannot run in a transaction."""


Retention = Mapping[State, Micros]
"""How long a task's finished jobs are kept. `NEVER` means forever, and a state that is missing follows the app."""


class PruneRule(Struct, frozen=True):
    """Selects the jobs of some tasks that reached a final state more than `age` ago."""

    state: State
    age: Micros
    tasks: tuple[str, ...]
    others: bool = False
    """Whether it selects the jobs of all other tasks instead."""


class PrunePosition(Struct, frozen=True, array_like=True):
    """How far a rule has been applied, so that the jobs that it does not select are passed only once."""

    finished_at: Micros
    began: Micros
    """When the rule last started from the oldest job."""
