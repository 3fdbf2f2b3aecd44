"""An attempt's phase, and who may change it."""

from __future__ import annotations

import ast
from pathlib import Path

import pytest

import rota
from rota.execution.attempt import SHUTDOWN, Attempt, Phase
from rota.model import Claimed


@pytest.fixture
def attempt() -> Attempt:
    return Attempt.unknown(Claimed("id", "task", "default", "{}", 1, 0, 1, 0, 0, None, 0, None), "worker")


def test_a_stop_request_keeps_it_from_running(attempt: Attempt) -> None:
    attempt.request_stop(SHUTDOWN)
    assert not attempt.may_run()
    assert attempt.phase is Phase.CLAIMED


def test_a_recorded_start_outlasts_a_call_that_did_not_happen(attempt: Attempt) -> None:
    attempt.send_start()
    attempt.settle_start(recorded=True)
    assert attempt.may_run()
    assert (attempt.phase, attempt.start_sent) == (Phase.RUNNING, True)
    attempt.did_not_run()
    assert attempt.phase is Phase.START_RECORDED


def test_no_other_module_assigns_its_fields() -> None:
    package = Path(rota.__file__).parent
    paths = [path for name in ("worker", "execution", "tasks", "django") for path in (package / name).rglob("*.py")]
    assigning = {
        path.relative_to(package).as_posix()
        for path in paths
        for node in ast.walk(ast.parse(path.read_bytes()))
        if isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Store) and ast.unparse(node.value).endswith("attempt")
    }
    assert assigning == {"execution/attempt.py"}
