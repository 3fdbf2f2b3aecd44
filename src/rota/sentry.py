"""Sentry: a scope and a span for each attempt, and one event for a job that fails. Requires the `sentry` extra."""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from contextvars import copy_context
from functools import partial
from typing import Any
from weakref import WeakSet, WeakValueDictionary

from rota._introspection.private_parts import missing
from rota._utils.text import safe_repr
from rota.app import Rota
from rota.codec.failures import task_traceback
from rota.codec.remote_errors import RemoteError, rebuild_error
from rota.errors import ConfigError, DriverMissing
from rota.execution.attempt import Attempt
from rota.execution.secrets import Secrets, secrets_of
from rota.model.control import Snooze, Suspend, find_job_control
from rota.tasks.current_job import CurrentJob, attempt_of, running_job
from rota.tasks.events import Event, EventKind
from rota.tasks.hooks.registry import EnqueueCall, FailedAttempt
from rota.tasks.redaction.errors import original_of
from rota.tasks.redaction.values import REDACTED, Redactor, has_mail

try:
    import sentry_sdk
    from sentry_sdk import new_trace  # noqa: F401  # not before version 3
except ImportError as error:
    raise DriverMissing("the Sentry integration needs sentry-sdk 3 or newer: pip install 'rota[sentry]'") from error
try:
    from sentry_sdk.scope import global_event_processors
    from sentry_sdk.utils import current_stacktrace, event_from_exception
except ImportError as error:
    _PARTS = "scope.global_event_processors, utils.current_stacktrace or utils.event_from_exception"
    raise missing(_PARTS, library="sentry-sdk", purpose="report failed jobs") from error

__all__ = ["instrument"]

log = logging.getLogger("rota")

_HEADERS = {"sentry-trace": "sentry-trace", "sentry-baggage": "baggage"}
"""Sentry's trace headers by their names in a job's metadata, where `baggage` is OpenTelemetry's."""
_FREE_TEXT = ("exception", "threads", "breadcrumbs", "logentry", "message", "extra", "transaction")
"""The parts of an event that may quote an argument."""
_LABELS = ("tags", "contexts", "user", "request")
"""The parts of an event whose fields, like a span's attributes, are not masked by name: `token.type` is no secret."""
_SCOPE_KEY = "rota.scope"
"""An attribute that leads from a span or a log to its job, also in a thread that has only Sentry's scope. It is not sent."""
_redactor = Redactor()
_instrumented: WeakSet[Rota] = WeakSet()
_processors: WeakValueDictionary[int, partial[Any]] = WeakValueDictionary()
"""The event processors of jobs' scopes, by their `id`. The scopes keep them alive."""


def instrument(app: Rota) -> None:
    """Report the app's failed jobs to Sentry. Call it at the top level of the module that creates the app.

    A job that fails for good becomes one event, named after its task, in the trace of the request that enqueued it. The event
    has what the task told Sentry, and none of its secret arguments. Nor do the spans and logs that Sentry records in a job.

    If a batch's call raises, its jobs share one event. A second call of `instrument` logs a warning and changes nothing.

    >>> from rota import Rota
    >>> instrument(Rota("memory://"))
    """
    if not isinstance(app, Rota):
        raise ConfigError(f"instrument got {type(app).__name__}, not an app: pass your Rota instance")
    if app in _instrumented:
        log.warning("the app already reports to Sentry, so this call of instrument has no effect: call it once")
        return
    _instrumented.add(app)
    hooks = _Hooks()
    app.on_enqueue(_propagate)
    app.around(hooks.process)
    app.on_failure(hooks.failed)


def _propagate(call: EnqueueCall) -> None:
    if call.schedule is None and sentry_sdk.is_initialized():  # a scheduled run has no caller
        headers = {"sentry-trace": sentry_sdk.get_traceparent(), "sentry-baggage": sentry_sdk.get_baggage()}
        call.metadata.update({name: value for name, value in headers.items() if value})
        call.per_item.update(_HEADERS)


class _Hooks:
    def process(self, job: CurrentJob) -> Iterator[None]:
        attributes: dict[str, Any] = {
            "sentry.op": "queue.process",
            "sentry.segment.name.source": "task",
            "messaging.system": "rota",
            "messaging.message.id": job.id,
            "messaging.destination.name": job.queue,
            "messaging.message.retry.count": job.attempt - 1,
        }
        waiting = None
        with self._scope(job, is_new=True), sentry_sdk.start_span(name=job.task, attributes=attributes, parent_span=None):
            try:
                yield
            except BaseException as error:
                if not isinstance(find_job_control(error), Snooze | Suspend):
                    raise
                waiting = error  # no error of the span
        if waiting is not None:
            raise waiting

    def failed(self, job: CurrentJob, failure: FailedAttempt) -> None:
        if failure.final and sentry_sdk.is_initialized():
            attempt = attempt_of(job)
            own = attempt if isinstance(attempt, Attempt) else None
            kept = own.context if own is not None and own.wrapped else None
            remote = own.error.remote if own is not None and own.error is not None else None
            if remote is not None and _is_ignored(remote):
                return
            error = failure.error or rebuild_error(remote or _unraised(failure))
            (copy_context() if kept is None else kept.copy()).run(self._capture, job, error, is_new=kept is None)

    def _capture(self, job: CurrentJob, error: BaseException, *, is_new: bool) -> None:
        with self._scope(job, is_new=is_new):
            exc_info: Any = type(error), error, task_traceback(error)
            event, hint = event_from_exception(exc_info, mechanism={"type": "rota", "handled": False})
            if exc_info[2] is None:  # without frames, the losses of all tasks would be one issue
                event["fingerprint"] = ["rota", job.task, type(error).__qualname__]
            sentry_sdk.capture_event(event, hint)

    @contextmanager
    def _scope(self, job: CurrentJob, *, is_new: bool) -> Iterator[None]:
        with sentry_sdk.isolation_scope() as scope:
            if is_new:
                scope.clear_breadcrumbs()
                metadata = job.metadata
                sentry_sdk.continue_trace({header: metadata[name] for name, header in _HEADERS.items() if name in metadata})
            sentry_sdk.get_current_scope().set_transaction_name(job.task, source="task")
            scope.set_context("rota", {"id": job.id, "task": job.task, "queue": job.queue, "attempt": job.attempt})
            processor = partial(_without_secrets, job)
            sentry_sdk.get_current_scope().add_event_processor(processor)
            if sentry_sdk.is_initialized():
                _mask_spans_and_logs(sentry_sdk.get_client().options)
                _processors[id(processor)] = processor
                sentry_sdk.get_current_scope().set_attribute(_SCOPE_KEY, id(processor))
            yield


def _mask_spans_and_logs(options: dict[str, Any]) -> None:
    """Wrap the application's callbacks. Sentry has no processors for these items."""
    for name, mask in (
        ("before_send_span", _masked_span),
        ("before_send_log", _masked_item),
        ("before_send_metric", _masked_item),
    ):
        own = options.get(name)
        if getattr(own, "func", None) is not mask:
            options[name] = partial(mask, own)


def _masked_span(own: Callable[[Any, Any], Any] | None, span: Any, hint: Any) -> Any:
    span = _masked_item(None, span, hint)
    if own is not None:
        with suppress(Exception):  # Sentry would send the unmasked span, as it would for `None`
            return own(span, hint) or span
    return span


def _masked_item(own: Callable[[Any, Any], Any] | None, item: Any, hint: Any) -> Any:
    attributes = item["attributes"]
    processor = _processors.get(attributes.pop(_SCOPE_KEY, 0))
    job = _instrumented_job() if processor is None else processor.args[0]
    if job is not None:
        secrets = secrets_of(job)
        item |= {name: _without(secrets, job.task, item[name], by_name=False) for name in ("name", "body") if name in item}
        attributes |= _without(secrets, job.task, attributes, by_name=False)
    return item if own is None else own(item, hint)


def _instrumented_job() -> CurrentJob | None:
    job = running_job()
    return job if job is not None and any(job.task in app.tasks for app in list(_instrumented)) else None


def _is_ignored(remote: RemoteError) -> bool:
    """Apply the classes in `ignore_errors` to an isolated task's error. Sentry sees only a stand-in with the same name."""
    ignored = sentry_sdk.get_client().options["ignore_errors"]
    return any(isinstance(kind, type) and remote.is_instance_of(kind) for kind in ignored)


def _unraised(failure: FailedAttempt) -> RemoteError:
    return RemoteError("rota", failure.type, failure.message, ())


def _without_secrets(job: CurrentJob, event: Any, _hint: object) -> Any:
    if sentry_sdk.get_client().options["attach_stacktrace"] and event.keys().isdisjoint(("type", "exception", "threads")):
        # Sentry would attach the stack, with its variables, only after this processor.
        frames = [each for each in current_stacktrace()["frames"] if each.get("module") != __name__]
        event["threads"] = {"values": [{"stacktrace": {"frames": frames}, "crashed": False, "current": True}]}
    if any(has_mail(each._claimed.args) for each in job.batch):  # its text is in many variables, in many encodings
        for stack in (each for part in ("exception", "threads") for each in event.get(part, {}).get("values", ())):
            for frame in (stack.get("stacktrace") or {}).get("frames", ()):
                frame.pop("vars", None)
    secrets = secrets_of(job)
    parts = event.keys() & {*_FREE_TEXT, *_LABELS}
    masked = {name: _without(secrets, job.task, event[name], by_name=name in _FREE_TEXT) for name in parts}
    if isinstance(fingerprint := event.get("fingerprint"), list | tuple):
        masked["fingerprint"] = [_in_fingerprint(secrets, each) for each in fingerprint]
    return event | masked


def _in_fingerprint(secrets: Secrets, value: object) -> object:
    """Mask only certain secrets. Masking a doubtful one, such as a `token` that is a currency, would merge issues."""
    text = value if isinstance(value, str) else safe_repr(value)
    return value if (masked := secrets.stored(text)) == text else masked


def _without(secrets: Secrets, task: str, value: Any, *, by_name: bool) -> Any:
    """Return a value without the job's secrets, but with its task's name. `by_name` also hides fields with secret names."""
    match value:
        case str():
            return value if value == task else secrets.shown(value)
        case list() | tuple():
            return [_without(secrets, task, each, by_name=by_name) for each in value]
        case dict():
            hidden = {name: str(REDACTED) for name, each in value.items() if by_name and _redactor.is_secret(str(name), each)}
            return {name: hidden.get(name) or _without(secrets, task, each, by_name=by_name) for name, each in value.items()}
        case int() if not by_name and secrets.stored(str(value)) != str(value):  # a count may equal a doubtful secret
            return str(REDACTED)
        case int() | float() | None:
            return value
        case _:  # Sentry will send its `repr`
            shown = secrets.shown(text := safe_repr(value))
            return value if shown == text else shown


def _without_logged_failure(event: Any, hint: Any) -> Any:
    """Drop what Sentry's logging integration makes of the line about a failed job."""
    logged = getattr(hint.get("log_record"), "rota", None)
    is_reported = isinstance(logged, Event) and logged.kind is EventKind.FAILED
    return None if is_reported and any(logged.task in app.tasks for app in list(_instrumented)) else event  # type: ignore[union-attr]


def _masked_in_hooks(event: Any, hint: Any) -> Any:
    """Mask the events of hooks that run after an attempt, and so outside its scope."""
    if (job := _instrumented_job()) is None:
        return event
    logged = hint.get("exc_info", (None, None))[1]
    if "exception" in event and (error := original_of(logged)) is not logged:  # the stand-in of a log record has no variables
        exc_info: Any = type(error), error, task_traceback(error)
        mechanism = event["exception"]["values"][-1].get("mechanism")
        event["exception"] = event_from_exception(exc_info, mechanism=mechanism)[0]["exception"]
    return _without_secrets(job, event, hint)


# Before Sentry's deduplication, which would remember the dropped line's exception and then drop the job's own event.
global_event_processors.insert(0, _without_logged_failure)
global_event_processors.append(_masked_in_hooks)
