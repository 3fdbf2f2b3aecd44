"""The route that enqueues jobs."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import nullcontext, suppress
from datetime import datetime
from functools import lru_cache
from inspect import Parameter
from typing import Annotated, Any, Literal, TypeVar
from urllib.parse import quote

import msgspec
from msgspec import Meta, Raw, Struct
from msgspec.structs import asdict, replace
from starlette.concurrency import run_in_threadpool
from starlette.responses import Response

from rota._utils.clock import Micros, machine_now
from rota.app import Rota
from rota.codec import Signature, encode_untyped
from rota.codec.converters.annotations import is_plain
from rota.codec.json_values import encode_json
from rota.codec.schema import signature_of
from rota.codec.typed_json import RefusedJson, check_typed
from rota.errors import ArgumentsError, ConfigError, PayloadTooLarge, StoreError
from rota.http.context import Context, respond
from rota.http.idempotency import HEADER, IdempotentRequest
from rota.http.problems import HttpError
from rota.http.scopes import may_follow, owned, scoped_options
from rota.http.shared_reads import SharedRead
from rota.model import JobRow, NewJob, State
from rota.rules.pending_requests import KEY_PREFIX
from rota.tasks.job import Job, not_found
from rota.tasks.redaction import CELERY_ENVELOPE
from rota.tasks.task import BoundTask, Task

MAX_CALLS = 1_000
"""The most jobs that one request may enqueue."""
_SMALL_BODY = 1_024
"""The most bytes of JSON that are handled on the event loop."""
_RESERVED = ("*", "$outputs", CELERY_ENVELOPE)
"""The members of a payload that are not arguments."""
T = TypeVar("T")
_Task = Task[..., Any, Any]
_Moment = Annotated[datetime, Meta(tz=True)]


class CallOptions(Struct, forbid_unknown_fields=True):
    """The options of a job. A duration is a number of seconds, or text such as `1h30m`."""

    queue: str | None = None
    priority: int | None = None
    delay: float | str | None = None
    run_at: _Moment | None = None
    key: str | None = None
    key_until: Annotated[float | str | None, Meta(description="`finished`, `started`, `forever` or a duration.")] = None
    max_attempts: int | None = None
    expires: Annotated[float | str | None, Meta(description="A duration, or a time in the form of RFC 3339.")] = None
    replace: bool | None = None
    max_delay: float | str | None = None
    after: str | Annotated[list[str], Meta(max_length=MAX_CALLS)] | None = None
    when: Literal["succeeded", "ended"] | None = None
    sequence: str | None = None
    timeout: float | str | None = None
    halt: bool | None = None
    fair: str | int | None = None


class Call(Struct, forbid_unknown_fields=True):
    """One job to enqueue."""

    args: list[Raw] = []
    kwargs: dict[str, Raw] = {}
    options: CallOptions = msgspec.field(default_factory=CallOptions)


async def post(context: Context) -> Response:
    name = context.request.path_params["name"]
    context.require("enqueue", name)
    if (task := context.app.tasks.get(name)) is None:
        raise HttpError(404, f"no task is named {name!r}")
    kind = context.request.headers.get("content-type", "").partition(";")[0].strip().lower()
    if kind != "application/json":
        raise HttpError(415, "send the body as JSON, with the header Content-Type: application/json")
    body = await context.body()
    is_small = len(body) <= _SMALL_BODY
    calls, many, request = await _run(task, is_small, lambda: _parse(context, task, body))
    if request is not None and (ids := await request.earlier_jobs()) is not None:
        rows = await _get(context.app, ids)
        return await _show(context, task, [(rows.get(id, id), True) for id in ids], many)
    # Validators and the functions that compute keys may block, and the option `after` reads the store.
    is_quick = is_small and _takes_plain_json(task) and not any(map(_may_have_parents, calls))
    jobs = await _run(task, is_quick, lambda: _new_jobs(context, task, calls, many))
    jobs = jobs if request is None else request.marked(jobs)
    if many or task.client.hooks.has_enqueue:
        handles = await run_in_threadpool(lambda: _insert(context, task, jobs, many))
    else:
        handles = [await task.client.aenqueue(jobs[0])]  # concurrent requests share a commit
    if request is not None and all(each.existed for each in handles):
        await request.earlier_jobs()  # a concurrent request may have taken the key, with another body
    return await _show(context, task, await _read_back(context, jobs, handles), many)


async def _run(task: _Task, is_quick: bool, call: Callable[[], T]) -> T:
    """Run a call in a thread, unless it is quicker than the hand-over."""
    return call() if is_quick else await task.client.in_thread(call)


def _parse(context: Context, task: _Task, body: bytes) -> tuple[list[Raw], bool, IdempotentRequest | None]:
    calls, many = _split(body)
    if (key := context.request.headers.get(HEADER)) is None:
        return calls, many, None
    return calls, many, IdempotentRequest(context.app, context.grant.user, task.name, key, body, len(calls))


def _takes_plain_json(task: _Task) -> bool:
    """Return whether building a job runs none of the application's code. That is unknown before the task's first job."""
    derives = task.fair or task.batching or task._decorated or task.client.app.propagator
    return not derives and task.signature._schema is not None and _are_plain(task.signature)


@lru_cache(1024)
def _are_plain(signature: Signature) -> bool:
    return signature._schema is not None and all(map(is_plain, signature._schema.types.values()))


def _may_have_parents(call: Raw) -> bool:
    try:
        return bool(_read(call).options.after)
    except HttpError:
        return False


def _new_jobs(context: Context, task: _Task, calls: list[Raw], many: bool) -> list[NewJob]:
    jobs = []
    for index, call in enumerate(calls):
        try:
            jobs.append(_new_job(context, task, _read(call)))
        except HttpError as error:
            error.members |= {"index": index} if many else {}
            raise
    return jobs


def _insert(context: Context, task: _Task, jobs: list[NewJob], many: bool) -> list[Job[Any]]:
    with context.app.together() if many else nullcontext():
        return [task.client.enqueue([job])[0] for job in jobs]


async def _show(context: Context, task: _Task, stored: Sequence[tuple[JobRow | str, bool]], many: bool) -> Response:
    size = sum(len(row.args) + len(row.context or "") + len(row.result or "") for row, _ in stored if isinstance(row, JobRow))
    return await _run(task, not many and size <= _SMALL_BODY, lambda: _response(context, stored, many))


def _response(context: Context, stored: Sequence[tuple[JobRow | str, bool]], many: bool) -> Response:
    shown = [({"id": row} if isinstance(row, str) else context.shown(row)) | {"existed": existed} for row, existed in stored]
    status = 200 if all(existed for _, existed in stored) else 201
    if many:
        return respond(shown, status)
    root = quote(context.request.scope.get("root_path", "").rstrip("/"))
    return respond(shown[0], status, {"Location": f"{root}/v1/jobs/{shown[0]['id']}"})


@SharedRead
def _get(app: Rota, ids: list[str]) -> dict[str, JobRow]:
    return {row.id: row for row in app.store.get(list(dict.fromkeys(ids)))}


async def _read_back(context: Context, jobs: list[NewJob], handles: list[Job[Any]]) -> list[tuple[JobRow | str, bool]]:
    """Return each job and whether it existed. One that is gone or unreadable is shown as sent: an error would be retried.

    The job of a lasting key or an earlier request may have ended long ago, so then only its id is returned.
    """
    if context.app.eager:
        return [(handle.row, handle.existed) for handle in handles]
    rows: dict[str, JobRow] = {}
    with suppress(StoreError):
        rows = await _get(context.app, [handle.id for handle in handles])
    now = context.app.now() or machine_now()
    return [
        (
            rows.get(each.id) or (each.id if each.existed and (job.key_for or job.request) else _as_sent(job, each.id, now)),
            each.existed,
        )
        for job, each in zip(jobs, handles, strict=True)
    ]


def _as_sent(job: NewJob, id: str, now: Micros) -> JobRow:
    due = now + job.delay if job.run_at is None else job.run_at
    state = State.SCHEDULED if due > now or job.after else State.QUEUED
    row = JobRow(id, job.task, job.queue, state, job.priority, due, now, 0, 0, job.max_attempts, job.args, job.key)
    return replace(row, context=job.context, sequence=job.sequence, halt=job.halt, fair=job.fair)


def _split(body: bytes) -> tuple[list[Raw], bool]:
    """Return the JSON of each call, and whether the body is a list."""
    try:
        check_typed(body.decode())
        whole = msgspec.json.decode(body, type=Raw)
    except RefusedJson as error:
        raise HttpError(422, str(error)) from None
    except ValueError as error:
        raise HttpError(400, f"the body is not valid JSON: {error}") from None
    if not body.lstrip().startswith(b"["):
        return [whole], False
    calls = msgspec.json.decode(body, type=list[Raw])
    if len(calls) > MAX_CALLS:
        raise HttpError(413, f"the list has {len(calls):,} jobs: send at most {MAX_CALLS:,} in one request")
    return calls, True


def _read(call: Raw) -> Call:
    try:
        return msgspec.json.decode(call, type=Call)
    except ValueError as error:
        raise _invalid(error, _wrong_member(call, Call)) from None


def _wrong_member(text: Raw, kind: type[Struct]) -> str | None:
    """Return the name of the first member that does not fit, or `None` if the JSON is not an object."""
    with suppress(ValueError):
        for name, value in msgspec.json.decode(text, type=dict[str, Raw]).items():
            try:
                msgspec.json.decode(encode_json({name: value}), type=kind)
            except ValueError:
                return (kind is Call and name == "options" and _wrong_member(value, CallOptions)) or name
    return None


def _new_job(context: Context, task: _Task, call: Call) -> NewJob:
    _check_names(call.kwargs)
    bound = _with_options(context, task, call.options)
    try:
        args, kwargs = task.signature.validate(encode_untyped(tuple(call.args), call.kwargs, context.app.max_payload))
        _check_names(kwargs)  # now with the names of positional arguments
        return owned(context.grant, bound._new_job(args, kwargs))
    except PayloadTooLarge as error:
        raise HttpError(413, str(error)) from None
    except (ArgumentsError, ConfigError, TypeError) as error:  # a Django task's signature raises the last
        raise _invalid(error, _wrong_argument(task, call)) from None


def _check_names(kwargs: dict[str, Any]) -> None:
    if reserved := next(filter(kwargs.__contains__, _RESERVED), None):
        raise _invalid(f"the argument name {reserved!r} is reserved", reserved)


def _wrong_argument(task: _Task, call: Call) -> str | None:
    """Return the name of the first argument that is unknown, repeated, missing or of the wrong type."""
    signature = signature_of(task.signature._function, task.name)
    try:
        signature.bind_partial(*call.args)
    except TypeError:
        return "args"
    for name, value in call.kwargs.items():
        try:
            signature.bind_partial(*call.args, **{name: value})
        except TypeError:
            return name
    given = signature.bind_partial(*call.args, **call.kwargs).arguments
    for name, parameter in signature.parameters.items():
        if name in given:
            try:
                task.signature.decode_argument(name, encode_json(given[name]))
            except ArgumentsError:
                return name
        elif parameter.default is Parameter.empty and parameter.kind not in (Parameter.VAR_POSITIONAL, Parameter.VAR_KEYWORD):
            return name
    return None


def _with_options(context: Context, task: _Task, options: CallOptions) -> BoundTask[..., Any]:
    given = {name: value for name, value in asdict(options).items() if value is not None}
    if isinstance(options.expires, str):
        with suppress(msgspec.ValidationError):  # then it is a duration
            given["expires"] = msgspec.convert(options.expires, datetime)
    if options.key is not None and options.key.startswith(KEY_PREFIX):
        raise _invalid(f"keys that start with {KEY_PREFIX!r} are reserved", "key")
    given = scoped_options(context.grant, given)
    try:
        bound = task.using(**given) if given else task
    except ConfigError as error:
        raise _invalid(error, _wrong_option(task, given)) from None
    if parents := [options.after] if isinstance(options.after, str) else options.after:
        granted = {row.id for row in task.client.rows(parents) if may_follow(context.grant, row)}
        if unknown := next((id for id in parents if id not in granted), None):
            raise _invalid(not_found(unknown), "after")
    return bound


def _wrong_option(task: _Task, given: dict[str, Any]) -> str:
    """Return the first option that is refused together with those before it, which include all that it can require."""
    names = list(given)
    for count, name in enumerate(names, 1):
        try:
            task.using(**{each: given[each] for each in names[:count]})
        except ConfigError:
            return name
    return "options"


def _invalid(problem: object, parameter: str | None) -> HttpError:
    error = HttpError(422, str(problem))
    error.members |= {} if parameter is None else {"parameter": parameter}
    return error
