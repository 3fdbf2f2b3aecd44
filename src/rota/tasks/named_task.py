"""`NamedTask`: enqueues a task by name, without its code."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from datetime import timedelta
from functools import reduce
from typing import Any

from rota._utils.celery_hints import hint_attributes
from rota._utils.ids import new_id
from rota.codec import encode_untyped
from rota.errors import ArgumentsError
from rota.model import NewJob
from rota.rules.messages import ID_UNTIL, call_of
from rota.rules.options import Options, UserConnection, apply, check_name, explicit_options, new_job
from rota.rules.schedules.cron import Cron
from rota.rules.schedules.intervals import Every
from rota.rules.schedules.runs import timing_of
from rota.tasks.dependencies.calls import by_name, job_with_outputs
from rota.tasks.enqueuer import Enqueuer
from rota.tasks.job import Job, of_task
from rota.tasks.store_boundary import checked_after
from rota.tasks.task import Calls, Configurable, check_schedule_options, each_call, undelayed


@hint_attributes("task")
class NamedTask(Configurable["NamedTask"]):
    """A task referred to by name, in a process without its code. Its declared defaults apply if the store has them."""

    def __init__(
        self, desk: Enqueuer, name: str, changes: tuple[dict[str, Any], ...] = (), connection: UserConnection | None = None
    ) -> None:
        self._client = desk
        self.name = check_name("task", name)
        self._changes = changes
        self._connection = connection
        self._applied: tuple[Options, Options] | None = None
        """The task's defaults when it was last used, and the same with the changes."""

    def __repr__(self) -> str:
        return f"<NamedTask {self.name}>"

    def _with(self, given: dict[str, Any], connection: UserConnection | None) -> NamedTask:
        if "after" in given:  # the options may be applied again, which an iterator would not survive
            given["after"] = checked_after(self._client, self.name, given["after"])
        changes = (*self._changes, given)
        reduce(apply, changes, self._client.presumed_defaults(self.name))  # validate now, not at enqueue time
        return NamedTask(self._client, self.name, changes, connection)

    def enqueue(self, /, *args: Any, **kwargs: Any) -> Job[Any]:
        """Store a job and return it. Its arguments are validated later, by the worker that runs it."""
        return of_task(self.name, self._client.enqueue([self._new_job(args, kwargs, self._options())], self._connection))[0]

    async def aenqueue(self, /, *args: Any, **kwargs: Any) -> Job[Any]:
        options = await self._aoptions()
        new = await self._client.in_tenant(lambda: self._new_job(args, kwargs, options))
        return of_task(self.name, [await self._client.aenqueue(new, self._connection)])[0]

    def enqueue_many(self, calls: Calls) -> list[Job[Any]]:
        """Store one job for each tuple or dict of arguments, atomically; see `BoundTask.enqueue_many`."""
        options = self._options()  # once, before the store's transaction begins
        return of_task(self.name, self._client.enqueue(self._new_jobs(calls, options), self._connection, (self.name, options)))

    async def aenqueue_many(self, calls: Calls) -> list[Job[Any]]:
        options = await self._aoptions()
        jobs = await self._client.aenqueue_many(self._new_jobs(calls, options), self._connection, (self.name, options))
        return of_task(self.name, jobs)

    def post(
        self,
        name: str,
        value: object = None,
        id: str | None = None,
        *,
        args: Sequence[Any] = (),
        kwargs: Mapping[str, Any] | None = None,
        id_until: float | timedelta | str = ID_UNTIL,
    ) -> Job[Any] | None:
        """Add a message for the job that has the `key`, and enqueue that job if there is none; see `BoundTask.post`."""
        job = self._new_job(*call_of(args, kwargs), self._options())
        return self._client.post_to_key(job, (name, value, id), id_until, self._connection)

    async def apost(
        self,
        name: str,
        value: object = None,
        id: str | None = None,
        *,
        args: Sequence[Any] = (),
        kwargs: Mapping[str, Any] | None = None,
        id_until: float | timedelta | str = ID_UNTIL,
    ) -> Job[Any] | None:
        options = await self._aoptions()
        job = await self._client.in_tenant(lambda: self._new_job(*call_of(args, kwargs), options))
        return await self._client.apost_to_key(job, (name, value, id), id_until, self._connection)

    def save_schedule(self, when: str | Cron | Every, /, *args: Any, **kwargs: Any) -> None:
        """Store a schedule; see `BoundTask.save_schedule`. This app or a worker must have declared the task."""
        self._client.save_schedule(timing_of(when), *self._template(args, kwargs, self._options()), self._connection)

    async def asave_schedule(self, when: str | Cron | Every, /, *args: Any, **kwargs: Any) -> None:
        await self._client.asave_schedule(
            timing_of(when), *self._template(args, kwargs, await self._aoptions()), self._connection
        )

    def _template(self, args: tuple[Any, ...], kwargs: dict[str, Any], options: Options) -> tuple[NewJob, frozenset[str]]:
        """Return the job of a schedule, and the names of the options that are given."""
        given = reduce(explicit_options, self._changes, frozenset[str]())
        check_schedule_options(self.name, options, given)
        text = encode_untyped(args, kwargs, self._client.max_payload)
        job = new_job("", self.name, text, self._client.capture_context(text), undelayed(options))
        self._client.check_task(job)
        return self._keyed(job, options), given

    def _keyed(self, job: NewJob, options: Options) -> NewJob:
        job = self._client.with_declared_fair(job)
        if options.computes_sequence and job.sequence is None:
            job = self._client.with_declared("sequence", job)
        return self._client.with_declared("key", job) if options.computes_key and job.key is None else job

    def _new_jobs(self, calls: Calls, options: Options) -> Iterator[NewJob]:
        return each_call(
            calls, lambda args: self._new_job(args, {}, options), lambda row: self._new_job((), by_name(row), options)
        )

    def _options(self) -> Options:
        return self._apply(self._client.defaults(self.name, self._connection))

    async def _aoptions(self) -> Options:
        return self._apply(await self._client.adefaults(self.name, self._connection))

    def _apply(self, defaults: Options) -> Options:
        if (applied := self._applied) is None or applied[0] is not defaults:
            applied = self._applied = defaults, reduce(apply, self._changes, defaults)
        return applied[1]

    def _new_job(self, args: tuple[Any, ...], kwargs: dict[str, Any], options: Options) -> NewJob:
        try:
            text = encode_untyped(args, kwargs, self._client.max_payload)
        except ArgumentsError as error:
            failure = error
        else:
            return self._keyed(new_job(new_id(), self.name, text, self._client.capture_context(text), options), options)
        if job := job_with_outputs(self._client, self.name, (args, kwargs), options):
            return self._keyed(job, options)
        raise failure
