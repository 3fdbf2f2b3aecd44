"""On Postgres, 0.11 and today's code enqueue into one sequence. Remove this file with the trigger `rota_ticket_taken`."""

import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import psycopg
import pytest

from released.sources import unpack
from rota import Abandon, Rota
from support.patience import PATIENCE
from support.workers import eventually

pytestmark = [pytest.mark.slow, pytest.mark.parametrize("store_url", ["postgres"], indirect=True)]

MANY = 101
"""More sequences than a transaction takes advisory locks for."""

SENDER = """
import sys, psycopg, rota

assert rota.__version__ == "0.11.0"
url, database, connection = sys.argv[1:]
with rota.Rota(url) as app, psycopg.connect(database) as db:
    try:
        app.named("old").using(sequence="s0", connection=db if connection == "caller's" else None).enqueue()
    except rota.StoreUnavailable:
        print("refused", flush=True)
    else:
        print("enqueued", flush=True)
    sys.stdin.read()
"""


@pytest.fixture(scope="module")
def release(tmp_path_factory):
    return unpack("0.11.0", tmp_path_factory.mktemp("release"))


@pytest.fixture
def app(store_url):
    with Rota(store_url) as app:
        yield app


@pytest.fixture
def database(store_url):
    """The store's URL without its schema, which psycopg does not know."""
    base, _, query = store_url.partition("?")
    return f"{base}?{'&'.join(each for each in query.split('&') if not each.startswith('schema='))}"


@pytest.fixture
def old_sender(release, store_url, database):
    """Starts 0.11's enqueue into the sequence `s0`. Its transaction commits at the end of the block."""

    @contextmanager
    def start(connection):
        command = [sys.executable, "-c", SENDER, store_url, database, connection]
        environment = os.environ | {"PYTHONPATH": str(release)}
        with subprocess.Popen(command, env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as sender:
            yield sender
        assert sender.returncode == 0

    return start


def fan_out(app, sequences, connection=None):
    with app.together():
        jobs = [app.named("new").using(sequence=f"s{n}", connection=connection).enqueue() for n in range(sequences)]
    return jobs[0]


def wait_until_one_is_blocked(database):
    with psycopg.connect(database, autocommit=True) as db:
        eventually(lambda: db.execute("select 1 from pg_locks where not granted").fetchall())


@pytest.mark.parametrize(
    ("sequences", "connection", "outcome"),
    [(1, "caller's", "enqueued"), (MANY, "own", "enqueued"), (MANY, "caller's", "refused")],
)
def test_the_last_release_never_overtakes_an_uncommitted_job_of_a_sequence(
    app, database, old_sender, sequences, connection, outcome
):
    with psycopg.connect(database) as db:
        first = fan_out(app, sequences, db)
        with old_sender(connection) as sender:
            try:
                wait_until_one_is_blocked(database)
            finally:
                db.commit()
            assert sender.stdout.readline().strip() == outcome
    predecessors = [link.parent for job in app.jobs(task="old") for link in app.store.links(job.id, 10)]
    assert predecessors == ([first.id] if outcome == "enqueued" else [])


def test_a_large_call_waits_for_a_transaction_of_the_last_release(app, database, old_sender):
    with ThreadPoolExecutor(1) as pool, old_sender("caller's") as sender:
        assert sender.stdout.readline().strip() == "enqueued"
        second = pool.submit(fan_out, app, MANY)
        wait_until_one_is_blocked(database)
    [first] = app.jobs(task="old")
    assert [link.parent for link in app.store.links(second.result(PATIENCE).id, 10)] == [first.id]


def test_a_ticket_that_a_halted_job_holds_cannot_be_taken_again(app, database):
    """That job was enqueued and has failed since 0.11 read the last ticket. A real process cannot be paused there."""

    @app.task(name="fails")
    def fails():
        raise Abandon("no")

    fails.using(sequence="s0", halt=True).enqueue()
    app.run_one()
    app.send("old")
    jobs = app.store._database._queries.table("rota_jobs")
    with psycopg.connect(database) as db, pytest.raises(psycopg.errors.SerializationFailure):
        db.execute(f"update {jobs} set sequence = 's0', ticket = 1".encode())
