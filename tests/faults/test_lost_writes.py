"""Real servers lose their last writes while a job with steps runs. It ships the seat that it has paid for."""

from __future__ import annotations

import asyncio
import os
import signal
import threading
from itertools import count

import psycopg
import pytest

from rota import Rota, current_job
from rota.tasks.current_job import attempt_of
from support.postgres_servers import PostgresServer
from support.redis_servers import serving
from support.workers import eventually, working

pytestmark = pytest.mark.slow


def test_redis_loses_one_of_two_concurrent_steps() -> None:
    seats = count(1)
    with serving(appendonly="no") as server, Rota(server.url()) as app:

        async def book(name: str) -> None:
            seat = await current_job().astep(f"reserve {name}", lambda: next(seats))
            if seat == 1:
                server.kill()
                server.start()
            await current_job().astep(f"pay {name}", lambda: seat)

        @app.task(max_attempts=1)
        async def order() -> None:
            with server.client() as client:
                client.save()
            await asyncio.gather(book("a"), book("b"))

        job = order.enqueue()
        with working(app):
            eventually(lambda: job.refresh().status == "succeeded")
        saved = {step.name: step.value for step in job.steps()}
        assert (saved["pay a"], saved["pay b"]) == (saved["reserve a"], saved["reserve b"])
        assert 1 not in saved.values()


@pytest.mark.parametrize("within", [False, True], ids=["step", "step_within"])
def test_a_standby_of_postgres_lacks_a_step(disposable_postgres: PostgresServer, within: bool) -> None:
    standby = PostgresServer(disposable_postgres)
    seats = count(1)
    url = disposable_postgres.url(host=f"{disposable_postgres.directory},{standby.directory}")

    def reserve() -> int:
        if (seat := next(seats)) == 1:
            app.named("other").using(queue="other").enqueue()  # takes the claim to the disk, and so to the standby
            with standby.connect() as second:
                eventually(lambda: second.execute("select count(*) from rota_jobs").fetchone() == (2,))
            standby.stop()
        return seat

    try:
        with Rota(url) as app:

            @app.task(max_attempts=1)
            def order() -> None:
                job = current_job()
                with psycopg.connect(url, target_session_attrs="read-write") as connection:
                    seat = job.step_within(connection, "reserve", reserve) if within else job.step("reserve", reserve)
                if seat == 1:
                    disposable_postgres.kill()
                    standby.start()
                    standby.promote()
                job.step("pay", lambda: seat)

            standby.start()
            job = order.enqueue()
            with standby.connect() as second:
                eventually(lambda: second.execute("select to_regclass('rota_jobs')").fetchone() != (None,))
            with working(app, queues=["default"]):
                eventually(lambda: job.refresh().status == "succeeded")
            assert [(step.name, step.value) for step in job.steps()] == [("reserve", 2), ("pay", 2)]
    finally:
        standby.close()


def test_a_crash_of_postgres_undoes_a_claim_and_the_earlier_run_ends_first(
    disposable_postgres: PostgresServer, caplog: pytest.LogCaptureFixture
) -> None:
    ends = [threading.Event(), threading.Event()]
    claims: list[int] = []
    with Rota(disposable_postgres.url()) as app, disposable_postgres.connect() as admin:
        first = app.task(lambda: None, name="first")

        @app.task(keep_result=True)
        def order() -> int:
            claims.append(attempt_of(current_job()).job.claim)
            run = len(claims)
            assert ends[run - 1].wait(60)
            return run

        with working(app, concurrency=2):
            first.enqueue().wait(60)  # takes the worker's registration to the disk
            [(writer,)] = admin.execute("select pid from pg_stat_activity where backend_type = 'walwriter'").fetchall()
            os.kill(int(str(writer)), signal.SIGSTOP)
            job = order.enqueue()
            eventually(lambda: claims == [1])
            os.kill(int(str(writer)), signal.SIGKILL)  # the server restarts itself
            eventually(lambda: len(claims) == 2)
            ends[0].set()
            eventually(lambda: "its outcome is not recorded" in caplog.text or job.refresh().status != "running")
            ends[1].set()
            job = eventually(lambda: job.wait(60))
        assert (job.result(), claims, job.row.attempt) == (2, [1, 2], 1)
