"""OpenTelemetry tracing: a producer span for each enqueue call and a consumer span for each attempt.

Requires the `tracing` extra. Spans follow the OpenTelemetry messaging conventions.
"""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import lru_cache
from typing import TYPE_CHECKING, Any
from urllib.parse import urlsplit

from rota._utils.clock import monotonic_ns
from rota._utils.signatures import read_signature
from rota._utils.version import __version__
from rota.app import Rota
from rota.codec import failure_of
from rota.errors import ConfigError, DriverMissing
from rota.execution.attempt import TIMED_OUT, Attempt
from rota.execution.outcomes import classify_error, timed_out
from rota.execution.secrets import secrets_of
from rota.model import Failure
from rota.model.control import Snooze, Suspend
from rota.rules.options import check_flag
from rota.rules.outcomes import Raised
from rota.tasks.current_job import CurrentJob, attempt_of, running_job
from rota.tasks.hooks.registry import EnqueueCall, FailedAttempt, When

try:
    from opentelemetry import baggage as otel_baggage
    from opentelemetry import context, propagate, trace
    from opentelemetry.context import Context
    from opentelemetry.trace import Link, Span, SpanKind, StatusCode
except ImportError as missing:
    raise DriverMissing("tracing needs opentelemetry-api 1.16 or newer: pip install 'rota[tracing]'") from missing

if TYPE_CHECKING:
    from opentelemetry.logs import LoggerProvider
    from opentelemetry.trace import TracerProvider

__all__ = ["instrument"]

log = logging.getLogger("rota")

_FLUSH_WAIT = 0.5
"""Seconds that an isolated attempt waits for its spans to be exported. The wait counts towards the task's timeout."""
_DEFAULT_PORTS = {"postgres": 5432, "postgresql": 5432, "redis": 6379, "rediss": 6379}


def instrument(
    app: Rota,
    *,
    tracer_provider: TracerProvider | None = None,
    logger_provider: LoggerProvider | None = None,
    parent: bool = False,
    name_by_task: bool = False,
    baggage: bool = False,
) -> None:
    """Trace the app's enqueue calls and attempts. Call it at the top level of the module that creates the app.

    - `tracer_provider`: where spans go. The default is the global provider, which may be set later.
    - `logger_provider`: record exceptions as log records of this provider, instead of as span events. It needs
      OpenTelemetry 1.38 or newer.
    - `parent`: make each attempt a child of its enqueue span. By default it starts a new trace with a link to that span.
    - `name_by_task`: name spans after the task instead of the queue.
    - `baggage`: store the caller's baggage with the job, and restore it for the task function.

    Isolated processes export after each attempt, because they may be killed later. That takes up to 0.5 seconds of the task's
    timeout.

    The propagator's fields, such as `traceparent`, take part of the job's metadata.

    A second call for the same app logs a warning and changes nothing.

    >>> from rota import Rota
    >>> app = Rota("memory://")
    >>> instrument(app)
    """
    if not isinstance(app, Rota):
        raise ConfigError(f"instrument got {type(app).__name__}, not an app: pass your Rota instance")
    for name, value in (("parent", parent), ("name_by_task", name_by_task), ("baggage", baggage)):
        check_flag(name, value)
    if any(isinstance(getattr(hook.function, "__self__", None), _Tracing) for hook in app._core.hooks.of(When.ENQUEUE, "")):
        log.warning("the app is already instrumented, so this call of instrument has no effect: call it once")
        return
    tracing = _Tracing(app, tracer_provider, logger_provider, parent, name_by_task, baggage)
    app.on_enqueue(tracing.send)
    app.around(tracing.process)
    app.on_failure(tracing.failed)


class _Tracing:
    """The hooks of one instrumented app."""

    def __init__(
        self,
        app: Rota,
        tracer_provider: TracerProvider | None,
        logger_provider: LoggerProvider | None,
        parent: bool,
        name_by_task: bool,
        baggage: bool,
    ) -> None:
        self._app = app
        self._tracer_provider = tracer_provider
        self._logger_provider = logger_provider
        self._tracer = trace.get_tracer("rota", __version__, tracer_provider)
        self._emit = None if logger_provider is None else _exception_emitter(logger_provider)
        self._parent = parent
        self._name_by_task = name_by_task
        self._baggage = baggage
        self._flusher: threading.Thread | None = None

    def send(self, call: EnqueueCall) -> Iterator[None]:
        """Wrap an enqueue call in a span, and store the span's context with its jobs."""
        attributes = self._attributes("send", call)
        if call.schedule is not None:
            attributes["messaging.rota.schedule"] = call.schedule
        # A scheduled run has no caller, so it must not join a trace that happens to be active.
        caller = context.get_current() if call.schedule is None else Context()
        span = self._tracer.start_span(self._name("send", call), caller, SpanKind.PRODUCER, attributes)
        with _current(span, caller):
            fields: dict[str, str] = {}
            propagate.inject(fields, None if self._baggage else otel_baggage.clear())
            call.metadata.update(fields)
            call.per_item.update(fields.keys() - {"baggage"} if self._baggage else fields)
            try:
                yield
            except Exception as error:
                self._record(span, "send", failure_of(error), running_job())
                raise
            if call.many:
                span.set_attribute("messaging.batch.message_count", len(call.jobs))
            elif call.jobs:
                span.set_attribute("messaging.message.id", call.jobs[0].id)
            span.set_attribute("messaging.rota.created_count", sum(not job.existed for job in call.jobs))

    def process(self, job: CurrentJob) -> Iterator[None]:
        """Wrap an attempt in a span, where its task function runs."""
        attempt = attempt_of(job)
        assert isinstance(attempt, Attempt)
        span, base = self._start_attempt(job)
        try:
            with _current(span, base):
                try:
                    yield
                except BaseException as error:
                    end = classify_error(attempt, error)
                    if isinstance(end, Raised) and not isinstance(end.error, Snooze | Suspend):
                        self._record(span, "process", end.failure, job)
                    raise
                if attempt.stop == TIMED_OUT and attempt.ended is not None:  # the worker has stopped waiting for it
                    self._record(span, "process", timed_out(attempt).failure, job)
        finally:
            if attempt.task.isolated:
                self._flush()

    def failed(self, job: CurrentJob, failure: FailedAttempt) -> None:
        """Make the span of a failed attempt that `process` could not: its function never started, or its process died."""
        attempt = attempt_of(job)
        if isinstance(attempt, Attempt) and attempt.wrapped:
            return
        end = time.time_ns()
        start = end
        if isinstance(attempt, Attempt) and attempt.started is not None:
            start -= monotonic_ns() - attempt.started
            end = start + attempt.took * 1000
        span, _ = self._start_attempt(job, start)
        self._record(span, "process", Failure(failure.type, failure.message, failure.trace), job, end)
        span.end(end)

    def _start_attempt(self, job: CurrentJob, start: int | None = None) -> tuple[Span, Context]:
        """Start an attempt's span. Also return the context to run in, which has nothing of the worker's own."""
        stored = propagate.extract(job.metadata, Context())
        if not self._baggage:
            stored = otel_baggage.clear(stored)
        producer = trace.get_current_span(stored).get_span_context()
        base = stored if self._parent else trace.set_span_in_context(trace.INVALID_SPAN, stored)
        attributes = self._attributes("process", job)
        attributes["messaging.rota.attempt"] = job.attempt
        producers = [producer]
        if len(items := job.batch) > 1:
            attributes["messaging.batch.message_count"] = len(items)
            producers = [
                trace.get_current_span(propagate.extract(each.metadata, Context())).get_span_context() for each in items
            ]
        else:
            attributes["messaging.message.id"] = job.id
        links = list({(each.trace_id, each.span_id): Link(each) for each in producers if each.is_valid}.values())
        return self._tracer.start_span(self._name("process", job), base, SpanKind.CONSUMER, attributes, links, start), base

    def _name(self, operation: str, subject: EnqueueCall | CurrentJob) -> str:
        return f"{operation} {subject.task if self._name_by_task else subject.queue}"

    def _attributes(self, operation: str, subject: EnqueueCall | CurrentJob) -> dict[str, Any]:
        return {
            "messaging.system": "rota",
            "messaging.operation.name": operation,
            "messaging.operation.type": operation,
            "messaging.destination.name": subject.queue,
            "messaging.rota.task": subject.task,
            "messaging.rota.priority": subject.priority,
            **({} if self._app.eager else _server(self._app.url)),
        }

    def _record(self, span: Span, operation: str, failure: Failure, job: CurrentJob | None, at: int | None = None) -> None:
        """Mark the span as failed, and record the exception without the secrets of the running job."""
        failure = secrets_of(job).failure(failure, for_store=False)
        span.set_attribute("error.type", failure.type)
        span.set_status(StatusCode.ERROR, failure.message)
        details = {"exception.type": failure.type, "exception.message": failure.message, "exception.stacktrace": failure.trace}
        if self._emit is None:
            span.add_event("exception", details, at)
            return
        self._emit(operation, timestamp=at or time.time_ns(), context=trace.set_span_in_context(span), attributes=details)

    def _flush(self) -> None:
        """Export now, because a later job may get this process killed. An unreachable collector delays the job only briefly."""
        if self._flusher is not None and self._flusher.is_alive():
            return

        def flush() -> None:
            for provider in (self._tracer_provider or trace.get_tracer_provider(), self._logger_provider):
                if (force_flush := getattr(provider, "force_flush", None)) is not None:  # only the SDK's providers have it
                    force_flush()

        self._flusher = threading.Thread(target=flush, name="rota-trace-flush", daemon=True)
        self._flusher.start()
        self._flusher.join(_FLUSH_WAIT)


def _exception_emitter(provider: LoggerProvider) -> Callable[..., None]:
    """Return a function that emits an operation's exception. That of a send is a warning, because its caller gets it too."""
    emit = provider.get_logger("rota", __version__).emit
    try:
        read_signature(emit).bind(event_name="")
    except TypeError:
        raise ConfigError("logger_provider needs OpenTelemetry 1.38 or newer: upgrade it, or omit logger_provider") from None
    try:
        from opentelemetry.logs import SeverityNumber
    except ImportError:  # before 1.46
        from opentelemetry._logs import SeverityNumber
    severities = {"send": SeverityNumber.WARN, "process": SeverityNumber.ERROR}
    return lambda operation, **fields: emit(
        event_name=f"messaging.{operation}.exception", severity_number=severities[operation], **fields
    )


@contextmanager
def _current(span: Span, base: Context) -> Iterator[None]:
    """Make the span current on top of `base`, and end it afterwards."""
    token = context.attach(trace.set_span_in_context(span, base))
    try:
        yield
    finally:
        context.detach(token)
        span.end()


@lru_cache(maxsize=16)
def _server(url: str) -> dict[str, str | int]:
    """Return the `server.*` attributes for a store on the network."""
    with suppress(ValueError):  # several hosts, for example
        parts = urlsplit(url)
        if parts.scheme in _DEFAULT_PORTS and parts.hostname and "@" not in parts.path + parts.query + parts.fragment:
            return {"server.address": parts.hostname, "server.port": parts.port or _DEFAULT_PORTS[parts.scheme]}
    return {}
