"""`rota jobs rehearse`: its report, its exit status, and the rights that it needs."""

from __future__ import annotations

import json
import sqlite3
import sys
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import TYPE_CHECKING, Any
from urllib.parse import urlsplit, urlunsplit

import psycopg
import pytest

from cli.conftest import Call
from rota import Rota, current_job

if TYPE_CHECKING:
    from support.postgres_servers import PostgresServer
    from support.redis_servers import RedisServer

APP = """
from rota import Rota, current_job

app = Rota({url!r}, strict_steps="arguments")

@app.task(name="onboard", **{options!r})
def onboard(user: int) -> None:
    print("outside steps")
    current_job().step("welcome", str, {subject!r} if user else "Welcome")
    current_job().receive("answer", int, timeout="7d")
"""


def fill(url: str, jobs: int = 3) -> list[str]:
    """Leave jobs waiting, and one that has not begun. Return the ids of the former, newest first."""
    with Rota(url) as app:

        @app.task(name="onboard")
        def onboard(user: int) -> None:
            current_job().step("welcome", str, "Welcome")
            current_job().receive("answer", int, timeout="7d")

        ids = [onboard.enqueue(user).id for user in range(jobs)]
        app.drain()
        onboard.enqueue(jobs)
    return ids[::-1]


@pytest.fixture
def code(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Any]:
    """Write the app, and return the command that rehearses it."""
    monkeypatch.setattr(sys, "path", sys.path.copy())
    monkeypatch.setattr(sys, "dont_write_bytecode", True)

    def write(url: str, subject: str = "Welcome", **options: object) -> list[str]:
        sys.modules.pop("rehearsed", None)
        (tmp_path / "rehearsed.py").write_text(APP.format(url=url, subject=subject, options=options))
        return ["jobs", "rehearse", "--app", "rehearsed:app", "--app-dir", str(tmp_path)]

    yield write
    sys.modules.pop("rehearsed", None)


def test_the_report_names_the_jobs_that_would_fail(url: str, call: Call, code: Any) -> None:
    ids = fill(url)
    lines = [" ".join(line.split()) for line in call(*code(url, "Welcome!"), status=1).splitlines()]
    assert lines[1:5] == ["onboard 1 3 1 0 2 0 0", "onboard - 1 1 0 0 0 0", "", "onboard: 2 jobs would fail"]
    assert lines[-3:] == [", ".join(ids[:2]), "", "rehearsed 4 jobs: 2 would fail"]
    report = call.json(*code(url, "Welcome!"), status=1)
    assert (report["jobs"], report["ok"], report["fails"]) == (4, 2, 2)
    assert [(each["task"], each["version"], each["jobs"]) for each in report["versions"]] == [
        ("onboard", 1, 3),
        ("onboard", None, 1),
    ]
    assert [(each["id"], each["verdict"]) for each in report["problems"]] == [(id, "fails") for id in ids[:2]]
    assert "'welcome' was saved with other arguments" in report["problems"][0]["reason"]


@pytest.mark.parametrize(
    ("subject", "options", "status", "summary"),
    [
        ("Welcome", {}, 0, "all can go on"),
        ("Welcome!", {"strict_steps": "off"}, 0, "2 would go on with a warning"),
        ("Welcome", {"at_most_once": True}, 3, "3 could not be judged"),
    ],
)
def test_the_exit_status_and_summary_reflect_the_outcome(
    url: str, call: Call, code: Any, subject: str, options: Any, status: int, summary: str
) -> None:
    fill(url)
    assert call(*code(url, subject, **options), status=status).endswith(f"rehearsed 4 jobs: {summary}\n")


def test_task_selects_jobs_and_a_misspelled_one_is_an_error(url: str, call: Call, code: Any) -> None:
    assert call(*code(url)) == "no unfinished jobs\n"
    fill(url)
    with Rota(url) as app:
        app.send("gone")
    assert "this code has no task named gone" in call(*code(url), status=1)
    assert call.json(*code(url), "--task", "onboard")["jobs"] == 4
    misspelled = call.result(*code(url), "--task", "onbord")
    assert (misspelled.exit_code, "did you mean onboard" in misspelled.stderr.lower()) == (2, True)


def test_a_large_store_shows_progress(url: str, call: Call, code: Any) -> None:
    with Rota(url) as app:
        app.named("onboard").enqueue_many([("no number",)] * 450)
    result = call.result(*code(url), "--json")
    assert "rehearsed: 225 of 450 jobs" in result.stderr
    assert len({each["id"] for each in json.loads(result.stdout)["problems"]}) == 450


def test_a_rehearsal_needs_no_write_lock_on_sqlite(tmp_path: Path, code: Any) -> None:
    fill(url := f"sqlite:///{tmp_path}/jobs.db?patience=0")
    with closing(sqlite3.connect(tmp_path / "jobs.db")) as writer:
        writer.execute("begin immediate")
        assert Call().json(*code(url, "Welcome!"), status=1)["fails"] == 2


@pytest.mark.slow
def test_a_role_that_may_only_select_is_enough(postgres_server: PostgresServer, code: Any) -> None:
    with postgres_server.database(tables=True) as url, psycopg.connect(url, autocommit=True) as owner:
        fill(url)
        owner.execute("create role rehearser login")
        try:
            owner.execute("grant select on all tables in schema public to rehearser")
            owner.execute("alter role rehearser set default_transaction_read_only = on")
            parts = urlsplit(url)
            reader = urlunsplit(parts._replace(netloc=f"rehearser@{parts.netloc.rpartition('@')[2]}"))
            report = Call().json(*code(reader, "Welcome!"), status=1)
            assert (report["ok"], report["fails"]) == (2, 2)
        finally:
            owner.execute("drop owned by rehearser")
            owner.execute("drop role rehearser")


def test_a_redis_user_that_may_not_write_is_enough(redis_server: RedisServer, code: Any) -> None:
    rights = "on >secret ~{rehearsed}* -@all +@read +@scripting +@connection -@dangerous +info +time"

    def url(**user: str) -> str:
        base = redis_server.url(**user)
        return f"{base}{'&' if '?' in base else '?'}prefix=rehearsed"

    fill(url())
    with redis_server.client() as admin:
        admin.execute_command("ACL", "SETUSER", "rehearser", *rights.split())
        try:
            report = Call().json(*code(url(user="rehearser", password="secret"), "Welcome!"), status=1)
            assert (report["ok"], report["fails"]) == (2, 2)
        finally:
            admin.execute_command("ACL", "DELUSER", "rehearser")
            admin.delete(*admin.scan_iter("{rehearsed}*"))
