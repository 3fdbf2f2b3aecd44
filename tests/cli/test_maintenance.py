"""`rota stats`, `check`, `purge`, `migrate` and `bench`."""

from __future__ import annotations

import json
import sqlite3
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from cli.conftest import Call, Shop, environment, run
from rota import Rota, State
from rota.admin import retention
from rota.model import TransferLock

pytestmark = pytest.mark.slow

STATES = ["scheduled", "queued", "held", "running", "succeeded", "failed", "cancelled"]


@pytest.mark.all_stores
def test_stats_shows_queues_states_and_the_oldest_wait(shop: Shop, call: Call) -> None:
    output = call("stats")
    assert "6 jobs" in output
    bills = next(line for line in output.splitlines() if line.startswith("bills")).split()
    assert bills == ["bills", "-", "-", "-", "-", "2", "-"]
    assert "The oldest due job has waited" in output
    assert "No workers are running." in output


def test_stats_as_json_has_the_documented_fields(shop: Shop, call: Call) -> None:
    report = call.json("stats")
    assert set(report) == {"states", "counts", "oldest_wait", "workers", "store"}
    assert list(report["states"]) == STATES
    assert report["states"] == dict.fromkeys(STATES, 0) | {
        "scheduled": 1,
        "queued": 1,
        "succeeded": 1,
        "failed": 2,
        "cancelled": 1,
    }
    assert set(report["counts"][0]) == {"queue", "task", "status", "jobs", "oldest_run_at"}
    assert sum(count["jobs"] for count in report["counts"]) == 6
    assert report["oldest_wait"] >= 0


def test_stats_reports_zero_jobs_for_an_empty_store(call: Call) -> None:
    assert call("stats").startswith("0 jobs in ")
    assert call.json("stats")["oldest_wait"] is None


@pytest.mark.all_stores
def test_check_succeeds_when_there_is_no_problem(call: Call) -> None:
    assert call("check") == "all is well\n"
    assert call.json("check") == {"ok": True, "problems": [], "paused": []}


def test_check_exits_with_status_1_when_there_is_a_problem(shop: Shop, call: Call) -> None:
    assert "unserved-queue" in call("check", status=1)
    report = call.json("check", "--max-wait", "0s", status=1)
    assert report["ok"] is False
    assert {"unserved-queue", "waiting"} <= {problem["kind"] for problem in report["problems"]}
    assert set(report["problems"][0]) == {"kind", "name", "severity", "text", "jobs", "job"}
    assert "waiting" not in call("check", "--max-wait", "a=b=0s", status=1)
    assert "waiting" in call("check", "--max-wait", "mail=0s", "--max-wait", "100w", status=1)
    for wrong in ("soon", "=5m", "mail="):
        call("check", "--max-wait", wrong, status=2)


@pytest.mark.all_stores
def test_purge_deletes_what_is_old_enough(shop: Shop, call: Call) -> None:
    assert "no finished job is old enough" in call("purge")
    assert call.json("purge", "--failed", "0", "--dry-run") == {"dry_run": True, "jobs": {"failed": 2}, "total": 2}
    assert "would delete 2 jobs (2 failed)" in call("purge", "--failed", "0", "--dry-run")
    assert len(shop.app.jobs(status="failed")) == 2
    assert "nothing was deleted" in call("purge", "--failed", "0", input="n\n", status=1)
    assert "deleted 2 jobs (2 failed)" in call("purge", "--failed", "0", "--yes")
    assert call.json("purge", "--succeeded", "0", "--cancelled", "0", "--yes")["total"] == 2
    assert {job.status for job in shop.app.jobs()} == {"queued", "scheduled"}


@pytest.mark.all_stores
def test_purge_without_a_confirmation_spares_jobs_that_expire_after_its_count(
    shop: Shop, call: Call, monkeypatch: pytest.MonkeyPatch
) -> None:
    look = retention.prunable
    shop.app.purge(succeeded=0)

    def meanwhile(*args: Any) -> dict[State, int]:
        found = look(*args)
        shop.app.drain()
        return found

    monkeypatch.setattr(retention, "prunable", meanwhile)
    assert "no finished job is old enough" in call("purge", "--succeeded", "0")
    assert shop.waiting.refresh().status is State.SUCCEEDED


@pytest.mark.all_stores
def test_purge_of_a_locked_store_is_refused_if_there_are_jobs_to_delete(shop: Shop, call: Call) -> None:
    shop.app.store.acquire_transfer_lock(TransferLock("a move", shop.app.url, "sqlite:////there.db", 1, leaving=True))
    assert "no finished job is old enough" in call("purge")
    assert "no finished job is old enough" in call("purge", "--yes")
    refused = call.result("purge", "--failed", "0", "--yes")
    assert refused.exit_code == 1
    assert "the jobs of this store are being moved to sqlite:////there.db" in refused.stderr
    assert len(shop.app.jobs(status="failed")) == 2


@pytest.mark.parametrize("url", ["sqlite", "postgres"], indirect=True)
def test_migrate_creates_the_tables_and_is_idempotent(call: Call) -> None:
    assert "are up to date" in call("migrate")
    assert "are up to date" in call("migrate")
    assert call("jobs") == "no jobs\n"


def test_migrate_sql_prints_the_schema_and_changes_nothing(tmp_path: Path) -> None:
    ended = run("migrate", "--url", "sqlite:///never.db", "--sql", cwd=tmp_path)
    assert not (tmp_path / "never.db").exists()
    database = sqlite3.connect(":memory:")
    database.executescript(ended.stdout)
    tables = {name for (name,) in database.execute("select name from sqlite_master where type = 'table'")}
    database.close()
    assert "rota_jobs" in tables


def test_commands_do_not_create_a_missing_sqlite_file(tmp_path: Path) -> None:
    for args in (("jobs",), ("stats",), ("check",), ("purge",), ("jobs", "delete", "--status", "failed", "--yes")):
        ended = run(*args, "--url", "sqlite:///typo.db", cwd=tmp_path)
        assert (ended.returncode, ended.stderr.count("\n")) == (1, 1)
        assert "there is no SQLite file typo.db" in ended.stderr
    assert not (tmp_path / "typo.db").exists()


@pytest.mark.all_stores
def test_missing_tables_are_reported_with_the_command_that_creates_them(shared_url: str, tmp_path: Path) -> None:
    ended = run("stats", "--url", shared_url, cwd=tmp_path)
    assert ended.returncode == 1
    assert "nothing has been enqueued there yet; `rota migrate` creates it" in ended.stderr
    assert ("relative to" in ended.stderr) == shared_url.startswith("sqlite:")  # only a file's path depends on the directory


def test_bench_without_a_checkout_reports_what_to_do(tmp_path: Path) -> None:
    # The package under test lies in a checkout, so it is made to believe that it was installed elsewhere.
    code = """
import rota
rota.__file__ = "/nowhere/site-packages/rota/__init__.py"
from rota.cli.group import rota as commands
commands(["bench"])
"""
    ended = subprocess.run([sys.executable, "-c", code], cwd=tmp_path, capture_output=True, text=True, check=False)
    assert ended.returncode == 1
    assert "clone the repository and run `rota bench`" in ended.stderr


def test_exactly_one_of_app_and_url_is_required(tmp_path: Path) -> None:
    ended = run("stats", cwd=tmp_path)
    assert ended.returncode == 2
    assert "ROTA_URL" in ended.stderr
    both = run("stats", "--app", "shop:app", "--url", "sqlite:///x.db", cwd=tmp_path)
    assert (both.returncode, "pass only one" in both.stderr) == (2, True)


def test_a_store_that_cannot_be_used_is_reported_in_one_line(tmp_path: Path) -> None:
    (tmp_path / "text.db").write_text("this is no database, " * 100)
    for url in ("sqlite:///text.db", "nosql://x", "postgresql://nobody@127.0.0.1:1/none"):
        ended = run("stats", cwd=tmp_path, env=environment(ROTA_URL=url))
        assert (ended.returncode, ended.stderr.count("\n")) == (1, 1)
        assert ended.stdout == ""


def test_json_output_is_valid_in_an_ascii_locale(tmp_path: Path) -> None:
    url = "sqlite:///jobs.db"
    run("send", "shop.greet", "é\ud83d\ude00".encode("utf-16", "surrogatepass").decode("utf-16"), "--url", url, cwd=tmp_path)
    ended = run(
        "jobs", "--json", "--url", url, cwd=tmp_path, env=environment(PYTHONIOENCODING="ascii", LANG="C", PYTHONUTF8="0")
    )
    assert json.loads(ended.stdout)["jobs"][0]["args"] == ["é😀"]


def test_a_command_with_only_the_url_keeps_the_files_journal_mode(tmp_path: Path) -> None:
    file, new = tmp_path / "jobs.db", tmp_path / "new.db"
    url = f"sqlite:///{file}"
    with Rota(url, journal="delete") as app:
        app.send("t")
        for command in (["stats"], ["check"], ["send", "t"], ["jobs", "cancel", "--queue", "default", "--yes"]):
            assert run(*command, "--url", url, cwd=tmp_path).returncode in {0, 1}
        moved = run("move", "--from", url, "--to", f"sqlite:///{new}", "--dry-run", cwd=tmp_path)
        assert moved.returncode == 0, moved.stderr
        assert app.stats().facts["journal"] == "delete"
        assert not Path(f"{file}-wal").exists()
    assert run("send", "t", "--url", f"sqlite:///{new}", cwd=tmp_path).returncode == 0
    with Rota(f"sqlite:///{new}", journal="kept") as app:
        assert app.stats().facts["journal"] == "wal"
