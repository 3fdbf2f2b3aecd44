"""The OpenAPI description of each route."""

from __future__ import annotations

from http import HTTPStatus
from typing import Any

import msgspec

from rota.codec.json_schema import COMPONENTS, Schema
from rota.http import manage
from rota.http.access import Action
from rota.http.enqueue import MAX_CALLS
from rota.http.follow import MAX_NAMES, MAX_WAIT
from rota.http.idempotency import MAX_LENGTH
from rota.http.option_schemas import ID, NAME
from rota.http.schemas import ANY, BOOLEAN, INTEGER, NUMBER, TEXT, TIME, array, nullable, record, ref

Operation = dict[str, Any]
_ALWAYS = (401, 403, 501, 503)
_KEY = TEXT | {"minLength": 1, "maxLength": MAX_LENGTH, "pattern": "^[!-~]([ -~]*[!-~])?$"}
_EVENT_ID = TEXT | {"pattern": r"^(end|\w*\.\w*\.([!-%'-<>-~]+=[0-9]{1,9}&?)*)$"}
_STRICTER = dict.fromkeys(("queue", "task", "key", "from_step"), NAME) | {"before": ID}


def enqueue(id: str, task: str, call: Schema, job: Schema) -> Operation:
    """Return the operation that enqueues jobs of one task."""
    enqueued = [job, ref("GoneJob")]
    jobs = {"anyOf": [*enqueued, array({"anyOf": enqueued})]}
    return _operation(
        id,
        f"Enqueue {task}",
        {200: _json("The jobs existed already.", jobs), 201: _json("The job, or a list of jobs for a list of calls.", jobs)},
        (400, 404, 413, 415, 422),
        [_parameter("header", "Idempotency-Key", _KEY, "A repeat with the same key returns the same job.")],
        {"anyOf": [call, array(call) | {"maxItems": MAX_CALLS}]},
    )


def post_to_key(id: str, task: str, call: Schema) -> Operation:
    """Return the operation that posts a message to a key of one task. `call` is the schema of one of its calls."""
    body = record(name=NAME, value=ANY, id=nullable(NAME), id_until={"anyOf": [NUMBER, TEXT]}, job=call)
    result = record(id=nullable(TEXT), name=TEXT, added=BOOLEAN, started=BOOLEAN)
    return _operation(
        id,
        f"Post a message to the job of {task} that has a key",
        {200: _json("The job existed, or the message's id is known.", result), 201: _json("The job was enqueued.", result)},
        (400, 404, 413, 415, 422),
        body=body | {"required": ["name", "job"], "additionalProperties": False},
    )


def _operation(
    id: str,
    summary: str,
    successes: dict[int, Schema],
    problems: tuple[int, ...] = (),
    parameters: list[Schema] | None = None,
    body: Schema | None = None,
) -> Operation:
    """Any route may refuse the caller, find the store unavailable, or need a feature that a custom store lacks."""
    content = {"application/problem+json": {"schema": ref("Problem")}}
    failures = {status: {"description": HTTPStatus(status).phrase, "content": content} for status in (*_ALWAYS, *problems)}
    responses = {str(status): response for status, response in sorted((successes | failures).items())}
    operation = {"operationId": id, "summary": summary, "parameters": parameters or [], "responses": responses}
    if body is None:
        return operation
    return operation | {"requestBody": {"required": True, "content": {"application/json": {"schema": body}}}}


def _json(description: str, schema: Schema) -> Schema:
    return {"description": description, "content": {"application/json": {"schema": schema}}}


def _parameter(location: str, name: str, schema: Schema, description: str) -> Schema:
    return {"name": name, "in": location, "required": location == "path", "description": description, "schema": schema}


def _query(kind: type[msgspec.Struct]) -> list[Schema]:
    """Return the parameters of a query string that is read as this struct. One that may be `None` is optional."""
    _, components = msgspec.json.schema_components([kind], ref_template=COMPONENTS + "{name}")
    fields: dict[str, Schema] = components[kind.__name__]["properties"]
    return [
        {"name": name, "in": "query", "schema": _STRICTER.get(name) or field.get("anyOf", [field])[0]}
        for name, field in fields.items()
    ]


_ID = _parameter("path", "id", ID, "The job's id.")
_JOB = {200: _json("The job.", ref("Job"))}

_GET = _operation(
    "get_job",
    "Get a job",
    _JOB,
    (404, 422),
    [_ID, _parameter("query", "wait", NUMBER | {"minimum": 0, "maximum": MAX_WAIT}, "Seconds to wait for the job to end.")],
)
_EVENTS = _operation(
    "follow_job",
    "Follow a job as server-sent events",
    {
        200: {
            "description": "The events `status`, `progress` and `item`, then `end` or `problem`. Their data is JSON.",
            "content": {"text/event-stream": {}},
        },
        204: {"description": "The client has received the last event."},
    },
    (404, 422),
    [
        _ID,
        _parameter(
            "query", "stream", array(NAME) | {"maxItems": MAX_NAMES}, "The streams whose items are sent. Without it, all are."
        ),
        _parameter("header", "Last-Event-ID", _EVENT_ID, "The id of the event after which to resume."),
    ],
)
_SIGNAL = _operation(
    "send_signal",
    "Send a signal to a job",
    {200: _json("Whether the signal was sent.", record(id=TEXT, name=TEXT, sent=BOOLEAN, late=BOOLEAN))},
    (400, 404, 409, 413, 415, 422),
    [_ID, _parameter("path", "name", NAME, "The signal's name.")],
) | {"requestBody": _json("The value. An empty body is null.", ANY)}
_POST = _operation(
    "post_message",
    "Post a message to a job",
    {
        200: _json(
            "Whether the message was added, which it is not if its id is known.", record(id=TEXT, name=TEXT, added=BOOLEAN)
        )
    },
    (400, 404, 409, 413, 415, 422),
    [_ID, _parameter("path", "name", NAME, "The message's name."), _parameter("query", "id", NAME, "The message's id.")],
) | {"requestBody": _SIGNAL["requestBody"]}
_LIST = _operation(
    "list_jobs",
    "List jobs, newest first",
    {200: _json("A page. Pass `next` as `before` for the next one.", record(jobs=array(ref("Job")), next=nullable(TEXT)))},
    (404, 422),
    _query(manage.ListQuery),
)
_CANCEL = _operation("cancel_job", "Cancel a job", _JOB, (404, 409, 422), [_ID])
_RETRY = _operation("retry_job", "Retry a job", _JOB, (404, 409, 422), [_ID, *_query(manage.RetryQuery)])
_EXPLANATION = _json("Why it waits.", record(sentences=array(TEXT), ahead=nullable(INTEGER)))
_EXPLAIN = _operation("explain_job", "Explain a job; also needs read", {200: _EXPLANATION}, (404, 422), [_ID])
_STEP = record(name=TEXT, kind=TEXT, ended_at=nullable(TIME), took=nullable(NUMBER))
_LAST_STEPS = _json(
    "The last steps, oldest first, and the number of earlier ones.", record(steps=array(_STEP), earlier=INTEGER)
)
_STEPS = _operation("list_steps", "List the times of a job's steps; also needs read", {200: _LAST_STEPS}, (404, 422), [_ID])
_QUEUES = _operation("list_queues", "List the queues", {200: _json("The queues.", record(queues=array(ref("Queue"))))})
_HEALTH = _operation(
    "check_health", "Run the health check", {200: _json("What it found.", ref("Health"))}, (422,), _query(manage.HealthQuery)
)

OPERATIONS: list[tuple[str, str, Action, Operation]] = [
    ("get", "/v1/jobs", "list", _LIST),
    ("get", "/v1/jobs/{id}", "read", _GET),
    ("get", "/v1/jobs/{id}/events", "read", _EVENTS),
    ("post", "/v1/jobs/{id}/signals/{name}", "signal", _SIGNAL),
    ("post", "/v1/jobs/{id}/messages/{name}", "signal", _POST),
    ("post", "/v1/jobs/{id}/cancel", "cancel", _CANCEL),
    ("post", "/v1/jobs/{id}/retry", "retry", _RETRY),
    ("get", "/v1/jobs/{id}/explanation", "monitor", _EXPLAIN),
    ("get", "/v1/jobs/{id}/steps", "monitor", _STEPS),
    ("get", "/v1/queues", "monitor", _QUEUES),
    ("get", "/v1/health", "monitor", _HEALTH),
]
"""The routes that are the same for every app, with the action that each needs."""

CHANGES: dict[str, Operation] = {
    "/v1/tasks/{name}/jobs": enqueue("", "", ANY, ANY),
    "/v1/tasks/{name}/messages": post_to_key("", "", ANY),
    **{path: operation for method, path, _, operation in OPERATIONS if method == "post"},
}
"""The operation of each route that changes something, by path. Its request may have only what the operation declares."""
