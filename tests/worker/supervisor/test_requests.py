"""A supervisor does not undo an operator's requests to its workers."""

from __future__ import annotations

import os
import signal
from functools import partial

import pytest

from support.app_helpers import states
from support.patience import PATIENCE
from support.workers import eventually

pytestmark = pytest.mark.slow


def test_a_process_that_replaces_a_quiet_one_is_quiet_until_it_is_resumed(yard) -> None:
    app, supervisor = yard.app, yard.start("--processes", "1", "--name", "w")
    [pid] = yard.working(1)
    app.quiet_workers("w-1", wait=True, timeout=PATIENCE)
    job = app.named("quick").enqueue()
    for replace in (partial(os.kill, pid, signal.SIGKILL), partial(supervisor.send, signal.SIGHUP)):
        replace()
        [row] = eventually(lambda old=pid: len(rows := app.workers()) == 1 and rows[0].pid != old and rows)
        assert (row.quiet, states(job)) == (True, ["queued"])
        pid = row.pid
    app.resume_workers("w-1", wait=True, timeout=PATIENCE)
    assert job.wait(PATIENCE).status == "succeeded"
    os.kill(pid, signal.SIGKILL)
    assert app.named("quick").enqueue().wait(PATIENCE).status == "succeeded"


def test_a_stopped_worker_is_not_replaced_and_the_supervisor_exits_with_the_last(yard) -> None:
    app, supervisor = yard.app, yard.start("--processes", "2", "--name", "w")
    yard.working(2)
    app.stop_workers("w-1", wait=True, timeout=PATIENCE)
    supervisor.send(signal.SIGHUP)
    supervisor.said("rolling restart: done")
    yard.working(1)
    assert ([each.name for each in app.workers()], len(yard.loaded())) == (["w-2"], 3)
    app.stop_workers("*")
    assert (supervisor.wait(), app.workers()) == (0, [])
    assert "ERROR" not in supervisor.log
