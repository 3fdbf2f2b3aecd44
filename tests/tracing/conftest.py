"""Fixtures: apps, and an SDK tracer provider that keeps its spans."""

import pytest
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter

from support.apps import app, clock, clocked, here, memory
from worker.timers import start_timeout

__all__ = ["app", "clock", "clocked", "here", "memory", "start_timeout"]


@pytest.fixture
def exporter():
    return InMemorySpanExporter()


@pytest.fixture
def provider(exporter):
    provider = TracerProvider(shutdown_on_exit=False)
    provider.add_span_processor(SimpleSpanProcessor(exporter))
    return provider


@pytest.fixture
def spans(exporter):
    """Return a function that lists the finished spans whose names start with a prefix."""
    return lambda prefix="": [span for span in exporter.get_finished_spans() if span.name.startswith(prefix)]
