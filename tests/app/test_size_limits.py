"""The limit on the signals that a job has not asked for, and the length of a fairness key."""

from __future__ import annotations

import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from rota import Rota, current_job
from rota.errors import PayloadTooLarge

VALUE = "é" * 490


@pytest.mark.all_stores
def test_only_early_signals_are_limited(store_url: str) -> None:
    with Rota(store_url, max_payload=1_000) as app:

        @app.task(name="listen")
        def listen() -> None:
            for name in ("awaited", "early0", "last"):
                current_job().receive(name)

        job = listen.enqueue()
        app.drain()
        assert all(job.signal(f"early{number}", VALUE) for number in range(10))
        with pytest.raises(PayloadTooLarge, match=r"'more': the signals that it has not asked for would exceed 10,000 bytes"):
            job.signal("more", VALUE)
        assert (job.signal("early3", VALUE), job.signal("awaited", VALUE)) == (False, True)
        app.drain()
        assert job.signal("more", VALUE)


def test_the_signals_of_an_open_transaction_count(tmp_path: Path) -> None:
    with Rota(f"sqlite:///{tmp_path}/jobs.db", max_payload=1_000) as app:

        @app.task(name="listen")
        def listen() -> None: ...

        job = listen.enqueue()
        with closing(sqlite3.connect(tmp_path / "jobs.db")) as connection:
            connection.execute("begin")
            assert all(job.signal(f"early{number}", VALUE, connection=connection) for number in range(10))
            with pytest.raises(PayloadTooLarge):
                job.signal("more", VALUE, connection=connection)


@pytest.mark.all_stores
def test_a_long_fairness_key_is_shortened_but_stays_distinct(store_url: str) -> None:
    with Rota(store_url) as app:

        @app.task(name="work", fair=lambda tenant: tenant)
        def work(tenant: str) -> None: ...

        long = "é" * 100_000
        jobs = [work.enqueue(long), work.using(fair=long).enqueue("other"), work.enqueue(long + "2")]
        computed, given, other = (job.refresh().row.fair or "" for job in jobs)
        assert (len(computed), computed == given, computed == other) == (200, True, False)
