"""An open transaction on Postgres delays only what conflicts with it, and an enqueue in it needs no second connection."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Awaitable, Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from urllib.parse import parse_qs, urlsplit

import asyncpg
import psycopg
import pytest

from rota import Rota, StoreUnavailable
from rota.app import batcher, lines
from rota.stores.base.row_locks import Locked, Try
from rota.stores.postgres import store as postgres
from support.app_helpers import joined
from support.effects import conninfo_of
from support.pgbouncer import running_pgbouncer
from support.postgres_servers import PostgresServer
from support.workers import eventually

KEYS = [f"k{number}" for number in range(6)]
"""More than a store has connections."""


@pytest.fixture
def url(postgres_server: PostgresServer) -> Iterator[str]:
    with postgres_server.tables() as url:
        yield url


@pytest.fixture
def app(url: str) -> Iterator[Rota]:
    with Rota(url) as app:
        app.migrate()
        yield app


def test_coroutines_that_wait_for_keys_delay_no_other(app: Rota, url: str) -> None:
    task = app.named("t")

    async def main() -> None:
        async with await psycopg.AsyncConnection.connect(conninfo_of(url)) as own:
            held = [await task.using(connection=own, key=key).aenqueue() for key in KEYS]
            single = [asyncio.create_task(task.using(key=key).aenqueue()) for key in KEYS]
            many = [asyncio.create_task(task.using(key=key).aenqueue_many([()])) for key in KEYS]
            for number in range(3):
                others = task.aenqueue(), task.using(key=f"free{number}").aenqueue(), task.aenqueue_many([(), ()])
                await asyncio.wait_for(asyncio.gather(*others), 20)
            assert not any(waiter.done() for waiter in (*single, *many))
        assert [job.id for job in await asyncio.gather(*single)] == [job.id for job in held]
        assert [job.id for [job] in await asyncio.gather(*many)] == [job.id for job in held]

    asyncio.run(main())


@pytest.mark.parametrize("kind", ["sequence", "many", "key", "post", "post to key", "signal"])
def test_coroutines_that_wait_for_one_lock_delay_no_other(
    app: Rota, url: str, kind: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setitem(batcher._THREADS, "waiting", 1)

    @app.task(name="t")
    def task(n: int = 0) -> None: ...

    jobs = {name: task.enqueue() for name in ("locked", "free")}

    def write(name: str, n: int) -> Awaitable[object]:
        calls: dict[str, Callable[[], Awaitable[object]]] = {
            "sequence": lambda: task.using(sequence=name).aenqueue(n),
            "many": lambda: task.using(sequence=name).aenqueue_many([(n,)]),
            "key": lambda: task.using(key=name).aenqueue_many([(n,)]),
            "post": lambda: jobs[name].apost("m", n, id="once"),
            "post to key": lambda: task.using(key=name).apost("m", n),
            "signal": lambda: jobs[name].asignal("s", n),
        }
        return calls[kind]()

    async def main() -> None:
        async with await psycopg.AsyncConnection.connect(conninfo_of(url)) as own:
            with app.within(own):
                await write("locked", 0)
            waiters = [asyncio.ensure_future(write("locked", n)) for n in range(1, 6)]
            await asyncio.wait_for(write("free", 9), 20)
            waiters.pop(0).cancel()
            waiters.pop(1).cancel()
            assert not any(waiter.done() for waiter in waiters)
        await asyncio.wait_for(asyncio.gather(*waiters), 20)

    asyncio.run(main())


def test_a_coroutine_that_waits_for_a_key_delays_no_other_of_its_sequence(app: Rota, url: str) -> None:
    task = app.named("t")

    async def main() -> None:
        with psycopg.connect(conninfo_of(url)) as own:
            task.using(connection=own, key="locked").enqueue()
            waiter = asyncio.ensure_future(task.using(key="locked", sequence="s").aenqueue())
            await asyncio.to_thread(eventually, app.store._waiting.locked)
            await asyncio.wait_for(task.using(key="free", sequence="s").aenqueue(), 20)
        assert (await waiter).existed

    asyncio.run(main())


def test_the_calls_of_a_line_get_their_turns_in_order_and_a_cancelled_call_gets_none() -> None:
    async def main() -> list[int]:
        waiting, polled, is_locked = lines.Lines(), asyncio.Event(), True
        stored: list[int] = []

        async def attempt(n: int, this_try: Try) -> None:
            if this_try.again:
                polled.set()
            if is_locked:
                raise Locked("locked")
            stored.append(n)

        calls = [asyncio.ensure_future(waiting.run("s", partial(attempt, n))) for n in range(5)]
        await polled.wait()
        calls.pop(0).cancel()
        calls.pop(1).cancel()
        is_locked = False
        await asyncio.wait_for(asyncio.gather(*calls), 20)
        return stored

    assert asyncio.run(main()) == [1, 3, 4]


def test_the_next_call_of_a_line_starts_over_instead_of_polling_slowly(monkeypatch: pytest.MonkeyPatch) -> None:
    now = 0.0
    tries: dict[str, list[bool]] = {"first": [], "next": []}
    waits: list[float] = []
    monkeypatch.setattr(lines, "monotonic", lambda: now)
    monkeypatch.setattr(lines, "retry_delay", lambda waited: waits.append(waited) or 0)

    async def attempt(name: str, this_try: Try) -> None:
        nonlocal now
        tries[name].append(this_try.again)
        if len(tries[name]) < 3:
            raise Locked("locked")
        now += 60

    async def main() -> None:
        waiting = lines.Lines()
        await asyncio.gather(*(waiting.run("s", partial(attempt, name)) for name in tries))

    asyncio.run(main())
    assert tries == {"first": [False, True, True], "next": [False, True, True]}
    assert set(waits) == {0}


def test_the_calls_of_a_line_run_together_while_nothing_is_locked() -> None:
    async def main() -> None:
        waiting, together = lines.Lines(), asyncio.Barrier(3)
        await asyncio.wait_for(asyncio.gather(*(waiting.run("s", lambda _: together.wait()) for _ in range(3))), 20)

    asyncio.run(main())


def test_a_debounce_does_not_wait_for_a_call_that_needs_another_lock_too(app: Rota, url: str) -> None:
    locked, free = (app.named("t").using(key=key, replace=True) for key in ("a", "b"))

    async def both() -> None:
        async with app.together():
            await locked.aenqueue()
            await free.aenqueue()

    async def main() -> None:
        with psycopg.connect(conninfo_of(url)) as own:
            locked.using(connection=own).enqueue()
            waiter = asyncio.ensure_future(both())
            await asyncio.to_thread(eventually, app.store._waiting.locked)
            await asyncio.wait_for(free.aenqueue(), 20)
        await waiter

    asyncio.run(main())


def test_the_wait_for_a_thread_does_not_count_as_a_wait_for_the_lock(monkeypatch: pytest.MonkeyPatch) -> None:
    now, tries = 0.0, 0
    monkeypatch.setattr(lines, "monotonic", lambda: now)

    async def attempt(this_try: Try) -> str:
        nonlocal now, tries
        now, tries = 60.0, tries + 1
        if tries == 3:
            return "stored"
        raise Locked("locked", timeout=2)

    assert asyncio.run(lines.Lines().run("s", attempt)) == "stored"


def test_closing_the_app_waits_for_the_enqueues_that_wait_for_a_lock(app: Rota, url: str) -> None:
    task = app.named("t").using(sequence="s")

    async def main() -> None:
        with psycopg.connect(conninfo_of(url)) as own:
            task.using(connection=own).enqueue()
            waiters = [asyncio.ensure_future(task.aenqueue()) for _ in range(20)]
            await asyncio.to_thread(eventually, app.store._waiting.locked)
        await app.aclose()
        assert all(waiter.done() for waiter in waiters)

    asyncio.run(main())


def test_a_first_try_gives_its_connection_up_sooner_while_another_call_waits(
    app: Rota, url: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(postgres, "_BRIEFER_SECONDS", 3600)
    task = app.named("t")
    with ThreadPoolExecutor(2) as pool, psycopg.connect(conninfo_of(url)) as own:
        task.using(connection=own, sequence="s").enqueue()
        first = pool.submit(task.using(sequence="s").enqueue)
        eventually(app.store._waiting.locked)
        polled = threading.Event()
        monkeypatch.setattr(postgres, "_BRIEF", "1h")
        monkeypatch.setattr(postgres, "retry_delay", lambda _: polled.set() or 0.02)
        second = pool.submit(task.using(sequence="s").enqueue)
        assert polled.wait(20)
    assert first.result().id != second.result().id


@pytest.mark.slow
def test_threads_that_wait_leave_connections_for_others(app: Rota, url: str) -> None:
    task = app.named("t")
    with ThreadPoolExecutor(len(KEYS) + 1) as pool, psycopg.connect(conninfo_of(url)) as own:
        for key in KEYS:
            task.using(connection=own, key=key).enqueue()
        waiters = [pool.submit(task.using(key=key).enqueue) for key in KEYS]
        eventually(lambda: all(waiter.running() for waiter in waiters))
        for _ in range(20):
            pool.submit(task.enqueue).result(20)
        assert not any(waiter.done() for waiter in waiters)
        own.rollback()
        assert not any(waiter.result(60).existed for waiter in waiters)


@pytest.mark.parametrize("option", ["key", "sequence"])
def test_the_lock_timeout_of_the_database_ends_the_wait(app: Rota, url: str, option: str) -> None:
    with psycopg.connect(conninfo_of(url)) as own, Rota(f"{url}&options=-c%20lock_timeout%3D300ms") as impatient:
        app.named("t").using(connection=own, **{option: "k"}).enqueue()
        with pytest.raises(StoreUnavailable, match="timed out waiting for a lock"):
            asyncio.run(impatient.named("t").using(**{option: "k"}).aenqueue())


def test_explain_and_check_name_the_transaction_that_locks_a_job(app: Rota, url: str) -> None:
    joined(app, tasks=["t"])
    task = app.named("t").using(key="k", key_until="started")
    job = task.enqueue()

    def reports() -> list[str]:
        return [str(job.explain()), *(problem.text for problem in app.check(max_wait=0.000001) if problem.name == "waiting")]

    with psycopg.connect(conninfo_of(url)) as own:
        task.using(connection=own).enqueue()
        assert [("open transaction" in text, "slot" in text or "add workers" in text) for text in reports()] == [
            (True, False)
        ] * 2
    assert ["open transaction" in text for text in reports()] == [False, False]


@pytest.mark.slow
@pytest.mark.parametrize("driver", ["psycopg", "asyncpg"])
def test_the_first_enqueue_of_a_process_needs_no_second_connection(
    app: Rota, url: str, postgres_server: PostgresServer, driver: str
) -> None:
    [schema] = parse_qs(urlsplit(url).query)["schema"]
    with (
        running_pgbouncer(postgres_server.directory, default_pool_size=1, query_wait_timeout=20) as bouncer,
        Rota(bouncer.url(schema=schema)) as fresh,
    ):
        task = fresh.named("t").using(expires=3600)

        async def with_asyncpg() -> None:
            own = await asyncpg.connect(bouncer.url(), statement_cache_size=0)
            async with own.transaction():
                await task.using(connection=own).aenqueue()
            await own.close()

        if driver == "asyncpg":
            asyncio.run(with_asyncpg())
        else:
            with psycopg.connect(bouncer.url(), prepare_threshold=None) as own:
                own.execute("select 1")
                task.using(connection=own).enqueue()
    assert len(app.jobs()) == 1
