"""Rota warns of an enqueue before a transaction and of a shared rate without a name, but not of programs that resemble them."""

from __future__ import annotations

import sqlite3
from contextlib import closing

import pytest

from rota import Limit, Rota, current_job
from rota.tasks.resources.scope import _warn_of_early_enqueue


@pytest.fixture
def shop(jobs_db):
    """An app, its transaction and a task."""
    _warn_of_early_enqueue.cache_clear()
    with Rota(f"sqlite:///{jobs_db}") as app:

        @app.transaction
        def db():
            with closing(sqlite3.connect(jobs_db)) as connection, connection:
                yield connection

        yield app, db, app.task(name="receipt", queue="mail")(lambda: None)


def test_an_enqueue_before_the_transaction_is_reported_once_for_each_task(shop, caplog):
    app, db, receipt = shop

    @app.task(name="pay")
    def pay():
        receipt.enqueue()
        db.get()

    @app.task(name="refund")
    async def refund():
        await receipt.aenqueue()
        db.get()

    for task in (pay, pay, refund):
        task.enqueue()
    app.drain()
    assert [message.partition(" enqueued a job before it opened")[0] for message in caplog.messages] == ["pay", "refund"]
    assert len(app.jobs(task=receipt, status="succeeded")) == 3


def test_an_enqueue_that_could_not_join_the_transaction_is_not_reported(shop, caplog):
    app, db, receipt = shop

    @app.task(name="pay")
    def pay():
        current_job().step("announce", lambda: receipt.enqueue().id)
        job = receipt.enqueue()
        app.drain(["mail"])
        job.wait()
        db.get()
        receipt.enqueue()

    pay.on_start(lambda job: receipt.enqueue())
    job = pay.enqueue()
    app.drain()
    assert (job.refresh().status, caplog.messages) == ("succeeded", [])


def test_one_unnamed_rate_for_two_tasks_is_reported(caplog):
    quota, named, slots = Limit("10/s"), Limit("10/s", name="partner"), Limit(2)
    with Rota("memory://", defaults={"rate": Limit("5/s")}) as app:
        for name in ("first", "second"):
            app.task(name=f"{name} default")(lambda: None)
            app.task(name=f"{name} equal", rate=Limit("10/s"), concurrency=slots)(lambda: None)
            app.task(name=f"{name} named", rate=named)(lambda: None)
            app.task(name=name, rate=[quota, "100/m"])(lambda: None)
    [warning] = caplog.messages
    assert warning.startswith("first and second have the same Limit('10/s')")
