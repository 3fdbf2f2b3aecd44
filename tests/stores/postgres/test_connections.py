"""Postgres connections are limited in number, replaced when they break, and not shared with a forked child."""

from __future__ import annotations

import sys
import threading
from collections.abc import Iterator
from time import monotonic

import pytest

from rota.errors import StoreUnavailable
from rota.stores import open_store
from rota.stores.base import Store
from rota.stores.base.dialect import QueryCall
from rota.stores.postgres import stalled
from rota.stores.sql.database import Send
from rota.testing.contract.channel_helpers import notified
from support import warm
from support.postgres_helpers import connection_of, database_of, job, worker
from support.postgres_servers import PostgresServer


@pytest.fixture
def store_url(postgres_server: PostgresServer) -> Iterator[str]:
    with postgres_server.tables() as url:
        yield url


@pytest.mark.slow
def test_an_insert_after_a_server_restart_uses_no_stale_connection() -> None:
    server = PostgresServer()
    server.start()
    store = open_store(server.url())
    try:
        store.insert([job()])
        server.restart()
        store.insert([job()])
        server.kill()
        server.start()
        store.insert([job()])
        server.stop()
        begun = monotonic()
        with pytest.raises(StoreUnavailable, match="cannot be reached"):
            store.insert([job()])
        assert monotonic() - begun < 20  # the wait for a server without a free connection is longer
        server.start()
        store.insert([job()])
        assert [count.jobs for count in store.counts()] == [4]
    finally:
        store.close()
        server.close()


@pytest.mark.slow
def test_the_number_of_connections_stays_within_max_size(store_url: str, postgres_server: PostgresServer) -> None:
    store = open_store(store_url, max_size=2)
    store.open()
    before = set(postgres_server.backends())
    threads = [threading.Thread(target=lambda: store.insert([job() for _ in range(20)])) for _ in range(16)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert len(set(postgres_server.backends()) - before) <= 1
    assert [count.jobs for count in store.counts()] == [320]
    store.close()


def test_behind_a_pooler_nothing_is_prepared(store_url: str) -> None:
    store = open_store(store_url, pooler=True)
    for _ in range(10):
        store.insert([job()])
    assert connection_of(store).execute("select count(*) from pg_prepared_statements").fetchone() == (0,)
    store.close()


@pytest.mark.slow
def test_a_forked_child_opens_its_own_connections(store_url: str) -> None:
    code = f"""if True:
        import os
        from rota._utils.ids import new_id
        from rota.model import NewJob
        from rota.stores import open_store
        store = open_store({store_url!r})
        store.insert([NewJob(new_id(), "t", "q", "[]")])
        child = os.fork()
        store.insert([NewJob(new_id(), "t", "q", "[]")])
        if not child:
            os._exit(0)
        assert os.waitpid(child, 0)[1] == 0
        store.insert([NewJob(new_id(), "t", "q", "[]")])
        print([count.jobs for count in store.counts()])
    """
    done = warm.run([sys.executable, "-c", code], capture_output=True, text=True, check=False)
    assert done.stdout.strip() == "[4]", done.stderr


def test_a_worker_frozen_in_a_claim_delays_others_only_briefly(
    store_url: str, store: Store, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A process that is stopped, or whose machine is gone, sends nothing more while it holds a partition's lock."""
    monkeypatch.setattr(stalled, "_IDLE_TIMEOUT", "300ms")
    lock_partition: list[QueryCall] = [("lock_partitions", {"ids": [], "partitions": '[["partner",""]]'})]
    locked, woken = threading.Event(), threading.Event()
    events: list[str] = []
    frozen = database_of(open_store(store_url))

    def freeze(send: Send, last: Send) -> None:
        send(lock_partition)
        locked.set()
        events.append("woken" if woken.wait(60) else "too late")
        last([])

    def claim() -> None:
        try:
            frozen.fast_transaction(freeze)
        except StoreUnavailable as error:
            events.append(str(error))

    claiming = threading.Thread(target=claim)
    claiming.start()
    assert locked.wait(60)
    database_of(store).fast_transaction(lambda send, last: last(lock_partition))
    woken.set()
    claiming.join()
    frozen.close()
    assert events[0] == "woken"
    assert len(events) == 2  # the frozen worker gets the same error as in an outage


def test_a_channel_that_lost_its_connection_raises(store: Store, postgres_server: PostgresServer) -> None:
    channel = store.open_channel()
    postgres_server.terminate_backends()
    with pytest.raises(StoreUnavailable):  # the server's last words may come first, and its silence with the next wait
        for _ in range(2):
            notified(channel, 5)
    channel.close()
    again = store.open_channel()
    store.set_idle(worker(store), True)
    store.insert([job()])
    assert notified(again, 5)
    again.close()


def test_tcp_user_timeout_has_a_default_that_the_url_can_override() -> None:
    usual = database_of(open_store("postgresql://somewhere/db"))._pool._settings
    assert usual["tcp_user_timeout"] == 30_000
    assert "tcp_user_timeout" not in database_of(open_store("postgresql://somewhere/db?tcp_user_timeout=5000"))._pool._settings
