"""The routes that list, cancel and retry jobs, and report on queues and health."""

from __future__ import annotations

import logging
from functools import partial
from operator import attrgetter
from typing import Annotated

import msgspec
from msgspec.structs import asdict, replace
from starlette.concurrency import run_in_threadpool
from starlette.responses import Response

from rota.admin.audit import Recorder
from rota.admin.bulk import BulkChange, Change
from rota.admin.records import problems_record, queue_record, step_record
from rota.admin.search import Search, search_jobs
from rota.admin.steps.shown import ShownSteps
from rota.admin.steps.waits import steps_of
from rota.errors import MoveRefused
from rota.http.context import SOURCE, Context, respond
from rota.http.scopes import owner_name, scoped_name
from rota.model import Changed, JobRow, State, Transition
from rota.rules.steps.restarts import check_from_step
from rota.tasks.job import not_found, refusal_message

log = logging.getLogger("rota.http")


class ListQuery(msgspec.Struct, forbid_unknown_fields=True):
    status: list[State] = []
    queue: str | None = None
    task: str | None = None
    key: str | None = None
    before: str | None = None
    limit: Annotated[int, msgspec.Meta(ge=1, le=200)] = 50


class HealthQuery(msgspec.Struct, forbid_unknown_fields=True):
    jobs: bool = False
    max_wait: Annotated[float, msgspec.Meta(gt=0, le=1e9)] | None = None


class RetryQuery(msgspec.Struct, forbid_unknown_fields=True):
    followers: bool = False
    fresh: bool = False
    from_step: str | None = None
    keep_signals: bool = False


async def jobs(context: Context) -> Response:
    context.require("list")
    query = context.query(ListQuery)
    if context.grant.only_own_jobs:
        context.require("list", query.task)
        return await run_in_threadpool(_own_jobs, context, query)
    if query.task is None:
        context.require_all_jobs("list the jobs of all tasks: pass ?task=")
    context.require("list", query.task)

    def page() -> Response:
        filters = asdict(query)
        status = filters.pop("status") or None
        keys = [filters.pop("key")]
        if query.key and context.grant.scopes("key"):  # the caller's own, and that of other producers
            keys.append(scoped_name(context.grant, query.key))
        matches = (job for key in keys for job in context.app.jobs(status=status, key=key, **filters))
        found = sorted(matches, key=attrgetter("id"), reverse=True)[: query.limit]
        last = found[-1].id if len(found) == query.limit else None
        return respond({"jobs": [context.shown(job.row) for job in found], "next": last})

    return await run_in_threadpool(page)


def _own_jobs(context: Context, query: ListQuery) -> Response:
    """`next` is always one of the caller's jobs, because the ids of others would show their volume."""
    grant, app = context.grant, context.app
    key = scoped_name(grant, query.key) if query.key and grant.scopes("key") else query.key
    search = Search(tuple(query.status), query.queue, query.task, key, owner=owner_name(grant))
    rows: list[JobRow] = []
    before = query.before
    while len(rows) <= query.limit:  # one more shows that another page follows
        page = search_jobs(app.store, search, limit=query.limit + 1 - len(rows), before=before, now=app.now())
        rows += (row for row in page.jobs if grant.allows("list", row.task))
        if (before := page.before) is None:
            break
    last = rows[query.limit - 1].id if len(rows) > query.limit else None
    return respond({"jobs": [context.shown(row) for row in rows[: query.limit]], "next": last})


async def steps(context: Context) -> Response:
    """Values and errors are left out, because a grant to read a job's result does not extend to its inner workings."""
    context.require("monitor")
    context.require_all_jobs("see the steps of a job")
    row = (await context.job("read")).row

    def read() -> Response:
        app = context.app
        saved, earlier = steps_of(app.store, row, now=app.now())
        shown = ShownSteps(app.store, row.id, context.secrets(row))
        records = [step_record(replace(step, name=shown.name(step.name), value=None)) for step in saved]
        listed = [{key: each[key] for key in ("name", "kind", "ended_at", "took")} for each in records]
        return respond({"steps": listed, "earlier": earlier})

    return await run_in_threadpool(read)


async def queues(context: Context) -> Response:
    context.require("monitor")
    context.require_all_jobs("see the queues")
    return respond({"queues": [queue_record(queue) for queue in await context.app.aqueues()]})


async def health(context: Context) -> Response:
    context.require("monitor")
    context.require_all_jobs("run the health check")
    query = context.query(HealthQuery)
    check = partial(context.app._core.check, query.max_wait, None, (), query.jobs, long_lived=False, redactor=context.redactor)
    return respond(problems_record(await run_in_threadpool(check)))


async def explanation(context: Context) -> Response:
    context.require("monitor")
    context.require_all_jobs("explain a job, which counts and names other jobs")
    job = await context.job("read")
    found = await run_in_threadpool(context.app._core.client.explain, job.id, context.redactor)
    return respond({"sentences": found.sentences, "ahead": found.ahead})


async def cancel(context: Context) -> Response:
    row = (await context.job("cancel")).row
    changed, is_applied, row = await run_in_threadpool(_apply, context, Change(Transition.CANCEL), row)
    if not is_applied and changed.before is not State.CANCELLED:
        raise MoveRefused(f"job {row.id} has already finished ({changed.before})")
    return await context.respond_with(row)


async def retry(context: Context) -> Response:
    row = (await context.job("retry")).row
    query = context.query(RetryQuery)
    check_from_step(query.from_step, query.fresh, query.keep_signals)
    if query.followers:
        context.require_all_jobs("retry followers, which may be of any task")
    changed, is_applied, row = await run_in_threadpool(_apply, context, Change(Transition.RETRY, **asdict(query)), row)
    if not is_applied:
        raise MoveRefused(refusal_message("retried", changed))
    return await context.respond_with(row)


def _apply(context: Context, change: Change, row: JobRow) -> tuple[Changed, bool, JobRow]:
    """Return the store's result, whether the job was changed, and the job afterwards."""
    app = context.app
    if change.from_step is not None and row.state is not State.RUNNING:
        shown = ShownSteps(app.store, row.id, context.secrets(row))
        step = shown.saved_step(change.from_step)
        change = replace(change, from_step=step, shown_step=shown.name(step))
    recorder = Recorder(app.store, context.grant.user, SOURCE, change.transition.value, app.now)
    bulk = BulkChange(app.store, change, app._core.settings.kept, app.now, recorder=recorder)
    changed = bulk.apply_to_ids([row.id])[0]
    if recorder.error:
        log.warning("the change of job %s is missing from the audit log: %s", row.id, recorder.error)
    if changed.before is None:
        raise not_found(row.id)
    after = app.store.get([row.id]) or [replace(row, state=changed.after or State.CANCELLED)]  # the app may not keep it
    return changed, bool(bulk.changed), after[0]
