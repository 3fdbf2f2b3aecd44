"""Rota warns of an enqueue before a transaction, but not of programs that resemble it."""

from __future__ import annotations

import sqlite3
from contextlib import closing

import pytest

from rota import Rota, current_job
from rota.tasks.resources.scope import _warn_of_early_send


@pytest.fixture
def shop(jobs_db):
    """An app, its transaction and a task."""
    _warn_of_early_send.cache_clear()
    with Rota(f"sqlite:///{jobs_db}") as app:

        @app.transaction
        def db():
            with closing(sqlite3.connect(jobs_db)) as connection, connection:
                yield connection

        yield app, db, app.task(name="receipt", queue="mail")(lambda: None)


def test_an_enqueue_before_the_transaction_is_reported_once_for_each_task(shop, caplog):
    app, db, receipt = shop

    def send_receipt():
        receipt.enqueue()

    async def asend_receipt():
        await receipt.aenqueue()

    @app.task(name="pay")
    def pay():
        send_receipt()
        db.get()

    @app.task(name="refund")
    async def refund():
        await asend_receipt()
        db.get()

    for task in (pay, pay, refund):
        task.enqueue()
    app.drain()
    assert [message.partition(" sent a job, signal or message before it opened")[0] for message in caplog.messages] == [
        "pay",
        "refund",
    ]
    assert len(app.jobs(task=receipt, status="succeeded")) == 3


@pytest.mark.parametrize("kind", ["signal", "message", "message to a key"])
def test_a_signal_or_message_before_the_transaction_is_reported(shop, caplog, kind):
    app, db, receipt = shop
    waiting = receipt.using(key="7", delay=3600)
    job = waiting.enqueue()
    sends = {"signal": job.signal, "message": job.post, "message to a key": waiting.post}

    @app.task(name="pay")
    def pay():
        sends[kind]("paid")
        db.get()

    pay.enqueue()
    app.drain()
    assert "pay sent a job, signal or message before it opened the transaction" in caplog.text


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
