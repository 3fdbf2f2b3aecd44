"""What an operation does about a row that another transaction is changing: it skips the row, or waits and reads it anew."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from urllib.parse import parse_qs, urlsplit

import psycopg
import pytest
from psycopg.sql import SQL, Identifier

from rota.model import ClaimRequest, Completion, Report, Rotation, State, Succeeded, Transition
from rota.testing.contract.helpers import LEASE, MINUTE, NOW, OUTCOMES, change, claim, finish, ids, join, put, row, running
from rota.testing.contract.limit_helpers import NONE, ONE, admit_all, job, join_worker, mail, succeed
from support.postgres_servers import PostgresServer
from support.workers import eventually

pytestmark = pytest.mark.parametrize("store_url", ["postgres"], indirect=True)

MANY = ("default", *map(str, range(30)))
SKIPPED = {"default": ("unknown",)}
CLAIMS: dict[str, Callable[..., Any]] = {
    "plain": lambda store, worker: claim(store, worker),
    "many queues": lambda store, worker: claim(store, worker, queues=MANY),
    "skipping a task": lambda store, worker: store.claim(ClaimRequest(worker, ("default",), 9, skip_tasks=SKIPPED), NOW),
    "limited": lambda store, worker: _admit(store, worker, ("default",), mail(concurrency=9)),
    "limited, many queues": lambda store, worker: _admit(store, worker, MANY, mail(concurrency=9)),
    "in turns": lambda store, worker: _admit(store, worker, ("default",), NONE, rotation=Rotation(True)),
}


def _admit(store, worker, queues, limits, **fields):
    return store.admit(ClaimRequest(worker, queues, 1, 1, **fields), limits, NOW).claimed


class Rival:
    """A transaction that stays open while an operation of the store runs."""

    def __init__(self, connection: psycopg.Connection[Any], pool: ThreadPoolExecutor) -> None:
        self.run, self._connection, self._pool = connection.execute, connection, pool

    def takes(self, *jobs: str) -> None:
        self.run("update rota_jobs set worker = 'rival', claim = claim + 1 where id = any(%s::uuid[])", [list(jobs)])

    def does_not_delay(self, operation: Callable[..., Any], *arguments: Any) -> Any:
        result = self._pool.submit(operation, *arguments)
        eventually(lambda: result.done() or self._blocks())
        assert result.done(), "the operation waits for the lock"
        return result.result()

    def commits_during(self, operation: Callable[..., Any], *arguments: Any) -> Any:
        result = self._pool.submit(operation, *arguments)
        eventually(lambda: result.done() or self._blocks())
        self._connection.commit()
        return result.result()

    def _blocks(self) -> bool:
        return bool(self.run("select 1 from pg_locks where not granted").fetchall())


@pytest.fixture
def rival(postgres_server: PostgresServer, store_url: str, store: object) -> Iterator[Rival]:
    with ThreadPoolExecutor(1) as pool, psycopg.connect(postgres_server.url()) as connection:
        [schema] = parse_qs(urlsplit(store_url).query)["schema"]
        connection.execute(SQL("set search_path = {}").format(Identifier(schema)))
        yield Rival(connection, pool)


@pytest.mark.parametrize("how", CLAIMS)
def test_a_claim_skips_the_jobs_that_another_is_taking(store, rival, how):
    fair = "tenant" if how == "in turns" else None
    put(store, keyless := job(), taken := job(fair=fair), free := job(fair=fair))
    rival.takes(keyless.id, taken.id)
    assert ids(rival.does_not_delay(CLAIMS[how], store, join_worker(store))) == [free.id]


def test_a_claim_that_resumes_skips_them_at_every_priority(store, rival):
    worker = join(store)
    last, taken = running(store, worker), [job(priority=priority) for priority in (1, 0, -1)]
    put(store, *taken)
    rival.takes(*(each.id for each in taken))
    assert rival.does_not_delay(store.claim, ClaimRequest(worker, ("default",), 9, behind={"default": last}), NOW) == []


def test_a_claim_skips_a_held_job_that_another_is_taking(store, rival):
    worker = join_worker(store)
    put(store, job(), taken := job(), free := job())
    succeed(store, worker, *admit_all(store, worker, ONE))
    rival.takes(taken.id)
    assert ids(rival.does_not_delay(admit_all, store, worker, ONE)) == [free.id]


@pytest.mark.parametrize("how", CLAIMS)
def test_a_worker_that_is_being_removed_claims_nothing(store, rival, how):
    worker = join_worker(store)
    put(store, job())
    rival.run("delete from rota_workers")
    assert rival.commits_during(CLAIMS[how], store, worker) == []


def test_a_rescue_spares_a_worker_whose_heartbeat_is_being_written(store, rival):
    running(store, join(store))
    rival.run("update rota_workers set lease_until = lease_until + lease")
    assert rival.does_not_delay(store.lost, 9, NOW + LEASE).lost == []


def test_a_rescue_and_a_heartbeat_skip_a_job_that_is_being_finished(store, rival):
    claimed = running(store, worker := join(store))
    rival.run("delete from rota_jobs")
    assert rival.does_not_delay(store.beat, worker, [Report(claimed.id, 1, "[1,2]")], NOW).alive
    assert rival.does_not_delay(store.lost, 9, NOW + LEASE).lost == []


def test_promotion_and_expiry_skip_a_job_that_is_being_changed(store, rival):
    put(store, changed := job(delay=1, expires=2))
    rival.run("update rota_jobs set due = due + %s, expires_at = null", [2 * MINUTE])
    rival.does_not_delay(store.promote, 9, NOW + MINUTE)
    assert row(store, changed.id).state is State.SCHEDULED


def test_a_retry_sees_a_cancellation_that_commits_while_it_waits(store, rival):
    claimed = running(store, worker := join(store))
    rival.run("update rota_jobs set cancelling = true")
    assert rival.commits_during(finish, store, worker, claimed, OUTCOMES["again"])
    assert row(store, claimed.id).state is State.CANCELLED


def test_a_cancellation_sees_a_claim_that_commits_while_it_waits(store, rival):
    put(store, taken := job())
    rival.takes(taken.id)
    rival.commits_during(change, store, Transition.CANCEL, taken.id)
    assert (row(store, taken.id).state, row(store, taken.id).cancelling) == (State.RUNNING, True)


def test_reconciliation_sees_an_outcome_that_commits_while_it_waits(store, rival):
    running(store, worker := join(store))
    rival.run("delete from rota_jobs")
    assert rival.commits_during(store.reconcile, worker, [], NOW) == 0


def test_a_worker_that_leaves_releases_a_job_that_it_is_still_claiming(store, rival):
    worker = join(store)
    put(store, taken := job())
    rival.run("select from rota_workers for key share")
    rival.run("update rota_jobs set worker = %s, claim = 1, claimed_at = %s", [worker, NOW])
    rival.commits_during(store.leave, worker, NOW)
    assert row(store, taken.id).state is State.QUEUED


def test_a_step_is_refused_if_the_claim_is_lost_while_it_waits(store, rival):
    claimed = running(store, worker := join(store))
    rival.takes(claimed.id)
    assert not rival.commits_during(store.save_step, worker, claimed.id, claimed.claim, "step", "1")
    assert store.steps(claimed.id) == []


@pytest.mark.parametrize("own_worker", [True, False])
def test_stale_outcomes_do_not_wait_for_the_current_claim(store, rival, own_worker):
    worker = join(store)
    one, two = running(store, worker), running(store, worker)
    number = 0 if own_worker else 1
    ends = [Completion(one.id, number, Succeeded()), Completion(two.id, number, OUTCOMES["again"])]
    stale = worker if own_worker else join(store)
    rival.run("select from rota_jobs for update")
    assert not rival.does_not_delay(store.finish, stale, ends).counted
