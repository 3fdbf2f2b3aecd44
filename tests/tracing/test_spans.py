"""The spans of an instrumented app, as the SDK exports them."""

from __future__ import annotations

import asyncio
import socket
import subprocess
import sys
import threading
import uuid
from contextlib import closing

import pytest
from opentelemetry import baggage, context, trace
from opentelemetry.sdk.logs import LoggerProvider
from opentelemetry.sdk.logs.export import InMemoryLogRecordExporter, SimpleLogRecordProcessor
from opentelemetry.trace import SpanKind, StatusCode

from rota import ArgumentsError, ConfigError, JobNotFound, Rota, Snooze, StoreError, current_job
from rota.tracing import instrument
from support.app_helpers import claimed
from support.hook_helpers import sync_and_async_tasks
from support.workers import eventually, working
from support.workflows import Flow


def linked(span):
    return [link.context.span_id for link in span.links]


def test_an_attempt_starts_a_trace_with_a_link_to_its_enqueue(app, provider, spans):
    instrument(app, tracer_provider=provider)
    tracer = provider.get_tracer("shop")

    @app.task(name="greet", queue="mail", priority=2)
    def greet() -> None:
        tracer.start_span("smtp").end()

    with tracer.start_as_current_span("request") as request:
        job = greet.enqueue()
        assert trace.get_current_span() is request
        app.drain()
    [send], [process], [smtp] = spans("send"), spans("process"), spans("smtp")
    assert (send.name, send.kind, send.parent.span_id) == ("send mail", SpanKind.PRODUCER, request.context.span_id)
    assert (process.name, process.kind, process.parent) == ("process mail", SpanKind.CONSUMER, None)
    assert linked(process) == [send.context.span_id]
    assert process.context.trace_id != send.context.trace_id
    assert smtp.parent.span_id == process.context.span_id
    for span, operation in ((send, "send"), (process, "process")):
        assert span.status.status_code is StatusCode.UNSET
        assert dict(span.attributes).items() >= {
            "messaging.system": "rota",
            "messaging.operation.name": operation,
            "messaging.operation.type": operation,
            "messaging.destination.name": "mail",
            "messaging.message.id": job.id,
            "messaging.rota.task": "greet",
            "messaging.rota.priority": 2,
        }.items()  # fmt: skip


def test_a_worker_traces_sync_and_async_tasks(memory, provider, spans):
    instrument(memory, tracer_provider=provider)
    current = {}
    tasks = sync_and_async_tasks(
        memory, lambda: current.update({current_job().id: trace.get_current_span().get_span_context().span_id})
    )

    async def enqueue():
        await asyncio.gather(*(task.aenqueue() for task in tasks for _ in range(5)))

    asyncio.run(enqueue())
    with working(memory):
        eventually(lambda: len(spans("process")) == 10)
    sent = {span.attributes["messaging.message.id"]: span for span in spans("send")}
    assert [span.parent for span in sent.values()] == [None] * 10
    for span in spans("process"):
        id = span.attributes["messaging.message.id"]
        assert (linked(span), span.context.span_id) == ([sent[id].context.span_id], current[id])


def test_a_batch_has_one_span_that_every_attempt_links_to(here, provider, spans):
    instrument(here, tracer_provider=provider)
    here.task(name="work")(lambda: None).enqueue_many([()] * 3)
    if not here.eager:
        here.drain()
    [send] = spans("send")
    assert send.attributes["messaging.batch.message_count"] == 3
    assert "messaging.message.id" not in send.attributes
    assert [linked(span) for span in spans("process")] == [[send.context.span_id]] * 3


@pytest.mark.parametrize(("with_baggage", "calls"), [(False, [[0, 1, 2]]), (True, [[0, 2], [1]])])
def test_a_call_of_a_batch_task_has_one_span_with_a_link_to_each_item(memory, provider, spans, with_baggage, calls):
    instrument(memory, tracer_provider=provider, baggage=with_baggage)
    index = memory.batch(size=3, wait=0, name="index")(lambda items: None)
    for number, user in enumerate("aba"):
        token = context.attach(baggage.set_baggage("user", user))
        index.enqueue(number)
        context.detach(token)
    memory.drain()
    assert ["messaging.message.id" in span.attributes for span in spans("process")] == [len(each) == 1 for each in calls]
    sent = [span.context.span_id for span in spans("send")]
    assert [linked(span) for span in spans("process")] == [[sent[number] for number in call] for call in calls]
    assert spans("process")[0].attributes["messaging.batch.message_count"] == len(calls[0])


def test_a_job_enqueued_by_a_task_links_to_its_own_enqueue(memory, provider, spans):
    instrument(memory, tracer_provider=provider, name_by_task=True)
    second = memory.task(name="second")(lambda: None)
    memory.task(name="first")(lambda: second.enqueue()).enqueue()
    memory.drain()
    [first], [send], [process] = spans("process first"), spans("send second"), spans("process second")
    assert (send.parent.span_id, linked(process)) == (first.context.span_id, [send.context.span_id])


def test_the_parent_option_continues_the_trace(memory, provider, spans):
    instrument(memory, tracer_provider=provider, parent=True)
    memory.task(name="work")(lambda: None).enqueue()
    memory.drain()
    send, process = spans()
    assert (process.context.trace_id, process.parent.span_id) == (send.context.trace_id, send.context.span_id)


@pytest.mark.parametrize("enabled", [False, True])
def test_baggage_is_stored_only_on_request(memory, provider, enabled):
    instrument(memory, tracer_provider=provider, baggage=enabled)
    seen = []
    work = memory.task(name="work")(lambda: seen.append((baggage.get_baggage("user"), "baggage" in current_job().metadata)))
    token = context.attach(baggage.set_baggage("user", "7"))
    work.enqueue()
    context.detach(token)
    memory.drain()
    assert seen == [("7" if enabled else None, enabled)]


def test_each_failed_attempt_has_one_error_span(memory, provider, spans):
    instrument(memory, tracer_provider=provider)
    memory.task(name="work", max_attempts=2, retry=0)(lambda: 1 / 0).enqueue()
    memory.drain()
    assert [span.attributes["messaging.rota.attempt"] for span in spans("process")] == [1, 2]
    for span in spans("process"):
        assert (span.status.status_code, span.attributes["error.type"]) == (StatusCode.ERROR, "ZeroDivisionError")
        assert "1 / 0" in span.events[0].attributes["exception.stacktrace"]


def test_a_span_has_no_secret(memory, provider, spans):
    instrument(memory, tracer_provider=provider)
    memory.task(name="work", max_attempts=1)(lambda token: int(token)).enqueue("hunter2")
    memory.drain()
    [span] = spans("process")
    assert ("[redacted]" in span.to_json(), "hunter2" in span.to_json()) == (True, False)


def test_exceptions_go_to_the_logger_provider_if_there_is_one(memory, provider, spans):
    records = InMemoryLogRecordExporter()
    logs = LoggerProvider(shutdown_on_exit=False)
    logs.add_log_record_processor(SimpleLogRecordProcessor(records))
    instrument(memory, tracer_provider=provider, logger_provider=logs)
    memory.task(name="work")(lambda: 1 / 0).enqueue()
    memory.drain()
    [span] = spans("process")
    [record] = [each.log_record for each in records.get_finished_logs()]
    assert (record.event_name, record.span_id, span.events) == ("messaging.process.exception", span.context.span_id, ())
    assert record.attributes["exception.type"] == "ZeroDivisionError"
    with pytest.raises(JobNotFound):
        memory.tasks["work"].using(after=str(uuid.uuid4())).enqueue()
    assert [each.log_record.severity_number.name for each in records.get_finished_logs()] == ["ERROR", "WARN"]


def test_a_snooze_is_no_error(memory, provider, spans):
    instrument(memory, tracer_provider=provider)

    @memory.task
    def wait() -> None:
        raise Snooze(60)

    wait.enqueue()
    memory.drain()
    assert [span.status.status_code for span in spans("process")] == [StatusCode.UNSET]


def test_a_suspended_attempt_is_no_error(memory, provider, spans):
    instrument(memory, tracer_provider=provider)
    Flow(memory).checkout.enqueue()
    memory.drain()
    assert [span.status.status_code for span in spans("process")] == [StatusCode.UNSET] * 4  # a gather, its two jobs, a sleep


def test_a_cancellation_is_no_error(memory, provider, spans):
    instrument(memory, tracer_provider=provider)
    started = threading.Event()

    @memory.task
    async def wait() -> None:
        started.set()
        await asyncio.sleep(60)

    job = wait.enqueue()
    with working(memory):
        assert started.wait(30)
        job.cancel()
        [span] = eventually(lambda: spans("process"))
    assert span.status.status_code is StatusCode.UNSET


def test_a_timeout_is_an_error_for_sync_and_async_tasks(memory, provider, spans, start_timeout):
    instrument(memory, tracer_provider=provider)
    release = threading.Event()

    @memory.task(timeout=0.2, max_attempts=1)
    async def sleeps() -> None:
        start_timeout()
        await asyncio.sleep(60)

    @memory.task(timeout=0.2, max_attempts=1)
    def blocks() -> None:
        start_timeout()
        release.wait(60)

    jobs = [sleeps.enqueue(), blocks.enqueue()]
    with working(memory):
        eventually(lambda: all(memory.get(job.id).status == "failed" for job in jobs))
        release.set()
        eventually(lambda: len(spans("process")) >= 2)
    assert [span.attributes["error.type"] for span in spans("process")] == ["TimeoutError"] * 2


def test_an_attempt_whose_function_never_starts_has_a_span(memory, provider, spans):
    instrument(memory, tracer_provider=provider)
    memory.task(name="work", max_attempts=1)(lambda: None)
    memory.send("work", "surplus")
    memory.drain()
    send, process = spans()
    assert (process.attributes["error.type"], linked(process)) == ("rota.errors.ArgumentsError", [send.context.span_id])


def test_the_rescuer_makes_the_span_of_a_lost_attempt(clocked, clock, provider, spans):
    instrument(clocked, tracer_provider=provider)
    clocked.task(name="work", max_attempts=1)(lambda: None).enqueue()
    claimed(clocked, seconds=5)
    clock.forward(60)
    with working(clocked):
        [span] = eventually(lambda: spans("process"))
    assert (span.attributes["error.type"], linked(span)) == ("WorkerLost", [spans("send")[0].context.span_id])


def test_a_scheduled_run_starts_its_own_trace(clocked, clock, provider, spans):
    instrument(clocked, tracer_provider=provider)
    clocked.task(name="work")(lambda: None).schedule("* * * * *")
    clocked.drain()
    clock.forward(60)
    with provider.get_tracer("shop").start_as_current_span("unrelated"):
        clocked.drain()
    [send], [process] = spans("send"), spans("process")
    assert (send.parent, linked(process)) == (None, [send.context.span_id])
    assert send.attributes["messaging.rota.schedule"] == clocked.schedules()[0].name


def test_a_failed_enqueue_is_an_error(memory, provider, spans):
    instrument(memory, tracer_provider=provider)
    with pytest.raises(ArgumentsError):
        memory.task(name="work")(lambda: None).enqueue_many([(1,)])
    assert [span.attributes["error.type"] for span in spans()] == ["rota.errors.ArgumentsError"]


def test_the_server_is_named_without_its_password(provider, spans):
    with closing(socket.socket()) as reserved:
        reserved.bind(("127.0.0.1", 0))  # bound but not listening, so connections are refused
        port = reserved.getsockname()[1]
        with closing(Rota(f"redis://:hunter2@127.0.0.1:{port}/0")) as app:
            instrument(app, tracer_provider=provider)
            with pytest.raises(StoreError):
                app.task(name="work")(lambda: None).enqueue()
    [span] = spans()
    assert (span.attributes["server.address"], span.attributes["server.port"]) == ("127.0.0.1", port)
    assert "hunter2" not in span.to_json()


@pytest.mark.parametrize("metadata", [{}, {"traceparent": "garbage"}])
def test_a_job_without_a_valid_trace_context_has_no_link(memory, provider, spans, metadata):
    memory.on_enqueue(lambda call: call.metadata.update(metadata))
    memory.task(name="work")(lambda: None).enqueue()
    instrument(memory, tracer_provider=provider)
    memory.drain()
    assert [linked(span) for span in spans()] == [[]]


def test_without_an_sdk_nothing_is_stored(memory):
    instrument(memory, tracer_provider=trace.NoOpTracerProvider())
    job = memory.task(name="work")(lambda: None).enqueue()
    assert memory.store.get([job.id])[0].context is None


def test_instrumenting_twice_makes_no_duplicates(memory, provider, spans, caplog):
    instrument(memory, tracer_provider=provider)
    instrument(memory, tracer_provider=provider)
    memory.send("work")
    assert len(spans()) == 1
    assert "already instrumented" in caplog.text


def test_bad_arguments_are_refused(memory):
    with pytest.raises(ConfigError, match="not an app"):
        instrument("memory://")
    with pytest.raises(ConfigError, match="parent"):
        instrument(memory, parent="yes")


@pytest.mark.slow
def test_a_missing_extra_is_named():
    program = "import sys; sys.modules['opentelemetry'] = None; import rota.tracing"
    assert "rota[tracing]" in subprocess.run([sys.executable, "-c", program], capture_output=True, text=True).stderr
