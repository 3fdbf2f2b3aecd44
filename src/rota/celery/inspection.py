"""Replies to Celery's inspect commands. Commands that need no worker state are delegated to Celery."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from types import SimpleNamespace
from typing import Any

from celery.worker.control import Panel

from rota.celery.control import CLAIMED_JOBS, INTERNAL, is_custom
from rota.celery.worker_state import start_times
from rota.worker import Worker


def handle_command(controller: Any, worker: Worker, queues: Sequence[str], method: str, arguments: dict[str, Any]) -> Any:
    celery = controller.app
    celery.set_current()
    celery.clock.forward()
    if method == CLAIMED_JOBS:
        _, waiting = worker._slots.snapshot()
        return {"jobs": dict.fromkeys(each.job.id for each in waiting) | start_times()}
    if method == "stats":
        return _stats(controller, worker)
    if method == "active_queues":
        if worker._registration.quiet:
            return []
        declared = celery.amqp.queues
        return [declared[name].as_dict(recurse=True) if name in declared else {"name": name} for name in queues]
    if method not in ("registered", "conf", "report", "clock") and not is_custom(method):
        raise LookupError(f"the worker has no control command {method!r}")
    # Rota never runs Celery's consumer. The state omits `consumer`, so that a command that uses it fails instead of
    # appearing to work.
    reply = Panel.data[method](SimpleNamespace(app=celery, hostname=controller.hostname), **arguments)
    if method == "registered":
        return sorted(
            [*reply, *(name for name in worker.app.tasks if name not in celery.tasks and not name.startswith(INTERNAL))]
        )
    return reply


def _stats(controller: Any, worker: Worker) -> dict[str, Any]:
    conf = controller.app.conf
    pool = {
        "implementation": "rota",
        "max-concurrency": worker.concurrency,
        "processes": worker._children.pids(),
        "max-tasks-per-child": controller.max_tasks_per_child or "N/A",
        "timeouts": [conf.task_soft_time_limit or 0, conf.task_time_limit or 0],
    }
    stats = {**controller.info(), "total": dict(controller.state.total_count), "pool": pool, "rusage": "N/A"}
    stats["broker"] = {"transport": "rota", "hostname": worker.app.store.url}
    with suppress(NotImplementedError):
        stats["rusage"] = controller.rusage()
    return stats
