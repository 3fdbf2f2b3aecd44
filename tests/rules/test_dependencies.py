"""Decisions about the links between jobs."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from rota.errors import JobNotFound, MoveRefused
from rota.model import Link, State
from rota.rules.dependencies import (
    CAUGHT,
    cancel_reason,
    is_replaceable,
    parent_ids,
    signal_refused,
    uncounted,
)
from rota.rules.steps.names import REJECTED, SIGNAL, stored_name

SIGNALLED = Link("job", stored_name("go", SIGNAL), 1, outcome=State.SUCCEEDED)
DONE = Link("job", "", 1, "done", strict=True, outcome=State.SUCCEEDED)
FAILED = Link("job", "", 2, "failed", strict=True, outcome=State.FAILED)
OPEN = Link("job", "", 3, "open", strict=True)


@pytest.mark.parametrize("reason", [None, "", "cancelled"])
def test_an_uninformative_cancel_reason_is_left_out(reason: str | None) -> None:
    assert cancel_reason("A", State.CANCELLED, reason) == "dependency A was cancelled"


def test_the_advice_to_keep_a_signal_is_given_for_a_failed_job_but_not_for_a_succeeded_one() -> None:
    assert ["keep=True" in str(signal_refused("A", state)) for state in (State.FAILED, State.SUCCEEDED)] == [True, False]


def test_signals_and_predecessors_are_not_parents() -> None:
    assert parent_ids([OPEN, SIGNALLED, Link("job", "", 0, "predecessor"), DONE]) == ["done", "open"]


@pytest.mark.parametrize(
    ("waits", "listening", "expected"),
    [(None, False, []), (1, False, []), (2, False, [FAILED]), (3, True, [SIGNALLED, FAILED, DONE])],
)
def test_an_imported_job_counts_first_the_links_that_cancel_it(
    waits: int | None, listening: bool, expected: list[Link]
) -> None:
    job = SimpleNamespace(waits=waits, listening=listening)
    assert uncounted(SimpleNamespace(job=job, links=[SIGNALLED, DONE, FAILED, OPEN])) == expected


def test_a_kept_signal_replaces_only_a_rejected_one_or_an_uncaught_timeout() -> None:
    timeout = Link("job", SIGNALLED.name, 1, outcome=State.CANCELLED)
    rejected, caught = Link("job", stored_name("go", REJECTED), 0), Link("job", "go" + CAUGHT, 0)
    cases = [(SIGNALLED, []), (SIGNALLED, [rejected]), (timeout, []), (timeout, [caught])]
    assert [is_replaceable(*case) for case in cases] == [False, True, True, False]


def test_a_signal_to_an_unknown_job_raises_job_not_found() -> None:
    assert [type(signal_refused("A", state)) for state in (None, State.FAILED)] == [JobNotFound, MoveRefused]


def test_uncounted_links_omit_tolerated_failures_and_waits_for_signals() -> None:
    tolerated, wait = Link("job", "", 1, "tolerated", outcome=State.FAILED), Link("job", SIGNALLED.name, 0)
    job = SimpleNamespace(waits=1, listening=True)
    assert uncounted(SimpleNamespace(job=job, links=[wait, tolerated, FAILED])) == [FAILED]
