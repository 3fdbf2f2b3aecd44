"""Finishing a job on the caller's connection: stale claims are refused, and workers do not wait for the transaction."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from rota import LeaseLost, MoveRefused
from rota.model import Completion, Report, Settled, State, Succeeded, Transition
from rota.stores import open_store
from rota.stores.base import Store
from rota.stores.sql.transactional import finish_queries
from rota.stores.transactions import run_queries, sync_adapter
from rota.testing.contract.helpers import LEASE, NOW, OUTCOMES, change, claim, finish, join, new, put, row, running, state
from support.effects import Connection, connect
from support.patience import PATIENCE
from support.postgres_servers import PostgresServer
from support.stores import ready_url
from support.workers import eventually

NONE: frozenset[str] = frozenset()


@pytest.fixture(params=["sqlite", "postgres"])
def store_url(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[str]:
    with ready_url(request.param, request, tmp_path) as url:
        yield url


@pytest.fixture
def postgres(postgres_server: PostgresServer) -> Iterator[tuple[Store, Connection]]:
    """For transactions beside which others write: a SQLite file has but one writer."""
    with postgres_server.tables() as url:
        store = open_store(url)
        store.open()
        own = connect(url)
        yield store, own
        own.close()
        store.close()


@pytest.fixture
def own(store_url: str, store: Store) -> Iterator[Connection]:
    """A task function's own connection. `store` has created the file by now."""
    connection = connect(store_url)
    yield connection
    connection.close()


def finish_on(own: Connection, store: Store, worker: str, id: str, number: int = 1) -> None:
    end = Completion(id, number, Succeeded('"paid"'), took=5)
    run_queries(store, sync_adapter(own, "finish_within"), finish_queries(worker, end, None, NOW))


def test_the_commit_finishes_the_job(store: Store, own: Connection) -> None:
    worker = join(store)
    job = running(store, worker, key="k")
    finish_on(own, store, worker, job.id)
    assert state(store, job.id) is State.RUNNING
    own.commit()
    kept = row(store, job.id)
    assert (kept.state, kept.result, kept.took, kept.worker, kept.finished_at) == (State.SUCCEEDED, '"paid"', 5, worker, NOW)
    assert [put.existed for put in put(store, new(key="k"))] == [False]
    assert store.finish_after(worker, [Completion(job.id, 1, OUTCOMES["failed"])], now=NOW).done == {job.id}
    assert not finish(store, worker, job, OUTCOMES["failed"])


def test_a_rollback_leaves_the_job_running(store: Store, own: Connection) -> None:
    worker = join(store)
    job = running(store, worker)
    before = row(store, job.id)
    finish_on(own, store, worker, job.id)
    own.rollback()
    assert row(store, job.id) == before
    assert store.finish_after(worker, [Completion(job.id, 1, OUTCOMES["again"])], now=NOW).counted == {job.id}


def test_a_savepoint_that_is_rolled_back_leaves_the_job_running(store: Store, own: Connection) -> None:
    worker = join(store)
    job = running(store, worker)
    own.execute("begin" if own.__class__.__module__.startswith("sqlite3") else "select 1")
    own.execute("savepoint inner_one")
    finish_on(own, store, worker, job.id)
    own.execute("rollback to savepoint inner_one")
    finish_on(own, store, worker, job.id)
    own.execute("rollback to savepoint inner_one")
    own.commit()
    assert state(store, job.id) is State.RUNNING


@pytest.mark.parametrize("became", ["queued again", "claimed again", "finished by another", "failed", "gone"])
def test_a_stale_claim_is_refused(store: Store, own: Connection, became: str) -> None:
    stale = join(store)
    job = running(store, stale, max_attempts=1 if became == "failed" else 5)
    store.rescue(10, now=NOW + LEASE)
    fresh = join(store, now=NOW + LEASE)
    if became in ("claimed again", "finished by another"):
        (taken,) = claim(store, fresh, now=NOW + LEASE)
        if became == "finished by another":
            assert finish(store, fresh, taken, Succeeded(), now=NOW + LEASE)
    if became == "gone":
        change(store, Transition.DELETE, job.id)
    before = store.get([job.id])
    with pytest.raises(LeaseLost, match=r"this attempt \(claim 1\) lost its lease, and the job is"):
        finish_on(own, store, stale, job.id)
    own.rollback()
    assert store.get([job.id]) == before


def test_the_same_worker_cannot_finish_a_former_claim_of_its_own(store: Store, own: Connection) -> None:
    worker = join(store)
    job = running(store, worker)
    finish(store, worker, job, OUTCOMES["released"])
    claim(store, worker)
    with pytest.raises(LeaseLost):
        finish_on(own, store, worker, job.id, 1)
    own.rollback()
    finish_on(own, store, worker, job.id, 2)
    own.commit()
    assert state(store, job.id) is State.SUCCEEDED


def test_a_job_with_an_expired_lease_can_finish_until_it_is_rescued(store: Store, own: Connection) -> None:
    worker = join(store)
    job = running(store, worker)
    finish_on(own, store, worker, job.id)
    own.commit()
    assert store.rescue(10, now=NOW + LEASE).lost == []
    assert (state(store, job.id), store.workers()) == (State.SUCCEEDED, [])


def test_a_job_can_finish_after_its_cancellation_was_requested(store: Store, own: Connection) -> None:
    worker = join(store)
    job = running(store, worker)
    change(store, Transition.CANCEL, job.id)
    finish_on(own, store, worker, job.id)
    own.commit()
    assert state(store, job.id) is State.SUCCEEDED


def test_a_second_finish_differs_from_a_lost_lease(store: Store, own: Connection) -> None:
    worker = join(store)
    job = running(store, worker)
    finish_on(own, store, worker, job.id)
    with pytest.raises(MoveRefused, match="has already been finished by this attempt"):
        finish_on(own, store, worker, job.id)
    own.commit()
    with pytest.raises(MoveRefused, match="has already been finished by this attempt"):
        finish_on(own, store, worker, job.id)
    own.rollback()
    assert state(store, job.id) is State.SUCCEEDED


def test_a_second_finish_is_refused_as_a_repeat_even_after_a_manual_retry(store: Store, own: Connection) -> None:
    worker = join(store)
    job = running(store, worker)
    finish_on(own, store, worker, job.id)
    own.commit()
    for retried in (lambda: change(store, Transition.RETRY, job.id), lambda: claim(store, worker)):
        retried()
        with pytest.raises(MoveRefused, match="has already been finished by this attempt"):
            finish_on(own, store, worker, job.id)
        own.rollback()
    assert state(store, job.id) is State.RUNNING


def test_no_worker_operation_waits_for_the_finishing_transaction(postgres: tuple[Store, Connection]) -> None:
    store, own = postgres
    worker = join(store)
    job, beside = running(store, worker), running(store, worker)
    finish_on(own, store, worker, job.id)
    assert store.finish_after(worker, [Completion(job.id, 1, OUTCOMES["again"])], now=NOW) == Settled(
        NONE, NONE, frozenset({job.id})
    )
    reports = [Report(job.id, 1, "[1,2]"), Report(beside.id, 1, "[1,2]")]
    assert store.heartbeat(worker, reports, now=NOW).lost == NONE
    assert (row(store, job.id).progress, row(store, beside.id).progress) == (None, "[1,2]")
    store.reconcile(worker, [job.id, beside.id], now=NOW)
    assert [lost.id for lost in store.rescue(10, now=NOW + LEASE).lost] == [beside.id]
    assert {each.id for each in store.workers()} == {worker}  # it is looked at again, until the transaction has ended
    store.leave(worker, now=NOW + LEASE)
    assert {each.id for each in store.workers()} == {worker}
    own.rollback()
    assert [lost.id for lost in store.rescue(10, now=NOW + 2 * LEASE).lost] == [job.id]
    assert store.workers() == []


def test_a_cancellation_waits_for_the_commit_and_finds_the_job_succeeded(postgres: tuple[Store, Connection]) -> None:
    store, own = postgres
    worker = join(store)
    job = running(store, worker)
    finish_on(own, store, worker, job.id)
    states: list[State | None] = []
    cancel = threading.Thread(target=lambda: states.append(change(store, Transition.CANCEL, job.id).after))
    cancel.start()
    eventually(lambda: waiting_for_a_lock(own))
    own.commit()
    cancel.join(PATIENCE)
    assert states == [State.SUCCEEDED]


def waiting_for_a_lock(own: Connection) -> bool:
    # Unlike pg_locks, pg_stat_activity does not change within a transaction.
    [[count]] = own.execute("select count(*) from pg_locks where not granted").fetchall()
    return bool(count)


@pytest.mark.parametrize("winner", ["the rescuer", "the task function"])
def test_only_the_first_of_a_task_function_and_a_rescuer_gets_the_job(store: Store, own: Connection, winner: str) -> None:
    """Whoever comes first keeps the other from it."""
    worker = join(store)
    job = running(store, worker)
    steps: list[Callable[[], object]] = [
        lambda: store.rescue(10, now=NOW + LEASE),
        lambda: (finish_on(own, store, worker, job.id), own.commit()),
    ]
    first, second = steps if winner == "the rescuer" else steps[::-1]
    first()
    if winner == "the rescuer":
        with pytest.raises(LeaseLost):
            second()
        own.rollback()
    else:
        second()
    assert state(store, job.id) is (State.QUEUED if winner == "the rescuer" else State.SUCCEEDED)
