"""A worker that was frozen while its jobs were moved to another store runs nothing when it wakes."""

from __future__ import annotations

import signal
from pathlib import Path

import pytest
from fleet import Fleet

from rota import Rota, StoreError
from rota.admin.transfer import TransferResult, move
from support.execution_log import starts
from support.patience import PATIENCE
from support.stores import only_full
from support.workers import eventually

pytestmark = [pytest.mark.slow, pytest.mark.all_stores, pytest.mark.timeout(300)]


def moved(source: str, target: str) -> TransferResult:
    """Move as soon as no lease holds any more."""

    def done() -> TransferResult | None:
        try:
            return move(source, target)
        except StoreError as error:
            assert "workers are running on" in str(error)  # noqa: PT017  # which passes
            return None

    return eventually(done, within=PATIENCE)


@pytest.mark.parametrize(
    "tasks", [only_full(()), ("until",), only_full(("auntil",)), ("quick",) * 100], ids=["idle", "thread", "loop", "outcomes"]
)
def test_a_worker_that_wakes_after_a_move_exits_with_one_message(
    tasks: tuple[str, ...], app: Rota, fleet: Fleet, execution_log: Path, tmp_path: Path
) -> None:
    go = tmp_path / "go"
    worker = fleet.worker(lease=1.0)
    eventually(lambda: len(app.workers()) == 1)
    for task in tasks:
        app.named(task).enqueue(*(() if task == "quick" else (str(go),)))
    if tasks:
        eventually(lambda: starts(execution_log))
    fleet.freeze(worker)
    target = f"sqlite:///{tmp_path / 'new.db'}"
    there = moved(app.url, target).target
    worker.send(signal.SIGCONT)
    assert worker.wait() == 1
    assert "Traceback" not in worker.log
    assert " ERROR " not in worker.log
    lines = worker.log.splitlines()
    [at] = [at for at, line in enumerate(lines) if " CRITICAL " in line]
    assert f"the worker exits: the jobs of this store were moved to {there}" in lines[at]
    assert not [line for line in lines[at:] if "the store is unavailable" in line]
