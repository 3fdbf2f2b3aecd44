"""A job's outcome as an event: its text and its log record."""

from __future__ import annotations

import logging

import pytest

from rota import Event, EventKind, State
from rota.model import Again, Cancelled, Claimed, Completion, Failed, Failure, Lost, Outcome, Released, Snoozed, Succeeded
from rota.tasks.events import ended, log_event, lost

JOB = Claimed("id", "ship", "goods", "{}", claim=3, excused=1, max_attempts=5)
NO = Failure("ValueError", "no")
LINES: list[tuple[Outcome, EventKind, str, int]] = [
    (Succeeded(), EventKind.SUCCEEDED, "ran ship", logging.INFO),
    (Failed(NO), EventKind.FAILED, "failed ship on attempt 2: no", logging.ERROR),
    (Again(NO, 5_000_000), EventKind.AGAIN, "failed ship on attempt 2: no", logging.WARNING),
    (Snoozed(1_500_000), EventKind.SNOOZED, "snoozed ship for 1.5 s", logging.INFO),
    (Released("the worker was shut down"), EventKind.RELEASED, "released ship: the worker was shut down", logging.INFO),
    (Cancelled(), EventKind.CANCELLED, "cancelled ship on attempt 2", logging.INFO),
    (Cancelled("expired"), EventKind.CANCELLED, "cancelled ship: it expired before it started", logging.INFO),
]


@pytest.mark.parametrize(("outcome", "kind", "line", "level"), LINES, ids=[line for _, _, line, _ in LINES])
def test_each_outcome_has_its_line_and_level(
    outcome: Outcome, kind: EventKind, line: str, level: int, caplog: pytest.LogCaptureFixture
) -> None:
    event = ended(JOB, Completion("id", 3, outcome, took=7))
    assert (event.kind, str(event), event.attempt, event.max_attempts, event.took) == (kind, line, 2, 5, 7)
    with caplog.at_level(logging.DEBUG, "rota"):
        log_event([event])
    assert [(record.levelno, record.message) for record in caplog.records] == [(level, line)]


@pytest.mark.parametrize(
    ("state", "then"), [(State.QUEUED, "queued again"), (State.FAILED, "now failed"), (State.CANCELLED, "now cancelled")]
)
def test_the_event_of_a_lost_job_names_its_new_state(state: State, then: str) -> None:
    event = lost(Lost("id", "ship", "goods", 2, "w1", state))
    assert str(event) == f"lost ship on attempt 2: worker w1 was lost; {then}"


def test_a_lost_worker_is_reported_by_name() -> None:
    event = lost(Lost("id", "ship", "goods", 2, "w1", State.QUEUED, "front-1"))
    assert str(event) == "lost ship on attempt 2: worker front-1 (w1) was lost; queued again"


def test_every_kind_of_event_has_a_text() -> None:
    for kind in EventKind:
        assert "ship" in str(Event(kind, "id", "ship", "goods", attempt=1, max_attempts=5, reason="no"))
