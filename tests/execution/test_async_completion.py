"""An async task saves steps and completes its job in its own transaction."""

from contextlib import suppress

import aiosqlite
import pytest

from rota import Rota, current_job
from support.workers import eventually, working


@pytest.fixture
def path(tmp_path):
    return tmp_path / "jobs.db"


@pytest.fixture
def app(path):
    with Rota(f"sqlite:///{path}") as app:
        yield app


@pytest.mark.parametrize(("end", "result"), [("commit", "in the transaction"), ("rollback", "returned")])
def test_the_completion_counts_only_if_the_transaction_commits_and_no_item_is_lost(app, path, end, result):
    @app.task(keep_result=True)
    async def pay() -> str:
        async with aiosqlite.connect(path) as connection:
            await connection.execute("begin immediate")
            await current_job().aemit("log", "paid")
            await current_job().afinish_within(connection, result="in the transaction")
            await getattr(connection, end)()
        return "returned"

    job = pay.enqueue()
    app.run_one()
    assert (job.result(), [item.value for item in job.stream("log")]) == (result, ["paid"])


def test_a_worker_reports_a_failure_after_a_rollback_as_a_failure(app, path):
    failures = []
    app.on_failure(lambda job, error: failures.append(job.id))

    @app.task(max_attempts=1)
    async def pay() -> None:
        async with aiosqlite.connect(path) as connection:
            await connection.execute("begin immediate")
            await current_job().afinish_within(connection)
            await connection.rollback()
        raise OSError

    job = pay.enqueue()
    with working(app):
        eventually(lambda: job.refresh().status.final)
    assert failures == [job.id]


def test_a_caught_error_is_saved_with_the_transaction_that_locks_the_store(app, path):
    @app.task
    async def pay() -> None:
        with suppress(ValueError):
            await current_job().astep("parse", int, "x")
        async with aiosqlite.connect(path) as connection:
            await connection.execute("begin immediate")
            await current_job().astep_within(connection, "book", int)
            await connection.commit()

    job = pay.enqueue()
    app.run_one()
    assert (job.refresh().status, [step.name for step in job.steps()]) == ("succeeded", ["parse", "book"])
