"""Tasks that leave their `finish_within` transaction open. Postgres only, because a SQLite file has one writer."""

from __future__ import annotations

import asyncio

import psycopg
import pytest

from rota import Rota, State, current_job
from rota._utils.clock import SECOND
from support.effects import Connection, connect, conninfo_of, effects, note_effect, transaction
from support.patience import PATIENCE
from support.workers import eventually, working
from worker.timers import StartTimeout

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("end", ["commit", "rollback"])
def test_the_worker_waits_for_no_transaction_that_a_task_function_left_open(postgres_url: str, end: str) -> None:
    kept = {}
    with Rota(postgres_url) as app:

        @app.task(retry="0s")
        def forget() -> None:
            if current_job().attempt == 1:
                own = connect(postgres_url)
                note_effect(own, current_job().id)
                current_job().finish_within(own)
                kept[current_job().id] = own
                raise ValueError("and never committed")

        @app.task
        def other() -> None:
            pass

        with working(app, lease=6):
            jobs = [forget.enqueue(), forget.enqueue()]
            eventually(lambda: len(kept) == 2)
            [row] = app.workers()
            eventually(lambda: app.workers()[0].lease_until > row.lease_until)
            for _ in range(3):
                assert other.enqueue().wait(PATIENCE).status is State.SUCCEEDED
            assert {job.refresh().status for job in jobs} == {State.RUNNING}
            for own in kept.values():
                getattr(own, end)()
                own.close()
            for job in jobs:
                assert job.wait(PATIENCE).status is State.SUCCEEDED
                assert job.attempt == (1 if end == "commit" else 2)
    assert sorted(effects(postgres_url)) == (sorted(job.id for job in jobs) if end == "commit" else [])


def test_a_worker_ends_although_task_functions_left_their_transactions_open(
    postgres_url: str, caplog: pytest.LogCaptureFixture
) -> None:
    kept: dict[str, Connection] = {}
    with Rota(postgres_url) as app:

        @app.task
        def forget() -> None:
            own = connect(postgres_url)
            note_effect(own, current_job().id)
            current_job().finish_within(own)
            kept[current_job().id] = own

        with working(app, shutdown_timeout=0.1) as worker:
            paid, undone = forget.enqueue(), forget.enqueue()
            eventually(lambda: len(worker._dispatcher._transactional._unresolved) == 2)  # both functions have returned
        records = [record for record in caplog.records if "a transaction that is still open at shutdown" in record.getMessage()]
        assert [record.levelname for record in records] == ["WARNING"] * 2
        assert (paid.refresh().status, undone.refresh().status) == (State.RUNNING, State.RUNNING)
        kept[paid.id].commit()
        kept[undone.id].rollback()
        for own in kept.values():
            own.close()
        assert eventually(lambda: app.store.rescue(10).lost)[0].id == undone.id
        assert (paid.refresh().status, undone.refresh().status) == (State.SUCCEEDED, State.QUEUED)
        assert (effects(postgres_url), app.workers()) == ([paid.id], [])


@pytest.mark.parametrize("lost", ["before the commit", "after the commit"])
def test_the_store_decides_the_outcome_when_the_connection_breaks_around_the_commit(postgres_url: str, lost: str) -> None:
    with Rota(postgres_url) as app:

        @app.task(retry="0s")
        def pay() -> None:
            first = current_job().attempt == 1
            with transaction(postgres_url) as own:
                note_effect(own, current_job().id)
                current_job().finish_within(own)
                if lost == "after the commit":
                    own.commit()
                if first:
                    with transaction(postgres_url) as other:
                        other.execute("select pg_terminate_backend(%s)", [own.info.backend_pid])
                    own.execute("select 1")

        with working(app):
            job = pay.enqueue()
            assert job.wait(PATIENCE).status is State.SUCCEEDED
        assert job.refresh().attempt == (2 if lost == "before the commit" else 1)
    assert effects(postgres_url) == [job.id]


def test_a_rescue_does_not_wait_for_an_open_transaction(postgres_url: str) -> None:
    with Rota(postgres_url) as app:
        kept = []

        @app.task
        def forget() -> None:
            own = connect(postgres_url)
            current_job().finish_within(own)
            kept.append(own)

        with working(app) as worker:
            job = forget.enqueue()
            eventually(lambda: kept)
            later = app.store.health().now + 3600 * SECOND
            assert app.store.rescue(10, now=later).lost == []
            assert [each.id for each in app.workers()] == [worker.id]
            kept[0].commit()
            kept[0].close()
            assert job.wait(PATIENCE).status is State.SUCCEEDED


def test_a_coroutine_finishes_its_job_unless_it_is_cancelled_before_the_commit(
    postgres_url: str, start_timeout: StartTimeout
) -> None:
    with Rota(postgres_url) as app:

        @app.task(max_attempts=1)
        async def pay(lingers: bool) -> None:
            async with await psycopg.AsyncConnection.connect(conninfo_of(postgres_url)) as own:
                await own.execute(b"insert into effects (job) values (%s)", [current_job().id])
                await current_job().afinish_within(own)
                if lingers:
                    start_timeout()
                    await asyncio.Event().wait()

        with working(app):
            paid = pay.enqueue(False)
            late = pay.using(timeout=0.05).enqueue(True)
            assert (paid.wait(PATIENCE).status, late.wait(PATIENCE).status) == (State.SUCCEEDED, State.FAILED)
        assert "timed out" in str(late.reason)
    assert effects(postgres_url) == [paid.id]
