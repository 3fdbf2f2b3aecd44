"""`rota_enqueue`, with which triggers and other languages enqueue."""

from __future__ import annotations

import re
import time
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, date, datetime, timedelta
from pathlib import Path
from uuid import UUID

import psycopg
import pytest
from msgspec.structs import replace

from rota import Rota
from support.patience import PATIENCE
from support.workers import eventually, working


@pytest.fixture
def url(postgres_server):
    with postgres_server.database(tables=True) as url:
        yield url


@pytest.fixture
def app(url):
    with Rota(url) as app:
        app.migrate()
        yield app


@pytest.fixture
def db(app, url):
    with psycopg.connect(url, autocommit=True) as connection:
        yield connection


def enqueue(db, arguments):
    return str(db.execute(f"select rota_enqueue({arguments})".encode()).fetchone()[0])


def examples():
    """Return the SQL blocks of the manual's page. The last grants the privileges."""
    page = (Path(__file__).parents[3] / "docs/tasks/transactional-enqueue.md").read_text()
    return re.findall(r"```sql\n(.*?)```", page, re.DOTALL)


@pytest.mark.slow
def test_the_examples_run_and_the_commit_wakes_a_worker(app, db):
    ran = []
    app.task(lambda order: ran.append(order), name="shop.index")
    with working(app, poll=600):
        eventually(lambda: db.execute("select 1 from rota_workers where asleep").fetchone())
        time.sleep(1.2)  # its polls after going idle
        db.execute("create table orders (id integer)")
        for block in examples()[:-1]:
            db.execute(block.encode())
        with db.transaction(force_rollback=True):
            db.execute("insert into orders values (1)")
        db.execute("insert into orders values (2), (3)")
        eventually(lambda: sorted(ran) == [2, 3, 7], within=PATIENCE)
    [later] = app.jobs(status="scheduled")
    assert (later.queue, later.key, later.run_at - later.created_at) == ("search", "order-7", timedelta(minutes=5))


def test_the_job_of_an_unknown_task_equals_one_that_python_enqueues_by_name(app, db):
    sql = app.get(enqueue(db, "'t'")).row
    python = app.send("t").row
    shift = sql.created_at - python.created_at
    assert sql == replace(python, id=sql.id, due=python.due + shift, created_at=sql.created_at)


@pytest.mark.slow
def test_options_and_arguments_reach_the_task(app, db):
    @app.task(name="t", keep_result=True)
    def describe(day: date, text: str = "") -> str:
        return f"{day.year} {text}"

    options = "queue => 'q', priority => -2, max_attempts => 1, run_at => '2020-01-02 03:04:05.678901+01'"
    named = app.get(enqueue(db, f"""'t', '{{"day": "2024-02-29", "text": "it''s \\"é\\""}}', {options}"""))
    assert (named.queue, named.priority, named.max_attempts) == ("q", -2, 1)
    assert named.run_at == datetime(2020, 1, 2, 2, 4, 5, 678901, UTC)
    positional, wrong = app.get(enqueue(db, """'t', '["2025-01-01"]'""")), app.get(enqueue(db, """'t', '{"day": 5}'"""))
    app.drain()
    assert (named.result(), positional.result()) == ('2024 it\'s "é"', "2025 ")
    assert "day: expected `date`" in wrong.refresh().reason


@pytest.mark.slow
def test_ids_are_version_7_and_in_order(app, db):
    before = app.send("t").id
    ids = [str(id) for (id,) in db.execute("select rota_enqueue('t') from generate_series(1, 200)")]
    assert [before, *ids, app.send("t").id] == sorted({before, *ids, app.jobs(limit=1)[0].id})
    assert {UUID(id).version for id in ids} == {7}


def test_a_key_is_shared_with_python_and_between_transactions(app, url, db):
    assert enqueue(db, "'t', key => 'a'") == app.named("t").using(key="a").enqueue().id
    with ThreadPoolExecutor() as pool, psycopg.connect(url) as other:
        first = enqueue(other, "'t', key => 'b'")
        second = pool.submit(enqueue, db, "'t', key => 'b'")
        other.commit()
        assert second.result(30) == first != enqueue(db, "'u', key => 'b'")


def test_bad_input_is_refused_by_name(app, db):
    for arguments, message in {
        "null": "task of a job",
        "''": "task of a job",
        "repeat('x', 201)": "task of a job",
        "'t', queue => e'a\\nb'": "queue of a job",
        "'t', key => ''": "key of a job",
        "'t', '7'": "args of a job",
        "'t', null": "args of a job",
        "'t', max_attempts => 0": "max_attempts",
        "'t', run_at => now(), delay => '1s'": "both given",
        "'t', delay => '-1s'": "not negative",
        "'t', run_at => 'infinity'": "before the year",
    }.items():
        with pytest.raises(psycopg.errors.InvalidParameterValue, match=message):
            enqueue(db, arguments)
    assert not app.jobs()


def test_rota_enqueue_shares_lasting_keys_with_python(app, db):
    first = app.named("t").using(key="python", key_until="forever").enqueue()
    first.delete()
    assert enqueue(db, "'t', key => 'python', key_until => '1 hour'") == first.id
    for key, until in (("day", "24h"), ("ever", "forever")):
        id = enqueue(db, f"'t', key => '{key}', key_until => '{until}'")
        app.delete(id)
        assert app.named("t").using(key=key, key_until=1).enqueue().id == id
    assert [key.expires_at and key.expires_at - key.created_at for key in app.lasting_keys()] == [86_400_000_000, None, None]
    assert list(app.jobs()) == []
    with pytest.raises(psycopg.DataError):
        enqueue(db, "'t', key => 'k', key_until => '-1 hour'")


def test_an_expired_key_is_free_once_its_job_has_finished(app, db):
    first = enqueue(db, "'t', key => 'k', key_until => '1 microsecond'")
    assert enqueue(db, "'t', key => 'k', key_until => 'forever'") == first
    app.cancel(first)
    second = enqueue(db, "'t', key => 'k', key_until => 'forever'")
    assert [key.job for key in app.lasting_keys()] == [second] != [first]


@pytest.mark.slow
@pytest.mark.parametrize("has_view", [False, True])
def test_the_migration_for_lasting_keys_keeps_privileges_and_dependents(postgres_server, has_view):
    with postgres_server.database() as url, Rota(url) as app, psycopg.connect(url, autocommit=True) as db:
        for name, script in app.schema():
            if name == "0033_lasting_keys":
                break
            db.execute(script.encode())
        db.execute("create role sender; create role stranger; revoke all on function rota_enqueue from public")
        try:
            db.execute("grant execute on function rota_enqueue to sender; grant insert on rota_jobs to sender")
            db.execute("grant select on rota_jobs, rota_tasks, rota_workers, rota_migrations to sender, stranger")
            if has_view:
                db.execute("create view sent as select rota_enqueue('t')")
            assert "0033_lasting_keys" in app.migrate()
            assert db.execute("select count(*) from pg_proc where proname like 'rota_enqueue%'").fetchone() == (1 + has_view,)
            db.execute("set role sender")
            id = enqueue(db, "'t', key => 'k', key_until => 'forever'")
            db.execute("set role stranger")
            with pytest.raises(psycopg.errors.InsufficientPrivilege, match="function"):
                enqueue(db, "'t'")
        finally:
            db.execute("reset role; drop owned by sender, stranger; drop role sender, stranger")
        assert [key.job for key in app.lasting_keys()] == [id]


@pytest.mark.slow
def test_the_documented_privileges_allow_a_lasting_key(app, db):
    db.execute("create role sender")
    try:
        db.execute(f"{examples()[-1]} set role sender".encode())
        id = enqueue(db, "'t', key => 'k', key_until => 'forever'")
    finally:
        db.execute("reset role; drop owned by sender; drop role sender")
    assert [key.job for key in app.lasting_keys()] == [id]


@pytest.mark.slow
def test_the_documented_privileges_allow_the_first_job_that_expires(app, db):
    app.task(print, name="t", expires=60)
    app.declare()
    db.execute("create role sender")
    try:
        db.execute(f"{examples()[-1]} set role sender".encode())
        id = enqueue(db, "'t'")
    finally:
        db.execute("reset role; drop owned by sender; drop role sender")
    assert app.get(id).row.expires_at is not None


@pytest.mark.slow
def test_rota_enqueue_finds_its_own_schema_with_the_documented_privileges(url, app, db):
    with Rota(url, schema='Odd $enqueue$ "name"') as odd:
        odd.migrate()
        schema = '"Odd $enqueue$ ""name"""'
        db.execute(f"create role sender; grant usage on schema {schema} to sender; set search_path = {schema}".encode())
        try:
            db.execute("grant select on rota_jobs, rota_tasks, rota_workers, rota_migrations to sender")
            db.execute("grant insert on rota_jobs to sender; reset search_path; set role sender")
            [(id,)] = db.execute(f"select {schema}.rota_enqueue('t')".encode())
            with pytest.raises(psycopg.errors.InsufficientPrivilege):
                enqueue(db, "'t'")
        finally:
            db.execute("reset role; drop owned by sender; drop role sender")
        assert ([job.id for job in odd.jobs()], list(app.jobs())) == ([str(id)], [])


def test_a_debounce_replaces_arguments_with_the_documented_privileges_and_warns_without_them(app, db):
    ran, warnings = [], []

    def send(version):
        return enqueue(db, f"'t', '[{version}]', key => 'k'")

    @app.task(name="t", key=lambda version: "k", replace=True, retry="0s")
    def index(version):
        ran.append(version)
        if version == 2:
            send(3)
            send(4)
            raise ConnectionError

    app.declare()
    db.add_notice_handler(lambda notice: warnings.append(notice.message_primary))
    db.execute("create role debouncer")
    try:
        db.execute(f"{examples()[-1]} set role sender".replace("sender", "debouncer").encode())
        assert send(1) == send(2)
        app.drain()
        assert (ran, warnings) == ([2, 4], [])
        db.execute("reset role; revoke update on rota_jobs from debouncer; revoke all on rota_links from debouncer")
        db.execute("set role debouncer")
        assert send(2) == send(5)
        app.drain()
    finally:
        db.execute("reset role; drop owned by debouncer; drop role debouncer")
    assert 3 in ran
    assert "keeps its older arguments" in warnings[0]
    assert "may run before the older job" in warnings[1]
