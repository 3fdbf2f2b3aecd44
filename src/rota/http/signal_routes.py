"""The routes that send a request's body to a job as a signal or a message."""

from __future__ import annotations

import json
from urllib.parse import parse_qsl

from msgspec import Struct
from starlette.concurrency import run_in_threadpool
from starlette.responses import Response

from rota.admin.messages.inbox import check_message
from rota.admin.messages.signal_checks import SignalCheck, check_signal, was_late
from rota.admin.steps.shown import ShownSteps
from rota.codec.typed_json import RefusedJson
from rota.codec.untyped import raw_json
from rota.errors import ArgumentsError, MoveRefused
from rota.http.bodies import FORM
from rota.http.context import Context, respond
from rota.http.problems import HttpError
from rota.http.scopes import scoped_name
from rota.model import JobRow
from rota.rules.options import check_name
from rota.tasks.redaction.placeholders import PlaceholderRefused, check_value


class PostQuery(Struct, forbid_unknown_fields=True):
    id: str | None = None


async def send_signal(context: Context) -> Response:
    """Send the request's body to a job as a signal. A signed link that has a fixed value sends that value instead."""
    job = (await context.job("signal")).row
    name = check_name("signal", context.request.path_params["name"])
    if context.signed_link is not None and context.signed_link.value is not None:
        return await run_in_threadpool(_send, context, job, name, "application/json", context.signed_link.value)
    return await run_in_threadpool(_send, context, job, name, context.content_type, await context.body())


async def post_message(context: Context) -> Response:
    """Post the request's body to a job as a message. A repeated `?id=` adds no second message."""
    job = (await context.job("signal")).row
    name = context.request.path_params["name"]
    return await run_in_threadpool(_post, context, job, name, context.query(PostQuery).id, await context.body())


def _post(context: Context, job: JobRow, name: str, message_id: str | None, body: bytes) -> Response:
    id = job.id
    shown = _shown_name(context, job, name)
    text, value = _read(context.content_type, body)
    refuse_placeholder(context, name, text)
    if message_id is not None and context.grant.scopes("key"):
        message_id = scoped_name(context.grant, check_name("message id", message_id))
    refuse_mismatch(
        context, job, check_message(context.app.store, id, name, text, message_id).by_own_type(context.app, job, text)
    )
    added = context.app.get(id).post(name, value, message_id)
    if added:
        context.audit("post", f"posted a message {shown!r} to job {id}", [id])
    return respond({"id": id, "name": name, "added": added})


def _send(context: Context, job: JobRow, name: str, kind: str, body: bytes) -> Response:
    id = job.id
    shown = _shown_name(context, job, name)
    app = context.app
    text, value = _read(kind, body)
    # A provider that calls a signed link sends fields of its own, and its caller cannot correct them.
    check = check_signal(app.store, id, name, text, is_strict=context.signed_link is None).by_own_type(app, job, text)
    refuse_mismatch(context, job, check)
    if context.signed_link is None:
        refuse_placeholder(context, name, text)
    try:
        sent = app.signal(id, name, value)
    except MoveRefused:
        sent, check = False, check_signal(app.store, id, name, text)  # the job may have got it and ended since
        if not check.is_repeat:
            raise
    late = not sent and was_late(app.store, id, name, check)
    if sent or late:
        context.audit("signal", f"sent the signal {shown!r} to job {id}", [id])
    return respond({"id": id, "name": name, "sent": sent, "late": late})


def _shown_name(context: Context, job: JobRow, name: str) -> str:
    """Return the name of a signal or message without its secrets, for the audit log.

    Reject redacted names instead of resolving them, because an app may use a secret signal name to authenticate callers.
    """
    steps = ShownSteps(context.app.store, job.id, context.secrets(job))
    if steps.true_name(name) != name:
        raise HttpError(422, f"the name {name!r} is redacted: pass the true name, or use the dashboard or the command line")
    return steps.name(name)


def _read(kind: str, body: bytes) -> tuple[str, object]:
    """Return a body as JSON, and as the value to send."""
    try:
        text = _json_of(kind, body)
        return text, raw_json(text)
    except (ArgumentsError, RefusedJson, UnicodeDecodeError) as error:
        raise HttpError(400, str(error)) from None


def refuse_mismatch(context: Context, job: JobRow, check: SignalCheck) -> None:
    if check.mismatch:
        raise HttpError(422, context.secrets(job).text(f"{check.mismatch}. The job expects {check.expected}"), parameter="body")


def refuse_placeholder(context: Context, name: str, text: str) -> None:
    try:
        check_value(context.redactor, name, text)
    except PlaceholderRefused as error:
        raise HttpError(422, str(error), parameter="body") from None


def _json_of(kind: str, body: bytes) -> str:
    """An empty body is null, and a form is an object of strings."""
    if not body:
        return "null"
    if kind == "application/json" or kind.endswith("+json"):
        return body.decode("utf-8-sig")
    if kind != FORM:
        raise HttpError(415, f"send the value as application/json or {FORM}")
    try:
        fields = parse_qsl(body.decode(), keep_blank_values=True, strict_parsing=True, errors="strict")
    except ValueError:
        raise HttpError(400, "the body is not a form: for JSON, send Content-Type: application/json") from None
    if len(dict(fields)) < len(fields):
        raise HttpError(400, "the form repeats a field: send the value as JSON")
    return json.dumps(dict(fields), ensure_ascii=False)
