"""A failure is logged with its exception: in text, in JSON and for Sentry."""

from __future__ import annotations

import gc
import json
import logging
import weakref
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import sentry_sdk
from sentry_sdk.envelope import Envelope
from sentry_sdk.integrations.logging import LoggingIntegration
from sentry_sdk.transport import Transport

from rota import Retry, Rota
from rota.cli.output.log_format import json_line, text_formatter
from support import failing_tasks
from support.workers import eventually, working


@pytest.fixture
def reported() -> Iterator[list[Any]]:
    """The events that Sentry's logging integration would send."""
    events: list[Any] = []

    class Local(Transport):
        def capture_envelope(self, envelope: Envelope) -> None:
            if (event := envelope.get_event()) is not None:
                events.append(event)

    integration = LoggingIntegration(event_level=logging.ERROR)
    sentry_sdk.init(transport=Local(), default_integrations=False, integrations=[integration])
    yield events
    sentry_sdk.get_client().close()
    sentry_sdk.get_global_scope().set_client(None)


@pytest.fixture
def shop(jobs_db: Path) -> Iterator[Rota]:
    failing_tasks.app.url = f"sqlite:///{jobs_db}"
    with failing_tasks.app as app:
        yield app


@pytest.mark.parametrize("inline", [False, True], ids=["worker", "drain"])
@pytest.mark.parametrize(("task", "function"), [("sync", "in_thread"), ("async", "on_loop"), ("isolated", "in_process")])
@pytest.mark.slow(unless="thread-worker|loop-drain")
def test_a_failure_shows_its_traceback(
    shop: Rota, task: str, function: str, inline: bool, reported: list[Any], caplog: pytest.LogCaptureFixture
) -> None:
    shop.send(task, 7)
    if inline:
        shop.drain()
    else:
        with working(shop):
            eventually(lambda: reported)
    [event] = reported
    cause, error = event["exception"]["values"]
    assert (cause["type"], error["type"], error["value"]) == ("ZeroDivisionError", "Declined", "order 7 was declined")
    assert [(frame["module"], frame["function"], frame["context_line"].strip()) for frame in error["stacktrace"]["frames"]] == [
        ("support.failing_tasks", function, "charge(order)"),
        ("support.failing_tasks", "charge", "raise Declined(order=order) from error"),
    ]
    [record] = [record for record in caplog.records if record.levelno == logging.ERROR]
    assert record.exc_info is not None
    assert "raise Declined(order=order) from error" in logging.Formatter().formatException(record.exc_info)
    first, *trace = text_formatter(coloured=False)(record).splitlines()
    assert f"failed {task} on attempt 1: order 7 was declined  [" in first
    assert trace[0] == "    Traceback (most recent call last):"
    assert trace[-1] == "    support.failing_tasks.Declined: order 7 was declined"
    fields = json.loads(json_line(record))
    assert fields["error_type"] == "support.failing_tasks.Declined"
    assert "_ = order / 0" in fields["trace"]


@pytest.mark.parametrize("eager", [False, True], ids=["stored", "eager"])
def test_a_retried_failure_has_a_traceback_and_a_requested_retry_has_none(
    eager: bool, caplog: pytest.LogCaptureFixture
) -> None:
    def fail(requested: bool) -> None:
        raise Retry(after=60) if requested else ValueError("no")

    with Rota("memory://", eager=eager) as app:
        app.task(fail).enqueue_many([(False,), (True,)])
        if not eager:
            app.drain()
    assert [(record.levelname, record.exc_info and record.exc_info[0], bool(record.exc_text)) for record in caplog.records] == [
        ("WARNING", ValueError, True),
        ("WARNING", None, False),
    ]


def test_a_message_cannot_forge_a_log_line(memory: Rota, caplog: pytest.LogCaptureFixture) -> None:
    @memory.task
    def fail() -> None:
        raise ValueError("no\n12:00:00 ran pay\x1b[2J")

    fail.enqueue()
    memory.drain()
    text = text_formatter(coloured=False)(caplog.records[-1])
    assert "\x1b" not in text
    assert all(line.startswith("    ") for line in text.splitlines()[1:])


def test_the_variables_of_a_failed_task_are_freed_without_the_collector(memory: Rota, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(logging.getLogger("rota"), "disabled", True)  # pytest keeps the records
    held: list[weakref.ref[set[int]]] = []

    @memory.task
    def fail() -> None:
        large = {1}
        held.append(weakref.ref(large))
        raise ValueError

    fail.enqueue()
    gc.disable()
    try:
        memory.drain()
        assert held[0]() is None
    finally:
        gc.enable()
