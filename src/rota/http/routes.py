"""The routes of the API."""

from __future__ import annotations

from collections.abc import Awaitable, Callable

from starlette.responses import Response

from rota.http import enqueue, follow, key_messages, manage, openapi, signal_routes
from rota.http.context import Context

View = Callable[[Context], Awaitable[Response]]

ROUTES: list[tuple[str, str, View]] = [
    ("POST", "/v1/tasks/{name:path}/jobs", enqueue.post),
    ("POST", "/v1/tasks/{name:path}/messages", key_messages.post),
    ("GET", "/v1/jobs/{id}", follow.get),
    ("GET", "/v1/jobs/{id}/events", follow.events),
    ("GET", "/v1/jobs/{id}/explanation", manage.explanation),
    ("GET", "/v1/jobs/{id}/steps", manage.steps),
    ("GET", "/v1/jobs", manage.jobs),
    ("POST", "/v1/jobs/{id}/cancel", manage.cancel),
    ("POST", "/v1/jobs/{id}/retry", manage.retry),
    ("POST", "/v1/jobs/{id}/signals/{name:path}", signal_routes.send_signal),
    ("POST", "/v1/jobs/{id}/messages/{name:path}", signal_routes.post_message),
    ("GET", "/v1/queues", manage.queues),
    ("GET", "/v1/health", manage.health),
    ("GET", "/openapi.json", openapi.get),
]
