"""`rota purge` repairs missing Redis keys, reports progress, and resumes after an interruption."""

from __future__ import annotations

import json
import signal
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from redis import Redis

from cli.conftest import Call, environment, on_terminal
from rota import Rota
from rota.stores.redis import repair
from support import warm
from support.redis_servers import RedisServer, serving

pytestmark = pytest.mark.slow

MANY = 1_000
FEW = 5
"""Jobs of a step, so that there are more steps than a worker does at once."""


@pytest.fixture
def server() -> Iterator[RedisServer]:
    with serving(appendonly="no") as server:
        yield server


@pytest.fixture
def keys(server: RedisServer) -> Iterator[Redis]:
    with server.client() as keys:
        yield keys


@pytest.fixture
def call() -> Call:
    return Call()


@pytest.fixture
def small_steps(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(repair, "_STEP_SIZE", FEW)


@pytest.fixture
def damaged(server: RedisServer, keys: Redis) -> str:
    """The URL of a store of a thousand jobs, of which a tenth is gone, a half is found no more, and none is counted."""
    with Rota(server.url()) as app:
        jobs = [app.named("shop.some").using(queue=queue).enqueue_many([()] * (MANY // 2)) for queue in ("mail", "bills")]
    for each in jobs[0][: MANY // 10]:
        keys.delete("{rota}:job:" + each.id.replace("-", ""))
    keys.delete("{rota}:counts", "{rota}:queued:0:bills")
    return server.url()


def counted(url: str) -> dict[str, int]:
    """How many jobs each queue has, as they are counted. All are queued."""
    with Rota(url) as app:
        return {count.queue: count.jobs for count in app.stats().counts}


REPAIRED = {"mail": MANY * 4 // 10, "bills": MANY // 2}


def test_one_purge_repairs_a_whole_large_store(damaged: str, call: Call, small_steps: None) -> None:
    assert counted(damaged) == {}
    result = call.result("purge", "--url", damaged)
    assert (result.exit_code, result.stdout) == (0, "no finished job is old enough\n")
    assert counted(damaged) == REPAIRED
    lines = result.stderr.splitlines()
    assert lines[-1] == ("keys of this store were deleted: 100 jobs gone, 500 jobs recovered, and the store was repaired")
    assert {line.split(":")[0] for line in lines[:-1]} == {"scanned", "found", "counted"}
    assert "scanned: 500 of 1000 jobs" in lines
    assert "counted: 900 of 900 jobs" in lines
    assert call.result("purge", "--url", damaged).stderr == ""


def test_a_repair_leaves_the_json_output_unchanged(damaged: str, call: Call) -> None:
    result = call.result("purge", "--url", damaged, "--failed", "0", "--json")
    assert json.loads(result.stdout) == {"dry_run": False, "jobs": {"failed": 0}, "total": 0}
    assert "500 jobs recovered" in result.stderr
    assert counted(damaged) == REPAIRED


def test_a_small_repair_reports_no_progress(server: RedisServer, keys: Redis, call: Call) -> None:
    with Rota(server.url()) as app:
        app.named("shop.some").enqueue_many([()] * 3)
    keys.delete("{rota}:counts")
    assert call.result("purge", "--url", server.url()).stderr == (
        "keys of this store were deleted: 0 jobs gone, 0 jobs recovered, and the store was repaired\n"
    )


def test_recovered_jobs_are_counted_before_the_confirmation(server: RedisServer, keys: Redis, call: Call) -> None:
    with Rota(server.url()) as app:
        for job in app.named("shop.some").enqueue_many([()] * 3):
            job.cancel()
    keys.delete("{rota}:finished:cancelled")
    result = call.result("purge", "--cancelled", "0", "--url", server.url(), input="n\n")
    assert f"Delete 3 jobs (3 cancelled) from {server.url()}" in result.stdout
    assert "nothing was deleted" in result.stdout
    assert "deleted 3 jobs" in call("purge", "--cancelled", "0", "--yes", "--url", server.url())


def test_progress_bars_are_shown_on_a_terminal(damaged: str, tmp_path: Path) -> None:
    shown = on_terminal("purge", "--url", damaged, cwd=tmp_path, env=environment(TERM="xterm"), columns=120)
    assert "scanned" in shown
    assert "500 jobs recovered" in shown
    assert "no finished job is old enough" in shown


AfterSteps = Callable[[int, Callable[[], object]], None]


@pytest.fixture
def after_steps(monkeypatch: pytest.MonkeyPatch) -> AfterSteps:
    """Have something happen once, as a step of this number is done."""
    run = repair.Repair._run

    def ask(steps: int, happen: Callable[[], object]) -> None:
        left = iter(range(steps))

        def then(self: repair.Repair, name: str, *values: object) -> bytes:
            reply = run(self, name, *values)
            if name == "repair_jobs" and next(left, None) is None:
                monkeypatch.setattr(repair.Repair, "_run", run)
                happen()
            return reply

        monkeypatch.setattr(repair.Repair, "_run", then)

    return ask


def test_a_repair_resumes_immediately_after_ctrl_c(
    damaged: str, call: Call, small_steps: None, after_steps: AfterSteps
) -> None:
    after_steps(150, lambda: signal.raise_signal(signal.SIGINT))
    ended = call.result("purge", "--url", damaged)
    assert (ended.exit_code, ended.stdout) == (130, "")
    assert "rota: interrupted. The repair is incomplete: run the same command again" in ended.stderr
    assert "scanned: 600 of 1000 jobs" in ended.stderr
    result = call.result("purge", "--url", damaged)
    lines = result.stderr.splitlines()
    assert lines[0].startswith("scanned: 6")
    assert "100 jobs gone, 500 jobs recovered" in lines[-1]
    assert counted(damaged) == REPAIRED


# Runs a command whose steps are small, and is told to stop as by Ctrl-C within one of them.
STOPPED = """
import signal
from rota.cli import main
from rota.stores.redis import repair

repair._STEP_SIZE = 5
run = repair.Repair._run


def stopped(self, name, *values):
    if name == "repair_recount":
        signal.raise_signal(signal.SIGINT)
    return run(self, name, *values)


repair.Repair._run = stopped
main()
"""


def test_a_process_that_is_interrupted_ends_without_a_traceback(damaged: str, keys: Redis, tmp_path: Path, call: Call) -> None:
    asked = [sys.executable, "-c", STOPPED, "purge", "--url", damaged]
    ended = warm.run(asked, cwd=tmp_path, env=environment(), capture_output=True, text=True, timeout=60, check=False)
    assert ended.returncode == 130
    assert "Traceback" not in ended.stderr
    assert not keys.hexists("{rota}:damage", "mender")
    assert "100 jobs gone, 500 jobs recovered" in call.result("purge", "--url", damaged).stderr
    assert counted(damaged) == REPAIRED


def test_an_outage_halfway_is_reported_with_how_to_resume(
    server: RedisServer, damaged: str, call: Call, small_steps: None, after_steps: AfterSteps
) -> None:
    after_steps(10, server.kill)
    ended = call.result("purge", "--url", damaged)
    assert ended.exit_code == 1
    assert ended.stderr.splitlines()[-1].startswith("rota: Redis at ")
    assert "run the same command again to resume it" in ended.stderr


def test_a_repair_by_another_process_is_reported(damaged: str, keys: Redis, call: Call) -> None:
    now, _ = keys.time()
    keys.hset("{rota}:damage", mapping={"since": now * 1_000_000, "mender": "another", "seen": now * 1_000_000})
    result = call.result("purge", "--url", damaged)
    assert (result.exit_code, result.stdout) == (0, "no finished job is old enough\n")
    assert "another process is repairing it" in result.stderr
    assert counted(damaged) == {}
