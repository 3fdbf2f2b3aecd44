"""`rota move` moves jobs from one store to another, reports progress, and resumes after it was killed."""

from __future__ import annotations

import json
import re
import signal
import sqlite3
import sys
from contextlib import closing
from pathlib import Path
from unittest.mock import ANY

import pytest

from cli.conftest import Call, environment, on_terminal
from cli.conftest import run as in_process
from rota._utils.ids import new_id
from rota.model import WorkerRow
from support import warm
from support.stores import ready_url
from support.transfers import contents, digest, fill, opened, some

pytestmark = [pytest.mark.slow, pytest.mark.all_stores]


@pytest.fixture
def files(tmp_path: Path) -> tuple[str, str]:
    """The URLs of a file with jobs in it, and of one that is not there."""
    source = f"sqlite:///{tmp_path / 'old.db'}"
    some(source, 3)
    return source, f"sqlite:///{tmp_path / 'new.db'}"


@pytest.fixture
def call(monkeypatch: pytest.MonkeyPatch) -> Call:
    for name in ("ROTA_URL", "ROTA_APP"):
        monkeypatch.delenv(name, raising=False)
    return Call()


def test_move_reports_the_jobs_that_it_moved(urls: tuple[str, str], call: Call) -> None:
    source, target = urls
    fill(source, 3)
    assert re.match(r"would move \d+ jobs \(.*3 failed", call("move", "--from", source, "--to", target, "--dry-run"))
    output = call("move", "--from", source, "--to", target)
    assert re.search(r"^moved \d+ jobs from .* to ", output)
    assert re.search(r"^both have the same \d+ jobs: .* held, 1 running, ", output, re.MULTILINE)
    assert f"is {digest(target)}\n" in output
    assert "from now on; the old store keeps its data but accepts no jobs" in output
    assert contents(target) == contents(source)
    assert "nothing to do" in call("move", "--from", source, "--to", target)


def test_move_reports_the_moved_jobs_as_json(files: tuple[str, str], call: Call, tmp_path: Path) -> None:
    source, target = files
    planned = call.json("move", "--from", source, "--to", target, "--dry-run")
    assert (planned["dry_run"], planned["total"], planned["jobs"]["queued"]) == (True, 3, 3)
    moved = call.json("move", "--from", source, "--to", target)
    assert moved == {
        "from": source,
        "to": target,
        "jobs": {"scheduled": 0, "queued": 3, "held": 0, "running": 0, "succeeded": 0, "failed": 0, "cancelled": 0},
        "total": 3,
        "attempts": 0,
        "keys": 0,
        "written": 3,
        "digest": digest(source),
        "differences": [],
    }
    again = call.json("move", "--from", source, "--to", target)
    assert (again["total"], again["written"], again["digest"]) == (3, 0, None)


def test_the_old_store_reports_where_its_jobs_are(files: tuple[str, str], call: Call) -> None:
    source, target = files
    call("move", "--from", source, "--to", target)
    result = call.result("send", "shop.some", "1", "--url", source)
    assert result.exit_code == 1
    assert f"the jobs of this store were moved to {target}" in result.stderr
    output = call("check", "--url", source, status=1)
    assert output.startswith(f"sealed: the jobs of this store were moved to {target}")
    assert "3 jobs in" in call("stats", "--url", source)


def test_explain_on_the_old_store_reports_where_the_job_was_moved(urls: tuple[str, str], call: Call) -> None:
    source, target = urls
    [id, *_] = some(source, 3)
    before = call.json("jobs", "explain", id, "--url", source)
    moved = call.json("move", "--from", source, "--to", target)
    shown = call.json("jobs", "explain", id, "--url", source)
    assert shown.pop("moved") == {"from": moved["from"], "to": moved["to"], "since": ANY, "done": True}
    why, waits = shown.pop("sentences")
    assert why.startswith(f"The jobs of this store were moved to {moved['to']} (")
    assert why.endswith("; that is why it does not run here, with or without workers.")
    assert waits.startswith("It has been due for ")
    assert shown == {name: before[name] for name in shown}
    output = " ".join(call("jobs", "explain", id, "--url", source).split())
    assert output.startswith("shop.some queued The jobs of this store were moved to ")
    assert "start one" not in output
    there = call.json("jobs", "explain", id, "--url", target)
    assert there["moved"] is None
    assert "No worker is alive: start one with rota worker." in there["sentences"]


def test_a_worker_on_the_old_store_exits_and_reports_where_its_jobs_are(
    files: tuple[str, str], folder: Path, call: Call
) -> None:
    source, target = files
    call("move", "--from", source, "--to", target)
    ended = in_process("worker", "--app", "shop:app", cwd=folder, env=environment(ROTA_URL=source))
    assert ended.returncode == 1
    [line] = ended.stderr.splitlines()
    assert f"critical: the worker exits: the jobs of this store were moved to {target}" in line


def test_a_running_worker_fails_the_move_with_one_line_and_status_1(files: tuple[str, str], call: Call) -> None:
    source, target = files
    with opened(source) as store:
        store.join(
            WorkerRow(
                new_id(), "mailer", host="web-1", pid=4711, queues=None, tasks=[], concurrency=1, lease=60_000_000, version="1"
            )
        )
    for more in ((), ("--dry-run",)):
        result = call.result("move", "--from", source, "--to", target, *more)
        assert (result.exit_code, result.stdout) == (1, "")
        [line] = result.stderr.splitlines()
        assert line.startswith("rota: workers are running on sqlite:///")
        assert "mailer (process 4711 on web-1)" in line


@pytest.mark.parametrize(
    ("args", "words"),
    [
        ((), "Missing option '--from'"),
        (("--from", "sqlite:///old.db"), "no target store given: pass --to"),
        (("--from", "sqlite:///old.db", "--to", "sqlite:///new.db", "--reopen"), "cannot be combined with --to or --dry-run"),
        (("--from", "sqlite:///old.db", "--dry-run", "--reopen"), "cannot be combined with --to or --dry-run"),
    ],
)
def test_conflicting_or_missing_options_are_usage_errors(args: tuple[str, ...], words: str, call: Call) -> None:
    result = call.result("move", *args)
    assert result.exit_code == 2
    assert words in result.stderr


def test_no_password_is_shown(tmp_path: Path, request: pytest.FixtureRequest, call: Call, files: tuple[str, str]) -> None:
    with ready_url("postgres", request, tmp_path) as url:
        secret = url.replace("postgres@", "postgres:geheim@")
        assert secret != url
        output = call("move", "--from", files[0], "--to", secret)
        refused = call.result("send", "shop.some", "1", "--url", files[0])
    assert "geheim" not in output + refused.output
    assert "postgres@" in output


def test_progress_is_printed_as_lines_without_a_terminal(files: tuple[str, str], tmp_path: Path) -> None:
    source, target = files
    some(source, 1_997)
    ended = in_process("move", "--from", source, "--to", target, "--json", cwd=tmp_path)
    assert ended.stderr.splitlines() == [f"{what}: {n}000 of 2000 jobs" for what in ("moved", "checked") for n in (1, 2)]
    assert json.loads(ended.stdout)["written"] == 2_000


def test_a_progress_bar_is_shown_on_a_terminal(files: tuple[str, str], tmp_path: Path) -> None:
    source, target = files
    some(source, 1_997)
    output = on_terminal("move", "--from", source, "--to", target, cwd=tmp_path, env=environment(TERM="xterm"), columns=200)
    assert re.search(r"moved .*2000/2000", output)
    assert re.search(r"checked .*2000/2000", output)
    assert "both have the same 2000 jobs: 2000 queued" in output


# Runs a command, and kills itself when it reports the line of progress that the first argument begins.
KILLED = """
import signal, sys
from rota.cli import main

line, write = sys.argv.pop(1), sys.stderr.write
sys.stderr.write = lambda text: signal.raise_signal(signal.SIGKILL) if str(text).startswith(line) else write(text)
main()
"""


def move_until(line: str, source: str, target: str) -> None:
    asked = [sys.executable, "-c", KILLED, line, "move", "--from", source, "--to", target]
    assert warm.run(asked, env=environment(), timeout=60).returncode == -signal.SIGKILL


@pytest.mark.parametrize(
    ("urls", "line"),
    [(("sqlite", "postgres"), "moved: 1"), (("redis", "sqlite"), "moved: 2"), (("postgres", "redis"), "checked: 2")],
    indirect=["urls"],
    ids=["sqlite-postgres", "redis-sqlite", "postgres-redis"],
)
def test_a_killed_move_resumes_with_the_same_result(line: str, urls: tuple[str, str], tmp_path: Path) -> None:
    source, target = urls
    fill(source, 1)
    some(source, 2_000)
    before = contents(source)
    move_until(line, source, target)
    ended = in_process("move", "--from", source, "--to", target, "--json", cwd=tmp_path)
    moved = json.loads(ended.stdout)
    assert moved["differences"] == []
    assert contents(target) == before
    if line == "moved: 1":
        assert 0 < moved["written"] < moved["total"]


# Runs a command, and is told to stop as by Ctrl-C once a page has arrived.
STOPPED = """
import signal
from rota.cli import main
from rota.admin.transfer.endpoints import Endpoint

pages = Endpoint.pages


def cut_short(side):
    found = pages(side)
    yield next(found)
    signal.raise_signal(signal.SIGINT)
    yield from found


Endpoint.pages = cut_short
main()
"""


def test_ctrl_c_leaves_both_stores_locked(urls: tuple[str, str], tmp_path: Path) -> None:
    source, target = urls
    some(source, 3)
    asked = [sys.executable, "-c", STOPPED, "move", "--from", source, "--to", target]
    ended = warm.run(asked, cwd=tmp_path, env=environment(), capture_output=True, text=True, timeout=60, check=False)
    assert ended.returncode == 130
    assert "Traceback" not in ended.stderr
    for url in urls:
        with opened(url) as store:
            assert store.transfer_lock() is not None


def test_a_difference_is_reported_with_exit_status_1(files: tuple[str, str], tmp_path: Path, call: Call) -> None:
    source, target = files
    some(source, 1_997)
    move_until("moved: 1", source, target)
    with closing(sqlite3.connect(target.removeprefix("sqlite:///"))) as there, there:
        there.execute("update rota_seal set lifted = true")
        there.execute("update rota_jobs set priority = 7 where rowid = 3")
        there.execute("update rota_seal set lifted = false")
    result = call.result("move", "--from", source, "--to", target)
    assert result.exit_code == 1
    assert re.search(r"the job \S+ differs in priority\n", result.stdout)
    assert "so neither accepts jobs: `rota move --from" in result.stderr
    [difference] = call.json("move", "--from", source, "--to", target, status=1)["differences"]
    assert "differs in priority" in difference
    assert "accepts jobs again" in call("move", "--from", source, "--reopen")
    call("send", "shop.some", "1", "--url", source)


def test_reopening_after_a_completed_move_needs_a_confirmation(files: tuple[str, str], call: Call) -> None:
    source, target = files
    call("move", "--from", source, "--to", target)
    result = call.result("move", "--from", source, "--reopen", input="n\n")
    assert result.exit_code == 1
    assert "where they may have run. Let them run here too?" in result.stdout
    assert "nothing was changed" in result.stdout
    assert call.result("send", "shop.some", "1", "--url", source).exit_code == 1
    report = call.json("move", "--from", source, "--reopen", "--yes")
    assert (report["reopened"], report["to"], report["done"]) == (source, target, True)
    call("send", "shop.some", "1", "--url", source)
    assert "accepts jobs" in call.result("move", "--from", source, "--reopen", "--yes").stderr
