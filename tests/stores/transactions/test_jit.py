"""Postgres compiles none of Rota's queries, and Rota leaves the `jit` setting of shared sessions as it found it.

The server compiles every query that it is allowed to (`jit_above_cost=0`), and `pg_stat_statements` reports which it did.
"""

from __future__ import annotations

import re
from collections.abc import Awaitable, Callable, Iterator
from urllib.parse import urlsplit

import psycopg
import pytest

from rota import Rota, State, current_job
from rota.errors import ArgumentsError, MoveRefused, StoreError
from rota.stores.postgres.jit import SIMPLE_QUERIES
from rota.stores.postgres.queries import QueryCatalog
from stores.transactions.drivers import POSTGRES, Own, driven
from support.pgbouncer import running_pgbouncer
from support.postgres_servers import PostgresServer, StockPostgresServer
from support.stores import MAIN_DRIVERS
from support.workers import eventually, working

pytestmark = [MAIN_DRIVERS, pytest.mark.slow]

ASSERT_JIT_ON = "do $$ declare setting text; begin show jit into setting; assert setting = 'on'; end $$"


@pytest.fixture(scope="module")
def server() -> Iterator[PostgresServer]:
    server = StockPostgresServer(shared_preload_libraries="pg_stat_statements", jit_above_cost="0")
    try:
        server.start()
        with server.connect() as admin:
            admin.execute("create extension pg_stat_statements")
        server.set("pg_stat_statements.track", "all")  # includes statements in triggers and functions
        yield server
    finally:
        server.close()


@pytest.fixture
def url(server: PostgresServer) -> Iterator[str]:
    with server.database() as url:
        yield url


def compiled(server: PostgresServer, url: str) -> list[str]:
    """Return the statements that were compiled in the URL's database, except the simple ones and those that turn JIT off."""
    with psycopg.connect(server.url(options="-cjit=off")) as admin:
        rows = admin.execute(
            "select query from pg_stat_statements join pg_database on pg_database.oid = dbid"
            " where datname = %s and jit_functions > 0",
            [urlsplit(url).path[1:]],
        ).fetchall()
    switches = (
        "select set_config($1, $2, $3) where current_setting(",
        "::integer is null or pg_backend_pid()",
        "select set_config($1, $2, $3), set_config($4, $5, $6)",
    )
    simple = {words(QueryCatalog("public")[name].text.decode()) for name in SIMPLE_QUERIES}
    return [query for (query,) in rows if not any(switch in query for switch in switches) and words(query) not in simple]


def words(query: str) -> frozenset[str]:
    """The names in a statement that neither a driver's casts nor the server's placeholders for constants change."""
    return frozenset(re.findall("[a-z]+_[a-z_]+|needs|version", re.sub("'[^']*'", "", query)))


def use_everything(app: Rota) -> None:
    """Migrate, enqueue in every way, run a worker with and without limits, and read."""

    @app.task(name="plain")
    def plain(number: int) -> None: ...

    @app.task(name="limited", concurrency=2)
    def limited(number: int) -> None: ...

    plain.schedule("0 3 * * *", 0)
    assert app.migrate()
    jobs = [plain.enqueue(1), plain.using(key="k").enqueue(2), *limited.enqueue_many([(n,) for n in range(5)])]
    jobs += plain.enqueue_many([(n,) for n in range(1_200)])  # by COPY
    with working(app, poll=0.05):
        eventually(lambda: app.stats().states[State.SUCCEEDED] >= len(jobs))
    assert app.schedules()
    assert app.limits()
    assert app.jobs()
    app.check()


def test_the_server_compiles_other_queries(server: PostgresServer, url: str) -> None:
    with psycopg.connect(url) as connection:
        connection.execute("select count(*) from pg_class")
    assert compiled(server, url) == ["select count(*) from pg_class"]


def test_nothing_is_compiled_on_a_direct_connection(server: PostgresServer, url: str) -> None:
    with Rota(url) as app:
        use_everything(app)
    assert compiled(server, url) == []


@pytest.mark.parametrize("pooler", [True, None], ids=["declared", "detected"])
def test_nothing_is_compiled_behind_a_pooler(server: PostgresServer, url: str, pooler: bool | None) -> None:
    with running_pgbouncer(server.directory, default_pool_size=1) as bouncer:
        pooled = bouncer.url(urlsplit(url).path[1:])
        with Rota(pooled, pooler=pooler) as app:
            use_everything(app)
        with psycopg.connect(pooled) as other:  # gets the only server connection
            assert other.execute("show jit").fetchone() == ("on",)
    assert compiled(server, url) == []


@pytest.mark.parametrize("name", POSTGRES)
def test_nothing_is_compiled_on_the_callers_connection(server: PostgresServer, url: str, name: str) -> None:
    opener, blocking = POSTGRES[name]

    def run(use: Callable[[Own], Awaitable[None]]) -> None:
        async def opened() -> None:
            async with opener(url) as own, own.transaction():
                await use(own)
                await own.run(ASSERT_JIT_ON)

        driven(opened(), blocking)

    async def finish(own: Own) -> None:
        if own.blocking:
            current_job().finish_within(own.connection)
        else:
            await current_job().afinish_within(own.connection)

    async def finish_twice(own: Own) -> None:
        await finish(own)
        with pytest.raises(MoveRefused):
            await finish(own)

    with Rota(url) as app:

        @app.task(name="pay", retry="0s")
        def pay(number: int) -> None:
            run(finish_twice)

        async def enqueue(own: Own) -> None:
            await own.enqueue(pay.using(connection=own.connection), 1)
            await own.enqueue_many(pay.using(connection=own.connection), [(2,), (3,)])
            with pytest.raises(ArgumentsError):
                await own.enqueue_many(pay.using(connection=own.connection), [*[(4,)] * 4_500, ()])

        run(enqueue)
        assert [str(event) for event in app.drain()] == ["ran pay"] * 3
    # Drivers run queries of their own when they connect.
    assert [query for query in compiled(server, url) if "rota_" in query or "pg_postmaster_start_time" in query] == []


def test_nothing_is_compiled_outside_a_transaction(server: PostgresServer, url: str) -> None:
    with Rota(url) as app, psycopg.connect(url, autocommit=True) as connection:
        job = app.named("pay").using(connection=connection).enqueue(1)
        assert job.refresh().status is State.QUEUED
        assert connection.execute("show jit").fetchone() == ("on",)
    assert compiled(server, url) == []


def test_a_caller_who_turned_jit_off_keeps_it_off(url: str) -> None:
    with Rota(url) as app, psycopg.connect(url) as connection:
        connection.execute("set local jit = off")
        app.named("pay").using(connection=connection).enqueue(1)
        assert connection.execute("show jit").fetchone() == ("off",)
        connection.commit()
        assert connection.execute("show jit").fetchone() == ("on",)


def test_a_failed_statement_keeps_its_own_error(url: str) -> None:
    with Rota(url) as app, psycopg.connect(url) as connection:
        connection.execute("set transaction read only")
        with pytest.raises(StoreError, match="is read-only"), connection.transaction():
            app.named("pay").using(connection=connection).enqueue(1)
        assert connection.execute("show jit").fetchone() == ("on",)
