"""A job that is sent again is stored once, and a job that was stored twice stops nothing."""

import itertools
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from msgspec.structs import replace

from rota import Rota, current_job
from rota._utils.clock import SECOND
from rota.errors import StoreUnavailable
from rota.model import Inserted, State, Transition
from rota.stores.transactions.deferred import DeferredInsert
from rota.testing.contract.batches import _item
from rota.testing.contract.helpers import LEASE, NOW, OUTCOMES, change, claim, everything, finish, join, new, put
from support.effects import effects, note_effect, prepare, transaction
from support.fault_proxy import FaultProxy
from support.workers import eventually, working

on_postgres = pytest.mark.parametrize("store_url", ["postgres"], indirect=True)
COPY_TO_HISTORY = """
    insert into rota_history (
        id, task, queue, state, priority, due, created_at, claim, excused, max_attempts, args, key, key_waiting, context,
        finished_at
    )
    select id, task, queue, 'failed', priority, due, created_at, 1, 0, max_attempts, args, key, key_waiting, context, due
    from rota_jobs
"""


def make_twins(url):
    """Give each unfinished job a record of an earlier run that failed."""
    with transaction(url) as connection:
        connection.execute(COPY_TO_HISTORY)
        connection.execute(
            "insert into rota_attempts (job, claim, attempt, worker, ended_at, outcome, took) "
            "select id, 1, 1, 'first', due, 'failed', 0 from rota_jobs"
        )


def children(store):
    return [job for job in everything(store) if job.queue == "later"]


def lose_replies(proxy, times, store):
    """Cut the connection in place of the replies to the first requests that name a teapot, once that is stored."""
    requests = itertools.count()

    def watch(link):
        def cut():
            eventually(lambda: children(store))
            link.cut()

        def on_request(data):
            if b"teapot" in data and next(requests) < times:
                link.silence("replies")
                threading.Thread(target=cut).start()

        link.on_request = on_request

    proxy.on_connect = watch


def while_jobs_finish(url, function, *args):
    """Make the call while a transaction finishes all jobs. It commits once the call has ended or waits for it."""
    with ThreadPoolExecutor(1) as pool, transaction(url) as connection:
        connection.execute(COPY_TO_HISTORY)
        connection.execute("delete from rota_jobs")
        call = pool.submit(function, *args)
        eventually(lambda: call.done() or connection.execute("select from pg_locks where not granted").fetchall())
    return call.result()


@on_postgres
@pytest.mark.parametrize("jobs", [[new()], [new(), new()], [new(key="k")], [_item()]], ids=["one", "two", "key", "item"])
def test_a_job_that_is_resent_while_it_finishes_is_not_stored_again(store, store_url, jobs):
    put(store, *jobs)
    inserted = while_jobs_finish(store_url, store.insert, [replace(job, resent=True) for job in jobs])
    assert inserted == [Inserted(job.id) for job in jobs]
    assert [job.state for job in everything(store)] == [State.FAILED] * len(jobs)


@on_postgres
def test_a_job_that_waited_for_a_commit_is_resent_without_a_twin(store, store_url):
    with FaultProxy.before(store_url) as proxy, Rota(proxy.url) as app:
        lose_replies(proxy, 1, store)
        insert = DeferredInsert([new(queue="later", args='["teapot"]')], app.store, None, app.now)
        with pytest.raises(StoreUnavailable):
            insert.run()
        while_jobs_finish(store_url, insert.run)
    assert [job.state for job in everything(store)] == [State.FAILED]


@on_postgres
@pytest.mark.parametrize(
    "end", ["succeeded", "failed", "cancelled while running", "cancelled while waiting", "lost", "expired"]
)
def test_a_twin_ends_and_leaves_the_first_record(store, store_url, end):
    worker = join(store)
    put(store, job := new(max_attempts=1, expires=SECOND))
    make_twins(store_url)
    match end:
        case "cancelled while waiting":
            assert change(store, Transition.CANCEL, job.id).after is State.CANCELLED
        case "expired":
            store.promote(10, NOW + 2 * SECOND)
        case "lost":
            claim(store, worker)
            assert eventually(lambda: store.rescue(10, NOW + 2 * LEASE).lost)
        case "cancelled while running":
            [claimed] = claim(store, worker)
            change(store, Transition.CANCEL, job.id)
            finish(store, worker, claimed, OUTCOMES["again"])
        case _:
            assert not finish(store, worker, *claim(store, worker), OUTCOMES[end])
    assert [(each.state, each.reason) for each in everything(store)] == [(State.FAILED, None)]
    assert [each.worker for each in store.attempts(job.id)] == ["first"]


@on_postgres
@pytest.mark.parametrize("concurrency", [None, 100])
def test_a_worker_stores_the_outcomes_that_share_a_request_with_a_twin(store_url, concurrency):
    with Rota(store_url) as app:
        task = app.task(lambda: None, name="ping", concurrency=concurrency)
        task.enqueue_many([()] * 20)
        make_twins(store_url)
        task.enqueue_many([()] * 20)
        with working(app):
            eventually(lambda: [job.state for job in everything(app.store)] == [State.FAILED] * 20 + [State.SUCCEEDED] * 20)


@on_postgres
def test_a_worker_goes_on_after_a_twin_whose_transaction_is_refused(store_url):
    with Rota(store_url) as app:

        @app.task(name="pay", max_attempts=1)
        def pay() -> None:
            with transaction(store_url) as connection:
                note_effect(connection, current_job().id)
                current_job().finish_within(connection)

        pay.enqueue()
        prepare(store_url)
        make_twins(store_url)
        other = pay.enqueue()
        with working(app):
            eventually(lambda: [job.state for job in everything(app.store)] == [State.FAILED, State.SUCCEEDED])
    assert effects(store_url) == [other.id]


@pytest.mark.parametrize(
    ("store_url", "sender", "child", "lost", "state"),
    [
        ("postgres", "sync", "plain", 1, State.SUCCEEDED),
        ("redis", "async", "plain", 1, State.SUCCEEDED),
        ("postgres", "async", "plain", 2, State.FAILED),
        ("redis", "sync", "once", 1, State.FAILED),
        ("redis", "async", "undeclared", 1, State.FAILED),
    ],
    indirect=["store_url"],
)
def test_a_job_resends_a_child_once_if_that_may_run_twice(store, store_url, sender, child, lost, state):
    with FaultProxy.before(store_url) as proxy, Rota(proxy.url) as app:
        store.insert([new()])  # Redis refuses the first call of a script that it has not loaded
        lose_replies(proxy, lost, store)
        app.task(name="plain")(lambda name: None)
        app.task(name="once", at_most_once=True)(lambda name: None)
        ship = app.named(child).using(queue="later")

        @app.task(name="sync", queue="orders", max_attempts=1)
        def order() -> None:
            ship.enqueue("teapot")

        @app.task(name="async", queue="orders", max_attempts=1)
        async def aorder() -> None:
            await ship.aenqueue("teapot")

        parent = app.tasks[sender].enqueue()
        with working(app, queues=["orders"]):
            eventually(lambda: parent.refresh().status.final)
    assert (parent.status, len(children(store))) == (state, 1)
