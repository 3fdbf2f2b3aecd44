"""The demo accounts for every job and leaves no files behind."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import time
from pathlib import Path

import psutil
import pytest

from cli.conftest import command, environment, on_terminal, run
from rota import Rota, State
from rota.cli.demo.effects import Effect
from rota.cli.demo.run import next_steps
from rota.cli.demo.scenario import Expectations
from rota.cli.demo.verify import run_checks
from rota.model import JobRow
from support.patience import PATIENCE
from support.stores import only_full


@pytest.mark.slow
def test_the_demo_in_a_pipe_accounts_for_every_job_and_exits(tmp_path: Path) -> None:
    env = environment(TMPDIR=str(tmp_path), PYTHONIOENCODING="ascii:strict")
    ended = run("demo", "--seconds", "2", cwd=tmp_path, env=env)
    assert ended.returncode == 0, ended.stdout + ended.stderr
    assert ended.stderr == ""
    assert "Everything adds up" in ended.stdout
    assert "worker risky was killed by SIGKILL" in ended.stdout
    assert "demo.crash was rescued from the dead worker: queued again" in ended.stdout
    assert "on attempt" not in ended.stdout
    assert "rota.signals" not in ended.stdout
    assert "WRONG" not in ended.stdout
    assert "\x1b" not in ended.stdout
    assert "Next:" in ended.stdout
    assert not list(tmp_path.iterdir())


@pytest.mark.slow
def test_the_demos_next_steps_begin_with_a_command_that_exists(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(sys, "argv", [".venv/bin/rota", "demo"])
    assert [step.split()[0] for step in next_steps(None)] == [".venv/bin/rota"] * 4
    monkeypatch.setattr(sys, "argv", ["src/rota/__main__.py", "demo"])
    assert all(step.startswith(f"{sys.executable} -m rota ") for step in next_steps(None))
    (tmp_path / "rota").touch(mode=0o755)
    assert [step.split()[0] for step in next_steps(None)] == ["rota"] * 4


@pytest.mark.full
def test_the_demo_keeps_a_store_that_was_named(tmp_path: Path) -> None:
    with Rota(f"sqlite:///{tmp_path / 'demo.db'}") as app:  # what an interrupted run left does not count
        app.named("demo.send_mail").using(queue="demo-mail").enqueue_many([(1,)] * 20)
        app.named("demo.refund").using(queue="demo-office", delay=60).enqueue(2)
    ended = run("demo", "--seconds", "1", "--url", "sqlite:///demo.db", cwd=tmp_path)
    assert ended.returncode == 0, ended.stdout + ended.stderr
    failed = run("jobs", "--status", "failed", "--url", "sqlite:///demo.db", cwd=tmp_path).stdout
    assert "demo.crash" in failed


@pytest.mark.slow
def test_an_interrupted_demo_ends_its_workers_without_a_traceback(tmp_path: Path) -> None:
    process = subprocess.Popen(
        command("demo"), cwd=tmp_path, env=environment(TMPDIR=str(tmp_path)), stdout=subprocess.PIPE, stderr=subprocess.PIPE
    )
    with process:
        assert process.stdout is not None
        assert process.stderr is not None
        while b"running" not in process.stdout.readline():
            pass
        workers = psutil.Process(process.pid).children()
        assert workers
        os.kill(process.pid, signal.SIGINT)
        process.stdout.read()
        assert b"Traceback" not in process.stderr.read()
    assert process.returncode == 130
    assert not psutil.wait_procs(workers, timeout=PATIENCE)[1]
    assert not list(tmp_path.iterdir())


@pytest.mark.parametrize(("columns", "encoding"), [only_full(110, "utf-8"), (60, "ascii:strict")])
@pytest.mark.slow
def test_the_demo_on_a_terminal_shows_its_live_view(tmp_path: Path, columns: int, encoding: str) -> None:
    env = environment(TMPDIR=str(tmp_path), TERM="xterm-256color", PYTHONIOENCODING=encoding)
    output = on_terminal("demo", "--seconds", "1", cwd=tmp_path, env=env, columns=columns)
    for part in ("a shop's afternoon", "succeeded", "workers and reports", "everything adds up", "Next:"):
        assert part in output


@pytest.mark.slow
def test_no_password_is_shown(tmp_path: Path) -> None:
    url = "postgresql://shop:secret@127.0.0.1:1/none"
    for args in (("demo",), ("stats",), ("jobs", "retry", "--status", "failed"), ("migrate",), ("worker", "--help")):
        ended = run(*args, *(() if "worker" in args else ("--url", url)), cwd=tmp_path)
        assert "secret" not in ended.stdout + ended.stderr
        assert "Traceback" not in ended.stderr


def test_memory_is_refused(tmp_path: Path) -> None:
    assert run("demo", "--url", "memory://", cwd=tmp_path).returncode == 2


def consistent_records() -> tuple[Expectations, list[JobRow], list[Effect]]:
    """The records of a short demo run that passes every check."""
    kept = Expectations(calls=4, deduplicated=1, crashed=["crash"], backlog=["mail"], express=["express"])
    kept.expected = {"express": State.SUCCEEDED, "mail": State.SUCCEEDED, "crash": State.FAILED}
    rows = [row("express"), row("mail"), row("crash", State.FAILED, "worker lost: gone")]
    effects = [began("express", 1), completed("express", 2), began("mail", 3), completed("mail", 4), began("crash", 5)]
    return kept, rows, effects


def row(id: str, state: State = State.SUCCEEDED, reason: str | None = None) -> JobRow:
    return JobRow(
        id,
        "demo.x",
        "demo-mail",
        state,
        priority=0,
        due=0,
        created_at=0,
        claim=1,
        excused=0,
        max_attempts=5,
        args="{}",
        finished_at=10,
        reason=reason,
    )


def began(job: str, at: int) -> Effect:
    return Effect(job, "demo.x", attempt=1, completed=False, at=at)


def completed(job: str, at: int) -> Effect:
    return Effect(job, "demo.x", attempt=1, completed=True, at=at)


def failed_checks(kept: Expectations, rows: list[JobRow], effects: list[Effect], lost: str = "crash") -> int:
    return sum(1 for each in run_checks(kept, rows, effects, {lost}) if not each.passed)


@pytest.mark.slow
def test_consistent_records_have_no_discrepancy() -> None:
    assert failed_checks(*consistent_records()) == 0


@pytest.mark.slow
def test_a_crashing_job_that_failed_for_another_reason_is_noticed() -> None:
    assert failed_checks(*consistent_records(), lost="another") == 1


@pytest.mark.slow
def test_a_job_that_vanished_is_noticed() -> None:
    kept, rows, effects = consistent_records()
    assert failed_checks(kept, rows[1:], effects) > 0


@pytest.mark.slow
def test_work_done_twice_is_noticed() -> None:
    kept, rows, effects = consistent_records()
    assert failed_checks(kept, rows, [*effects, completed("mail", 6)]) > 0


@pytest.mark.slow
def test_work_of_a_failed_job_is_noticed() -> None:
    kept, rows, effects = consistent_records()
    assert failed_checks(kept, rows, [*effects, completed("crash", 6)]) > 0


@pytest.mark.slow
def test_a_task_function_that_starts_after_its_job_finished_is_noticed() -> None:
    kept, rows, effects = consistent_records()
    assert failed_checks(kept, rows, [*effects, began("mail", time.time_ns())]) > 0


@pytest.mark.slow
def test_a_call_that_is_not_accounted_for_is_noticed() -> None:
    kept, rows, effects = consistent_records()
    kept.calls += 1
    assert failed_checks(kept, rows, effects) > 0
