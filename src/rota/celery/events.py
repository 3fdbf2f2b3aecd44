"""The events of a worker and its tasks, with the fields that Celery's own worker sends. They cost nothing without a monitor."""

from __future__ import annotations

import os
from typing import Any

from celery.events import Event
from celery.utils.saferepr import saferepr
from celery.utils.sysinfo import load_average
from celery.utils.time import utcoffset
from celery.worker import state
from kombu.utils.encoding import safe_repr, safe_str

from rota.celery.event_log import sender_at
from rota.celery.settings import store_url

monitored: set[str] = set()
"""The stores at which a monitor was listening when this process last learnt of it."""


def set_monitored(url: str, is_monitored: bool) -> None:
    (monitored.add if is_monitored else monitored.discard)(url)


def of_worker(url: str, hostname: str, kind: str, interval: float) -> None:
    if url in monitored:
        load = {"active": len(state.active_requests), "processed": state.all_total_count[0], "loadavg": load_average()}
        _send(url, hostname, f"worker-{kind}", freq=interval, **load, **state.SOFTWARE_INFO)


def of_task(request: Any, kind: str, **fields: Any) -> None:
    if monitored and request.task.send_events and (url := store_url(request.app.conf.broker_url)) in monitored:
        _send(str(url), request.hostname, f"task-{kind}", uuid=request.id, **fields)


def received(request: Any) -> None:
    if monitored:
        times = {name: at and at.isoformat() for name, at in (("eta", request.eta), ("expires", request.expires))}
        family = {"root_id": request.root_id, "parent_id": request.parent_id}
        of_task(request, "received", **_call(request), **family, retries=request.request_dict.get("retries", 0), **times)


def succeeded(request: Any, result: str | None, runtime: float | None) -> None:
    of_task(request, "succeeded", result=result, runtime=runtime)


def raised(request: Any, kind: str, error: object, traceback: str | None) -> None:
    """`kind` is `failed` or `retried`."""
    if monitored:
        of_task(request, kind, **_call(request), exception=safe_repr(error), traceback=traceback and safe_str(traceback))


def revoked(request: Any, **how: Any) -> None:
    if monitored:
        of_task(request, "revoked", **_call(request), **how)


def _call(request: Any) -> dict[str, str]:
    """A task can end without having been received, so the events of such ends name it too."""
    args = request.argsrepr or saferepr(request.args)
    kwargs = request.kwargsrepr or saferepr(request.kwargs)
    return {"name": request.name, "args": args, "kwargs": kwargs}


def _send(url: str, hostname: str, kind: str, **fields: Any) -> None:
    """Without a `clock`, a monitor orders events as they arrive."""
    sender_at(url).send(Event(kind, hostname=hostname, utcoffset=utcoffset(), pid=os.getpid(), **fields))
