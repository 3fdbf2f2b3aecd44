"""Limits hold for the real start and end times of task functions, as the functions log them.

`tests/simulation` checks rates in every window while workers are frozen and killed.
"""

from __future__ import annotations

import signal
import time
from collections.abc import Iterator
from itertools import accumulate
from pathlib import Path

import pytest
from fleet import Fleet, Program

from released import LAST
from released.sources import unpack
from rota import Rota
from support.workers import eventually, wait_for_count

pytestmark = [pytest.mark.all_stores, pytest.mark.slow, pytest.mark.timeout(300)]

RATE = 500


@pytest.fixture
def app(url: str) -> Iterator[Rota]:
    with Rota(url) as app:
        app.migrate()
        yield app


def events(fleet: Fleet, *names: str, by: Program | None = None) -> list[tuple[float, str]]:
    lines = fleet.execution_log.read_text().split("\n")[:-1] if fleet.execution_log.exists() else []
    rows = (line.split() for line in lines)
    return sorted((float(at), name) for at, pid, name in rows if name in names and (by is None or int(pid) == by.pid))


@pytest.fixture(scope="module")
def release(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return unpack(LAST, tmp_path_factory.mktemp("release"))


@pytest.mark.full(unless="redis")
def test_workers_of_the_last_release_share_a_rate_with_new_ones(app: Rota, fleet: Fleet, release: Path) -> None:
    """A slow machine only makes starts later, so the bound needs no margin."""
    old = fleet.program("fault_paced", "rate", "60", packages=[release])
    app.named("paced").enqueue_many([()] * 20)
    eventually(lambda: len(events(fleet, "start", by=old)) == 20, within=60)
    for _ in range(2):
        fleet.program("fault_paced", "rate", "60")
    eventually(lambda: len(app.store.workers()) == 3, within=60)
    due = time.monotonic() + 1
    app.named("paced").using(delay=1).enqueue_many([()] * 500)
    wait_for_count(lambda: len(events(fleet, "start")), 520)
    assert len(events(fleet, "start")) == 520
    assert old.alive
    assert [number for number, (at, _) in enumerate(events(fleet, "start")[20:]) if at < due + number / RATE] == []


@pytest.mark.full
def test_workers_of_the_last_release_share_a_concurrency_limit_with_new_ones(app: Rota, fleet: Fleet, release: Path) -> None:
    app.named("narrow").enqueue_many([()] * 10_000)
    old = fleet.program("fault_paced", "concurrency", "60", packages=[release])
    eventually(lambda: len(events(fleet, "enter", by=old)) >= 20, within=60)
    for _ in range(2):
        fleet.program("fault_paced", "concurrency", "60")
    eventually(lambda: len(events(fleet, "enter")) - len(events(fleet, "enter", by=old)) >= 200, within=60)
    assert old.alive
    assert max(accumulate(1 if name == "enter" else -1 for _, name in events(fleet, "enter", "leave"))) == 3


@pytest.mark.parametrize(
    ("shared_url", "task"), [("sqlite", "offloads"), ("postgres", "spin"), ("redis", "spin")], indirect=["shared_url"]
)
def test_a_forced_stop_passes_no_permit_on_before_the_process_is_gone(app: Rota, fleet: Fleet, task: str) -> None:
    first, _ = app.named(task).enqueue_many([(), ()])
    stopped = fleet.program("fault_paced", "endless", "600")
    eventually(lambda: events(fleet, "beat"), within=60)
    successor = fleet.program("fault_paced", "endless", "600")
    eventually(lambda: len(app.store.workers()) == 2, within=60)
    stopped.send(signal.SIGTERM)
    assert stopped.wait() == 0
    eventually(lambda: events(fleet, "beat", by=successor), within=60)
    assert events(fleet, "beat", by=stopped)[-1] < events(fleet, "beat", by=successor)[0]
    assert [record.outcome for record in app.store.attempts(first.id)] == ["released"]
