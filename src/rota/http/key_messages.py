"""The route that posts a message to the job of a key, and enqueues that job if there is none."""

from __future__ import annotations

import msgspec
from msgspec import Raw
from starlette.concurrency import run_in_threadpool
from starlette.responses import Response

from rota.admin.keys import holder_of
from rota.admin.messages.inbox import check_message
from rota.codec.untyped import raw_json
from rota.errors import ConfigError
from rota.http.context import Context, respond
from rota.http.enqueue import AnyTask, RequestedJob, new_job, requested_task, split_calls
from rota.http.problems import HttpError
from rota.http.scopes import scoped_name
from rota.http.signal_routes import refuse_mismatch, refuse_placeholder
from rota.rules.messages import ID_UNTIL, check_starts
from rota.rules.options import check_name
from rota.tasks.redaction.jobs import JobSecrets


class MessageCall(msgspec.Struct, forbid_unknown_fields=True):
    """A message, with the job to enqueue if none has its key."""

    name: str
    job: RequestedJob
    value: Raw = Raw(b"null")
    id: str | None = None
    id_until: float | str = ID_UNTIL


async def post(context: Context) -> Response:
    context.require("signal", context.request.path_params["name"])
    if not context.grant.scopes("key") and context.grant.only_own_jobs:
        raise HttpError(
            403, "you are granted only your own jobs, so you may not post to a shared key, whose job may be another's"
        )
    return await run_in_threadpool(_post, context, requested_task(context), await context.body())


def _post(context: Context, task: AnyTask, body: bytes) -> Response:
    split_calls(body)  # it refuses what is not JSON
    try:
        call = msgspec.json.decode(body, type=MessageCall)
    except ValueError as error:
        raise HttpError(422, str(error)) from None
    if task.batching is not None:
        raise HttpError(422, f"{task.name} is a batch, which cannot receive messages")
    app = context.app
    new = new_job(context, task, call.job)
    text = bytes(call.value).decode()
    id = call.id
    refuse_placeholder(context, call.name, text)
    try:
        check_starts(new)
    except ConfigError as error:
        raise HttpError(422, str(error), parameter="options") from None
    if id is not None and context.grant.scopes("key"):
        id = scoped_name(context.grant, check_name("message id", id))
    holder = None if app.eager else holder_of(app.store, task.name, new.key)
    if holder is not None:
        refuse_mismatch(
            context, holder, check_message(app.store, holder.id, call.name, text, id).by_own_type(app, holder, text)
        )
    job = task.client.post_to_key(new, (call.name, raw_json(text), id), call.id_until, None)
    if job is not None and not app.eager:
        shown = JobSecrets(context.redactor, new).text(call.name)
        if holder is not None:
            shown = context.secrets(holder).text(shown)
        context.audit("post", f"posted a message {shown!r} to job {job.id}", [job.id])
    started = job is not None and not job.existed
    return respond(
        {"id": job and job.id, "name": call.name, "added": job is not None, "started": started}, 201 if started else 200
    )
