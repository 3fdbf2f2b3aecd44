"""Traces a job that fails, and prints its spans and its log event."""

from opentelemetry.sdk._logs import LoggerProvider
from opentelemetry.sdk._logs.export import InMemoryLogExporter, SimpleLogRecordProcessor
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter

from rota import ConfigError, Rota
from rota.tracing import instrument


def fail_a_job(**options: object) -> None:
    with Rota("memory://") as app:
        instrument(app, **options)
        app.task(name="work", max_attempts=1)(lambda: 1 / 0).enqueue()
        app.drain()


spans, tracers = InMemorySpanExporter(), TracerProvider()
tracers.add_span_processor(SimpleSpanProcessor(spans))
fail_a_job(tracer_provider=tracers)
for span in spans.get_finished_spans():
    print(f"{span.name}: {span.status.status_code.name}, {len(span.links)} links, {[event.name for event in span.events]}")

records, loggers = InMemoryLogExporter(), LoggerProvider()
loggers.add_log_record_processor(SimpleLogRecordProcessor(records))
try:
    fail_a_job(logger_provider=loggers)
except ConfigError as error:
    print(error)
for each in records.get_finished_logs():
    print("logged", each.log_record.event_name)
