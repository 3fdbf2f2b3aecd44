"""An attempt's phase, and who may change it."""

from __future__ import annotations

import ast
import math
from pathlib import Path

import pytest

import rota
from rota import Rota
from rota._utils.clock import SECOND, monotonic
from rota.execution.attempt import CANCELLED, LOST, SHUTDOWN, TIMED_OUT, Attempt, Phase
from rota.execution.isolation.child import mirror
from rota.execution.isolation.messages import QueueAwaited
from rota.execution.limits.rates import Reservation
from rota.execution.outcomes import not_started
from rota.model import Claimed
from rota.rules.outcomes import Interrupted, Stopped


@pytest.fixture
def attempt() -> Attempt:
    task = Rota("memory://").task(lambda: None, name="task")
    return Attempt(Claimed("id", "task", "default", args="{}", claim=1, excused=0, max_attempts=1), task, "worker")


def test_a_stop_request_keeps_an_attempt_from_starting(attempt: Attempt) -> None:
    attempt.request_stop(SHUTDOWN)
    assert not attempt.begin()
    assert attempt.phase is Phase.CLAIMED


def test_a_recorded_start_outlasts_a_call_that_did_not_happen(attempt: Attempt) -> None:
    attempt.send_start()
    attempt.settle_start(recorded=True)
    assert attempt.begin()
    assert (attempt.phase, attempt.start_sent) == (Phase.RUNNING, True)
    attempt.did_not_run()
    assert attempt.phase is Phase.START_RECORDED


@pytest.mark.parametrize(
    ("stop", "end"),
    [
        (CANCELLED, Stopped()),
        (LOST, Interrupted("the lease was lost", False)),
        (SHUTDOWN, Interrupted("the worker was shut down", False)),
        (TIMED_OUT, Interrupted("its timeout passed before it started", False)),
    ],
)
def test_an_attempt_that_never_started_ends_with_the_reason_of_its_stop(attempt: Attempt, stop: str, end: object) -> None:
    attempt.request_stop(stop)
    assert not_started(attempt) == end


def test_a_wait_in_an_isolated_process_is_noted(attempt: Attempt) -> None:
    before = monotonic()
    mirror(attempt, QueueAwaited("video"))
    assert attempt.job_wait is not None
    assert attempt.job_wait.polled_at >= before
    assert attempt.job_wait.queue == "video"


def test_a_later_start_pays_again_for_the_rates_whose_tolerance_it_exceeds() -> None:
    reservation = Reservation(rates=(), start_by=0.0, misses=0, paid_until={"strict": monotonic() + 10, "lenient": math.inf})
    assert reservation.paid(11 * SECOND) == ["lenient"]


@pytest.mark.slow
def test_each_module_assigns_only_the_attempt_fields_of_its_own_feature() -> None:
    package = Path(rota.__file__).parent
    paths = [path for name in ("worker", "execution", "tasks", "django") for path in (package / name).rglob("*.py")]
    assigning = {
        (path.relative_to(package).as_posix(), node.attr)
        for path in paths
        if b"attempt." in path.read_bytes()
        for node in ast.walk(ast.parse(path.read_bytes()))
        if isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Store) and ast.unparse(node.value).endswith("attempt")
    }
    assert assigning == {
        ("execution/attempt.py", "waiting_since"),
        ("execution/attempt_error.py", "context"),
        ("execution/attempt_error.py", "error"),
        ("execution/batches/items.py", "batch"),
        ("execution/perform.py", "control"),
        ("execution/perform.py", "thread_or_task"),
        ("execution/stacks.py", "stack_sample"),
    }
