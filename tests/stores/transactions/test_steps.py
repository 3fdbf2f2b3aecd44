"""On every driver's connection, a step and the transaction that it wrote in are saved together."""

from contextlib import nullcontext, suppress

import psycopg
import pytest

from rota import ConfigError, NotSupported, Rota, current_job
from stores.transactions.drivers import Undone, an_engine, on_drivers
from support.stores import MAIN_DRIVERS

pytestmark = MAIN_DRIVERS


async def step(own, name, work, within=False):
    """Run a coroutine function as a step, in the driver's idiom."""
    job = current_job()
    connection = (own.connection,) if within else ()
    if not own.blocking:
        return await (job.astep_within if within else job.astep)(*connection, name, work)

    def call():
        with suppress(StopIteration):
            work().send(None)

    return (job.step_within if within else job.step)(*connection, name, call)


@pytest.mark.parametrize("explicit", [True, False])
@pytest.mark.slow
def test_a_rollback_undoes_the_step_and_a_commit_keeps_it(shop, on, explicit):
    runs = []

    @shop.app.task(name="pay", retry=0, max_attempts=2)
    def pay() -> None:
        async def use(own):
            async def write():
                await own.run(shop.order(len(runs)))

            async with own.transaction():
                with nullcontext() if explicit else shop.app.within(own.connection):
                    await step(own, "order", write, explicit)
                if len(runs) == 1:
                    raise Undone

        runs.append(current_job().attempt)
        on(use)
        if len(runs) == 2:
            raise Undone

    job = pay.enqueue()
    shop.app.drain()
    assert (job.refresh().status, runs, shop._look("select number from orders")) == ("succeeded", [1, 2, 2], [(2,)])


@pytest.mark.slow
@on_drivers("sqlite3", "aiosqlite", "psycopg", "asyncpg")
def test_a_caught_step_error_is_replayed_and_a_rolled_back_step_runs_again(shop, on):
    calls = []

    @shop.app.task(name="pay", retry="0s", strict_steps="off")
    def pay() -> None:
        async def use(own):
            async def ship():
                calls.append("ship")
                raise ConnectionError

            async def refund():
                await own.run(shop.order(1))

            async with own.transaction():
                await own.run(shop.order(0))
                with suppress(ConnectionError):
                    await step(own, "ship", ship, within=True)
                await step(own, "note", refund, within=True)
            for fails in (True, False) if current_job().attempt == 1 else ():
                with suppress(Undone):
                    async with own.transaction():
                        await step(own, "refund", refund, within=True)
                        if fails:
                            raise Undone

        on(use)
        if current_job().attempt == 1:
            raise Undone

    job = pay.enqueue()
    shop.app.drain()
    assert (job.refresh().status, calls, shop._look("select sum(number) from orders")) == ("succeeded", ["ship"], [(2,)])


def test_a_step_that_wrote_nothing_outlasts_the_rollback(postgres_shop):
    app, calls = postgres_shop.app, []

    @app.task(name="pay", retry="0s")
    def pay() -> None:
        with psycopg.connect(postgres_shop.url) as connection, app.within(connection):
            connection.execute("select 1")
            current_job().step("charge", calls.append, "charge")
            if current_job().attempt == 1:
                raise Undone

    job = pay.enqueue()
    app.drain()
    assert (job.refresh().status, calls) == ("succeeded", ["charge"])


def test_of_two_attempts_only_one_commits_a_step(postgres_shop):
    shop, app = postgres_shop, postgres_shop.app
    with psycopg.connect(shop.url) as stalled:

        @app.task(name="pay")
        def pay() -> None:
            job = current_job()
            job.step("start", int)
            if job.attempt == 1:
                job.step_within(stalled, "order", lambda: stalled.execute(shop.order(1)).rowcount)
                app.store.expire(job.worker)
                app.store.rescue(10)
                return
            stalled.commit()
            with psycopg.connect(shop.url) as connection:
                job.step_within(connection, "order", lambda: connection.execute(shop.order(2)).rowcount)

        job = pay.enqueue()
        while not job.refresh().status.final:
            app.drain()
    assert (job.status, shop._look("select number from orders")) == ("succeeded", [(1,)])


@pytest.mark.parametrize("store_url", ["redis"], indirect=True)
@pytest.mark.slow
def test_step_within_is_refused_before_the_call_without_a_transaction(postgres_shop, store_url):
    calls = []
    with psycopg.connect(postgres_shop.url, autocommit=True) as connection, Rota(store_url) as other:
        for app, error in ((postgres_shop.app, ConfigError), (other, NotSupported)):
            job = app.task(name="pay", max_attempts=1)(
                lambda: current_job().step_within(connection, "a", calls.append, 1)
            ).enqueue()
            app.drain()
            assert (job.refresh().status, calls) == ("failed", [])
            assert app.store.attempts(job.id)[0].failure.type.endswith(error.__name__)


@pytest.mark.slow
def test_step_within_joins_a_transaction_that_was_begun_by_hand_on_an_autocommit_engine(postgres_shop):
    @postgres_shop.app.task(retry=0, max_attempts=2)
    def order() -> None:
        job = current_job()
        with an_engine(postgres_shop.url, isolation_level="AUTOCOMMIT") as engine, engine.connect() as own:
            own.exec_driver_sql("begin")
            job.step_within(own, "order", lambda: own.exec_driver_sql(postgres_shop.order(job.attempt)).rowcount)
            own.exec_driver_sql("rollback" if job.attempt == 1 else "commit")
        if job.attempt == 1:
            raise Undone

    job = order.enqueue()
    postgres_shop.app.drain()
    assert (job.refresh().status, postgres_shop._look("select number from orders")) == ("succeeded", [(2,)])
