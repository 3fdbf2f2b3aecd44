"""Decisions about the links between jobs."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from rota.errors import JobNotFound, MoveRefused
from rota.model import Link, State
from rota.model.workflows import AFTER
from rota.rules.dependencies import (
    CAUGHT,
    cancel_reason,
    is_replaceable,
    parent_ids,
    signal_refused,
    uncounted,
)
from rota.rules.steps.names import REJECTED, SIGNAL, stored_name


def parent_link(parent: str, *, position: int, outcome: State | None = None, strict: bool = True) -> Link:
    return Link(job="job", name=AFTER, n=position, parent=parent, strict=strict, outcome=outcome)


def predecessor_link(predecessor: str) -> Link:
    return Link(job="job", name=AFTER, n=0, parent=predecessor)


def signal_link(outcome: State) -> Link:
    """Return the end of a wait for the signal "go". The outcome `cancelled` is its timeout."""
    return Link(job="job", name=stored_name("go", SIGNAL), n=1, outcome=outcome)


def step_link(name: str) -> Link:
    return Link(job="job", name=name, n=0)


SIGNALLED = signal_link(State.SUCCEEDED)
DONE = parent_link("done", position=1, outcome=State.SUCCEEDED)
FAILED = parent_link("failed", position=2, outcome=State.FAILED)
OPEN = parent_link("open", position=3)


@pytest.mark.parametrize("reason", [None, "", "cancelled"], ids=["none", "empty", "repeats the state"])
def test_an_uninformative_cancel_reason_is_left_out(reason: str | None) -> None:
    assert cancel_reason("A", State.CANCELLED, reason) == "dependency A was cancelled"


def test_the_advice_to_keep_a_signal_is_given_for_a_failed_job_but_not_for_a_succeeded_one() -> None:
    assert "keep=True" in str(signal_refused("A", State.FAILED))
    assert "keep=True" not in str(signal_refused("A", State.SUCCEEDED))


def test_signals_and_predecessors_are_not_parents() -> None:
    assert parent_ids([OPEN, SIGNALLED, predecessor_link("predecessor"), DONE]) == ["done", "open"]


@pytest.mark.parametrize(
    ("waits", "listening", "expected"),
    [
        pytest.param(None, False, [], id="not waiting"),
        pytest.param(1, False, [], id="only the open parent is uncounted"),
        pytest.param(2, False, [FAILED], id="one finished parent is uncounted"),
        pytest.param(3, True, [SIGNALLED, FAILED, DONE], id="all parents and a signal are uncounted"),
    ],
)
def test_an_imported_job_counts_first_the_links_that_cancel_it(
    waits: int | None, listening: bool, expected: list[Link]
) -> None:
    job = SimpleNamespace(waits=waits, listening=listening)
    assert uncounted(SimpleNamespace(job=job, links=[SIGNALLED, DONE, FAILED, OPEN])) == expected


def test_a_kept_signal_replaces_only_a_rejected_one_or_an_uncaught_timeout() -> None:
    timeout = signal_link(State.CANCELLED)
    rejected = step_link(stored_name("go", REJECTED))
    caught = step_link("go" + CAUGHT)
    assert is_replaceable(SIGNALLED, steps=[]) is False
    assert is_replaceable(SIGNALLED, steps=[rejected]) is True
    assert is_replaceable(timeout, steps=[]) is True
    assert is_replaceable(timeout, steps=[caught]) is False


def test_a_signal_to_an_unknown_job_raises_job_not_found() -> None:
    assert type(signal_refused("A", state=None)) is JobNotFound
    assert type(signal_refused("A", State.FAILED)) is MoveRefused


def test_uncounted_links_omit_tolerated_failures_and_waits_for_signals() -> None:
    tolerated = parent_link("tolerated", position=1, outcome=State.FAILED, strict=False)
    wait = step_link(SIGNALLED.name)
    job = SimpleNamespace(waits=1, listening=True)
    assert uncounted(SimpleNamespace(job=job, links=[wait, tolerated, FAILED])) == [FAILED]
