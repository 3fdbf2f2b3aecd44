"""A stalled Rota client is disconnected so that it blocks no other for long. Other clients are left alone."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing
from urllib.parse import urlsplit

import psycopg
import pytest

from rota._utils.ids import new_id
from rota._utils.wakeup import Wakeup
from rota.errors import StoreUnavailable
from rota.model import ClaimRequest, FinishResult, NewJob, RescueResult
from rota.stores import open_store
from rota.stores.base import Store, WorkerChannel
from rota.stores.postgres import stalled
from rota.stores.postgres.queries import QUERY_MARKER
from rota.testing.limit_cases import DeclaredLimits
from support.pgbouncer import running_pgbouncer
from support.postgres_helpers import connection_of, database_of, worker
from support.postgres_servers import PostgresServer
from support.workers import eventually

pytestmark = pytest.mark.slow

HEAVY = f'["{"x" * 2_000_000}"]'
"""More than the buffer of a socket takes."""


@pytest.fixture
def url(postgres_server: PostgresServer, request: pytest.FixtureRequest) -> Iterator[str]:
    with postgres_server.database(tables=True) as url:
        if getattr(request, "param", "direct") == "direct":
            yield url
        else:
            with running_pgbouncer(postgres_server.directory, default_pool_size=2) as bouncer:
                yield bouncer.url(urlsplit(url).path[1:], pooler="true")


@pytest.fixture
def store(url: str) -> Iterator[Store]:
    with closing(open_store(url)) as store:
        yield store


@pytest.fixture
def impatient(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(stalled, "_IDLE_TIMEOUT", "2s")


class Frozen:
    """A worker that runs one job, has asked for a heavy one, and does not read the reply."""

    def __init__(self, store: Store, channel: WorkerChannel, url: str) -> None:
        self.id, self.channel = worker(store), channel
        self.running, self.heavy = new_id(), new_id()
        store.insert([NewJob(self.running, task="t", queue="q", args="[]"), NewJob(self.heavy, "t", "q", HEAVY)])
        store.claim(ClaimRequest(self.id, ("q",), 1))
        channel.post(self.id, [], ClaimRequest(self.id, ("q",), 1))
        with psycopg.connect(url.partition("&pooler")[0], autocommit=True) as admin:
            eventually(lambda: admin.execute("select 1 from pg_stat_activity where wait_event = 'ClientWrite'").fetchall())

    def go_on(self) -> FinishResult:
        with closing(Wakeup()) as wakeup:
            while (turn := self.channel.answered()) is None:
                self.channel.wait(1.0, wakeup)
        return turn


@pytest.fixture
def frozen(store: Store, url: str) -> Iterator[Frozen]:
    with closing(store.open_channel()) as channel:
        yield Frozen(store, channel, url)


@pytest.mark.timeout(600)  # PgBouncer may have to be fetched
@pytest.mark.usefixtures("impatient")
@pytest.mark.parametrize("url", ["direct", pytest.param("pooled", marks=pytest.mark.slow)], indirect=True)
def test_a_stalled_workers_jobs_go_to_other_workers_after_its_lease_expires(
    store: Store, frozen: Frozen, caplog: pytest.LogCaptureFixture
) -> None:
    store.expire(frozen.id)
    assert [job.id for job in eventually(lambda: store.rescue(10).lost)] == [frozen.running]
    assert {job.id for job in store.claim(ClaimRequest(worker(store), ("q",), 10))} == {frozen.running, frozen.heavy}
    assert "its client had stalled" in caplog.text
    with pytest.raises(StoreUnavailable):
        frozen.go_on()


@pytest.mark.usefixtures("impatient")
def test_a_stalled_worker_is_disconnected_even_if_its_user_sets_another_role(postgres_server: PostgresServer) -> None:
    with (
        postgres_server.database() as url,
        closing(open_store(f"{url}&options=-c%20role%3Dpg_database_owner")) as store,
        closing(store.open_channel()) as channel,
    ):
        frozen = Frozen(store, channel, url)
        store.expire(frozen.id)
        assert [job.id for job in eventually(lambda: store.rescue(10).lost)] == [frozen.running]


def test_a_rescue_does_not_wait_for_a_partition_and_tries_again(store: Store, url: str) -> None:
    dead = worker(store)
    job = new_id()
    store.insert([NewJob(job, task="t", queue="q", args="[[],{}]")])
    store.admit(ClaimRequest(dead, ("q",), limit=1, slots=1), DeclaredLimits({"t": {"concurrency": 1}}))
    store.expire(dead)
    with psycopg.connect(url) as other:
        other.execute("select from rota_rooms for update")
        assert store.rescue(10) == RescueResult(lost=[], next_in=0)
    assert [lost.id for lost in store.rescue(10).lost] == [job]


@pytest.mark.parametrize("query", ["lock_partitions", "recheck_partitions"])
@pytest.mark.parametrize(("own", "in_force"), [("0", "20s"), ("3s", "3s")])
def test_a_wait_for_a_partition_has_a_default_timeout(store: Store, query: str, own: str, in_force: str) -> None:
    database = database_of(store)
    database.open()
    with database._pool.session(database._queries) as session, session.transaction():
        session.send([("set_lock_timeout", {"timeout": own}), (query, {"partitions": '[["mail",""]]', "now": None})])
        assert session.driver().execute("show lock_timeout").fetchall() == [(in_force,)]


@pytest.mark.usefixtures("impatient")
def test_a_client_that_stalls_while_sending_is_disconnected(store: Store, url: str) -> None:
    store.expire(worker(store))
    with closing(open_store(url)) as its:
        libpq = connection_of(its).pgconn
        libpq.enter_pipeline_mode()
        libpq.send_query_params(f"{QUERY_MARKER}select from rota_workers for key share".encode(), [])
        libpq.send_flush_request()
        libpq.flush()
        assert libpq.get_result() is not None
        assert store.rescue(10).next_in == 0
        eventually(lambda: store.rescue(10).next_in is None)


def test_a_stalled_worker_is_not_disconnected_before_the_idle_timeout(
    store: Store, frozen: Frozen, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(stalled, "_IDLE_TIMEOUT", "1h")
    store.expire(worker(store))
    store.rescue(10)
    assert [job.id for job in frozen.go_on().claimed] == [frozen.heavy]


def test_another_applications_transaction_is_not_terminated(store: Store, url: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(stalled, "_IDLE_TIMEOUT", "0s")
    store.expire(worker(store))
    with psycopg.connect(url) as other:
        other.execute("select from rota_workers for update")
        store.rescue(10)
        assert other.execute("select 1").fetchall() == [(1,)]


def test_a_user_who_may_not_terminate_connections_still_rescues(store: Store, url: str) -> None:
    store.expire(worker(store))
    with psycopg.connect(url, autocommit=True) as admin:
        admin.execute("revoke execute on function pg_terminate_backend from public")
        admin.execute("create role modest login in role pg_read_all_data, pg_write_all_data")
        try:
            with closing(open_store(url.replace("postgres@", "modest@"))) as modest:
                modest.rescue(10)
        finally:
            admin.execute("drop role modest")
    assert store.workers() == []
