"""Recognizes a call's own `argsrepr` and `kwargsrepr`, with which an application hides arguments."""

from __future__ import annotations

from typing import Any

from celery.utils.saferepr import saferepr

from rota.celery.apps import all_apps

HEADERS = ("argsrepr", "kwargsrepr")


class CustomSummary(str):
    """A summary that the caller wrote. The transport receives the headers as objects, so the type reaches it."""

    __slots__ = ()


def mark_custom(body: Any, headers: dict[str, Any], **_: Any) -> None:
    """Receive `before_task_publish`: once the body is serialized, Celery's own summary cannot be computed again."""
    for name, value in zip(HEADERS, body, strict=False):
        summary = headers.get(name)
        is_plain = not isinstance(summary, str) or summary == repr(value)  # much quicker than `saferepr`
        if not is_plain and all(summary != saferepr(value, getattr(app.amqp, f"{name}_maxsize")) for app in all_apps()):
            headers[name] = CustomSummary(summary)
