"""The messages of release 0.2.0 are understood, and a task's own error text is not mistaken for them."""

from types import SimpleNamespace

import pytest

from rota.model import AttemptRow, Cause, Failure, Link, State
from rota.model.legacy_causes import cancelled_by, cause_of, fault_in
from rota.rules.dependencies import is_missing

LOST = "worker lost: the lease of w ran out"


@pytest.mark.parametrize(
    ("outcome", "kind", "message", "cause"),
    [
        ("lost", "WorkerLost", LOST, None),
        ("lost", "WorkerLost", f"{LOST}, and it had no other job", Cause.LOST_ALONE),
        ("lost", "WorkerLost", f"interrupted: {LOST}", Cause.INTERRUPTED),
        ("failed", "Interrupted", "interrupted from the keyboard", Cause.INTERRUPTED),
        ("released", "", "its worker was lost before it started", Cause.UNSTARTED),
        ("released", "", "its call failed, so it gets its last attempt alone: down", Cause.CALL_FAILED),
        ("failed", "rota.signals.Abandon", "retried as another job, with other arguments or options: x", Cause.SUPERSEDED),
    ],
)
def test_only_the_records_that_rota_wrote_have_a_cause(outcome, kind, message, cause):
    assert (
        cause_of(
            AttemptRow(claim=1, attempt=1, worker=None, ended_at=0, outcome=outcome, took=0, failure=Failure(kind, message))
        )
        == cause
    )
    assert (
        cause_of(
            AttemptRow(
                claim=1, attempt=1, worker=None, ended_at=0, outcome="failed", took=0, failure=Failure("ValueError", message)
            )
        )
        is None
    )


@pytest.mark.parametrize(
    ("state", "stored", "reason", "parent"),
    [
        (State.CANCELLED, "C", "any words", "C"),
        (State.CANCELLED, None, "dependency B was cancelled: dependency A failed: no", "B"),
        (State.CANCELLED, None, None, None),
        (State.FAILED, None, "dependency B failed", None),
    ],
)
def test_the_reason_names_the_parent_only_if_none_is_stored(state, stored, reason, parent):
    assert cancelled_by(SimpleNamespace(state=state, cancelled_by=stored, reason=reason)) == parent


def test_the_fault_of_an_older_worker_is_read_from_its_trouble():
    assert fault_in("cannot store outcomes: disk full") == "cannot_store"
    assert fault_in("cannot prune finished jobs: denied") == "cannot_prune"
    assert fault_in("RuntimeError: cannot store outcomes: disk full") is fault_in(None) is None


def test_the_error_of_a_failed_child_is_not_the_mark_of_a_missing_one():
    stored = "it is no longer stored, so it has to be enqueued again"
    assert is_missing(Link("job", "step", 1, "child", outcome=State.CANCELLED, reason=stored))
    assert not is_missing(Link("job", "step", 1, "child", outcome=State.FAILED, reason=stored))
