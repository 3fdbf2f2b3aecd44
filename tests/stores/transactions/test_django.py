"""Enqueueing on Django's connections. A store in another database gets the job after the commit."""

from __future__ import annotations

import asyncio
import sqlite3
import threading
from collections.abc import Iterator
from contextlib import closing
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest
from asgiref.sync import sync_to_async
from django.db import connections, transaction
from django.db.transaction import TransactionManagementError

from rota import ConfigError, JobNotFound, MoveRefused, NotSupported, Rota, State, Transition, current_job
from rota.admin import where
from stores.transactions.conftest import Shop
from stores.transactions.drivers import Undone, django_alias

ON_BOTH = pytest.mark.parametrize("driver", [("sqlite", "Django"), ("postgres", "Django")], ids=["sqlite", "postgres"])


def test_the_connection_of_each_thread_is_used(sqlite_shop: Shop) -> None:
    """Django gives every thread a connection of its own under one name."""
    with django_alias(sqlite_shop.url) as connection, django_alias(sqlite_shop.url, "default"):
        from django.db import connection as proxy

        with transaction.atomic("shop"):
            sqlite_shop.send_receipt.using(connection=connection).enqueue(1)
        with transaction.atomic():
            sqlite_shop.send_receipt.using(connection=proxy).enqueue(2)
            assert sqlite_shop.found() == ([], [1])
        with transaction.atomic(), sqlite_shop.app.within(proxy):
            sqlite_shop.send_receipt.enqueue(3)
        assert sqlite_shop.found() == ([], [1, 2, 3])


def test_a_connection_of_another_thread_is_refused(sqlite_shop: Shop) -> None:
    """It would be enqueued over that of this thread, and committed whatever becomes of the transaction on the other."""
    errors: list[BaseException] = []

    def enqueue() -> None:
        try:
            with pytest.raises(ConfigError, match="this Django connection and its transaction belong to another thread"):
                sqlite_shop.send_receipt.using(connection=connection).enqueue(1)
            connection.inc_thread_sharing()
            with pytest.raises(ConfigError, match="this Django connection and its transaction belong to another thread"):
                sqlite_shop.send_receipt.using(connection=connection).enqueue(1)
        except BaseException as error:
            errors.append(error)
        finally:
            connections["shop"].close()

    with django_alias(sqlite_shop.url) as connection, transaction.atomic("shop"):
        thread = threading.Thread(target=enqueue)
        thread.start()
        thread.join()
    assert (errors, sqlite_shop.found()) == ([], ([], []))


def test_outside_of_atomic_the_job_is_committed(sqlite_shop: Shop) -> None:
    with django_alias(sqlite_shop.url) as connection:
        sqlite_shop.send_receipt.using(connection=connection).enqueue(1)
        assert sqlite_shop.found() == ([], [1])


@ON_BOTH
@pytest.mark.parametrize("options", [{}, {"key": "k"}, {"key": "k", "key_until": "forever"}, {"sequence": "s"}])
@pytest.mark.slow(unless="sqlite|options3")
def test_with_autocommit_off_the_job_follows_the_transaction(shop: Shop, options: dict[str, Any]) -> None:
    with django_alias(shop.url) as connection:
        connection.set_autocommit(False)
        task = shop.send_receipt.using(connection=connection, **options)
        task.enqueue(1)
        connection.rollback()
        task.enqueue_many([(2,)])
        connection.rollback()
        task.enqueue(3)
        assert shop.found() == ([], [])
        connection.commit()
    assert shop.found() == ([], [3])


@ON_BOTH
def test_with_autocommit_off_a_step_follows_the_transaction(shop: Shop) -> None:
    with django_alias(shop.url):

        @shop.app.task(retry="0s")
        def order() -> None:
            job = current_job()
            connection = connections["shop"]
            connection.set_autocommit(False)
            with closing(connection), connection.cursor() as cursor:
                job.step_within(connection, "order", lambda: cursor.execute(shop.order(job.attempt)) and None)
                if job.attempt > 1:
                    connection.commit()
            if job.attempt < 3:
                raise Undone

        job = order.enqueue()
        shop.app.drain()
    assert (job.refresh().status, job.attempt) == (State.SUCCEEDED, 3)
    shop.app.delete(job.id)
    assert shop.found() == ([2], [])


def test_a_failed_atomic_block_raises_djangos_error(sqlite_shop: Shop) -> None:
    with django_alias(sqlite_shop.url) as connection, transaction.atomic("shop"):
        transaction.set_rollback(True, using="shop")
        with pytest.raises(TransactionManagementError, match="You can't execute queries until the end"):
            sqlite_shop.send_receipt.using(connection=connection).enqueue(1)
    assert sqlite_shop.found() == ([], [])


def test_an_error_in_the_generator_of_enqueue_many_is_not_mistaken_for_a_store_in_another_database(sqlite_shop: Shop) -> None:
    """The jobs would be lost without a word: who made them has made some already."""

    def calls() -> Iterator[tuple[int]]:
        yield (1,)
        sqlite_shop.send_receipt.enqueue(9)

    with django_alias(sqlite_shop.url) as connection, transaction.atomic("shop"):
        with pytest.raises(NotSupported, match="the generator given to enqueue_many enqueues or changes jobs"):
            sqlite_shop.send_receipt.using(connection=connection).enqueue_many(calls())
        sqlite_shop.send_receipt.using(connection=connection).enqueue(2)
    assert sqlite_shop.found() == ([], [2])


def test_a_store_in_another_database_gets_the_job_after_the_commit(sqlite_shop: Shop) -> None:
    with django_alias(sqlite_shop.elsewhere) as connection:
        task = sqlite_shop.send_receipt.using(connection=connection)
        with transaction.atomic("shop"):
            job = task.enqueue(1)
            task.enqueue_many((number,) for number in (2, 3))
            assert sqlite_shop.found() == ([], [])
        assert (job.status, sqlite_shop.found()) == (State.QUEUED, ([], [1, 2, 3]))
        with pytest.raises(Undone), transaction.atomic("shop"):
            task.enqueue(4)
            raise Undone
        with transaction.atomic("shop"):
            with pytest.raises(Undone), transaction.atomic("shop"):
                task.enqueue(5)
                raise Undone
            task.enqueue(6)
        task.enqueue(7)
        assert sqlite_shop.found() == ([], [1, 2, 3, 6, 7])


def test_a_store_in_another_database_gives_messages_and_signals_to_the_job_that_holds_the_key(sqlite_shop: Shop) -> None:
    @sqlite_shop.app.task(keep_result=True)
    def chat() -> list[str]:
        return [current_job().receive_next("turn"), current_job().receive("end")]

    first = chat.using(key="chat").enqueue()
    with django_alias(sqlite_shop.elsewhere) as connection, transaction.atomic("shop"), sqlite_shop.app.within(connection):
        job = chat.using(key="chat").enqueue()
        job.post("turn", "hello")
        job.signal("end", "bye")
    sqlite_shop.app.drain()
    assert (first.refresh().status, first.result()) == (State.SUCCEEDED, ["hello", "bye"])


def test_a_store_in_another_database_gets_a_message_to_a_key_after_the_commit(sqlite_shop: Shop) -> None:
    chat = sqlite_shop.app.task(name="chat", keep_result=True)(lambda: current_job().receive_next("turn"))
    with django_alias(sqlite_shop.elsewhere) as connection, transaction.atomic("shop"), sqlite_shop.app.within(connection):
        job = chat.using(key="chat").post("turn", "hello")
        assert (job is not None, sqlite_shop.app.jobs()) == (True, [])
    sqlite_shop.app.drain()
    assert [each.result() for each in sqlite_shop.app.jobs()] == ["hello"]


def test_a_store_in_another_database_reports_repeats_and_refusals_before_the_commit(sqlite_shop: Shop) -> None:
    job = sqlite_shop.send_receipt.enqueue(1)
    assert (job.signal("end", 1), job.post("turn", 1, id="first")) == (True, True)
    (cancelled := sqlite_shop.send_receipt.enqueue(2)).cancel()
    with django_alias(sqlite_shop.elsewhere) as connection, transaction.atomic("shop"), sqlite_shop.app.within(connection):
        assert (job.signal("end", 2), job.post("turn", 2, id="first")) == (False, False)
        assert connection.run_on_commit == []
        for send in (cancelled.signal, cancelled.post):
            with pytest.raises(MoveRefused):
                send("other", 3)


@pytest.mark.parametrize(("work", "runs"), [("write", 2), ("on_commit", 2), ("read", 1)])
def test_a_store_in_another_database_forgets_a_step_only_if_the_rollback_undid_it(
    postgres_shop: Shop, tmp_path: Path, work: str, runs: int
) -> None:
    calls: list[int] = []

    def act() -> None:
        calls.append(current_job().attempt)
        if work == "on_commit":
            transaction.on_commit(lambda: None, using="shop")
        else:
            with connections["shop"].cursor() as cursor:
                cursor.execute(postgres_shop.order(1) if work == "write" else "select 1")

    with Rota(f"sqlite:///{tmp_path / 'jobs.db'}") as app, django_alias(postgres_shop.url):

        @app.task(retry="0s")
        def order() -> None:
            with closing(connections["shop"]) as connection, transaction.atomic("shop"), app.within(connection):
                current_job().step("act", act)
                if current_job().attempt == 1:
                    raise Undone
            if current_job().attempt == 2:
                raise Undone

        job = order.enqueue()
        app.drain()
        assert (job.refresh().status, job.attempt, calls) == (State.SUCCEEDED, 3, [1, 2][:runs])


def test_a_store_in_memory_gets_the_job_after_the_commit(sqlite_shop: Shop) -> None:
    with Rota("memory://") as app, django_alias(sqlite_shop.url) as connection:
        with transaction.atomic("shop"), app.within(connection):
            app.send("later")
            assert app.jobs() == []
        assert len(app.jobs()) == 1


def test_a_store_of_another_kind_gets_the_job_after_the_commit(postgres_shop: Shop, sqlite_shop: Shop) -> None:
    with django_alias(sqlite_shop.url) as connection, transaction.atomic("shop"):
        postgres_shop.send_receipt.using(connection=connection).enqueue(1)
        assert postgres_shop.found() == ([], [])
    assert postgres_shop.found() == ([], [1])


def test_a_coroutine_must_use_a_django_connection_in_a_thread(sqlite_shop: Shop) -> None:
    with django_alias(sqlite_shop.url):

        async def main() -> None:
            with pytest.raises(ConfigError, match="a Django connection would block the event loop: use enqueue instead"):
                await sqlite_shop.send_receipt.using(connection=connections["shop"]).aenqueue(1)

            def enqueue() -> None:
                sqlite_shop.send_receipt.using(connection=connections["shop"]).enqueue(2)
                connections["shop"].close()

            await sync_to_async(enqueue)()

        asyncio.run(main())
        assert sqlite_shop.found() == ([], [2])


@pytest.fixture
def elsewhere(sqlite_shop: Shop) -> Iterator[Any]:
    """A Django connection to another database than the store's."""
    with django_alias(sqlite_shop.elsewhere) as connection:
        yield connection


def test_a_refused_job_skips_no_later_callback(sqlite_shop: Shop, elsewhere: Any, caplog: pytest.LogCaptureFixture) -> None:
    app, seen = sqlite_shop.app, []
    parent = app.send("parent")
    task = sqlite_shop.send_receipt.using(connection=elsewhere)
    with pytest.raises(JobNotFound), transaction.atomic("shop"):
        lost = task.using(after=parent).enqueue_many([(0,)] * 25)
        parent.post("note", connection=elsewhere)
        parent.delete()
        transaction.on_commit(lambda: seen.append(len(app.jobs())), "shop")
        task.enqueue(1)
        transaction.on_commit(lambda: seen.append(len(app.jobs())), "shop")
    assert seen == [0, 1]
    assert all(job.id in caplog.text for job in lost)
    assert f"its message was not sent, for job {parent.id}" in caplog.text


def test_a_callback_that_raises_loses_no_job(sqlite_shop: Shop, elsewhere: Any) -> None:
    def fail() -> None:
        raise Undone

    with pytest.raises(Undone), transaction.atomic("shop"):
        transaction.on_commit(fail, "shop")
        sqlite_shop.send_receipt.using(connection=elsewhere).enqueue(1)
    assert sqlite_shop.found() == ([], [1])


def test_a_job_is_stored_after_a_brief_outage(sqlite_shop: Shop, elsewhere: Any) -> None:
    with closing(sqlite3.connect(sqlite_shop.url.removeprefix("sqlite:///"))) as blocker:
        steps = [blocker.rollback, lambda: blocker.execute("begin immediate")]

        def clock() -> datetime:
            """Each try reads the clock. The first one finds the store locked."""
            steps.pop()()
            return datetime.now(UTC)

        with Rota(sqlite_shop.url, patience=0.01) as app, transaction.atomic("shop"):
            job = app.named("late").using(connection=elsewhere).enqueue()
            app.clock = clock
    assert (steps, sqlite_shop.app.get(job.id).status) == ([], "queued")


def test_a_bulk_change_that_no_rollback_would_undo_is_refused(sqlite_shop: Shop, elsewhere: Any) -> None:
    app = sqlite_shop.app
    job = app.send("waits")
    with app.within(elsewhere), transaction.atomic("shop"):
        with pytest.raises(ConfigError, match=r"would not undo.*on_commit"):
            app.change_all(Transition.CANCEL, where(task="waits"))
        with pytest.raises(ConfigError, match="would not undo"):
            app.edit_all(where(task="waits"), priority=1)
        transaction.on_commit(lambda: app.change_all(Transition.CANCEL, where(task="waits")), "shop")
        assert app.get(job.id).status == "queued"
    assert job.refresh().status == "cancelled"
