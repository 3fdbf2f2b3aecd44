"""Celery's control commands. The process that sends one carries it out on the store, or else asks the workers."""

from __future__ import annotations

import logging
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

import msgspec
from celery import states
from celery.backends.base import DisabledBackend
from celery.platforms import signals
from celery.utils.functional import maybe_list
from celery.utils.serialization import ensure_serializable
from celery.worker.control import Panel
from kombu.matcher import match
from kombu.utils import json

from rota import Job, NotSupported, RotaError, State, Transition
from rota.admin import jobs as admin_jobs
from rota.admin.celery_jobs import has_message, keys_for
from rota.celery import beat_ping, mailbox
from rota.celery.apps import apps_at
from rota.celery.message import Message
from rota.celery.publisher import latest
from rota.celery.revocations import keys_of, revocations_at
from rota.celery.settings import Settings, client, store_url
from rota.celery.store_errors import tolerating
from rota.celery.values import values_at
from rota.model import FINAL, WorkerRow

log = logging.getLogger("rota")

INTERNAL = "rota.celery."
"""The start of the names of the tasks that Rota adds to an application."""
TERMINATED = "rota.celery.terminated"
"""The task by which a Celery application's worker is recognized. Only older senders enqueue it."""
CLAIMED_JOBS = "rota.held_jobs"
"""The command for which a worker returns when each of its jobs started, or `None` for a prefetched one."""
NO_CONSUMERS = "nothing can consume from a rota+… broker URL: only Celery's `worker` command runs its tasks"

_READY = (State.QUEUED, State.HELD)
_PAGE = 500
ALIVE_FOR = 8.0
"""Seconds after its last report at which a worker no longer replies."""
_MARKS_KEPT = 3600.0
_HAS_MAILBOX = b"mailbox"
"""What a worker reports if it takes commands."""


def report_alive(url: str, worker: str) -> None:
    """Let the worker reply to control commands for `ALIVE_FOR`. One that never reports replies until its lease expires."""
    values_at(url).set(f"alive:{worker}", b"yes", ALIVE_FOR)
    values_at(url).set(f"reports:{worker}", _HAS_MAILBOX, _MARKS_KEPT)


def revoked_with(url: str, job: str) -> int | None:
    """Return the signal with which a job's task was revoked, if it was."""
    with tolerating("job %s is killed without the signal that it may have been revoked with", job, kind=RotaError):
        values = values_at(url)
        if (number := values.get([f"signal:{job}"])[0]) is not None:
            values.delete(f"signal:{job}")
            return int(number)
    return None


def is_custom(method: str) -> bool:
    """Return whether the application has registered this command, as with `inspect_command`."""
    return method in Panel.data and not Panel.data[method].__module__.startswith("celery.")


class Control:
    def __init__(self, url: str, settings: Settings) -> None:
        self._url = url
        self._rota = client(url, settings.max_payload)

    def run(self, command: Mapping[str, Any]) -> list[dict[str, Any]]:
        """Carry out a command, and return the reply of each worker that it addresses, if it asks for replies."""
        method, arguments = command["method"], command["arguments"]
        if method == "hello":
            raise NotSupported(NO_CONSUMERS)
        if method == "shutdown":
            replies = [{worker.name: self._shut_down(worker)} for worker in self._addressed(command)]
        elif method in ("active", "reserved", "query_task"):
            replies = list(self._tasks_of(self._addressed(command), method, arguments))
        elif method in _COMMANDS:
            reply = _COMMANDS[method](self, arguments)
            replies = [{worker.name: reply(worker)} for worker in self._addressed(command)] if command.get("reply_to") else []
        elif method in _ASKED or is_custom(method):
            replies = list(self._ask(self._addressed(command), method, arguments))
        else:
            known = ", ".join(sorted([*_COMMANDS, *_ASKED, "active", "reserved", "query_task", "shutdown"]))
            raise NotSupported(
                f"Celery's control command {method!r} does not exist on Rota, which has {known}, "
                "and the application's own if this process has imported them"
            )
        if method == "ping":
            replies += [{name: {"ok": "pong"}} for name in beat_ping.live(self._url, command.get("destination") or ())]
        return replies if command.get("reply_to") else []

    def _addressed(self, command: Mapping[str, Any]) -> list[WorkerRow]:
        destination, pattern = command.get("destination"), command.get("pattern")
        return [
            worker
            for worker in self.workers()
            if (not destination or worker.name in destination)
            and (not pattern or match(worker.name, pattern, command.get("matcher")))
        ]

    def _has_mailbox(self, worker: WorkerRow) -> bool:
        return values_at(self._url).get([f"reports:{worker.id}"]) == [_HAS_MAILBOX]

    def _ask(self, workers: Sequence[WorkerRow], method: str, arguments: Mapping[str, Any]) -> Iterator[dict[str, Any]]:
        replies = mailbox.ask(self._url, [each.id for each in workers if self._has_mailbox(each)], method, arguments)
        for worker in workers:
            if worker.id in replies:
                yield {worker.name: replies[worker.id]}
            elif stored := _ASKED.get(method):
                yield {worker.name: stored(worker)}

    def _shut_down(self, worker: WorkerRow) -> dict[str, str]:
        mailbox.request_shutdown(self._url, worker.id)
        if self._has_mailbox(worker):
            return {"ok": "shutting down"}
        log.warning(problem := f"{worker.name} is still starting, so only SIGTERM shuts it down")
        return {"error": problem}

    def workers(self) -> list[WorkerRow]:
        now = self._rota.store.health().now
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
        ids = [str(id) for id in maybe_list(arguments.get("task_id")) or () if id not in (None, "")]
        terminated = self._flag([key for id in ids for key in keys_for(id, {})], arguments)
        if ids:
            revocations_at(self._url).add_recent(ids)
            self._mark_as_revoked(ids)
        if arguments.get("terminate"):
            return lambda _: {"ok": f"terminate: {', '.join(terminated) or 'tasks unknown'}"}
        return lambda _: {"ok": f"tasks {set(ids)} flagged as revoked"}

    def _mark_as_revoked(self, ids: Sequence[str]) -> None:
        """Store the state of the tasks that have not started. As in Celery, an error of the result backend is only logged."""
        started = {each["id"] for _, each in self.jobs([State.RUNNING])}
        app = apps_at(self._url)[0]
        backend = app.backend if store_url(app.conf.broker_write_url) == self._url else None
        if backend is None or isinstance(backend, DisabledBackend):
            return
        for id in ids:
            try:
                if id not in started and backend.get_state(id) in (states.PENDING, states.RETRY):
                    backend.mark_as_revoked(id, reason="revoked")
            except Exception as error:  # noqa: BLE001  # each backend has its own errors, also for an id that it cannot store
                log.warning("task %r is revoked, but the result backend cannot record that: %s", id, error)

    def _revoke_by_stamped_headers(self, arguments: Mapping[str, Any]) -> Reply:
        headers = arguments.get("headers") or {}
        stamps = dict(each.split("=", 1) for each in headers if each) if isinstance(headers, list) else headers
        self._flag(keys_for(None, stamps), arguments)
        return lambda _: {
            "ok": f"headers {stamps} flagged as revoked{'' if arguments.get('terminate') else ', but not terminated'}"
        }

    def _terminate(self, arguments: Mapping[str, Any]) -> Reply:
        return self._revoke({**arguments, "terminate": True})

    def _flag(self, keys: Sequence[str], arguments: Mapping[str, Any]) -> list[str]:
        """Store revocations, which workers read before each task. Return the ids of the tasks that `terminate` signals."""
        if not keys:
            return []  # once a revocation is stored, every task costs another round trip
        revocations_at(self._url).add(keys)
        terminated = []
        if arguments.get("terminate"):
            number = signals.signum(arguments.get("signal") or "TERM")
            for job, found in list(self.jobs([State.RUNNING])):
                if not set(keys).isdisjoint(keys_of(Message.of(found))):
                    values_at(self._url).set(f"signal:{job.id}", b"%d" % number, _MARKS_KEPT)
                    job.cancel()
                    terminated.append(found["id"])
        return terminated

    def _revoked(self, _: Mapping[str, Any]) -> Reply:
        ids = revocations_at(self._url).recent()
        return lambda _: ids

    def _tasks_of(self, workers: Sequence[WorkerRow], method: str, arguments: Mapping[str, Any]) -> Iterator[dict[str, Any]]:
        """Only a worker knows which of its jobs have started. All jobs of a worker that does not tell count as active."""
        replies = mailbox.ask(self._url, [each.id for each in workers if self._has_mailbox(each)], CLAIMED_JOBS, {})
        jobs = list(self.jobs([State.RUNNING, *[State.SCHEDULED] * (method == "query_task")]))
        safe = bool(arguments.get("safe"))
        everyone = self.workers() if method == "query_task" else []
        for worker in workers:
            held = replies.get(worker.id, {}).get("jobs")
            listed = []
            for job, found in jobs:
                started: float | None = None
                if job.status is State.SCHEDULED:
                    is_listed = worker.id == _first_of(everyone, job.queue)
                elif is_listed := job.row.worker == worker.id and (held is None or job.id in held):
                    started = (job.row.claimed_at or 0) / 1e6 if held is None else held[job.id]
                if is_listed:
                    listed.append(("reserved" if started is None else "active", job, found, started))
            if method == "query_task":
                wanted = (each for each in listed if each[2]["id"] in (maybe_list(arguments.get("ids")) or ()))
                yield {
                    worker.name: {found["id"]: [kind, self._info(job, found, worker, at)] for kind, job, found, at in wanted}
                }
            else:
                yield {
                    worker.name: [
                        self._info(job, found, worker, at, safe=safe) for kind, job, found, at in listed if kind == method
                    ]
                }

    def _scheduled(self, _: Mapping[str, Any]) -> Reply:
        """Report each job with a countdown once, for the first worker of its queue."""
        jobs = list(self.jobs([State.SCHEDULED]))
        workers = self.workers()
        return lambda worker: [
            {"eta": job.run_at.isoformat(), "priority": job.priority, "request": self._info(job, found, worker)}
            for job, found in jobs
            if _first_of(workers, job.queue) == worker.id
        ]

    def _info(
        self,
        job: Job[Any],
        arguments: Mapping[str, Any],
        worker: WorkerRow,
        started: float | None = None,
        *,
        safe: bool = False,
    ) -> dict[str, Any]:
        first = Message.of(arguments)
        earlier = job.row.attempt + job.row.excused - (job.status is State.RUNNING)
        message = latest(self._url, job.id, first) if earlier else first
        delivery = {"priority": message.priority, "redelivered": earlier > message.retries - first.retries}
        return {
            "id": arguments["id"],
            **(
                {name: message.headers.get(f"{name}repr") for name in ("args", "kwargs")}
                if safe
                else _call(self._url, message, arguments)
            ),
            "name": message.headers.get("shadow") or job.task,
            "type": job.task,
            "hostname": worker.name,
            "time_start": started,
            "acknowledged": started is not None,
            "delivery_info": {**message.properties.get("delivery_info", {}), **delivery},
            "worker_pid": None,
        }


Reply = Callable[[WorkerRow], Any]


def _call(url: str, message: Message, shown: Mapping[str, Any]) -> dict[str, Any]:
    """Return a task's arguments for a reply, which is JSON, or what its job shows if this process cannot read them."""
    try:
        args, kwargs, _ = message.payload(apps_at(url)[0])
    except Exception:  # noqa: BLE001  # a serializer may raise anything
        return {"args": shown["args"], "kwargs": shown["kwargs"]}
    values = ensure_serializable(kwargs.values(), json.dumps)
    return {"args": ensure_serializable(args, json.dumps), "kwargs": dict(zip(kwargs, values, strict=True))}


def _first_of(workers: Sequence[WorkerRow], queue: str) -> str | None:
    return next((each.id for each in workers if queue in (each.queues or ())), None)


def _stats(worker: WorkerRow) -> dict[str, Any]:
    uptime = max(0, round(time.time() - worker.started_at / 1e6))
    return {"pid": worker.pid, "uptime": uptime, "pool": {"implementation": "rota", "max-concurrency": worker.concurrency}}


def _registered(worker: WorkerRow) -> list[str]:
    return sorted(name for name in worker.tasks if not name.startswith(("celery.", INTERNAL)))


_COMMANDS: dict[str, Callable[[Control, Mapping[str, Any]], Reply]] = {
    "ping": lambda *_: lambda _: {"ok": "pong"},
    "heartbeat": lambda *_: lambda _: None,  # workers send theirs as soon as a monitor listens
    "enable_events": lambda *_: lambda _: {"ok": "task events already enabled"},
    "scheduled": Control._scheduled,
    "revoked": Control._revoked,
    "revoke": Control._revoke,
    "terminate": Control._terminate,
    "revoke_by_stamped_headers": Control._revoke_by_stamped_headers,
}
_ASKED: dict[str, Reply | None] = {
    "registered": _registered,
    "active_queues": lambda worker: [{"name": name} for name in worker.queues or () if not worker.quiet],
    "stats": _stats,
    **dict.fromkeys(("conf", "report", "clock")),
}
"""The commands that workers answer, each with what the store knows of a worker that does not."""
