"""An authorized request, and what every route does with one."""

from __future__ import annotations

import json
import logging
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any, TypeVar

import msgspec
from starlette.concurrency import run_in_threadpool
from starlette.datastructures import QueryParams
from starlette.requests import Request
from starlette.responses import Response

from rota.admin.audit import record
from rota.app import Rota
from rota.errors import StoreError
from rota.http.access import Action, Grant
from rota.http.bodies import LARGE, check_values
from rota.http.links import SignedLink
from rota.http.poller import Poller
from rota.http.problems import HttpError
from rota.http.scopes import as_shown, permits
from rota.model import JobRow
from rota.tasks.job import Job, not_found
from rota.tasks.job_record import Record, job_record
from rota.tasks.redaction.jobs import Causes, JobSecrets, quotes_other_job
from rota.tasks.redaction.values import Redactor

log = logging.getLogger("rota.http")

S = TypeVar("S", bound=msgspec.Struct)
T = TypeVar("T")
SOURCE = "HTTP API"
"""The source of its audit records."""
_SMALL_JOB = 4_096
"""The most characters of JSON in a job that is shown on the event loop, which saves it a hand-over to a thread."""
_SHOWN_BY_LINKS = ("id", "status", "attempt", "progress", "result", "created_at", "started_at", "finished_at")


class _Query(QueryParams):
    """Remembers which parameters were looked up, so that a token which `authorize` has read is not refused as unknown."""

    def __init__(self, text: bytes) -> None:
        super().__init__(text)
        self.read: set[str] = set()

    def __getitem__(self, key: str) -> str:
        self.read.add(key)
        return super().__getitem__(key)

    def getlist(self, key: Any) -> list[str]:
        self.read.add(key)
        return super().getlist(key)


class ApiRequest(Request):
    @cached_property
    def query_params(self) -> _Query:  # pyright: ignore[reportIncompatibleMethodOverride]
        return _Query(self.scope["query_string"])


@dataclass(frozen=True)
class Context:
    app: Rota
    redactor: Redactor
    request: ApiRequest
    grant: Grant
    poller: Poller
    signed_link: SignedLink | None = None
    _causes: Causes = field(default_factory=dict)

    @property
    def content_type(self) -> str:
        """The media type of the request's body, in lower case and without parameters."""
        return self.request.headers.get("content-type", "").partition(";")[0].strip().lower()

    def require(self, action: Action, task: str | None = None) -> None:
        if not self.grant.allows(action, task):
            raise HttpError(403, f"you may not {action}{'' if task is None else f' jobs of {task}'}")

    def require_all_jobs(self, what: str) -> None:
        if not self.grant.covers_all_jobs:
            granted = "your own jobs" if self.grant.only_own_jobs else "some tasks"
            raise HttpError(403, f"you are granted only {granted}, so you may not {what}")

    async def refuse_undeclared(self, operation: Mapping[str, Any]) -> None:
        """Raise for a query parameter or a body that the route's OpenAPI operation does not declare."""
        declared = [each["name"] for each in operation["parameters"] if each["in"] == "query"]
        for name in self.request.query_params:
            if name not in declared and name not in self.request.query_params.read:
                known = ", ".join(declared) or "none"
                raise HttpError(422, f"the query parameter {name!r} is unknown: this route takes {known}", parameter=name)
        if "requestBody" not in operation and (await self.body()).translate(None, b" \t\r\n\v\f") not in (b"", b"{}", b"null"):
            advice = f"pass {', '.join(declared)} in the query" if declared else "remove it"
            raise HttpError(422, f"this route takes no body: {advice}", parameter="body")

    def query(self, kind: type[S]) -> S:
        """Return the query's parameters. Only one whose default is a list can be repeated."""
        lists = {each.name for each in msgspec.structs.fields(kind) if each.default_factory is list}
        given, values = self.request.query_params, {}
        for name in given:
            if name in given.read and name not in kind.__struct_fields__:
                continue
            try:
                if name not in lists and len(given.getlist(name)) > 1:
                    raise msgspec.ValidationError("it is repeated")
                value = {name: given.getlist(name) if name in lists else given[name]}
                values[name] = getattr(msgspec.convert(value, kind, strict=False), name)
            except msgspec.ValidationError as error:
                raise HttpError(422, f"the query parameter {name!r} is invalid: {error}", parameter=name) from None
        return kind(**values)

    def audit(self, action: str, description: str, ids: Sequence[str]) -> None:
        """Record a change. It blocks, so call it in a thread."""
        try:
            record(self.app.store, self.grant.user, SOURCE, action, description, self.app.now(), ids=ids)
        except StoreError as error:
            log.warning("a change is missing from the audit log: %s: %s", description, error)

    async def job(self, action: Action) -> Job[Any]:
        """Return the job of the path. One that is not granted looks like one that does not exist."""
        self.require(action)
        job = await self.app.aget(self.request.path_params["id"])
        if not permits(self.grant, action, job.row):
            raise not_found(job.id)
        return job

    async def body(self) -> bytes:
        """Return the body; see `Bodies`."""
        body = await self.request.body()
        if len(body) > LARGE:
            await run_in_threadpool(check_values, body, self.content_type, self.app.max_payload)
        return body

    def secrets(self, row: JobRow) -> JobSecrets:
        store = self.app.store if quotes_other_job(row) else None  # an eager app has none
        return JobSecrets(self.redactor, row, store, self._causes)

    async def render(self, row: JobRow, call: Callable[[], T]) -> T:
        """Make a call that shows this job. It runs in a thread if the job is large, or if showing it reads the store."""
        size = sum(len(text or "") for text in (row.args, row.result, row.context, row.progress))
        return await run_in_threadpool(call) if size > _SMALL_JOB or quotes_other_job(row) else call()

    async def respond_with(self, row: JobRow) -> Response:
        return await self.render(row, lambda: respond(self.shown(row)))

    def shown(self, row: JobRow) -> Record:
        """Return a job's public JSON form, without its secrets. It may block."""
        job = as_shown(self.grant, row, job_record(self.secrets(row).job(delivers_result=True)))
        return job if self.signed_link is None else {key: job[key] for key in _SHOWN_BY_LINKS if key in job}


def respond(value: object, status: int = 200, headers: Mapping[str, str] | None = None) -> Response:
    return Response(json.dumps(value, separators=(",", ":")), status, headers, "application/json")
