"""The dashboard works for each Postgres role that the manual allows."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from threading import Event, Lock
from types import SimpleNamespace

import psycopg
import pytest

from dashboard.shop import PAGES, client_of, fill, post
from rota import Rota
from rota.dashboard import actions
from rota.dashboard.views import queues
from support.patience import PATIENCE

WITHOUT_METRICS = "all on rota_metrics"


@pytest.fixture
def role_url(postgres_server, revoked):
    """The URL of a migrated store, for a role that has all documented privileges except those `revoked`."""
    with postgres_server.connect() as admin:
        admin.execute("create role staff login")
        try:
            with postgres_server.database() as url:
                with Rota(url) as owner, psycopg.connect(url) as connection:
                    owner.migrate()
                    connection.execute("grant select, insert, update, delete on all tables in schema public to staff")
                    connection.execute(f"revoke {revoked} from staff")
                yield url.replace("postgres@", "staff@")
        finally:
            admin.execute("drop role staff")


@pytest.mark.parametrize("revoked", [WITHOUT_METRICS, "all on rota_finished_counts, rota_watches"])
def test_pages_and_checks_work_without_an_optional_table(role_url):
    with Rota(role_url) as app:
        running = fill(app).running
        client = client_of(app)
        assert [path for path in (*PAGES, f"/jobs/{running.id}") if client.get(path).status_code != 200] == []
        assert "rota_up 1" in client.get("/metrics").text
        assert "lacks a privilege" not in client_of({"shop": app}).get("/").text
        assert app.check(jobs=True)


@pytest.mark.parametrize("revoked", [WITHOUT_METRICS])
def test_a_double_click_acts_once_without_the_table_of_metrics(role_url, monkeypatch):
    pause, lock, second, waits_or_ended = queues.admin.pause, Lock(), [], Event()

    def acquire(timeout):
        if lock.locked():
            waits_or_ended.set()
        return lock.acquire(timeout=PATIENCE)

    def pause_during_second_click(*args):
        monkeypatch.setattr(queues.admin, "pause", pause)
        second.append(pool.submit(click))
        second[0].add_done_callback(lambda _: waits_or_ended.set())
        assert waits_or_ended.wait(PATIENCE)
        pause(*args)

    def click():
        return post(client_of(app), "/queues/pause", {"queue": "mail", "seconds": "60", "seen": ""}).status_code

    monkeypatch.setattr(actions, "_process_lock", SimpleNamespace(acquire=acquire, release=lock.release))
    monkeypatch.setattr(queues.admin, "pause", pause_during_second_click)
    with Rota(role_url, history=False) as app, ThreadPoolExecutor() as pool:
        assert (click(), second[0].result()) == (200, 409)
