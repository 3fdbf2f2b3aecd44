"""A sequence keeps its order while the latest release and today's code both enqueue into it."""

import os
import subprocess
import sys

import psycopg
import pytest

from released import LAST
from released.sources import unpack
from rota import Rota
from support.effects import conninfo_of
from support.workers import eventually

pytestmark = [pytest.mark.slow, pytest.mark.parametrize("store_url", ["postgres"], indirect=True)]

SENDER = """
import sys, psycopg, rota

with rota.Rota(sys.argv[1]) as app, psycopg.connect(sys.argv[2]) as db:
    app.named("old").using(sequence="s", connection=db).enqueue()
"""


def test_the_last_release_waits_for_an_uncommitted_job_and_follows_it(store_url, tmp_path):
    database = conninfo_of(store_url)
    command = [sys.executable, "-c", SENDER, store_url, database]
    environment = os.environ | {"PYTHONPATH": str(unpack(LAST, tmp_path))}
    with Rota(store_url) as app, psycopg.connect(database) as db:
        first = app.named("new").using(sequence="s", connection=db).enqueue()
        with subprocess.Popen(command, env=environment) as sender:
            try:
                eventually(lambda: db.execute("select 1 from pg_locks where not granted").fetchall())
            finally:
                db.commit()
        assert sender.returncode == 0
        [second] = app.jobs(task="old")
        assert [link.parent for link in app.store.links(second.id, 10)] == [first.id]
