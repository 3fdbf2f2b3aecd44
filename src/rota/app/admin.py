"""The methods of `Rota` that inspect and change jobs, queues, limits and tables."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from datetime import datetime, timedelta
from typing import Any

from rota._utils.clock import to_duration
from rota.admin import health
from rota.admin import jobs as admin_jobs
from rota.admin.followers import warn_of_stranded
from rota.admin.health import Stats
from rota.admin.jobs import ProgressCallback, Where
from rota.admin.limits import list_limits, set_size
from rota.admin.queues import Queue, pause, queues, resume
from rota.admin.schedules import Schedule, scheduled_job, schedules
from rota.app.async_methods import async_variant
from rota.app.base import BaseApp
from rota.codec.json_values import brief
from rota.errors import JobNotFound
from rota.model import Changed, Migration, State, Transition, WorkerRow
from rota.rules.explain import Explanation
from rota.rules.health import Problem, ignored_names
from rota.rules.limit_status import LimitStatus
from rota.rules.options import edit_of
from rota.rules.settings import ages
from rota.tasks.job import Job, not_found


class AdminMethods(BaseApp):
    """The part of `Rota` that inspects and changes the contents of its store."""

    def get(self, id: str) -> Job[Any]:
        """Return the job with this id. Raises `JobNotFound`."""
        if self.eager:
            raise JobNotFound(f"no job {brief(id)}: eager mode stores no jobs; use the Job that enqueue returned")
        rows = self._client.rows([id])
        if not rows:
            raise not_found(id)
        return Job(self._client, id, rows[0])

    aget = async_variant(get)

    def jobs(
        self,
        *,
        status: str | Sequence[str] | None = None,
        queue: str | None = None,
        task: str | None = None,
        key: str | None = None,
        limit: int = 50,
        before: str | None = None,
    ) -> list[Job[Any]]:
        """List jobs, newest first. For the next page, pass the id of the last job as `before`.

        Raises `ConfigError` for an unknown status, and for a queue that has no jobs and that no worker serves.
        """
        rows = admin_jobs.find(self.store, admin_jobs.where(status, queue, task, key), limit, before, self._queues())
        return [Job(self._client, row.id, row) for row in rows]

    ajobs = async_variant(jobs)

    def stats(self) -> Stats:
        """Return job counts by state, queue and task, how long the oldest job has waited, and the workers."""
        return health.stats(self.store, self.now())

    astats = async_variant(stats)

    def check(
        self,
        max_wait: float | timedelta | str | None = None,
        max_pause: float | timedelta | str | None = None,
        *,
        ignore: str | Iterable[str] = (),
    ) -> list[Problem]:
        """Run a health check and return the problems found.

        It reports:

        - expired leases
        - jobs whose task no live worker knows, or whose queue no live worker serves
        - due jobs that have waited longer than `max_wait`, except in paused queues
        - queues that have been paused for longer than `max_pause`
        - overdue schedules that this app declares and, while no worker is alive, any overdue or new schedule

        `ignore` omits problems by their `name`, for example `ignore=["fsync"]`. An unknown name raises `ConfigError`.
        """
        ignored = ignored_names(ignore)
        wait_limit = None if max_wait is None else to_duration(max_wait, "max_wait")
        pause_limit = None if max_pause is None else to_duration(max_pause, "max_pause")
        declared = () if self.timetable is None else self.timetable.entries
        return health.check(self.store, wait_limit, self.now(), pause_limit, declared, ignored)

    acheck = async_variant(check)

    def queues(self) -> list[Queue]:
        """List the queues by name, each with its unfinished jobs by state, since when its first job has waited, and its pause.

        Reads every unfinished job and no finished ones.
        """
        return queues(self.store, self._queues(), self.now())

    aqueues = async_variant(queues)

    def workers(self) -> list[WorkerRow]:
        """List the workers registered in the store, oldest first."""
        return self.store.workers()

    aworkers = async_variant(workers)

    def explain(self, id: str) -> Explanation:
        """Explain why a job is waiting, where it runs, or how it ended; see `Job.explain`. Raises `JobNotFound`."""
        return self.get(id).explain()

    aexplain = async_variant(explain)

    def limits(self) -> list[LimitStatus]:
        """List each partition of each limit: its declared size and override, its running and held jobs, and whether it is full.

        A keyed limit has one partition for each recently used key. Limits of other apps on the same store are included, without
        their declared sizes.
        """
        return list_limits(self.store, self.limiting, self.now())

    alimits = async_variant(limits)

    def schedules(self) -> list[Schedule]:
        """List the schedules by task and name, each with its next run, its last run and the number of missed runs.

        Includes schedules of other apps on the same store, and schedules of this app that no worker has registered yet.
        """
        return schedules(self.store, self.timetable, self.now())

    aschedules = async_variant(schedules)

    def run_schedule(self, task: str, name: str | None = None) -> Job[Any]:
        """Enqueue a periodic job now, with its schedule's arguments and options. The schedule's next run does not change.

        `name` may be omitted if the task has one schedule. If an unfinished job has the schedule's unique key, that job is
        returned instead. Raises `ConfigError` if this app does not declare the schedule.
        """
        return self._client.enqueue([scheduled_job(self.timetable, task, name)])[0]

    arun_schedule = async_variant(run_schedule)

    def cancel(self, id: str) -> State:
        """Cancel a job and return its resulting state; see `Job.cancel`."""
        return Job[Any](self._client, id).cancel()

    acancel = async_variant(cancel)

    def retry(self, id: str, *, followers: bool = False, fresh: bool = False) -> Job[Any]:
        """Queue a job to run now, with a full set of attempts; see `Job.retry`."""
        return Job[Any](self._client, id).retry(followers=followers, fresh=fresh)

    aretry = async_variant(retry)

    def delete(self, id: str) -> None:
        """Delete a job from the store; see `Job.delete`."""
        Job[Any](self._client, id).delete()

    adelete = async_variant(delete)

    def edit(
        self,
        id: str,
        *,
        priority: int | None = None,
        queue: str | None = None,
        delay: float | timedelta | str | None = None,
        run_at: datetime | None = None,
    ) -> Job[Any]:
        """Change the priority, queue or due time of a waiting job; see `Job.edit`."""
        return Job[Any](self._client, id).edit(priority=priority, queue=queue, delay=delay, run_at=run_at)

    aedit = async_variant(edit)

    def change(self, move: Transition, ids: Sequence[str]) -> list[Changed]:
        """Cancel, retry or delete these jobs in one transaction. Return the change to each, in the order of `ids`."""
        return self._client.change(move, ids)

    achange = async_variant(change)

    def change_all(
        self, move: Transition, where: Where, tell: ProgressCallback = admin_jobs.no_progress, before: str | None = None
    ) -> list[Changed]:
        """Cancel, retry or delete every job that matches `where`, and return the jobs that changed.

        Build the filter with `rota.admin.where`. Jobs are changed newest first, in transactions of 500. Jobs enqueued after the
        call began are not changed. `tell` is called with a `rota.admin.Step` after each transaction. To resume an interrupted
        change, pass that step's `last` as `before`.

        A retry goes oldest first if it meets a sequence or a dependency, and logs a warning if it leaves followers cancelled.
        """
        changed = admin_jobs.change_all(self.store, move, where, self.settings.kept, self.now(), tell, self._queues(), before)
        if move == Transition.RETRY:
            warn_of_stranded(self.store, changed)
        return changed

    achange_all = async_variant(change_all)

    def edit_all(
        self,
        where: Where,
        tell: ProgressCallback = admin_jobs.no_progress,
        before: str | None = None,
        *,
        priority: int | None = None,
        queue: str | None = None,
        delay: float | timedelta | str | None = None,
        run_at: datetime | None = None,
    ) -> list[Changed]:
        """Edit every waiting job that matches `where`; see `Job.edit`. Works in batches, like `change_all`."""
        changes = edit_of(queue, priority, delay, run_at)
        return admin_jobs.edit_all(self.store, changes, where, self.now(), tell, self._queues(), before)

    aedit_all = async_variant(edit_all)

    def pause(self, queue: str, until: datetime | timedelta | float | str | None = None, by: str | None = None) -> None:
        """Pause a queue until a `datetime`, for a duration, or until `resume` is called.

        Running jobs continue and new jobs can be enqueued, but due jobs wait. Each worker notices the pause within about a
        second and may claim jobs until then. `run_one`, `drain` and embedded workers honour it too.

        A pause expires by the store's clock. A queue can be paused before it has jobs. `by` records who paused it. A second
        pause replaces the first. Raises `ConfigError` if `until` is in the past.
        """
        pause(self.store, queue, until, by, self.now())

    apause = async_variant(pause)

    def resume(self, queue: str) -> bool:
        """Resume a queue and return whether it was paused. Idle workers are woken immediately."""
        return resume(self.store, queue, self.now())

    aresume = async_variant(resume)

    def set_limit(self, name: str, size: int | str | None) -> None:
        """Override the declared size of a limit, immediately and on all workers. Pass `None` to clear the override.

        For a concurrency limit, `size` is a number, as an `int` or a string. For a rate limit, it is a rate such as `"10/m"`.
        Raises `ConfigError` for the wrong kind of size, and for a name that neither this app nor the store knows.
        """
        set_size(self.store, self.limiting, name, size, self.now())

    aset_limit = async_variant(set_limit)

    def purge(self, /, **keep: float | timedelta | str | None) -> dict[State, int]:
        """Delete finished jobs whose retention period has ended, and return how many were deleted in each state.

        The app's `keep_…` settings apply by default. Pass other periods by state, as in `purge(failed=86400)`. If keys of a
        Redis store were deleted externally, the store is repaired first, in small steps. That takes a few seconds per 100,000
        jobs.
        """
        return admin_jobs.purge(self.store, ages(keep) if keep else self.settings.ages, self.now())

    apurge = async_variant(purge)

    def purgeable(self, /, **keep: float | timedelta | str | None) -> dict[State, int]:
        """Return how many finished jobs `purge` would delete now, by state."""
        return self.store.prunable(ages(keep) if keep else self.settings.ages, self.now())

    apurgeable = async_variant(purgeable)

    def migrate(self) -> list[str]:
        """Create the store's tables or upgrade them to this version. Return the names of the migrations that ran.

        An app does this on first use. Call it to migrate earlier, for example during a deploy. On SQLite and Postgres,
        the call also reads all finished jobs and corrects their counts, which a partial restore can leave wrong.
        """
        with self.holding.borrow() as store:
            return store.migrate()

    amigrate = async_variant(migrate)

    def pending(self) -> list[Migration]:
        """List the migrations that `migrate` would run, in order, each with its effect on running processes. Changes nothing.

        Raises `SchemaMismatch` if a newer Rota has upgraded the tables to a schema that this version cannot use.
        """
        with self.holding.borrow() as store:
            return store.pending()

    apending = async_variant(pending)

    def there(self) -> bool:
        """Check that the schema exists: return whether the store has its tables. Never creates them, unlike other calls."""
        if self.holding.is_open:
            return True
        with self.holding.borrow() as store:
            return store.there()

    athere = async_variant(there)

    def schema(self) -> list[tuple[str, str]]:
        """Return the name and SQL of each migration that builds the store's tables from scratch. Does not access the store."""
        return self.holding.unopened().schema()

    def _queues(self) -> set[str]:
        """Return the queues of the tasks that this app declares."""
        return {task.options.queue for task in self.tasks.values()}
