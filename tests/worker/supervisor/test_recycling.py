"""Worker processes are replaced after `--max-jobs` jobs, or when they use too much memory."""

from __future__ import annotations

import signal

import pytest

from rota import Rota, State
from support.execution_log import account, lines, starts
from support.patience import PATIENCE
from support.workers import eventually, has_exited
from worker.supervisor.conftest import Launcher

pytestmark = pytest.mark.slow

LEAK = """
import os

from support.execution_log import noted
from rota import Rota

app = Rota(os.environ["SHOP_URL"])
kept = []


@app.task(name="leak", retry="0s")
def leak(megabytes: int) -> None:
    with noted(os.environ["SHOP_LEDGER"]):
        kept.append(b"x" * (megabytes * 1_000_000))
"""


@pytest.mark.slow
def test_a_process_is_replaced_after_max_jobs(launcher: Launcher, app: Rota) -> None:
    parent = launcher.start("--max-jobs", "40", "--name", "only")
    [first] = launcher.working(1)
    parent.wait_for_log("serves all queues")  # or that would be taken for the greeting of its successor
    ids: list[str] = []
    for _ in range(2):
        before = len(parent.log)
        while "is being replaced: it has finished" not in parent.log[before:]:
            jobs = app.named("quick").enqueue_many([()] * 10)
            ids += [job.id for job in jobs]
            eventually(lambda jobs=jobs: all(job.refresh().status.final for job in jobs))
        eventually(lambda before=before: "serves all queues" in parent.log[before:])
        eventually(lambda: len(app.workers()) == 1)
    assert launcher.working(1) != [first]
    assert [row.name for row in app.workers()] == ["only-1"]
    done = account(app, ids, launcher.execution_log)
    assert (done.states, done.repeated) == ({State.SUCCEEDED: len(ids)}, {})
    assert parent.stopped() == 0


@pytest.mark.parametrize("processes", [2])
def test_a_process_that_has_grown_too_large_is_replaced_and_the_others_are_not(
    launcher: Launcher, app: Rota, processes: int
) -> None:
    (launcher.folder / "leaks.py").write_text(LEAK)
    parent = launcher.start("--processes", str(processes), "--max-memory", "200MB", app="leaks:app")
    before = launcher.working(processes)
    assert app.named("leak").enqueue(300).wait(60).status is State.SUCCEEDED
    [grown] = {line.pid for line in lines(launcher.execution_log)}
    [seen] = parent.wait_for_log(rf"\(pid {grown}\) is being replaced: it uses (\d+) MB of memory")
    assert 180 <= int(seen) < 400  # it may be seen while it grows, and its own limit is nine tenths of the given one or more
    eventually(lambda: grown not in [row.pid for row in app.workers()] and len(app.workers()) == processes, within=PATIENCE)
    assert len({*before} & {row.pid for row in app.workers()}) == processes - 1
    assert parent.stopped() == 0


@pytest.mark.slow
def test_a_worker_due_for_recycling_keeps_working_while_its_successor_cannot_start(launcher: Launcher, app: Rota) -> None:
    parent = launcher.start("--max-jobs", "1")
    [first] = launcher.working(1)
    good = (launcher.folder / "shop.py").read_text()
    (launcher.folder / "shop.py").write_text("this is no Python")
    for _ in range(2):
        assert app.named("quick").enqueue().wait(60).status is State.SUCCEEDED
    parent.wait_for_log("before it could take over from worker 1")
    assert app.named("quick").enqueue().wait(60).status is State.SUCCEEDED
    (launcher.folder / "shop.py").write_text(good)
    eventually(lambda: [row.pid for row in app.workers()] not in ([], [first]), within=PATIENCE)
    assert parent.stopped() == 0


@pytest.mark.slow
@pytest.mark.parametrize("end", ["finish", "SIGTERM", "SIGHUP"])
@pytest.mark.full(unless="finish|SIGTERM")
def test_a_recycled_process_keeps_its_job_until_it_ends_or_a_signal_comes(launcher: Launcher, app: Rota, end: str) -> None:
    parent = launcher.start("--max-jobs", "1", "--shutdown-timeout", "0")
    [first] = launcher.working(1)
    long = app.named("until").enqueue(str(launcher.folder / "go"))
    eventually(lambda: starts(launcher.execution_log, long.id) == 1)
    app.named("quick").enqueue()
    eventually(lambda: [row.queues for row in app.workers() if row.pid == first] == [[]])
    assert app.named("quick").enqueue().wait(60).status is State.SUCCEEDED
    eventually(lambda: len({row.pid for row in app.workers()} | set(launcher.loaded())) == 3)  # recycled once more
    assert [(row.state, row.claim) for row in app.store.get([long.id])] == [(State.RUNNING, 1)]
    if end == "finish":
        (launcher.folder / "go").touch()
    else:
        parent.send(getattr(signal, end))
    eventually(lambda: has_exited(first))
    assert [record.outcome for record in app.store.attempts(long.id)][:1] == ([] if end == "finish" else ["released"])
    assert (long.refresh().status is State.SUCCEEDED) == (end == "finish")
