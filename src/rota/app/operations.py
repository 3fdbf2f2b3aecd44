"""The methods of `Rota` that inspect and change what its store holds: jobs, queues, workers, schedules, limits and tables."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from datetime import datetime, timedelta
from functools import partial
from itertools import islice
from typing import TYPE_CHECKING, Any, TypeVar, cast
from uuid import UUID

from msgspec import UNSET, UnsetType
from msgspec.structs import replace

from rota._utils.clock import Micros, to_timestamp
from rota._utils.ids import id_text
from rota._utils.lazy_modules import LazyModule
from rota._utils.progress import no_progress
from rota._utils.write_guard import check_may_write
from rota.app.async_methods import async_variant
from rota.app.core import Core
from rota.codec.values import brief
from rota.errors import JobNotFound
from rota.model import Changed, Filter, Migration, PauseRow, State, Transition, WorkerRow
from rota.model.signal_waits import SignalWait
from rota.model.states import WorkerRequest
from rota.rules.options import UserConnection, edit_of
from rota.rules.settings import DAY, ages
from rota.rules.tenants import scoped_name
from rota.stores.base import Store
from rota.tasks.app_protocol import App
from rota.tasks.declaration.conversion import ForeignTask, optional_task_name, task_name
from rota.tasks.job import Job, not_found
from rota.tasks.named_task import NamedTask
from rota.tasks.task import Task

if TYPE_CHECKING:
    from rota import admin
    from rota.admin.health import wait_limits
    from rota.app import schedule_names, writes
    from rota.app import schedules as schedule_edits
    from rota.rules.schedules import changes as schedule_changes
    from rota.stores import tenant_view as tenant_views
else:
    admin = LazyModule("rota.admin")
    schedule_names = LazyModule("rota.app.schedule_names")
    writes = LazyModule("rota.app.writes")
    schedule_edits = LazyModule("rota.app.schedules")
    schedule_changes = LazyModule("rota.rules.schedules.changes")
    wait_limits = LazyModule("rota.admin.health.wait_limits")
    tenant_views = LazyModule("rota.stores.tenant_view")

T = TypeVar("T")
TaskOrName = Task[..., Any, Any] | NamedTask | ForeignTask | str


class Operations:
    """The base class of `Rota` that has the operators' methods. It has no state of its own: `Rota` provides these members."""

    eager: bool
    tasks: dict[str, Task[..., Any, Any]]
    _core: Core

    if TYPE_CHECKING:

        @property
        def store(self) -> Store: ...
        def now(self) -> Micros | None: ...
        async def _in_thread(self, call: Callable[[], T]) -> T: ...

    def get(self, id: str | UUID) -> Job[Any]:
        """Return the job with this id. Raises `JobNotFound`."""
        if self.eager:
            raise JobNotFound(f"no job {brief(id)}: eager mode stores no jobs; use the Job that enqueue returned")
        text = id_text(id)
        rows = self._core.client.rows([text])
        if not rows:
            raise not_found(text)
        return Job(self._core.client, text, rows[0])

    aget = async_variant(get)

    def jobs(
        self,
        *,
        status: str | Sequence[str] | None = None,
        queue: str | None = None,
        task: TaskOrName | None = None,
        key: str | None = None,
        fair: str | UnsetType = UNSET,
        sequence: str | UnsetType = UNSET,
        limit: int = 50,
        before: str | UUID | None = None,
        search: str | None = None,
        failing: bool = False,
        oldest_first: bool = False,
        failed_since: datetime | None = None,
        failed_before: datetime | None = None,
    ) -> list[Job[Any]]:
        """List up to `limit` jobs, newest first. For the next page, pass the id of the last job as `before`.

        `search` takes what the dashboard's search box takes, such as `"order_id=4711"`, and may read every job. `failing`
        selects the jobs whose last attempt failed: failed ones, and those that wait for a retry. `failed_since` and
        `failed_before` select those among them whose last failure was in that period.

        `fair` selects by fairness key, and `sequence` by the name of a sequence.

        Raises `ConfigError` for an unknown status, for a queue that has no jobs and that no worker serves, and for a `fair` or
        `sequence` that is empty or `None`.
        """
        task = optional_task_name(task)
        key = self._core.client.stored_key(key)
        store = self._core.callers_store
        rows = admin.jobs.find(
            store, admin.jobs.filter_by(status, queue, task, key), limit, id_text(before), self._core.declared_queues()
        )
        since = None if failed_since is None else to_timestamp(failed_since, "failed_since")
        until = None if failed_before is None else to_timestamp(failed_before, "failed_before")
        names = self._callers_filter(admin.where(fair=fair, sequence=sequence))
        # `find` has validated the rest.
        if search is not None or names.fair or names.sequence or failing or oldest_first or failed_since or failed_before:
            wanted = admin.Search(
                admin.jobs.filter_by(status).states,
                queue,
                task,
                key,
                fair=names.fair,
                sequence=names.sequence,
                query=search,
                failing=failing,
                failed_since=since,
                failed_before=until,
            )
            found = admin.search.all_matches(
                store,
                wanted,
                before=id_text(before),
                now=self.now(),
                redactor=self._core.redactor(),
                oldest_first=oldest_first,
            )
            rows = list(islice(found, limit))
        return [Job(self._core.client, row.id, row) for row in rows]

    ajobs = async_variant(jobs)

    def stats(self) -> admin.Stats:
        """Return job counts by state, queue and task, how long the oldest job has waited, and the workers."""
        return admin.stats.stats(self._core.admin_store, self.now())

    astats = async_variant(stats)

    def check(
        self,
        max_wait: wait_limits.MaxWait = None,
        max_pause: float | timedelta | str | None = None,
        *,
        ignore: str | Iterable[str] = (),
        jobs: bool = False,
    ) -> list[admin.Problem]:
        """Run a health check and return the problems found.

        It reports:

        - expired leases
        - jobs whose task no live worker knows, or whose queue no live worker serves
        - due jobs that have waited longer than `max_wait`, except in paused queues
        - queues that have been paused for longer than `max_pause`
        - overdue schedules that this app declares and, while no worker is alive, any overdue or new schedule
        - schedules that were paused for a missing tenant that exists again
        - with `jobs`: failing tasks, hung jobs, stuck queues and sequences, growing backlogs and stranded followers

        `max_wait` may be a dict by queue, in which `None` stands for all others: `{None: "5m", "reports": "2h"}`.
        `ignore` omits problems by their `name`, for example `ignore=["fsync"]`. An unknown name raises `ConfigError`.
        """
        return self._core.check(max_wait, max_pause, ignore, jobs, long_lived=False)

    acheck = async_variant(check)

    def queues(self) -> list[admin.Queue]:
        """List the queues by name, each with its unfinished jobs by state, since when its first job has waited, and its pause.

        Reads every unfinished job and no finished ones.
        """
        return admin.queues.queues(self._core.admin_store, self._core.declared_queues(), self.now())

    aqueues = async_variant(queues)

    def workers(self) -> list[WorkerRow]:
        """List the workers registered in the store, oldest first."""
        return self._core.admin_store.workers()

    aworkers = async_variant(workers)

    def quiet_workers(
        self, name: str, *, wait: bool = False, timeout: float | timedelta | str | None = None
    ) -> list[WorkerRow]:
        """Ask the live workers with this name, id or supervisor, or all with `"*"`, to claim no more jobs. Return those.

        A worker obeys with its next heartbeat. It releases its prefetched jobs, and its running jobs finish undisturbed.
        With `wait`, this returns when they have finished, or raises `WaitTimeout` after `timeout`. It raises `RotaError` if a
        worker loses its lease or is resumed meanwhile.

        Raises `ConfigError` for an unknown name. If a worker takes no requests, such as that of `drain`, this asks the others
        and raises `NotSupported` without waiting.

        >>> with Rota("memory://") as app:
        ...     app.quiet_workers("*", wait=True, timeout="10m")
        []
        """
        self._core.client.refuse_tenant()
        return admin.workers.steer(self._core.client.app, WorkerRequest.QUIET, name, wait, timeout)

    def resume_workers(
        self, name: str, *, wait: bool = False, timeout: float | timedelta | str | None = None
    ) -> list[WorkerRow]:
        """Ask quiet workers to claim jobs again, like `quiet_workers`. `wait` waits until they do."""
        self._core.client.refuse_tenant()
        return admin.workers.steer(self._core.client.app, WorkerRequest.RESUME, name, wait, timeout)

    def stop_workers(self, name: str, *, wait: bool = False, timeout: float | timedelta | str | None = None) -> list[WorkerRow]:
        """Ask workers to shut down as on SIGTERM, like `quiet_workers`. `wait` waits until they have left the store."""
        self._core.client.refuse_tenant()
        return admin.workers.steer(self._core.client.app, WorkerRequest.STOP, name, wait, timeout)

    async def aquiet_workers(
        self, name: str, *, wait: bool = False, timeout: float | timedelta | str | None = None
    ) -> list[WorkerRow]:
        """Async variant of `quiet_workers`."""
        await self._in_thread(self._core.client.refuse_tenant)
        return await admin.workers.asteer(self._core.client.app, WorkerRequest.QUIET, name, wait, timeout)

    async def aresume_workers(
        self, name: str, *, wait: bool = False, timeout: float | timedelta | str | None = None
    ) -> list[WorkerRow]:
        """Async variant of `resume_workers`."""
        await self._in_thread(self._core.client.refuse_tenant)
        return await admin.workers.asteer(self._core.client.app, WorkerRequest.RESUME, name, wait, timeout)

    async def astop_workers(
        self, name: str, *, wait: bool = False, timeout: float | timedelta | str | None = None
    ) -> list[WorkerRow]:
        """Async variant of `stop_workers`."""
        await self._in_thread(self._core.client.refuse_tenant)
        return await admin.workers.asteer(self._core.client.app, WorkerRequest.STOP, name, wait, timeout)

    def explain(self, id: str | UUID) -> admin.Explanation:
        """Explain why a job is waiting, where it runs, or how it ended; see `Job.explain`. Raises `JobNotFound`."""
        return self.get(id).explain()

    aexplain = async_variant(explain)

    def audit_log(
        self, *, job: str | UUID | None = None, limit: int = 100, before: Micros | None = None
    ) -> list[admin.audit.AuditRecord]:
        """List what operators changed in the last 30 days, in the dashboard or on the command line, newest first.

        `job` is the id of a job, which may have been deleted. For the next page, pass the `at` of the last record as `before`.

        >>> with Rota("memory://") as app:
        ...     app.audit_log()
        []
        """
        return admin.audit.records(self._core.admin_store, limit, before, self.now(), id_text(job))

    aaudit_log = async_variant(audit_log)

    def signal_waits(self, *, signal: str | None = None, limit: int = 100) -> list[SignalWait]:
        """List the jobs that wait for a signal, or for the signal of this name, the longest wait first.

        >>> with Rota("memory://") as app:
        ...     app.signal_waits()
        []
        """
        return admin.signal_waits.longest(self._core.admin_store, signal, limit)

    asignal_waits = async_variant(signal_waits)

    def lasting_keys(
        self, task: TaskOrName | None = None, key: str | None = None, *, limit: int = 100
    ) -> list[admin.LastingKey]:
        """List the unique keys that outlast their jobs and have not expired: all, those of a task, or one."""
        store, now = self._core.client.key_store()
        return admin.keys.held(store, optional_task_name(task), key, limit, now, self._core.client.tenant())

    alasting_keys = async_variant(lasting_keys)

    def release_key(self, task: TaskOrName, key: str) -> admin.LastingKey | None:
        """Release a lasting key and return it, or `None` if there is none. An unfinished job keeps its key until it finishes.

        The release commits with the caller's transaction, like `set_limit`.

        >>> with Rota("memory://") as app:
        ...     job = app.named("charge").using(key="evt_1", key_until="forever").enqueue()
        ...     app.release_key("charge", "evt_1").job == job.id, app.lasting_keys()
        (True, [])
        """
        check_may_write("releases a key")
        store, now = self._core.client.key_store()
        if not self.eager and (connection := self._core.client.joined_connection(None)) is not None:
            store = writes.store_in_transaction(self._core.client, connection, "release_key")
        return admin.keys.release(store, task_name(task), scoped_name(self._core.client.tenant(), "key", key), now)

    arelease_key = async_variant(release_key)

    def limits(self) -> list[admin.LimitStatus]:
        """List each partition of each limit: its declared size and override, its running and held jobs, and whether it is full.

        A keyed limit has one partition for each key that was used recently or has a size of its own. Limits of other apps on
        the same store are included, without their declared sizes.
        """
        return admin.limits.list_limits(self._core.admin_store, self._core.limit_registry, self.now(), idle=None)

    alimits = async_variant(limits)

    def schedules(
        self,
        task: TaskOrName | None = None,
        *,
        name: str | None = None,
        search: str | None = None,
        after: tuple[str, str] | None = None,
        limit: int | None = None,
    ) -> list[admin.Schedule]:
        """List the declared and the stored schedules by task and name, each with its status and its next and last runs.

        Includes schedules of other apps on the same store, and schedules of this app that no worker has registered yet. `task`
        and `name` select exactly, and `search` finds a part of either, in any case. For pages, pass a `limit`, and the task and
        name of the last schedule as `after`.
        """
        task = optional_task_name(task)
        tenant = self._core.client.tenant()
        wanted = admin.schedules.Selection(task, name, search, after, limit).of_tenant(tenant)
        read = partial(
            admin.schedules.schedules, self._core.whole_store, self._core.schedule_registry, self.now(), tasks=self.tasks
        )
        if task is not None and name is not None:
            wanted = wanted.stored_as(schedule_names.stored_name(self._core.client, task, name))
        if tenant is None and self._core.client.has_tenants():
            return schedule_names.listed_in_public(self._core.client, wanted, read, name)
        return read(wanted)

    aschedules = async_variant(schedules)

    def pause_schedule(self, task: TaskOrName, name: str = "default", *, connection: UserConnection | None = None) -> bool:
        """Pause a declared or stored schedule, and return whether it was running. No run is enqueued once this returns.

        Jobs that are already enqueued stay. With a `connection`, or inside `within`, the change is part of your transaction.
        Raises `ConfigError` if there is no such schedule.
        """
        return schedule_edits.ScheduleEdit.named(self._core.client, schedule_changes.pause, task, name, connection).apply()

    async def apause_schedule(
        self, task: TaskOrName, name: str = "default", *, connection: UserConnection | None = None
    ) -> bool:
        """Async version of `pause_schedule`."""
        edit = await schedule_edits.ScheduleEdit.anamed(self._core.client, schedule_changes.pause, task, name, connection)
        return await edit.aapply()

    def resume_schedule(self, task: TaskOrName, name: str = "default", *, connection: UserConnection | None = None) -> bool:
        """Resume a schedule with its next run from now, and return whether it was paused.

        The runs during the pause are not enqueued. Otherwise like `pause_schedule`.
        """
        return schedule_edits.ScheduleEdit.named(self._core.client, schedule_changes.resume, task, name, connection).apply()

    async def aresume_schedule(
        self, task: TaskOrName, name: str = "default", *, connection: UserConnection | None = None
    ) -> bool:
        """Async version of `resume_schedule`."""
        edit = await schedule_edits.ScheduleEdit.anamed(self._core.client, schedule_changes.resume, task, name, connection)
        return await edit.aapply()

    def delete_schedule(self, task: TaskOrName, name: str = "default", *, connection: UserConnection | None = None) -> bool:
        """Delete a stored schedule, and return whether it existed. No run is enqueued once this returns.

        Raises `ConfigError` if code declares it. Otherwise like `pause_schedule`.
        """
        return schedule_edits.ScheduleEdit.named(self._core.client, schedule_changes.delete, task, name, connection).apply()

    async def adelete_schedule(
        self, task: TaskOrName, name: str = "default", *, connection: UserConnection | None = None
    ) -> bool:
        """Async version of `delete_schedule`."""
        edit = await schedule_edits.ScheduleEdit.anamed(self._core.client, schedule_changes.delete, task, name, connection)
        return await edit.aapply()

    def run_schedule(self, task: TaskOrName, name: str | None = None) -> Job[Any]:
        """Enqueue a periodic job now, with its schedule's arguments and options. The schedule's next run does not change.

        `name` may be omitted if the task has one schedule. If another job holds the schedule's unique key, that job is
        returned instead, with the schedule's arguments if it is debounced. Raises `ConfigError` unless the schedule is stored
        or this app declares it.
        """
        return self._core.run_schedule(task_name(task), name)[0]

    arun_schedule = async_variant(run_schedule)

    def cancel(self, id: str | UUID) -> State:
        """Cancel a job and return its resulting state; see `Job.cancel`."""
        return self._handle(id).cancel()

    acancel = async_variant(cancel)

    def _handle(self, id: str | UUID) -> Job[Any]:
        return Job(self._core.client, id_text(id))

    def signal(
        self, id: str | UUID, name: str, value: object = None, *, connection: UserConnection | None = None, keep: bool = False
    ) -> bool:
        """Send a job the value that its `receive(name)` returns, and return whether it is the first; see `Job.signal`."""
        return self._core.client.signal(id_text(id), name, value, connection, keep)

    async def asignal(
        self, id: str | UUID, name: str, value: object = None, *, connection: UserConnection | None = None, keep: bool = False
    ) -> bool:
        """Async version of `signal`, for async connections."""
        return await self._core.client.asignal(id_text(id), name, value, connection, keep)

    def retry(
        self,
        id: str | UUID,
        *,
        followers: bool = False,
        fresh: bool = False,
        from_step: str | None = None,
        keep_signals: bool = False,
    ) -> Job[Any]:
        """Queue a job to run now, with a full set of attempts; see `Job.retry`."""
        return self._handle(id).retry(followers=followers, fresh=fresh, from_step=from_step, keep_signals=keep_signals)

    aretry = async_variant(retry)

    def delete(self, id: str | UUID) -> None:
        """Delete a job from the store; see `Job.delete`."""
        self._handle(id).delete()

    adelete = async_variant(delete)

    def edit(
        self,
        id: str | UUID,
        *,
        priority: int | None = None,
        queue: str | None = None,
        delay: float | timedelta | str | None = None,
        run_at: datetime | str | None = None,
    ) -> Job[Any]:
        """Change the priority, queue or due time of a waiting job; see `Job.edit`."""
        return self._handle(id).edit(priority=priority, queue=queue, delay=delay, run_at=run_at)

    aedit = async_variant(edit)

    def change(self, move: Transition, ids: Sequence[str | UUID]) -> list[Changed]:
        """Cancel, retry or delete these jobs in one transaction. Return the change to each, in the order of `ids`."""
        return self._core.client.change(move, admin.jobs.check_ids(ids))

    achange = async_variant(change)

    def change_all(
        self,
        move: Transition,
        where: admin.Search | Filter,
        tell: admin.ProgressCallback = no_progress,
        before: str | UUID | None = None,
    ) -> list[Changed]:
        """Cancel, retry or delete every job that matches `where`, and return the jobs that changed.

        Build the filter with `rota.admin.where`, or pass a `Search`. Jobs are changed newest first, in transactions of 500.
        Jobs enqueued after the call began are not changed. `tell` is called with a `rota.admin.Step` after each transaction. To
        resume an interrupted change, pass that step's `last` as `before`.

        A retry without a status raises `ConfigError` if a matching job has succeeded.

        A retry goes oldest first if it meets a sequence or a dependency, and logs a warning if it leaves followers cancelled.
        """
        changed = admin.bulk.change_all(
            self._store_for_changes(),
            move,
            self._callers_filter(where),
            self._core.settings.kept,
            self.now(),
            self._core.redactor(),
            tell,
            self._core.declared_queues(),
            id_text(before),
        )
        if move == Transition.RETRY:
            admin.followers.warn_of_stranded(self._core.callers_store, changed)
        return changed

    achange_all = async_variant(change_all)

    def edit_all(
        self,
        where: admin.Search | Filter,
        tell: admin.ProgressCallback = no_progress,
        before: str | UUID | None = None,
        *,
        priority: int | None = None,
        queue: str | None = None,
        delay: float | timedelta | str | None = None,
        run_at: datetime | str | None = None,
    ) -> list[Changed]:
        """Edit every waiting job that matches `where`; see `Job.edit`. Works in batches, like `change_all`."""
        changes = edit_of(queue, priority, delay, run_at)
        return admin.bulk.change_all(
            self._store_for_changes(),
            changes,
            self._callers_filter(where),
            self._core.settings.kept,
            self.now(),
            self._core.redactor(),
            tell,
            self._core.declared_queues(),
            id_text(before),
        )

    aedit_all = async_variant(edit_all)

    def _store_for_changes(self) -> Store:
        return tenant_views.tenant_view(self._core.client.joined_store() or self._core.whole_store, self._core.client.reach())

    def _callers_filter(self, where: admin.Search | Filter) -> admin.Search:
        search = admin.selection.checked(where)
        names = {kind: name for kind in ("key", "sequence") if (name := getattr(search, kind))}
        return replace(
            search, **{kind: scoped_name(self._core.client.visible_tenant(), kind, name) for kind, name in names.items()}
        )

    def pause(self, queue: str, until: datetime | timedelta | float | str | None = None, by: str | None = None) -> None:
        """Pause a queue, or all with `"*"`, until a `datetime`, for a duration, or until `resume` is called.

        Running jobs continue unless their task is `pausable`. New jobs can be enqueued, but due jobs wait: none is claimed
        after this returns. With a custom store, claims can continue for about a second. `run_one`, `drain` and embedded
        workers honour it too.

        A pause expires by the store's clock. `by` records who paused it. A second pause replaces the first. Raises
        `ConfigError` if `until` is in the past.

        A queue that no job, task or worker names is paused too, with a warning. `"*"` includes queues that get their first job
        later.

        A pause and a resume take effect at once, also in a transaction, so that they can surround its work.
        """
        admin.queues.pause(self._core.admin_store, queue, until, by, self.now())
        admin.queues.warn(admin.queues.pause_warning(cast("App", self), queue))

    apause = async_variant(pause)

    def resume(self, queue: str) -> bool:
        """Resume a queue and return whether it was paused. Idle workers are woken immediately.

        `"*"` ends the pause of all queues, but not those of single ones. Until then, a resumed queue stays paused.
        """
        was_paused = admin.queues.resume(self._core.admin_store, queue, self.now())
        admin.queues.warn(admin.queues.resume_warning(cast("App", self), queue))
        return was_paused

    aresume = async_variant(resume)

    def pause_task(
        self, task: TaskOrName, until: datetime | timedelta | float | str | None = None, by: str | None = None
    ) -> None:
        """Pause a task in all queues, like `pause`. Workers may start its jobs for about another second.

        >>> with Rota("memory://") as app:
        ...     app.pause_task("shop.charge", by="Ada")
        ...     list(app.paused_tasks()), app.resume_task("shop.charge")
        (['shop.charge'], True)
        """
        admin.queues.pause_task(self._core.admin_store, name := task_name(task), until, by, self.now())
        admin.queues.warn(admin.queues.task_pause_warning(cast("App", self), name))

    apause_task = async_variant(pause_task)

    def resume_task(self, task: TaskOrName) -> bool:
        """Resume a task and return whether it was paused."""
        return admin.queues.resume_task(self._core.admin_store, task_name(task), self.now())

    aresume_task = async_variant(resume_task)

    def paused_tasks(self) -> dict[str, PauseRow]:
        """Return the pause of each paused task, by its name."""
        return admin.queues.task_pauses(self._core.admin_store.pauses(), self.now() or self._core.admin_store.health().now)

    apaused_tasks = async_variant(paused_tasks)

    def set_limit(self, name: str, size: int | str | None, *, key: object = ..., burst: int | None = None) -> None:
        """Override the declared size of a limit, immediately and on all workers. Pass `None` to clear the override.

        For a concurrency limit, `size` is a number, as an `int` or a string. For a rate limit, it is a rate such as `"10/m"`.
        With `key`, a value of the limit's key function, only that key gets the size, which wins over an override of the whole
        limit. Raises `ConfigError` for the wrong kind of size, and for a name that neither this app nor the store knows.
        An app without limits cannot check an idle limit, so it stores the size and logs a warning.

        `burst` gives a rate a burst of its own. Without it, the limit's burst applies: `"1/m"` still starts a declared burst of
        20 at once.

        Inside `within`, an `@app.transaction` or Django's `atomic`, the override commits with your transaction. If the store is
        in another database, it is written after the commit, or refused with `ConfigError` where a change to a job would be.

        >>> from rota import Limit
        >>> app = Rota("memory://")
        >>> @app.task(rate=Limit("60/m", key=lambda tenant: tenant, name="api"))
        ... def sync(tenant: str) -> None: ...
        >>> app.set_limit("api", "600/m", key="acme")
        >>> [(each.key, each.size) for each in app.limits()]
        [('"acme"', '600/m')]
        >>> app.close()
        """
        stored = None if key is ... else admin.key_sizes.stored_key(key)
        store = self._store_for_writes("set_limit")
        _, warning = admin.limits.set_size(store, self._core.limit_registry, name, size, self.now(), stored, burst)
        admin.queues.warn(warning)

    aset_limit = async_variant(set_limit)

    def set_limits(self, name: str, sizes: Mapping[Any, int | str | None], *, burst: int | None = None) -> None:
        """Override the sizes of many keys of a limit, like `set_limit`. `None` clears a key's size, and other keys keep theirs.

        Each size gets the `burst`. Nothing is written if a key or a size is invalid. SQLite and Postgres write all sizes in one
        transaction. Redis writes them in batches, so repeat a call that has failed.

        >>> from rota import Limit
        >>> app = Rota("memory://")
        >>> @app.task(rate=Limit("60/m", key=lambda tenant: tenant, name="api", burst=20))
        ... def sync(tenant: str) -> None: ...
        >>> app.set_limits("api", {"acme": "600/m", "tiny": "1/m"}, burst=2)
        >>> [(each.key, each.size, each.burst) for each in app.limits()]
        [('"acme"', '600/m', 2), ('"tiny"', '1/m', 2)]
        >>> app.close()
        """
        store = self._store_for_writes("set_limits")
        admin.queues.warn(admin.limits.set_sizes(store, self._core.limit_registry, name, sizes, self.now(), burst))

    aset_limits = async_variant(set_limits)

    def _store_for_writes(self, method: str) -> Store:
        """Return the store for an override, which follows the caller's transaction if there is one."""
        if self.eager or (connection := self._core.client.joined_connection(None)) is None:
            return self._core.admin_store
        self._core.client.refuse_tenant()
        return writes.store_in_transaction(self._core.client, connection, method)

    def pause_limit(
        self, name: str, until: datetime | timedelta | float | str | None = None, *, key: object = ..., by: str | None = None
    ) -> None:
        """Pause a limit, or one key of it, until a `datetime`, for a duration, or until `resume_limit` is called.

        Its jobs are held, and running ones continue unless their task is `pausable`. Workers may start prefetched jobs for
        about another second. `key` is a value of the limit's key function, and needs no job yet. `by` records who paused it. A
        second pause replaces the first, and no cooldown shortens it.

        Raises `ConfigError` for an unknown limit, and without `key` if the limit has keys: to stop the jobs of all keys, use
        `pause_task`. Like `pause`, it takes effect at once, also in a transaction.

        >>> from rota import Limit
        >>> app = Rota("memory://")
        >>> @app.task(rate=Limit("60/m", key=lambda tenant: tenant, name="api"))
        ... def sync(tenant: str) -> None: ...
        >>> app.pause_limit("api", key="acme", by="Ada")
        >>> [(each.key, each.pause.by) for each in app.limits()], app.resume_limit("api", key="acme")
        ([('"acme"', 'Ada')], True)
        >>> app.close()
        """
        store = self._core.admin_store
        stored = None if key is ... else admin.key_sizes.stored_key(key)
        admin.queues.warn(admin.pauses.pause(store, self._core.limit_registry, name, stored, until, by, self.now()))

    apause_limit = async_variant(pause_limit)

    def resume_limit(self, name: str, *, key: object = ...) -> bool:
        """End the pause and the cooldown of a limit or of one key, and return whether there was either.

        A job that asked for a cooldown keeps its own delay until you call `Job.retry`.
        Raises like `pause_limit`.
        """
        stored = None if key is ... else admin.key_sizes.stored_key(key)
        return admin.pauses.resume(self._core.admin_store, self._core.limit_registry, name, stored, self.now())

    aresume_limit = async_variant(resume_limit)

    def purge(self, /, **keep: float | timedelta | str | None) -> dict[State, int]:
        """Delete finished jobs whose retention period has ended, and return how many were deleted in each state.

        The app's `keep_…` settings apply by default, and another app's job stays while that app keeps it. Periods by state,
        as in `purge(failed=86400)`, apply to the jobs of every app. A task's own retention wins over both. If keys of a Redis
        store were deleted externally, the store is repaired first, in small steps. That takes a few seconds per 100,000 jobs.
        """
        periods, own = admin.retention.periods(
            self._core.admin_store, self._core.settings.retention, ages(keep) if keep else None, self.tasks, self.now()
        )
        return admin.jobs.purge(self._core.admin_store, periods, self.now(), own=own)

    apurge = async_variant(purge)

    def purgeable(self, /, **keep: float | timedelta | str | None) -> dict[State, int]:
        """Return how many finished jobs `purge` would delete now, by state."""
        periods, own = admin.retention.periods(
            self._core.admin_store, self._core.settings.retention, ages(keep) if keep else None, self.tasks, self.now()
        )
        return admin.retention.prunable(self._core.admin_store, periods, self.now(), own)

    apurgeable = async_variant(purgeable)

    def migrate(self) -> list[str]:
        """Create the store's tables or upgrade them to this version. Return the names of the migrations that ran.

        An app does this on first use. Call it to migrate earlier, for example during a deploy. On SQLite and Postgres,
        the call also reads all finished jobs and corrects their counts, which a partial restore can leave wrong.
        """
        with self._core.lazy_store.borrow() as store:
            return store.migrate()

    amigrate = async_variant(migrate)

    def pending(self) -> list[Migration]:
        """List the migrations that `migrate` would run, in order, each with its effect on running processes. Changes nothing.

        Raises `SchemaMismatch` if a newer Rota has upgraded the tables to a schema that this version cannot use.
        """
        with self._core.lazy_store.borrow() as store:
            return store.pending()

    apending = async_variant(pending)

    def store_exists(self) -> bool:
        """Return whether the store has its tables. Never creates them, unlike other calls."""
        if self._core.lazy_store.is_open:
            return True
        with self._core.lazy_store.borrow() as store:
            return store.exists()

    astore_exists = async_variant(store_exists)

    def schema(self) -> list[tuple[str, str]]:
        """Return the name and SQL of each migration that builds the store's tables from scratch. Does not access the store."""
        return self._core.lazy_store.unopened().schema()

    def history(
        self,
        since: float | timedelta | str = 3_600.0,
        *,
        step: admin.history.Step | None = None,
        queue: str | None = None,
        task: TaskOrName | None = None,
    ) -> admin.Series:
        """Return outcomes, run times, wait times and queue depth over time, for everything or for a queue or task.

        The period is the last `since` seconds, at most 30 days. `step` is `"minute"`, for at most 24 hours, or `"hour"`. The
        default is minutes for up to three hours. Raises `ConfigError` for a period that is longer than the history is kept.

        >>> from rota import Rota
        >>> app = Rota("memory://")
        >>> @app.task(name="greet")
        ... def greet() -> None: ...
        >>> job = greet.enqueue()
        >>> _ = app.drain()
        >>> app.history(task="greet").total.succeeded
        1
        >>> [(each.name, each.activity.attempts) for each in app.history_by("queue")]
        [('default', 1)]
        >>> app.close()
        """
        return admin.history.series(self._core.admin_store, since, step, queue, optional_task_name(task), self.now())

    ahistory = async_variant(history)

    def history_by(
        self,
        by: admin.history.GroupBy,
        since: float | timedelta | str = DAY,
        *,
        queue: str | None = None,
        task: TaskOrName | None = None,
    ) -> list[admin.Summary]:
        """Sum the last `since` seconds by `"task"` or `"queue"`, busiest first. Those without attempts are omitted."""
        return admin.history.summaries(self._core.admin_store, by, since, queue, optional_task_name(task), self.now())

    ahistory_by = async_variant(history_by)

    def history_totals(self) -> list[admin.Total]:
        """Return counters and histograms that only grow, for each queue and task that had an attempt in the last 30 days."""
        return admin.history.totals(self._core.admin_store)

    ahistory_totals = async_variant(history_totals)
