"""The routes that follow one job."""

from __future__ import annotations

import asyncio
import json
import math
import re
from collections.abc import Coroutine
from contextlib import ExitStack
from functools import partial
from typing import Any

from starlette.concurrency import run_in_threadpool
from starlette.responses import Response
from starlette.types import Receive, Scope, Send

from rota._utils.clock import monotonic
from rota.admin.steps.shown import PLACEHOLDER
from rota.errors import ConfigError, RotaError, StoreError
from rota.http.context import Context
from rota.http.events import END, Cursor, event, true_streams
from rota.http.poller import Query, version
from rota.http.problems import HttpError
from rota.http.scopes import permits
from rota.model import JobRow
from rota.rules.options import check_name
from rota.tasks.redaction.jobs import JobSecrets

MAX_WAIT = 60
KEEP_ALIVE = 15.0
MAX_NAMES = 20


async def get(context: Context) -> Response:
    """Return the job, with `wait` once it has ended or the time is over."""
    row = (await context.job("read")).row
    text = context.request.query_params.get("wait", "0")
    if not re.fullmatch(r"[0-9]+(\.[0-9]+)?(e-?[0-9]+)?", text) or float(text) > MAX_WAIT:
        raise HttpError(422, f"wait must be a number of seconds from 0 to {MAX_WAIT}", parameter="wait")
    since = monotonic()
    end = min(since + float(text), _deadline(context))

    async def wait() -> None:
        nonlocal row
        while not row.state.final:
            if (update := await context.poller.next(Query(row.id, version(row)), end - monotonic(), since)) is None:
                return
            row = await _last_successor(context, update.row)

    if "wait" in context.request.query_params:
        row = await _last_successor(context, row)
    if float(text) and not row.state.final:
        with context.poller.slot(_link(context)):
            await _while_connected(context.request.receive, wait())
    return await context.respond_with(row)


async def _last_successor(context: Context, row: JobRow) -> JobRow:
    """Follow a superseded job to its last successor, as far as the caller may read. A signed link reads only one job."""
    while row.superseded_by is not None and context.signed_link is None:
        successor = await context.app.aget(row.superseded_by)
        if not permits(context.grant, "read", successor.row):
            break
        row = successor.row
    return row


async def events(context: Context) -> Response:
    """Send the job's status, progress and stream items as server-sent events, ending with its outcome."""
    job = await context.job("read")
    request = context.request
    try:
        names = tuple(sorted({check_name("stream", name) for name in request.query_params.getlist("stream")}))
    except ConfigError as error:
        raise HttpError(422, str(error), parameter="stream") from None
    if len(names) > MAX_NAMES:
        raise HttpError(422, f"name at most {MAX_NAMES} streams, or none for all", parameter="stream")
    last = request.headers.get("last-event-id", "")
    if last == END:  # this status stops an EventSource from reconnecting
        return Response(status_code=204)
    cursor = Cursor.parse(last)
    true_names = {name: name for name in (*cursor.after, *names)}
    if any(PLACEHOLDER in name for name in true_names):
        true_names = await run_in_threadpool(true_streams, context.app.store, job.id, true_names)
    cursor.resolve(true_names)
    streams = tuple(sorted({true_names[name] for name in names}))
    return _EventStream(context, Query(job.id, streams=streams or None), cursor, JobSecrets(context.redactor, job.row))


class _EventStream(Response):
    media_type = "text/event-stream"

    def __init__(self, context: Context, query: Query, cursor: Cursor, secrets: JobSecrets) -> None:
        self._context, self._query, self._cursor, self._secrets = context, query, cursor, secrets
        self.status_code, self.background = 200, None
        self.init_headers({"X-Accel-Buffering": "no"})

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        with ExitStack() as stack:
            try:
                stack.enter_context(self._context.poller.slot(_link(self._context)))
            except HttpError as error:
                await error.response()(scope, receive, send)
                return
            await send({"type": "http.response.start", "status": 200, "headers": self.raw_headers})
            if scope["method"] != "HEAD":
                await _while_connected(receive, self._stream(send))
        await send({"type": "http.response.body"})

    async def _stream(self, send: Send) -> None:
        async def write(text: str) -> float:
            await send({"type": "http.response.body", "body": text.encode(), "more_body": True})
            return monotonic() + KEEP_ALIVE

        context = self._context
        query = self._query
        cursor = self._cursor
        end = _deadline(self._context)
        keep_alive = await write("retry: 1000\n\n")
        while not context.poller.stopping and monotonic() < end:
            if monotonic() >= keep_alive:
                keep_alive = await write(": keep-alive\n\n")
            query = query._replace(after=tuple(sorted(cursor.after.items())))
            try:
                update = await context.poller.next(query, min(keep_alive, end) - monotonic())
            except StoreError:  # an EventSource would give up at the 503 that its next request got
                continue
            except RotaError as error:
                problem = json.loads(bytes(HttpError.of(error).response().body))  # it may name a stream
                await write(event("problem", END, problem | {"detail": self._secrets.text(problem["detail"])}))
                return
            if update is None:
                continue
            if text := await context.render(update.row, partial("".join, cursor.advance(context, update))):
                keep_alive = await write(text)
            if update.row.state.final and not update.more:
                return
            query = query._replace(seen=None if update.more else version(update.row))


def _link(context: Context) -> object:
    return context.signed_link and (context.request.path_params["id"], context.signed_link)


def _deadline(context: Context) -> float:
    """Return when the request's signed link expires, on the monotonic clock."""
    return math.inf if context.signed_link is None else monotonic() + context.signed_link.seconds_left()


async def _while_connected(receive: Receive, work: Coroutine[Any, Any, None]) -> None:
    async def disconnect() -> None:
        while (await receive())["type"] != "http.disconnect":
            pass

    tasks = [asyncio.create_task(work), asyncio.create_task(disconnect())]
    try:
        done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
    finally:
        for task in tasks:
            task.cancel()
    for task in done:
        task.result()
