"""`rota migrate` reports in advance what it would do, and whether older workers can keep running."""

from __future__ import annotations

import re
import sqlite3
from contextlib import closing
from pathlib import Path

import psycopg
import pytest

from cli.conftest import Call
from rota import Rota
from rota.stores.sql import queries
from support.newer_schema import GO_ON, newer
from support.postgres_servers import PostgresServer

pytestmark = pytest.mark.slow

KNOWN = queries.migrations("sqlite")
END = "-- Older processes end.\n\nalter table rota_jobs add column colour text;\n"


@pytest.fixture
def url(shared_url: str) -> str:
    """A store of the test's own, because a migration would change a schema that is used again."""
    return shared_url


@pytest.fixture
def fresh(tmp_path: Path) -> str:
    """The URL of a file that is not there."""
    return f"sqlite:///{tmp_path / 'fresh.db'}"


def test_a_plan_creates_no_tables_and_names_the_command_that_does(fresh: str, tmp_path: Path) -> None:
    call = Call()
    assert "there are no tables yet; `rota migrate` runs" in call("migrate", "--plan", "--url", fresh)
    planned = call.json("migrate", "--plan", "--url", fresh)
    assert (planned["new"], planned["older_may_stay"], len(planned["migrations"])) == (True, True, len(KNOWN))
    assert list(tmp_path.iterdir()) == []
    assert "`rota migrate`" in call("migrate", "--check", "--url", fresh, status=1)
    assert "ran 0001_tables" in call("migrate", "--url", fresh)
    assert "no pending migrations" in call("migrate", "--check", "--url", fresh)


def test_a_file_with_only_unrelated_tables_counts_as_a_new_store(fresh: str, tmp_path: Path) -> None:
    with closing(sqlite3.connect(tmp_path / "fresh.db")) as other:
        other.execute("create table shop (name text)")
    before = (tmp_path / "fresh.db").read_bytes()
    call = Call()
    assert "there are no tables yet" in call("migrate", "--plan", "--url", fresh)
    assert call.json("migrate", "--check", "--url", fresh, status=1)["new"] is True
    assert "there are no Rota tables in sqlite:///" in call.result("stats", "--url", fresh).output
    assert (tmp_path / "fresh.db").read_bytes() == before


@pytest.mark.parametrize("shared_url", ["sqlite", "postgres"], indirect=True)
def test_a_plan_reports_whether_workers_may_stay_up(call: Call) -> None:
    with newer(GO_ON.replace("go on", "go on: they see no colours")):
        output = call("migrate", "--plan")
        assert "0999_later: older workers can keep running (they see no colours)" in output
        assert "`rota migrate` runs 1 migration, and older workers can keep running" in output
    with newer(END):
        assert "stop older workers first" in call("migrate", "--check", status=1)
        assert call.json("migrate", "--plan")["older_may_stay"] is False
        assert "ran 0999_later" in call("migrate")
        assert "add --plan or --check" in call.result("migrate", "--json").output
        assert call.json("migrate", "--check") == {"new": False, "older_may_stay": True, "migrations": []}


@pytest.mark.parametrize("shared_url", ["sqlite", "postgres"], indirect=True)
def test_compatible_newer_tables_are_reported_as_from_a_newer_version(call: Call) -> None:
    with newer(GO_ON):
        call("migrate")
    for args in (("migrate",), ("migrate", "--check")):
        assert re.search(r"are from a newer Rota \(version 999; this one creates version \d+\)", call(*args))


@pytest.mark.parametrize("shared_url", ["sqlite", "postgres"], indirect=True)
def test_a_failed_check_differs_from_a_pending_migration(call: Call, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def failed_check(*args: str) -> str:
        ended = call.result("migrate", "--check", *args)
        assert ended.exit_code == 2
        return ended.output

    with newer(END.replace("add column colour text", "add column shape text")):
        call("migrate")
    assert "pending migrations: the store's tables were migrated by a newer Rota" in failed_check()
    assert "pending migrations: Postgres at /nowhere/shop cannot be reached" in failed_check(
        "--url", "postgresql:///shop?host=/nowhere"
    )
    (tmp_path / "broken_shop.py").write_text("1 / 0\n")
    monkeypatch.delenv("ROTA_URL")
    monkeypatch.syspath_prepend(str(tmp_path))
    assert "could not be imported" in failed_check("--app", "broken_shop:app")
    assert "could not be imported" in call.result("migrate", "--app", "broken_shop:app").output


def test_the_printed_sql_runs_in_one_transaction(fresh: str, tmp_path: Path, postgres_server: PostgresServer) -> None:
    call = Call()
    lines = call("migrate", "--sql", "--url", fresh)
    assert (lines.split("\n")[0], lines.strip().split("\n")[-1]) == ("begin;", "commit;")
    with closing(sqlite3.connect(tmp_path / "fresh.db")) as other:
        other.executescript(lines)
    assert "no pending migrations" in call("migrate", "--check", "--url", fresh)
    with postgres_server.schema() as url:
        text = call("migrate", "--sql", "--url", url)
        with psycopg.connect(postgres_server.url(), autocommit=True) as other:
            with pytest.raises(psycopg.errors.DuplicateTable):
                other.execute((text[: text.rindex("commit;")] + text[text.index("create table") :]).encode())
            other.execute("rollback")
            assert "there are no tables yet" in call("migrate", "--plan", "--url", url)
            other.execute(text.encode())
        assert "no pending migrations" in call("migrate", "--check", "--url", url)


@pytest.mark.parametrize("shared_url", ["sqlite", "postgres"], indirect=True)
def test_the_sql_of_a_plan_has_only_the_pending_migrations(call: Call, url: str) -> None:
    assert call("migrate", "--plan", "--sql") == "-- no pending migrations\n"
    with newer(GO_ON):
        text = call("migrate", "--plan", "--sql")
        assert re.findall("^-- (\\d{4}_.*)$", text, re.MULTILINE) == ["0999_later"]
        if url.startswith("sqlite"):
            with closing(sqlite3.connect(url.removeprefix("sqlite:///"))) as other:
                other.executescript(text)
        else:
            with psycopg.connect(url.split("&schema=")[0], autocommit=True) as connection:
                connection.execute(text.encode())
        assert "no pending migrations" in call("migrate", "--check")
    with Rota(url) as app:
        app.send("x")  # it may be used, and it is noted that it may


def test_a_plan_for_an_early_schema_warns_that_older_workers_cannot_restart(fresh: str, tmp_path: Path) -> None:
    made = [(name, text) for name, text in Rota(fresh).schema() if name < "0003"]
    with closing(sqlite3.connect(tmp_path / "fresh.db")) as other:
        other.executescript("\n".join(text for _, text in made))
    output = Call()("migrate", "--plan", "--url", fresh)
    assert "0006_needs: older workers can keep running (but one that starts anew is refused" in output


def test_a_migration_number_has_the_same_name_in_sqlite_and_postgres() -> None:
    sqlite, postgres = (dict(step[:2] for step in queries.migrations(kind)) for kind in ("sqlite", "postgres"))
    assert {sqlite[number] == postgres[number] for number in sqlite.keys() & postgres.keys()} == {True}
