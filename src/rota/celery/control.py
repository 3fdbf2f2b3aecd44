"""Celery's control commands, carried out on the store by the process that sends them."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any

import msgspec
from celery import current_app, states
from celery.backends.base import DisabledBackend
from celery.platforms import signals
from celery.utils.functional import maybe_list
from kombu.matcher import match

from rota import Job, NotSupported, RotaError, State, Transition
from rota.admin import jobs as admin_jobs
from rota.admin.celery_jobs import has_message
from rota.celery.message import Message
from rota.celery.revocations import keys_for, keys_of, revocations_at
from rota.celery.settings import Settings, client, store_url
from rota.celery.values import values_at
from rota.model import FINAL, WorkerRow

TERMINATED = "rota.celery.terminated"
"""The task by which a Celery application's worker is recognized. Only older senders enqueue it."""
NO_CONSUMERS = "nothing can consume from a rota+… broker URL: only Celery's `worker` command runs its tasks"

_READY = (State.QUEUED, State.HELD)
_PAGE = 500
ALIVE_FOR = 8.0
"""Seconds after its last report at which a worker no longer replies."""
_MARKS_KEPT = 3600.0


def report_alive(url: str, worker: str) -> None:
    """Let the worker reply to control commands for `ALIVE_FOR`. One that never reports replies until its lease expires."""
    values_at(url).set(f"alive:{worker}", b"yes", ALIVE_FOR)
    values_at(url).set(f"reports:{worker}", b"yes", _MARKS_KEPT)


def signal_for(url: str, job: str) -> int | None:
    """Return the signal with which a job's task was revoked, if it was."""
    with suppress(RotaError):
        values = values_at(url)
        if (number := values.get([f"signal:{job}"])[0]) is not None:
            values.delete(f"signal:{job}")
            return int(number)
    return None


class Control:
    def __init__(self, url: str, settings: Settings) -> None:
        self._url = url
        self._rota = client(url, settings.max_payload)

    def run(self, command: Mapping[str, Any]) -> list[dict[str, Any]]:
        """Carry out a command, and return the reply of each worker that it addresses, if it asks for replies."""
        method, arguments = command["method"], command["arguments"]
        if method == "hello":
            raise NotSupported(NO_CONSUMERS)
        if method not in _COMMANDS:
            raise NotSupported(f"Celery's control command {method!r} does not exist on Rota, which has {', '.join(_COMMANDS)}")
        reply = _COMMANDS[method](self, arguments)
        if not command.get("reply_to"):
            return []
        destination, pattern = command.get("destination"), command.get("pattern")
        return [
            {worker.name: reply(worker)}
            for worker in self.workers()
            if (not destination or worker.name in destination)
            and (not pattern or match(worker.name, pattern, command.get("matcher")))
        ]

    def workers(self) -> list[WorkerRow]:
        now = self._rota.store.vitals().now
        leased = [each for each in self._rota.workers() if TERMINATED in each.tasks and each.lease_until > now]
        marks = values_at(self._url).get([f"{kind}:{each.id}" for each in leased for kind in ("reports", "alive")])
        return [each for each, reports, alive in zip(leased, marks[::2], marks[1::2], strict=True) if alive or not reports]

    def size(self, queue: str) -> int:
        return sum(each.states.get(state, 0) for each in self._rota.queues() if each.name == queue for state in _READY)

    def purge(self, queue: str) -> int:
        """Cancel the queue's due Celery jobs. As in Celery, those with a countdown stay."""
        ids = [job.id for job, _ in self.jobs(_READY) if job.queue == queue]
        changed = [each for at in range(0, len(ids), _PAGE) for each in self._cancel(ids[at : at + _PAGE])]
        return sum(each.after is State.CANCELLED for each in changed)

    def _cancel(self, ids: Sequence[str]) -> list[Any]:
        # `only` spares a job that a worker has claimed meanwhile.
        return admin_jobs.change(self._rota.store, Transition.CANCEL, ids, FINAL, self._rota.now(), _READY)

    def jobs(self, status: Sequence[State]) -> Iterator[tuple[Job[Any], dict[str, Any]]]:
        """Yield the Celery jobs in these states, each with its arguments."""
        before = None
        while page := self._rota.jobs(status=status, limit=_PAGE, before=before):
            for job in page:
                if has_message(job.row.args):
                    yield job, msgspec.json.decode(job.row.args)
            before = page[-1].id

    def _revoke(self, arguments: Mapping[str, Any]) -> Reply:
        ids = [str(id) for id in maybe_list(arguments["task_id"]) or ()]
        self._flag([key for id in ids for key in keys_for(id, {})], arguments)
        started = {each["id"] for _, each in self.jobs([State.RUNNING])}
        backend = current_app.backend if store_url(current_app.conf.broker_write_url) == self._url else None
        for id in ids if backend is not None and not isinstance(backend, DisabledBackend) else ():
            if id not in started and current_app.backend.get_state(id) in (states.PENDING, states.RETRY):
                current_app.backend.mark_as_revoked(id, reason="revoked")
        return lambda _: {"ok": f"tasks {', '.join(ids)} flagged as revoked"}

    def _revoke_by_stamped_headers(self, arguments: Mapping[str, Any]) -> Reply:
        headers = arguments["headers"]
        stamps = dict(each.split("=", 1) for each in headers) if isinstance(headers, list) else headers
        self._flag(keys_for(None, stamps), arguments)
        return lambda _: {
            "ok": f"headers {stamps} flagged as revoked{'' if arguments.get('terminate') else ', but not terminated'}"
        }

    def _terminate(self, arguments: Mapping[str, Any]) -> Reply:
        return self._revoke({**arguments, "terminate": True})

    def _flag(self, keys: Sequence[str], arguments: Mapping[str, Any]) -> None:
        """Store revocations, which workers read before each task, and signal the running tasks if the command asks for it."""
        terminate, signal = arguments.get("terminate"), arguments.get("signal") or "TERM"
        number = signals.signum(signal)
        revocations_at(self._url).add(keys)
        for job, found in list(self.jobs([State.RUNNING])) if terminate else ():
            if not set(keys).isdisjoint(keys_of(Message.of(found))):
                values_at(self._url).set(f"signal:{job.id}", b"%d" % number, _MARKS_KEPT)
                job.cancel()

    def _active(self, _: Mapping[str, Any]) -> Reply:
        jobs = list(self.jobs([State.RUNNING]))
        return lambda worker: [_info(job, found, worker) for job, found in jobs if job.row.worker == worker.id]

    def _scheduled(self, _: Mapping[str, Any]) -> Reply:
        """Report each job with a countdown once, for the first worker of its queue."""
        jobs, workers = list(self.jobs([State.SCHEDULED])), self.workers()
        return lambda worker: [
            {"eta": job.run_at.isoformat(), "priority": job.priority, "request": _info(job, found, worker)}
            for job, found in jobs
            if _first_of(workers, job.queue) == worker.id
        ]

    def _query_task(self, arguments: Mapping[str, Any]) -> Reply:
        ids, workers = maybe_list(arguments["ids"]), self.workers()
        jobs = [(job, found) for job, found in self.jobs([State.RUNNING, State.SCHEDULED]) if found["id"] in ids]
        return lambda worker: {
            found["id"]: ["active" if job.status is State.RUNNING else "reserved", _info(job, found, worker)]
            for job, found in jobs
            if worker.id == (job.row.worker if job.status is State.RUNNING else _first_of(workers, job.queue))
        }


Reply = Callable[[WorkerRow], Any]


def _first_of(workers: Sequence[WorkerRow], queue: str) -> str | None:
    return next((each.id for each in workers if queue in (each.queues or ())), None)


def _info(job: Job[Any], arguments: Mapping[str, Any], worker: WorkerRow) -> dict[str, Any]:
    message, started = Message.of(arguments), job.row.claimed_at if job.status is State.RUNNING else None
    return {
        **{name: arguments[name] for name in ("id", "args", "kwargs")},
        "name": message.headers.get("shadow") or job.task,
        "type": job.task,
        "hostname": worker.name,
        "time_start": started and started / 1e6,
        "acknowledged": started is not None,
        "delivery_info": {**message.properties.get("delivery_info", {}), "priority": message.priority},
        "worker_pid": None,
    }


def _stats(worker: WorkerRow) -> dict[str, Any]:
    uptime = max(0, round(time.time() - worker.started_at / 1e6))
    return {"pid": worker.pid, "uptime": uptime, "pool": {"implementation": "rota", "max-concurrency": worker.concurrency}}


def _registered(worker: WorkerRow) -> list[str]:
    return sorted(name for name in worker.tasks if not name.startswith(("celery.", "rota.celery.")))


_COMMANDS: dict[str, Callable[[Control, Mapping[str, Any]], Reply]] = {
    "ping": lambda *_: lambda _: {"ok": "pong"},
    "active": Control._active,
    "reserved": lambda *_: lambda _: [],  # a prefetched job is running, as far as the store knows
    "scheduled": Control._scheduled,
    "query_task": Control._query_task,
    "registered": lambda *_: _registered,
    "active_queues": lambda *_: lambda worker: [{"name": name} for name in worker.queues or ()],
    "stats": lambda *_: _stats,
    "revoke": Control._revoke,
    "terminate": Control._terminate,
    "revoke_by_stamped_headers": Control._revoke_by_stamped_headers,
}
