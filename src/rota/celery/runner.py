"""Declares a Rota task for each Celery task, runs its messages through Celery's tracer, and gives jobs their outcomes."""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterator, Mapping
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from dataclasses import replace
from datetime import UTC, datetime
from functools import partial, wraps
from typing import Any, NoReturn, cast

import msgspec
from billiard.einfo import ExceptionInfo
from celery import signals, states
from celery.app import trace
from celery.exceptions import NotRegistered, Reject, SoftTimeLimitExceeded, TimeLimitExceeded, WorkerLostError
from celery.utils.time import rate
from kombu.utils.functional import retry_over_time

from rota import (
    Abandon,
    ConfigError,
    CurrentJob,
    EventKind,
    FailedAttempt,
    Limit,
    Retry,
    Rota,
    RotaError,
    Snooze,
    State,
    current_job,
)
from rota._utils.alarm import raising_after
from rota.admin.celery_jobs import Ending, leave_notice, refuse_retries, stored_refusals, was_superseded
from rota.app.app import declare_own_task
from rota.celery import completion, events, greenlets, publisher, solo, worker_state
from rota.celery.control import TERMINATED
from rota.celery.message import ENVELOPE, Message
from rota.celery.reporter import arguments_of, end_once, fail, failed_with, revoke
from rota.celery.revocations import revocations_at
from rota.celery.secrets import arguments_seen, has_secret_parameter
from rota.celery.settings import settings_of
from rota.celery.store_errors import tolerating, warn
from rota.celery.values import store_at, values_at
from rota.errors import StoreUnavailable
from rota.execution.attempt import Attempt, Ended
from rota.execution.isolation.child import ChildDied
from rota.execution.isolation.main import Terminated, this_process
from rota.execution.limits.start_times import decline_start
from rota.model import Cause, Filter
from rota.model.control import Discard, Suspend, find_job_control
from rota.rules.limits.partitions import BadKey
from rota.tasks.current_job import attempt_of

log = logging.getLogger("rota")
_celerys_log = logging.getLogger("celery.worker.strategy")

OPTIONS = ("concurrency", "rate", "job_logs", "keep_succeeded", "keep_failed", "keep_cancelled")
"""The options of `Rota.task` that a Celery task's `rota` attribute may hold."""
NOT_LOADED = 213
"""The exit status of a pool process that could not load the application."""
_NOTICE_TIMEOUT = 300.0
"""Seconds for which a notice is tried again while the store is unavailable."""
_MAX_ANNOUNCED = 200
_ANNOUNCED_FOR = 60.0
_RAISED_BY_RUN = "_rota_celery_run"
"""The attribute that tells a task's own exception from one that the worker made, such as its `TimeoutError`."""
_SUPERSEDED = "retried as another job"
"""The start of the reason for which such a job is cancelled. Its recorded attempts are what keeps it from running again."""

_Findings = tuple[bool | None, bool]
"""What the main process tells a pool process, which then needs no connection: whether its task is revoked, if that could be
read, and whether a monitor listens.
"""


class Runner:
    def __init__(self, celery: Any, rota: Rota, url: str, hostname: str, *, isolated: bool) -> None:
        self._celery = celery
        self._rota = rota
        self._url = url
        self._hostname = hostname
        self._isolated = isolated
        self._guarded_limits: dict[int, Limit] = {}
        self._default_soft_limit = celery.conf.task_soft_time_limit
        self.consumer: Any = None
        """The sender of `task_received`."""
        self.on_notice: Callable[[], object] = lambda: None
        self._declared: set[str] = set()
        self._announced: set[tuple[str, int]] = set()
        self._tracers: dict[str, Callable[..., Any]] = {}

    def declare(self) -> None:
        self.declare_new()
        declare_own_task(self._rota, self._report_terminated, name=TERMINATED)
        self._rota.on_failure(self._report_failure)
        log.addFilter(self._is_news)

    def declare_new(self) -> None:
        """Declare the Celery tasks that were registered since the last call."""
        for task in list(self._celery.tasks.values()):
            if task.name not in self._declared:
                self._declare(task)
                self._declared.add(task.name)

    @contextmanager
    def in_pool(self, attempt: Attempt) -> Iterator[_Findings | None]:
        """Send `task_received` in the worker's main process, and list the task as active while a pool process has it."""
        job = CurrentJob(attempt.job, attempt)
        if (task := self._celery.tasks.get(job.task)) is None:
            yield None
            return
        revocations = revocations_at(self._url)
        revoked = None
        with suppress(Exception):  # the pool process reports an unreadable message, or an unavailable store
            revoked = revocations.may_exist() and revocations.cover(_message_of(task, job.arguments), job.enqueued_at)
        if signals.task_received.receivers and revoked is False:
            self._celery.set_current()
            with suppress(Exception), tolerating("task_received is not sent for a task"):
                if not _has_expired(request := self._read(task, job)[1]):
                    signals.task_received.send(sender=self.consumer, request=request)
        with worker_state.Active(job.id, task.name, lambda: self._read(task, job)[1]):
            yield revoked, self._url in events.monitored

    def announce_waiting(self, serves: Callable[[str], bool]) -> None:
        """Tell monitors of the newest tasks with a countdown, as Celery's worker does when it fetches one. One worker wins."""
        rows = self._rota.store.find(Filter((State.SCHEDULED,)), _MAX_ANNOUNCED)
        known, self._announced = self._announced, {(row.id, row.claim) for row in rows}
        for row in rows:
            is_new = (row.id, row.claim) not in known and serves(row.queue) and row.task in self._celery.tasks
            if is_new and values_at(self._url).add(f"announced:{row.id}:{row.claim}", b"", _ANNOUNCED_FOR):
                with suppress(Exception):  # the job reports an unreadable message when it starts
                    message = Message.of(msgspec.json.decode(row.args))
                    message = publisher.latest(self._url, row.id, message) if row.claim else message
                    events.received(message.request(self._celery, self._hostname))

    def _read(self, task: Any, job: CurrentJob) -> tuple[Message, Any]:
        first = _message_of(task, job.arguments)
        message = self._latest(job, first)
        return message, message.request(self._celery, self._hostname, redelivered=_is_redelivered(job, first, message))

    def _declare(self, task: Any) -> None:
        def run(id: Any = None, args: Any = None, kwargs: Any = None, secret_envelope: Any = None) -> None:
            try:
                self._run(task, {"id": id, "args": args, "kwargs": kwargs, ENVELOPE: secret_envelope})
            except BaseException as error:
                vars(error)[_RAISED_BY_RUN] = True
                raise

        run.__qualname__ = "run"  # not a closure that an isolated process would miss: it declares the tasks too
        copies = self._guarded_limits if "rota" in vars(type(task)) else {}  # a base class gives each task its own
        options = {name: _guarded(value, copies) for name, value in (getattr(task, "rota", None) or {}).items()}
        if unknown := options.keys() - OPTIONS:
            raise ConfigError(f"task {task.name} has rota={{{min(unknown)!r}: …}}: the options are {', '.join(OPTIONS)}")
        options.setdefault("job_logs", settings_of(self._celery.conf.broker_transport_options).job_logs)
        if (per_second := rate(task.rate_limit)) and not self._celery.conf.worker_disable_rate_limits:
            options.setdefault("rate", task.rate_limit if _is_plain(task.rate_limit) else f"{round(per_second * 86400) or 1}/d")
        options |= {"retry": partial(_redelivery, task)} if task.acks_late else {"at_most_once": True}
        declare_own_task(
            self._rota,
            run,
            name=task.name,
            queue=self._celery.conf.task_default_queue,
            max_attempts=publisher.attempts_of(task),
            timeout=publisher.as_timeout(task.time_limit or self._celery.conf.task_time_limit),
            isolated=self._isolated,
            **options,
        )

    def _run(self, task: Any, arguments: Mapping[str, Any]) -> None:
        job = current_job()
        first = _message_of(task, arguments)
        revoked = None
        if (findings := this_process.given) is not None:
            revoked = findings[0]
            events.set_monitored(self._url, findings[1])
        try:
            message = self._latest(job, first)
            if revoked is None:
                revoked = revocations_at(self._url).cover(message, job.enqueued_at)
            redelivered = _is_redelivered(job, first, message)
            if redelivered and (why := self._refusal(job)):
                raise Abandon(f"the job of {message.id} cannot run again: {why}")
        except StoreUnavailable as error:
            warn(error, "tasks are snoozed, because their revocations and retries cannot be read")
            raise Snooze(1) from None  # the task has not started
        request = self._request(task, message, redelivered=redelivered)
        attempt = cast(Attempt, attempt_of(job))
        is_summarized = isinstance(arguments["args"], str) or isinstance(arguments["kwargs"], str)
        has_tagged_value = b'"__type__"' in message.body  # the task gets it in another form than the job has
        if is_summarized or has_tagged_value or has_secret_parameter(task) or message.may_have_calls():
            for each in arguments_seen(request):
                attempt.note_value(each)
        if revoked or _has_expired(request):
            decline_start(attempt)
            with self._or_later(message, expired=not revoked):
                end_once(self._url, job.id, request._context, partial(revoke, request, expired=not revoked))
            self._forget_retry(job, State.CANCELLED)
            raise Discard(f"its Celery task {'was revoked' if revoked else 'expired'} before it started")
        _log_received(request)
        events.received(request)
        if not self._isolated:
            signals.task_received.send(sender=self.consumer, request=request)
        current = publisher.Running(self._url, message)
        publisher.running.set(current)
        limits = partial(self._stoppable, attempt), partial(self._soft_limit, task, request)
        run = completion.TracedMessage(self._url, attempt, task, request.id, *limits)
        try:
            with nullcontext() if self._isolated else worker_state.Active(job.id, task.name, lambda: request), run.guarding():
                events.of_task(request, "started")
                state, value = self._trace(task, message, request, run)
        finally:
            publisher.running.set(None)
        if current.retry is not None:
            run.check()
            queue, retry = current.retry
            if queue == request.delivery_info.get("routing_key"):
                queue = job.queue  # the message does not know that its job was moved
            if state == states.RETRY and _is_same_job(job, message, queue, retry):
                self._retry(task, job, current, retry, value)
            self._enqueue(current, request, queue, retry)
            if state == states.RETRY:
                with tolerating("job %s cannot be closed to retries", job.id):
                    refuse_retries(store_at(self._url), job.id, f"it was {_SUPERSEDED}; search for {message.id}")
                self._forget_retry(job, State.CANCELLED)
                superseded = Discard(f"{_SUPERSEDED}, with other arguments or options: {value}")
                superseded._cause = Cause.SUPERSEDED
                raise superseded from value.exc
        if state == states.RETRY:
            raise Abandon(f"the task raised Celery's Retry, but no retry was sent from its thread: {value}") from value.exc
        if state == states.SUCCESS and message is not first:
            publisher.forget_retry(self._url, job.id)
        if state == states.REJECTED and task.acks_late and value.requeue:
            raise Snooze(0)
        if state in (states.FAILURE, states.REJECTED):
            raise value if isinstance(value, Exception) and not find_job_control(value) else Abandon(repr(value))

    def _latest(self, job: CurrentJob, first: Message) -> Message:
        return publisher.latest(self._url, job.id, first) if job.attempt + job.excused > 1 else first

    def _refusal(self, job: CurrentJob) -> str | None:
        """Return why the job must not run again, in case a retry has overtaken the refusal or comes from an older tool."""
        [why] = stored_refusals(store_at(self._url), [job.id])
        if why is None and was_superseded(self._rota.store, job.id):
            return _SUPERSEDED
        return why

    def _request(self, task: Any, message: Message, *, redelivered: bool = False) -> Any:
        try:
            return message.request(self._celery, self._hostname, redelivered=redelivered)
        except Exception as error:
            log.error("cannot read the message of %s[%s]: %r", message.task, message.id, error)
            with self._or_later(message, error):
                task.backend.mark_as_failure(message.id, error)
            raise

    def _stoppable(self, attempt: Attempt) -> AbstractContextManager[None]:
        if self._isolated:
            return nullcontext()
        return greenlets.stoppable(attempt) if greenlets.are_threads() else solo.stoppable(attempt)

    def _soft_limit(self, task: Any, request: Any) -> AbstractContextManager[None]:
        soft = request.time_limits[1] or task.soft_time_limit or self._default_soft_limit
        return raising_after(soft, SoftTimeLimitExceeded) if soft and self._isolated else nullcontext()

    def _trace(self, task: Any, message: Message, request: Any, run: completion.TracedMessage) -> tuple[str, Any]:
        """Run the task, and return its Celery state and the exception behind that."""
        if (tracer := self._tracers.get(task.name)) is None:
            completion.prepare(task)
            # `build_tracer` is looked up now, because Sentry replaces it.
            tracer = trace.build_tracer(task.name, task, self._celery.loader, self._hostname, app=self._celery)
            self._tracers[task.name] = tracer
        try:
            outcome = tracer(request.id, request.args, request.kwargs, request.request_dict)
        except Reject as error:
            self._reject(message, request, error, ExceptionInfo())
            return states.REJECTED, error
        except (Suspend, Terminated, Ended):
            raise
        except BaseException as error:  # such as the task's `SystemExit`, which the tracer lets through
            run.claim_end()
            failure = error if isinstance(error, Exception) else WorkerLostError(f"Worker exited prematurely: {error!r}.")
            job = current_job()
            redeliver = task.acks_late and task.reject_on_worker_lost
            if isinstance(error, SystemExit) and redeliver and job.attempt < job.max_attempts:
                raise Retry(0, str(failure)) from error
            self._fail(message, request, failure)
            return states.FAILURE, failure
        if outcome.info is None:
            events.succeeded(request, outcome.retstr, outcome.runtime)
            return states.SUCCESS, None
        if outcome.info.state in (states.FAILURE, states.RETRY):
            kind, cause = (
                ("retried", outcome.info.retval.exc) if outcome.info.state == states.RETRY else ("failed", outcome.info.retval)
            )
            events.raised(request, kind, cause, getattr(outcome.retval, "traceback", None))
        if outcome.info.state == states.REJECTED:
            self._reject(message, request, outcome.info.retval, outcome.retval)
        if outcome.info.state == states.FAILURE:
            with tolerating("job %s cannot be closed to retries, although its chord has counted it", current_job().id):
                end_once(self._url, current_job().id, request._context)  # the tracer has reported it
        return outcome.info.state, outcome.info.retval

    def _reject(self, message: Message, request: Any, error: Exception, info: Any) -> None:
        events.of_task(request, "rejected", requeue=getattr(error, "requeue", False))
        with self._or_later(message, error):
            request.on_failure(info, return_ok=True)

    def _retry(self, task: Any, job: CurrentJob, current: publisher.Running, message: Message, retry: Any) -> NoReturn:
        """Run this job again with the retry's message."""
        wait = 0.0 if message.eta is None else max(0.0, (message.eta - datetime.now(UTC)).total_seconds())
        try:
            current.persist(partial(publisher.save_retry, self._url, job.id, message, wait))
        except Exception as error:
            self._fail(message, self._request(task, message), error)
            raise
        if job.attempt + (publisher.REDELIVERIES if task.acks_late else 0) >= job.max_attempts:
            raise Snooze(wait)  # more retries than the sender expected
        raise Retry(wait, str(retry)) from retry.exc or retry

    def _enqueue(self, current: publisher.Running, request: Any, queue: str, retry: Message) -> None:
        try:
            settings = settings_of(self._celery.conf.broker_transport_options)
            current.persist(partial(publisher.enqueue, self._url, settings, queue, retry))
        except Exception as error:
            self._fail(current.message, request, error)
            raise

    def _report_failure(self, job: CurrentJob, failure: FailedAttempt) -> None:
        """Leave a notice of a failure that the tracer has not seen, such as a timeout or a lost process."""
        if not failure.final or ENVELOPE not in (arguments := job.arguments):
            return
        if failure.lost:  # the job may be another application's
            self._leave_notice(job, Ending(job.id, msgspec.json.encode(arguments).decode(), lost=failure.reason))
            return
        task = self._celery.tasks.get(job.task)
        error = failure.error
        # No exception comes from a pool process, whose tracer has reported it, or from a shutdown, which nothing has.
        if task is not None and (failure.type != "Interrupted" if error is None else _RAISED_BY_RUN in vars(error)):
            self._forget_retry(job, State.FAILED)
            return
        if self._isolated and _never_started(job, error):
            with tolerating("job %s did not start, and cannot be queued again", job.id, kind=RotaError):  # such as one not kept
                self._rota.retry(job.id)
                log.error("%s did not start, because no pool process loaded the application: it is queued again", job.task)
                return
        message = Message.of(arguments)
        claimed = False
        reported: Exception = WorkerLostError(failure.reason)
        if task is None:
            reported = NotRegistered(job.task)
        elif claimed := bool(cast(Attempt, attempt_of(job)).ending_until) and not isinstance(error, ChildDied):
            log.error("task %s[%s] was stopped in a handler, or while it stored its result", job.task, message.id)
        elif isinstance(error, TimeoutError):
            reported = TimeLimitExceeded(message.time_limit or task.time_limit or self._celery.conf.task_time_limit)
        elif isinstance(error, BadKey):
            reported = ConfigError(failure.message)
        self._leave_notice(job, failed_with(job.id, message, reported, claimed=claimed), unregistered=task is None)

    def _fail(self, message: Message, request: Any, error: Exception) -> None:
        with self._or_later(message, error):
            end_once(self._url, current_job().id, request._context, partial(fail, request, error))

    @contextmanager
    def _or_later(self, message: Message, error: Exception | None = None, *, expired: bool = False) -> Iterator[None]:
        """Leave a notice if the block cannot report that the running job fails with this error, or else is revoked."""
        try:
            yield
        except Exception as obstacle:  # noqa: BLE001  # a result backend may raise anything
            job = current_job()
            log.warning("the end of job %s (%s) is reported later: %r", job.id, job.task, obstacle)
            if error is None:
                self._leave_notice(job, Ending(job.id, arguments_of(message), expired=expired))
            else:
                self._leave_notice(job, failed_with(job.id, message, error, running=True))

    def _leave_notice(self, job: CurrentJob, ending: Ending, *, unregistered: bool = False) -> None:
        """Wait for the store for a while: nothing else would report this ending."""
        leave = partial(leave_notice, store_at(self._url), job.queue, job.task, [ending], unregistered=unregistered)
        retry_over_time(leave, StoreUnavailable, interval_start=0.5, interval_max=5, timeout=_NOTICE_TIMEOUT)
        self.on_notice()

    def _forget_retry(self, job: CurrentJob, state: State) -> None:
        """Delete the arguments of a job's retry if the job itself is not kept in this state."""
        if job.attempt + job.excused > 1 and state not in self._rota.tasks[job.task].kept:
            publisher.forget_retry(self._url, job.id)

    def _report_terminated(self, job_id: str) -> None:
        job = self._rota.get(job_id)
        leave_notice(store_at(self._url), job.queue, job.task, [Ending(job.id, job.row.args, running=True)])

    def _is_news(self, record: logging.LogRecord) -> bool:
        """Return false for Rota's line about an attempt that Celery logs too, or about a queue that only routes name."""
        if record.levelno == logging.WARNING and "check the spelling" in record.getMessage():
            return False
        event = getattr(record, "rota", None)
        if event is None or event.kind in (EventKind.RELEASED, EventKind.LOST):
            return True
        return event.task not in self._celery.tasks or (event.kind is EventKind.AGAIN and not _is_retry(record))


def _guarded(option: Any, copies: dict[int, Limit]) -> Any:
    """Return a limit option whose key and cost functions refuse a summary, from which they would compute a wrong value.

    `copies` has the results by the `id` of each `Limit`, so that the app sees when two tasks have the same one.
    """
    if isinstance(option, list | tuple):
        return [_guarded(each, copies) for each in option]
    if not isinstance(option, Limit):
        return option
    cost = _refusing(option.cost) if callable(option.cost) else option.cost
    return copies.setdefault(id(option), replace(option, key=option.key and _refusing(option.key), cost=cost))


def _refusing(function: Callable[..., Any]) -> Callable[..., Any]:
    @wraps(function)
    def call(**arguments: Any) -> Any:
        for name in ("args", "kwargs"):
            if isinstance(arguments.get(name), str):
                raise TypeError(f"the job has only a summary of its {name}: send uncompressed JSON, without {name}repr")
        return function(**arguments)

    return call


def _message_of(task: Any, arguments: Mapping[str, Any]) -> Message:
    try:
        return Message.of(arguments)
    except (ValueError, TypeError, KeyError):
        raise Abandon(f"the job has no Celery message: send the task with delay() or `rota celery call {task.name}`") from None


def _is_redelivered(job: CurrentJob, first: Message, message: Message) -> bool:
    return job.attempt + job.excused > 1 + message.retries - first.retries


def _has_expired(request: Any) -> bool:
    return bool(request.expires and request.expires < datetime.now(UTC))


def _log_received(request: Any) -> None:
    if _celerys_log.isEnabledFor(logging.INFO):
        data = {
            "id": request.id,
            "name": request.name,
            "args": request.argsrepr,
            "kwargs": request.kwargsrepr,
            "eta": request.eta,
        }
        _celerys_log.info(trace.LOG_RECEIVED, data, extra={"data": data})


def _never_started(job: CurrentJob, error: BaseException | None) -> bool:
    """Return whether the pool process failed to load the application, or took too long to."""
    attempt = attempt_of(job)
    not_loaded = isinstance(error, TimeoutError) or (isinstance(error, ChildDied) and error.returncode == NOT_LOADED)
    return not_loaded and isinstance(attempt, Attempt) and attempt.started is None


def _is_retry(record: logging.LogRecord) -> bool:
    return str(getattr(record, "error_type", "")).endswith(".Retry")


def _redelivery(task: Any, _attempt: int, error: BaseException) -> float | None:
    """The retry policy of a task with `acks_late`. Only the errors that Rota makes up have no traceback."""
    if error.__traceback__ is not None:
        return None
    if isinstance(error, TimeoutError):
        return None if getattr(task, "acks_on_timeout", task.acks_on_failure_or_timeout) else 0
    return 0 if task.reject_on_worker_lost else None


def _is_same_job(job: CurrentJob, message: Message, queue: str, retry: Message) -> bool:
    """Return whether the job's queue, options and visible arguments also describe the retry."""
    if (queue, retry.priority, retry.time_limit) != (job.queue, message.priority, message.time_limit):
        return False
    return all(_plain(new) == _plain(old) for new, old in zip(retry.call(), message.call(), strict=True))


def _plain(shown: Any) -> Any:
    """Drop the brackets from a summary of arguments, which are a tuple in a call and may be a list in its retry."""
    return shown[1:-1].removesuffix(",") if isinstance(shown, str) else shown


def _is_plain(limit: object) -> bool:
    """Return whether Rota writes this rate limit in the same way."""
    count, _, unit = str(limit).partition("/")
    return count.isdecimal() and unit in ("s", "m", "h")
