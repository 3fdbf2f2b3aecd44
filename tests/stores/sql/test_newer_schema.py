"""A process uses a newer schema if it is compatible, and otherwise reports what to do."""

from __future__ import annotations

import re
import sqlite3
import threading
from contextlib import closing
from pathlib import Path
from urllib.parse import parse_qs, urlsplit

import pytest
from psycopg import sql

from rota import Rota
from rota.errors import SchemaMismatch
from rota.model import State
from rota.stores import open_store
from rota.stores.sql import migrate, queries
from rota.stores.sql.migrate import locks
from rota.worker import Worker
from support.newer_schema import END, GO_ON, migrated, newer
from support.patience import PATIENCE
from support.postgres_servers import PostgresServer
from support.workers import eventually, working

pytestmark = pytest.mark.slow

KINDS = ("sqlite", "postgres")


@pytest.fixture
def url(shared_url: str) -> str:
    return shared_url


def test_an_older_process_works_on_a_compatible_newer_schema(url: str) -> None:
    migrated(url, GO_ON)
    app = Rota(url)
    ran = []
    app.task(ran.append, name="note")
    assert (app.migrate(), app.pending()) == ([], [])
    app.send("note", 1)
    with working(app):
        assert eventually(lambda: ran) == [1]
    app.close()


def test_a_process_that_is_too_old_for_the_schema_raises_when_it_opens_the_store(url: str) -> None:
    migrated(url, END)
    for use in (Rota.stats, Rota.migrate, Rota.pending):
        with Rota(url) as app, pytest.raises(SchemaMismatch, match=r"require schema version 999.*install a newer Rota"):
            use(app)


def test_a_worker_exits_with_an_error_when_the_schema_becomes_too_new(url: str, caplog: pytest.LogCaptureFixture) -> None:
    app = Rota(url)
    begun, go = threading.Event(), threading.Event()
    app.task(lambda: (begun.set(), go.wait(PATIENCE)), name="long")
    job = app.send("long")
    worker = Worker(app, lease=6, shutdown_timeout=PATIENCE)
    worker.start()
    assert begun.wait(PATIENCE)
    migrated(url, "-- Older processes end.\n")
    eventually(lambda: "exits: the store's tables were migrated by a newer Rota" in caplog.text)
    go.set()
    assert worker.wait(PATIENCE)
    assert job.refresh().status is State.SUCCEEDED
    worker.stop()
    app.close()


def test_a_worker_exits_when_its_queries_fail_on_a_newer_schema(url: str, caplog: pytest.LogCaptureFixture) -> None:
    app = Rota(url)
    worker = Worker(app, lease=60)
    worker.start()
    eventually(app.workers)
    migrated(url, END)
    with newer(END), Rota(url) as fresh:
        fresh.send("wake")
    assert worker.wait(PATIENCE)
    assert "worker exits" in caplog.text
    assert "Traceback" not in caplog.text
    worker.stop()
    app.close()


def test_missing_tables_are_reported_with_the_remedy_if_migration_is_off(url: str) -> None:
    with Rota(url, migrate=False) as app:
        with pytest.raises(SchemaMismatch, match=r"tables do not exist: run `rota migrate`"):
            app.send("x")
        with newer(GO_ON):
            app.migrate()
    with Rota(url, migrate=False) as app:
        app.send("x")  # newer tables that it may use are as good as its own


def test_no_sqlite_file_is_created_or_changed_if_migration_is_off(tmp_path: Path) -> None:
    url = f"sqlite:///{tmp_path / 'jobs.db'}"
    message = re.escape(f"in {url} the store's tables do not exist: run `rota migrate`")
    with Rota(url, migrate=False) as app, pytest.raises(SchemaMismatch, match=message):
        app.stats()
    assert list(tmp_path.iterdir()) == []
    with closing(sqlite3.connect(tmp_path / "jobs.db")) as other:
        other.execute("create table shop (name text)")
    before = (tmp_path / "jobs.db").read_bytes()
    with Rota(url, migrate=False) as app, pytest.raises(SchemaMismatch, match=message):
        app.stats()
    assert [(file.name, file.read_bytes()) for file in tmp_path.iterdir()] == [("jobs.db", before)]


def test_old_tables_are_not_changed_if_migration_is_off(url: str) -> None:
    with Rota(url) as app:
        app.migrate()
    with newer(GO_ON), Rota(url, migrate=False) as app:
        with pytest.raises(SchemaMismatch, match=r"have version \d+, and this Rota uses 999: run `rota migrate`"):
            app.send("x")
        assert [(each.name, each.older) for each in app.pending()] == [("0999_later", True)]
        assert app.migrate() == ["0999_later"]
        app.send("x")


def test_a_migration_plan_reports_which_reads_and_writes_it_blocks(postgres_server: PostgresServer) -> None:
    text = """-- Older processes end: they know no colours.

        create table rota_colours (name text);

        create index rota_colours_name on rota_colours (name);

        alter table rota_jobs add column colour text;

        create index rota_jobs_colour on rota_jobs (colour);

        alter table rota_jobs set (fillfactor = 30);

        update rota_history set reason = null;
        """
    with postgres_server.schema() as url, Rota(url) as app:
        app.named("x").enqueue_many([()] * 300)
        with postgres_server.connect() as admin:
            [name] = parse_qs(urlsplit(url).query)["schema"]
            admin.execute(sql.SQL("analyze {}.rota_jobs").format(sql.Identifier(name)))
        with newer(text):
            [planned] = app.pending()
        assert (planned.older, planned.remark) == (False, "they know no colours")
        assert planned.locks == [
            "rota_jobs: reads and writes are blocked until the migrations commit; all its rows (about 300) are read",
            "rota_history: writes are blocked until the migrations commit; all its rows (about 0) are read, and may be changed",
        ]
        assert app.pending() == []


def test_a_plan_for_postgres_reports_that_a_query_reads_the_finished_jobs_and_a_trigger_does_not() -> None:
    scripts = queries.migrations("postgres")
    plans = {number: locks(migrate._transactional(text), {"rota_history": 5}) for number, _, text in scripts}
    assert plans[39] == ["rota_history: reads and writes are blocked until the migrations commit; no rows are read"]
    assert plans[13] == ["rota_history: writes are blocked until the migrations commit; all its rows (about 5) are read"]


def test_a_plan_for_sqlite_reports_its_one_lock_and_the_tables_that_are_indexed(tmp_path: Path) -> None:
    script = """-- Older processes go on.

alter table rota_jobs add column colour text;

create index rota_history_later on rota_history (reason);
"""
    with Rota(f"sqlite:///{tmp_path / 'jobs.db'}") as app:
        app.migrate()
        with newer(script):
            [planned] = app.pending()
    assert planned.locks == [
        "the whole database: writes are blocked until the migrations commit",
        "rota_history: all its rows are read",
    ]


@pytest.mark.parametrize("kind", KINDS)
def test_each_migration_declares_whether_it_is_compatible_with_older_processes(kind: str) -> None:
    steps = queries.migrations(kind)
    assert len({migrate.compatibility(name, text) for _, name, text in steps}) > 1
    assert migrate.required_version(kind) == 43
    sizes = dict.fromkeys(re.findall(r"create table (\w+)", "".join(text for _, _, text in steps)), 1)
    scripts = [migrate._transactional(text) for _, _, text in steps]  # a concurrent index is a step of its own
    assert not [lock for text in scripts for lock in locks(text, sizes) if lock.startswith("unknown")]


@pytest.mark.parametrize("kind", KINDS)
def test_a_compatible_migration_adds_no_requirement_to_the_writes_of_older_processes(kind: str) -> None:
    """They write rows without the columns that they do not know, when they start as well as later."""
    harmless = re.compile(
        r"create table (?!.*\breferences\b)|create index |alter table \w+ set \(fillfactor = \d+\)$"
        r"|alter table \w+\s+add column \w+ \w+( not null default \S+| default \S+| collate \S+| precision)?$"
        # Triggers that only count, and their table.
        r"|create trigger rota_count_\w+ after |(create|create or replace|revoke execute on) function rota_count_finished\("
        r"|(insert into|alter table) rota_finished_counts "
        # The trigger that ends links, which their jobs do not have, and the privileges on that table.
        r"|create trigger rota_job_ended |create function rota_end_links\(|select set_config\('rota\.\w+_table'|do \$grants\$"
        # Its replacement by one that also marks envelopes, which a gate keeps from them.
        r"|create or replace function rota_end_links\("
        r"|create (or replace )?function rota_enqueue\(|alter function rota_enqueue set |do \$search_path\$"
        # Its replacement by one with a further optional parameter.
        r"|alter function rota_enqueue rename to |do \$privileges\$"
        # The trigger that only notifies, and its table.
        r"|create trigger rota_job_finished |create function rota_notify_watchers\(|create unlogged table rota_watches "
        # The default and the trigger that only fill in a new column.
        r"|alter table \w+ alter column changed_by set default "
        r"|create trigger rota_(job|link)_changed |create function rota_mark_changed\("
        # The triggers for jobs with a debounce key, which reject nothing.
        r"|create trigger rota_debounced_\w+ after |create function rota_track_debounced\("
        # Another source for an id that no process supplies.
        r"|alter table rota_places alter column id (drop identity$|set default )"
        # Tables that none of their queries names.
        r"|drop table rota_(slots|tallies)$"
        # The trigger that refuses only a ticket that would break a sequence's order, with an error after which they try again.
        r"|create trigger rota_ticket_taken |create function rota_check_ticket\("
        # The removal of what served only the releases before theirs.
        r"|drop trigger |drop function rota_check_|create or replace function rota_track_debounced\("
        # The correction of values that the last release ignores or corrects as it reads them.
        r"|update rota_\w+ set (unit_span|burst|losses) = "
        # The trigger that refuses them once they may no longer run.
        r"|create trigger rota_refuse_outdated |create function rota_check_worker\(",
        re.DOTALL,
    )
    for _, name, text in queries.migrations(kind):
        if migrate.compatibility(name, text)[0]:
            assert not [statement for statement in queries.statements(text) if not harmless.match(statement)], name


def test_a_later_migration_keeps_the_required_version(shared_url: str) -> None:
    with closing(open_store(shared_url)) as store:
        database = store._database
        database.transaction(lambda run: run("record_needs", {"needs": migrate.LAST_RELEASE + 1}))
        migrated(shared_url, GO_ON)
        assert database.read("needs", {})[0][0] == migrate.LAST_RELEASE + 1
