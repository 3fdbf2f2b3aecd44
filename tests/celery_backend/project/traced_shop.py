"""`shop` with Sentry and OpenTelemetry, which are slow to import."""

import sentry_sdk
from celery import signals
from opentelemetry import trace
from opentelemetry.instrumentation.celery import CeleryInstrumentor
from opentelemetry.sdk.trace import TracerProvider
from sentry_sdk.integrations.celery import CeleryIntegration
from shop import app, note

from rota.celery import mailbox

mailbox.POLL_INTERVAL = 0.05  # each `inspect` call of the tests waits for a poll


class Notes(sentry_sdk.transport.Transport):
    def capture_envelope(self, envelope):
        if (event := envelope.get_event()) and "exception" in event:
            error = event["exception"]["values"][-1]
            note(f"sentry {error['value']} {error['mechanism']['type']}")
        for check_in in (item.payload.json for item in envelope.items if item.type == "check_in"):
            note(f"check-in {check_in['monitor_slug']} {check_in['status']}")


@signals.celeryd_init.connect
def start_sentry(**_):
    integration = CeleryIntegration(monitor_beat_tasks=True, exclude_beat_tasks=["tick"])
    sentry_sdk.init(transport=Notes(), integrations=[integration], auto_enabling_integrations=False)


@signals.worker_process_init.connect
def start_tracing(**_):
    trace.set_tracer_provider(TracerProvider())
    CeleryInstrumentor().instrument()


@app.task
def trace_id():
    return hex(trace.get_current_span().get_span_context().trace_id)
