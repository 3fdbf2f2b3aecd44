"""The console output of an embedded worker follows the program's logging configuration, even if that changes later."""

from __future__ import annotations

import io
import logging
from collections.abc import Iterator
from contextlib import contextmanager, redirect_stderr

import pytest

from rota.execution.secrets import mask_record
from rota.tasks import events
from rota.tasks.events import Event, EventKind
from rota.worker.embedded.console import ConsoleReporter

log = logging.getLogger("rota")


@contextmanager
def program() -> Iterator[io.StringIO]:
    """The standard error stream of a program that has set up no logging, as pytest does before each test's body."""
    root = logging.getLogger()
    stream = io.StringIO()
    handlers, root.handlers = root.handlers, []
    try:
        with redirect_stderr(stream):
            yield stream
    finally:
        root.handlers = handlers


def ran(task: str = "deliver") -> None:
    events.log_event([Event(EventKind.SUCCEEDED, "id", task, "mail", attempt=1, max_attempts=5)])


def test_outcomes_and_warnings_are_written_and_nothing_else() -> None:
    with program() as stream:
        reporter = ConsoleReporter()
        reporter.install()
        ran()
        log.info("a worker says hello")
        log.warning("the store is unavailable")
        events.log_event(
            [Event(EventKind.FAILED, "id", "deliver", "mail", attempt=5, max_attempts=5, reason="it\nbroke \x1b[31m")]
        )
        reporter.uninstall()
        ran("later")
        assert stream.getvalue().splitlines() == [
            "rota: ran deliver",
            "rota: the store is unavailable",
            "rota: failed deliver on attempt 5: it broke \\x1b[31m",
        ]


def test_only_the_first_remaining_reporter_writes() -> None:
    with program() as stream:
        one, other = ConsoleReporter(), ConsoleReporter()
        one.install()
        other.install()
        ran("twice")
        one.uninstall()
        ran("once")
        other.uninstall()
        assert stream.getvalue().splitlines() == ["rota: ran twice", "rota: ran once"]
        assert (log.level, log.filters) == (logging.NOTSET, [mask_record])


def test_logging_that_is_configured_later_uses_its_own_level() -> None:
    with program() as stream:
        reporter = ConsoleReporter()
        reporter.install()
        own = io.StringIO()
        handler = logging.StreamHandler(own)
        logging.getLogger().addHandler(handler)
        ran("quietly")  # its level is WARNING
        log.warning("the store is unavailable")
        reporter.uninstall()
        assert stream.getvalue() == ""
        assert own.getvalue() == "the store is unavailable\n"


def test_a_level_that_the_program_has_set_stays() -> None:
    with program() as stream:
        log.setLevel(logging.ERROR)
        try:
            reporter = ConsoleReporter()
            reporter.install()
            ran()
            reporter.uninstall()
            assert (stream.getvalue(), log.level) == ("", logging.ERROR)
        finally:
            log.setLevel(logging.NOTSET)


def test_a_closed_or_missing_stderr_causes_no_error() -> None:
    with program() as stream:
        reporter = ConsoleReporter()
        reporter.install()
        stream.close()
        ran()
        with redirect_stderr(None):
            ran()
        reporter.uninstall()


def test_frequent_outcomes_are_summarized_except_for_new_errors(monkeypatch: pytest.MonkeyPatch) -> None:
    now = 0.0
    monkeypatch.setattr("rota.worker.embedded.console.monotonic", lambda: now)
    with program() as stream:
        reporter = ConsoleReporter()
        reporter.install()
        for _ in range(1200):
            ran()
            now += 1 / 100
        for error in ("KeyError", "KeyError", "OSError", "KeyError"):
            event = Event(EventKind.AGAIN, "id", "deliver", "mail", attempt=1, max_attempts=5, reason=error)
            log.warning("%s", event, extra={"rota": event, "error_type": error})
        now += 60
        ran("later")
        reporter.uninstall()
    lines = stream.getvalue().splitlines()
    counts = "deliver: 1,200 succeeded, 3 retried (KeyError), 1 retried (OSError)"
    assert lines[:20] == ["rota: ran deliver"] * 20
    assert lines[21].startswith("rota: so far: deliver: 1,02")
    assert lines[22:] == [
        "rota: failed deliver on attempt 1: KeyError",
        "rota: failed deliver on attempt 1: OSError",
        f"rota: so far: {counts}",
        "rota: ran later",
        f"rota: in total: {counts}; later: 1 succeeded",
    ]
