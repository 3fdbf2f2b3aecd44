"""Spans of isolated tasks, exported over OTLP by the SDK's batch processor from a real worker."""

from __future__ import annotations

import os
import sys
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest
from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceRequest

from support import warm

PROGRAM = """
import os, time
from opentelemetry import trace
from opentelemetry.exporter.otlp.proto.http.trace_exporter import OTLPSpanExporter
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import BatchSpanProcessor
from rota import Rota
from rota.tracing import instrument
from rota.worker import Worker

app = Rota("sqlite:///jobs.db")
instrument(app, name_by_task=True)
provider = TracerProvider()
provider.add_span_processor(BatchSpanProcessor(OTLPSpanExporter(os.environ["RECEIVER"]), schedule_delay_millis=600_000))
trace.set_tracer_provider(provider)

@app.task(name="succeeds", isolated=True)
async def succeeds():
    trace.get_tracer("shop").start_span("inner").end()

@app.task(name="raises", isolated=True, max_attempts=1)
def raises():
    raise KeyError

@app.task(name="hangs", isolated=True, max_attempts=1, timeout=1)
def hangs():
    time.sleep(60)

@app.task(name="exits", isolated=True, max_attempts=1)
def exits():
    os._exit(3)

if __name__ == "__main__":
    worker = Worker(app, concurrency=1)
    worker.start()
    for task in (succeeds, raises, hangs, exits):
        task.enqueue().wait(60)
    worker.stop()
"""


@pytest.fixture
def receiver():
    """An OTLP/HTTP receiver on loopback: its URL, and the spans that it got."""
    spans = []

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            request = ExportTraceServiceRequest.FromString(self.rfile.read(int(self.headers["Content-Length"])))
            spans.extend(span for resource in request.resource_spans for scope in resource.scope_spans for span in scope.spans)
            self.send_response(200)
            self.end_headers()

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        thread = threading.Thread(target=server.serve_forever)
        thread.start()
        yield f"http://127.0.0.1:{server.server_port}/v1/traces", spans
        server.shutdown()
        thread.join()


@pytest.mark.slow
def test_every_isolated_attempt_has_one_span_even_if_its_process_is_killed(receiver, tmp_path):
    url, spans = receiver
    (tmp_path / "shop.py").write_text(PROGRAM)
    environment = os.environ | {"RECEIVER": url, "NO_PROXY": "127.0.0.1"}
    warm.run([sys.executable, "shop.py"], cwd=tmp_path, env=environment, check=True, timeout=100)
    by_name = {span.name: span for span in spans}
    assert len(spans) == len(by_name) == 9
    errors = {}
    for task in ("succeeds", "raises", "hangs", "exits"):
        span = by_name[f"process {task}"]
        assert [link.span_id for link in span.links] == [by_name[f"send {task}"].span_id]
        errors[task] = next((each.value.string_value for each in span.attributes if each.key == "error.type"), None)
    assert errors == {"succeeds": None, "raises": "KeyError", "hangs": "TimeoutError", "exits": "rota.isolation.ChildDied"}
    assert by_name["inner"].parent_span_id == by_name["process succeeds"].span_id
    assert by_name["process hangs"].end_time_unix_nano - by_name["process hangs"].start_time_unix_nano >= 1e9
