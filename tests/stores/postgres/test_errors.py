"""Errors from Postgres or a pooler are reported with their remedies."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator
from contextlib import closing
from urllib.parse import quote, unquote

import psycopg
import pytest

from rota import Rota
from rota.errors import StoreError, StoreUnavailable
from rota.stores import open_store
from rota.stores.base import Store
from rota.stores.postgres.database import PostgresDatabase
from rota.stores.postgres.errors import translate
from rota.stores.sql.store import SqlStore
from rota.testing.contract.channel_helpers import notified
from support.pgbouncer import running_pgbouncer
from support.postgres_servers import PostgresServer
from support.workers import eventually


@pytest.fixture(scope="module")
def url(postgres_server: PostgresServer) -> Iterator[str]:
    """Of a store with tables."""
    with postgres_server.schema() as url:
        with Rota(url) as app:
            app.migrate()
        yield url


@pytest.fixture(scope="module")
def users(postgres_server: PostgresServer) -> Iterator[None]:
    with postgres_server.connect() as admin:
        admin.execute("create role absent nologin")
        admin.execute("create role lone login connection limit 0")
        admin.execute("create role shut_out login")
        admin.execute("create database closed strategy file_copy")
        admin.execute("revoke connect on database closed from public")
    yield
    with postgres_server.connect() as admin:
        admin.execute("drop role absent")
        admin.execute("drop role lone")
        admin.execute("drop role shut_out")
        admin.execute("drop database closed")


@pytest.mark.usefixtures("users")
@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("postgres@", "nobody@", "refuses this user .*check user and password"),
        ("postgres@", "absent@", "refuses this user .*check user and password"),
        ("postgres@", "lone@", "too many connections for this user .*raise its connection limit"),
        ("postgres@/postgres?", "shut_out@/closed?", "may not connect to the database .*grant it the CONNECT privilege"),
        ("/postgres?", "/nowhere?", "has no such database .*create it, or correct the URL"),
        ("?host=", "?port=5433&host=", r"cannot be reached .*No such file or directory\): check that it is running"),
        ("?host=", "?target_session_attrs=standby&host=", "asks for a read-only standby.*remove it from the URL"),
        ("?host=", "?target_session_attrs=any-old&host=", "parameter .*is invalid .*correct it in the URL"),
        ("?host=", "?sslmode=verify&host=", "parameter .*is invalid .*correct it in the URL"),
        ("?host=", "?options=-c%20colour=red&host=", "parameter .*is invalid .*correct it in the URL"),
        ("?host=", "?connect_timeout=soon&host=", "parameter .*is invalid .*correct it in the URL"),
        ("?host=", "?service=nowhere&host=", "parameter .*is invalid .*the service file"),
        ("?host=", "?gssencmode=require&host=", "cannot establish a secure connection .*check sslmode"),
    ],
)
def test_each_cause_of_a_failed_connection_has_its_own_message(url: str, old: str, new: str, message: str) -> None:
    with pytest.raises(StoreError, match=message), closing(open_store(url.replace(old, new))) as store:
        store.open()


@pytest.mark.parametrize(
    ("driver_message", "message"),
    [
        ("SSL error: certificate verify failed", "check sslmode"),
        ("server does not support SSL, but SSL was required", "check sslmode"),
        ('server certificate for "a" does not match host name "b"', "check sslmode"),
        ('root certificate file "/nowhere" does not exist', "check sslmode"),
        ("FATAL: authentication query failed: connection to database not available", "refused the connection"),
        ("FATAL: SSL required", "check sslmode"),
        ("SSL SYSCALL error: EOF detected", "cannot be reached"),
        ("SSL error: unexpected eof while reading", "cannot be reached"),
        ("SSL connection has been closed unexpectedly", "cannot be reached"),
        ("received invalid response to SSL negotiation: H", "does not speak the Postgres protocol"),
        ('no pg_hba.conf entry for host "::1", user "a", database "b", no encryption', "add a line to its pg_hba.conf"),
        (
            'password authentication failed for user "a" FATAL: no pg_hba.conf entry for host "::1", no encryption',
            "check user and password",
        ),
        ("FATAL: the database system is starting up", "is unavailable"),
        ("connection timeout expired", "check the host and port, any firewall"),
    ],
)
def test_network_and_certificate_errors_have_their_own_messages(driver_message: str, message: str) -> None:
    """The words are libpq's, Postgres's and PgBouncer's; the server of the tests has neither certificates nor a network."""
    assert message in str(translate(psycopg.OperationalError(f"connection failed: {driver_message}"), "db/shop"))


def slow(url: str, setting: str) -> Store:
    """The store for a user for whom this is set."""
    return open_store(f"{url}&options={quote(f'-c {setting}')}")


def test_a_lock_timeout_is_reported_with_its_remedy(postgres_server: PostgresServer, url: str) -> None:
    with closing(slow(url, "lock_timeout=100")) as store, psycopg.connect(postgres_server.url()) as other:
        store.open()
        other.execute(locked(url))
        with pytest.raises(StoreUnavailable, match=r"timed out waiting for a lock .*pg_blocking_pids.*lock_timeout"):
            store.workers()


def test_a_cancelled_query_is_reported_with_its_possible_cause(postgres_server: PostgresServer, url: str) -> None:
    with closing(open_store(url)) as store, psycopg.connect(postgres_server.url()) as other:
        store.open()
        other.execute(locked(url))
        [error] = looked(
            store, lambda: other.execute("select pg_cancel_backend(pid) from pg_locks where not granted").fetchone()
        )
    assert isinstance(error, StoreUnavailable)
    assert "raise this user's statement_timeout if that was the cause" in str(error)


def test_a_read_only_session_is_distinguished_from_a_standby(url: str) -> None:
    raises_read_only = pytest.raises(
        StoreUnavailable, match=r"is read-only .*if it is the primary, turn off default_transaction_read_only"
    )
    with closing(slow(url, "default_transaction_read_only=on")) as store, raises_read_only:
        store.set_idle("nobody", asleep=True)


def test_a_read_only_user_learns_that_the_tables_need_a_migration(postgres_server: PostgresServer) -> None:
    with postgres_server.database() as url:
        with psycopg.connect(url, autocommit=True) as admin:
            admin.execute(f'alter database "{admin.info.dbname}" set default_transaction_read_only = on')
        with closing(open_store(url)) as store, pytest.raises(StoreUnavailable, match=r"run `rota migrate` .*is read-only"):
            store.open()


@pytest.mark.slow
def test_check_reports_a_read_only_database(postgres_server: PostgresServer) -> None:
    with postgres_server.database() as url:
        with Rota(url) as app:
            app.migrate()
            assert not app.check()
            with psycopg.connect(url, autocommit=True) as admin:
                admin.execute(f'alter database "{admin.info.dbname}" set default_transaction_read_only = on')
        with Rota(url) as app:
            [problem] = app.check()
            assert "default_transaction_read_only is on" in problem.text


@pytest.mark.slow
def test_an_idle_session_timeout_is_reported_with_its_remedy(url: str) -> None:
    """The server sends the reason before it disconnects, while the worker is idle."""
    raises_idle_timeout = pytest.raises(StoreUnavailable, match=r"closed an idle connection .*set idle_session_timeout to 0")
    with (
        closing(slow(url, "idle_session_timeout=3000")) as store,
        raises_idle_timeout,
        closing(store.open_channel()) as channel,
    ):
        for _ in range(2):
            notified(channel, 5)


def test_a_serializable_default_isolation_causes_a_warning_only_behind_a_pooler(url: str) -> None:
    direct = slow(url, "default_transaction_isolation=serializable")
    assert not [warning for warning in direct.health().warnings if "isolation" in warning]
    direct.close()
    pooled = slow(f"{url}&pooler=true", "default_transaction_isolation=serializable")
    assert [
        warning for warning in pooled.health().warnings if "set default_transaction_isolation to 'read committed'" in warning
    ]
    assert isinstance(pooled, SqlStore)
    database = pooled._database
    assert isinstance(database, PostgresDatabase)
    [row] = database.transaction(lambda run: run("health", {"now": None}))
    assert "read committed" in row  # in a transaction of several round trips
    pooled.close()


@pytest.mark.parametrize("pooler", ["", "&pooler=true", "&pooler=false"])
@pytest.mark.slow
def test_a_pooler_in_statement_mode_is_reported_with_its_remedy(postgres_server: PostgresServer, url: str, pooler: str) -> None:
    with running_pgbouncer(postgres_server.directory, pool_mode="statement") as bouncer:
        schema = url.partition("&schema=")[2]
        with Rota(f"{bouncer.url()}&schema={schema}{pooler}") as app:
            for use in (
                lambda: app.named("x").using(key="k").enqueue_many([()] * 2),
                lambda: app.named("x").enqueue_many([()] * 300),
            ):
                with pytest.raises(StoreError, match=r"is in statement mode .*set its pool_mode to transaction or session"):
                    use()


@pytest.mark.slow
def test_an_exhausted_pooler_is_reported_with_its_remedy(postgres_server: PostgresServer, url: str) -> None:
    settings: dict[str, str | int] = {"pool_mode": "session", "default_pool_size": 1, "query_wait_timeout": 1}
    with running_pgbouncer(postgres_server.directory, **settings) as bouncer:
        schema = url.partition("&schema=")[2]
        with Rota(f"{bouncer.url()}&schema={schema}") as one, Rota(f"{bouncer.url()}&schema={schema}&pooler=true") as other:
            one.send("x")
            with pytest.raises(StoreUnavailable, match=r"pooler .* has no connection left .*raise its pool_size"):
                other.send("x")


@pytest.mark.slow
def test_a_silent_disconnect_during_a_query_is_an_outage(postgres_server: PostgresServer, url: str) -> None:
    waiting = "select 1 from pg_locks where not granted"
    with (
        running_pgbouncer(postgres_server.directory) as bouncer,
        psycopg.connect(postgres_server.url()) as other,
        closing(open_store(f"{bouncer.url()}&schema={url.partition('&schema=')[2]}")) as store,
    ):
        store.open()
        other.execute(locked(url))
        [error] = looked(store, lambda: other.execute(waiting).fetchone(), bouncer.kill)
    assert isinstance(error, StoreUnavailable)
    assert "cannot be reached" in str(error)


def locked(url: str) -> psycopg.sql.Composed:
    """What keeps everyone from the workers' table."""
    table = psycopg.sql.Identifier(unquote(url.partition("&schema=")[2]), "rota_workers")
    return psycopg.sql.SQL("lock table {}").format(table)


def looked(store: Store, until: Callable[[], object], then: Callable[[], object] = lambda: None) -> list[StoreError]:
    """What a look at the workers meets, in a thread of its own, once this is true and that was done."""
    errors: list[StoreError] = []

    def look() -> None:
        try:
            store.workers()
        except StoreError as error:
            errors.append(error)

    looking = threading.Thread(target=look)
    looking.start()
    eventually(until)
    then()
    looking.join()
    return errors
