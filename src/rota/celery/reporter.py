"""Reports the jobs that ended outside Celery's tracer to the application: cancelled, timed-out and lost ones.

Each worker has a thread for this, so that a report waits for no slot and no queue. `rota.admin.celery_jobs` has the notices.
"""

from __future__ import annotations

import hashlib
import logging
import threading
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager, suppress
from functools import cached_property, partial
from typing import Any

import msgspec
from billiard.einfo import ExceptionInfo
from celery import signals, states
from celery.app.trace import task_has_custom
from celery.backends.base import DisabledBackend
from celery.exceptions import TaskRevokedError, TimeLimitExceeded, WorkerLostError
from celery.utils.serialization import ensure_serializable
from kombu.exceptions import OperationalError
from kombu.utils import json

from rota import State, StoreUnavailable
from rota._utils.clock import SECOND, Micros
from rota.admin import celery_jobs
from rota.admin.celery_jobs import Ending, Notice
from rota.celery import django_connections, events
from rota.celery.message import Message
from rota.celery.publisher import forget_retry, latest
from rota.celery.secrets import secrets_of_request
from rota.celery.store_errors import tolerating, warn
from rota.celery.values import store_at, values_at
from rota.rules.celery_signatures import task_ids

log = logging.getLogger("rota")

_POLL_INTERVAL = 0.5
_LOCK_KEPT = 30.0
"""Seconds after which another worker takes over a notice. A failed report is tried again at least this often."""
_CHANGE_WITHIN: Micros = 60 * SECOND
"""How long a notice waits for the change that it precedes."""
_COUNTED = "its Celery chord has counted it already; send the chord again instead"


class Reporter:
    def __init__(self, celery: Any, url: str, hostname: str, queues: Collection[str]) -> None:
        self._celery = celery
        self._url = url
        self._hostname = hostname
        self._queues = queues
        self._stopping = threading.Event()
        self._due = threading.Event()
        self._thread = threading.Thread(target=self._serve, name="rota-celery-reporter", daemon=True)

    def start(self) -> None:
        self._thread.start()

    def wake(self) -> None:
        self._due.set()

    def stop(self) -> None:
        """Report what is due once more, such as the tasks that the shutdown has ended."""
        self._stopping.set()
        self.wake()
        if self._thread.is_alive():
            self._thread.join(5)

    def report_due(self) -> None:
        """Report this application's notices, as far as their jobs have ended."""
        store = store_at(self._url)
        now, notices = celery_jobs.notices(store)
        known = {at: notice for at, notice in notices.items() if notice.unregistered or notice.task in self._celery.tasks}
        ours = self._own_queues({notice.queue for notice in known.values()})
        done = {position for position, notice in notices.items() if now > notice.left_at + celery_jobs.NOTICE_KEPT}
        for position, notice in known.items():
            if notice.queue in ours and self._report_notice(notice, now):
                done.add(position)
        celery_jobs.delete_notices(store, done)

    def _serve(self) -> None:
        self._celery.set_current()
        unclaimed = list(self._queues)
        while True:
            self._due.clear()
            is_last = self._stopping.is_set()
            try:
                while unclaimed:
                    values_at(self._url).set(f"queue-owner:{unclaimed[-1]}", self._identity, None)
                    unclaimed.pop()
                self.report_due()
            except StoreUnavailable as error:
                warn(error, "cancelled, timed-out and lost tasks are reported later")
            except Exception:
                log.exception("cancelled, timed-out and lost tasks cannot be reported to the application")
                self._stopping.wait(_LOCK_KEPT)
            if is_last:
                return
            self._due.wait(_POLL_INTERVAL)

    @cached_property
    def _identity(self) -> bytes:
        return hashlib.sha256(f"{self._celery.main} {self._celery.backend.as_uri()}".encode()).hexdigest().encode()

    def _own_queues(self, queues: Collection[str]) -> set[str]:
        """Leave out the queues that another application has served last: it may have tasks of the same names."""
        others = [queue for queue in queues if queue not in self._queues]
        owners = values_at(self._url).get([f"queue-owner:{queue}" for queue in others])
        return {*self._queues, *(name for name, owner in zip(others, owners, strict=True) if owner in (None, self._identity))}

    def _report_notice(self, notice: Notice, now: Micros) -> bool:
        """Return whether nothing is left of the notice."""
        store = store_at(self._url)
        values = values_at(self._url)
        lock = f"{notice.key}:lock"
        if not values.add(lock, b"taken", _LOCK_KEPT):
            return False
        endings = celery_jobs.endings_of(store, notice)
        jobs = {job.id: job for job in store.get([each.id for each in endings])}
        left, failed = [], False
        for ending in endings:
            job = jobs.get(ending.id)
            if job is not None and job.state is State.CANCELLED and celery_jobs.was_superseded(store, job.id):
                continue  # the cancellation came too late, and the task goes on as another job
            if job is None or job.state is (State.FAILED if ending.lost else State.CANCELLED):
                try:
                    with django_connections.renewed():
                        self._report(ending)
                    if job is None:
                        forget_retry(self._url, ending.id)
                except Exception:
                    log.exception("the end of job %s (%s) cannot be reported: trying again later", ending.id, notice.task)
                    left.append(ending)
                    failed = True
            elif ending.lost and not ending.running:  # it had failed, and was retried
                continue
            elif not job.state.final and (job.cancelling or now < notice.left_at + _CHANGE_WITHIN):
                left.append(ending)
        if len(left) < len(endings):
            celery_jobs.save_endings(store, notice, left)
        if failed:  # waiting for as long as the notice is old doubles the wait each time
            values.set(lock, b"taken", min(max(1.0, (now - notice.left_at) / SECOND), _LOCK_KEPT))
        else:
            values.delete(lock)
        return not left

    def _report(self, ending: Ending) -> None:
        message = latest(self._url, ending.id, Message.of(msgspec.json.decode(ending.args)))
        task = self._celery.tasks.get(message.task)
        backend = (task or self._celery).backend
        error = backend.exception_to_python(json.loads(ending.error)) if ending.error else WorkerLostError(ending.lost)
        if not isinstance(error, TimeLimitExceeded) and state_of(backend, message.id) == states.SUCCESS:  # it finished first
            return
        if task is None:
            context = None
            with suppress(Exception):  # the body may be unreadable too
                context = message.context(self._celery)
            end_once(self._url, ending.id, context, partial(_mark_as_failure, backend, message.id, error, context))
            return
        try:
            request = message.request(self._celery, self._hostname)
        except Exception as unreadable:  # noqa: BLE001  # a serializer may raise anything
            log.error("cannot read the message of %s[%s]: %r", message.task, message.id, unreadable)
            if ending.lost:
                backend.mark_as_failure(message.id, error)
            else:
                backend.mark_as_revoked(message.id, "revoked")
            return
        if ending.claimed:
            self._report_overdue_end(ending, request, error)
        elif ending.lost:
            with secrets_of_request(request).masking_logs():  # its errbacks and handlers may quote the arguments
                end_once(self._url, ending.id, request._context, partial(fail, request, error))
        else:
            report = partial(revoke, request, terminated=ending.running, expired=ending.expired)
            end_once(self._url, ending.id, request._context, report)

    def _report_overdue_end(self, ending: Ending, request: Any, error: Exception) -> None:
        """Store a failure if the tracer was stopped before it stored a result. It may have sent callbacks, so send nothing."""
        backend, context = request.task.backend, request._context
        if not request.ignore_result and state_of(backend, request.id) not in states.READY_STATES:
            report = partial(backend.mark_as_failure, request.id, error, call_errbacks=False)
            end_once(self._url, ending.id, context, partial(report, request=None if context.chain else context))


def failed_with(job: str, message: Message, error: BaseException, *, running: bool = False, claimed: bool = False) -> Ending:
    """Return the ending of a job whose task must fail with this error."""
    kind = type(error)
    args = ensure_serializable(error.args, json.dumps)
    stored = json.dumps({"exc_module": kind.__module__, "exc_type": kind.__qualname__, "exc_message": args})
    return Ending(job, arguments_of(message), running, lost=repr(error), error=stored, claimed=claimed)


def arguments_of(message: Message) -> str:
    return msgspec.json.encode(message.arguments()).decode()


def state_of(backend: Any, id: str) -> str:
    return str(states.PENDING if isinstance(backend, DisabledBackend) else backend.get_task_meta(id, cache=False)["status"])


def end_once(url: str, job: str, context: Any, report: Callable[[], object] = lambda: None) -> None:
    """Report that a task has not succeeded. If a chord counts that, do so only once, and refuse retries of the job."""
    if context is None or not (context.chord or any("chord" in each.get("options", ()) for each in context.chain or ())):
        report()
    elif celery_jobs.refuse_retries(store_at(url), job, _COUNTED):
        try:
            report()
        except Exception:
            with tolerating("job %s stays closed to retries, although its chord has not counted it", job):
                celery_jobs.allow_retries(store_at(url), job)
            raise


def fail(request: Any, error: Exception) -> None:
    """Store a failure, and call the errbacks and handlers that Celery's worker would."""
    task = request.task
    try:
        raise error
    except Exception:  # noqa: BLE001  # `ExceptionInfo` reads the exception that is being handled
        info = ExceptionInfo()
    _mark_as_failure(task.backend, request.id, error, request._context, store_result=request.store_errors)
    log.error("task %s[%s] failed: %r", request.name, request.id, error)
    events.raised(request, "failed", error, info.traceback)
    task.request_stack.push(request._context)
    try:
        if isinstance(error, TimeLimitExceeded):
            with _logging_errors("a handler", request.id):
                task.on_failure(error, request.id, request.args, request.kwargs, info)
                if task_has_custom(task, "after_return"):
                    task.after_return(states.FAILURE, error, request.id, request.args, request.kwargs, None)
        call = {"task_id": request.id, "args": request.args, "kwargs": request.kwargs}
        signals.task_failure.send(sender=task, exception=error, traceback=error.__traceback__, einfo=info, **call)
    finally:
        task.request_stack.pop()


def _mark_as_failure(backend: Any, id: str, error: Exception, context: Any, *, store_result: bool = True) -> None:
    """Raises if the failure cannot be stored, or an errback cannot be sent."""
    backend.mark_as_failure(id, error, request=context, store_result=store_result, call_errbacks=False)
    if context is not None and context.errbacks:
        with _logging_errors("an errback", id, but=(OperationalError, StoreUnavailable)):
            backend._call_task_errbacks(context, error, None)


@contextmanager
def _logging_errors(what: str, id: str, but: tuple[type[Exception], ...] = ()) -> Iterator[None]:
    """Keep the application's own error from failing a report, which would be repeated with its errbacks."""
    try:
        yield
    except but:
        raise
    except (Exception, SystemExit):
        log.exception("%s of task %s failed", what, id)


def revoke(request: Any, *, terminated: bool = False, expired: bool = False) -> None:
    """Store a revocation and send its signal. Unlike Celery's worker, also revoke the rest of the task's chain."""
    backend, context = request.task.backend, request._context
    error = TaskRevokedError("terminated" if terminated else "expired" if expired else "revoked")
    if request.store_errors:
        for id in filter(None, task_ids(context.chain)):
            backend.store_result(id, error, states.REVOKED)
    options = {"store_result": request.store_errors, "call_errbacks": False, "state": states.REVOKED}
    backend.mark_as_failure(request.id, error, request=context, **options)
    how = {"terminated": terminated, "signum": 9 if terminated else None, "expired": expired}
    events.revoked(request, **how)
    signals.task_revoked.send(sender=request.task, request=context, **how)
