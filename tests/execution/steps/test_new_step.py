"""What a new step saves when it is postponed or runs in a transaction."""

import pytest

from rota.codec import Signature
from rota.execution.steps.new_step import NewStep
from rota.rules.steps.names import step_of
from rota.rules.steps.replay import Mark, ended


def new_step(run, call):
    return NewStep(run.run, run.journal, run.replay, call, Signature(lambda: None), 7)


@pytest.mark.parametrize("locked", [False, True])
def test_caught_errors_join_a_transaction_only_if_that_locks_the_store(parts, locked):
    run = parts()
    error = (ended("charge", 0), "{}")
    run.journal.add(*error)
    run.journal.mark("", Mark(seconds=1))
    call = run.call("refund")
    call.is_locked = locked
    assert [entry[:2] for entry in new_step(run, call).links] == [*[error] * locked, ("refund", "7")]


def test_a_postponed_step_takes_one_turn(parts):
    run = parts()
    step = new_step(run, run.call("book"))
    step.postpone()
    step.postpone()
    assert [step_of(name) for name, _, _ in run.journal.unwritten()].count("book") == 1
