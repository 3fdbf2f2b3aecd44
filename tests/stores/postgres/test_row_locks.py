"""An operation skips a row that another transaction is changing, or waits and reads the row again."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from urllib.parse import parse_qs, urlsplit

import psycopg
import pytest
from psycopg.sql import SQL, Identifier

from rota._utils.clock import SECOND
from rota.model import ClaimRequest, Completion, Handover, Report, Rotation, SeriesRow, State, Succeeded, Transition
from rota.model.workflows import Appended
from rota.testing.contract.batches import _item, _take
from rota.testing.contract.channel_helpers import next_result, open_channel
from rota.testing.contract.dependencies.helpers import after, is_waiting, run_all
from rota.testing.contract.helpers import (
    LEASE,
    MINUTE,
    NOW,
    OUTCOMES,
    change,
    claim,
    finish,
    ids,
    job_in,
    join,
    put,
    queued,
    row,
    running,
)
from rota.testing.contract.limits.helpers import MAIL, NONE, ONE, admit_all, completion_of, job, join_worker, mail, succeed
from rota.testing.contract.schedules import _run, _save, _stored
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
    "in turns": lambda store, worker: _admit(store, worker, ("default",), NONE, rotation=Rotation(by_key=True)),
}


def _admit(store, worker, queues, limits, **fields):
    return store.admit(ClaimRequest(worker, queues, limit=1, slots=1, **fields), limits, NOW).claimed


def _survey(store):
    """Make the store search within surveyed ranges, as it does while a client holds an old snapshot."""
    ranges = store._database._ranges
    ranges._needed_until, ranges._full_survey_at = math.inf, 0
    ranges.update()
    assert ranges._survey is not None


def _hand_over(store, worker, ended):
    request = ClaimRequest(worker, ("default",), 9, handover=Handover((MAIL,), {MAIL: (1, ("mail",))}))
    with open_channel(store) as channel:
        channel.post(worker, [completion_of(ended)], request, NOW)
        return next_result(channel).claimed


class Rival:
    """A transaction that stays open while an operation of the store runs."""

    def __init__(self, connection: psycopg.Connection[Any], pool: ThreadPoolExecutor) -> None:
        self.run, self.commit, self._pool = connection.execute, connection.commit, pool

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
        self.commit()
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


def test_a_resumed_claim_skips_locked_jobs_at_every_priority(store, rival):
    worker = join(store)
    last = running(store, worker)
    taken = [job(priority=priority) for priority in (1, 0, -1)]
    put(store, *taken)
    rival.takes(*(each.id for each in taken))
    assert rival.does_not_delay(store.claim, ClaimRequest(worker, ("default",), 9, behind={"default": last}), NOW) == []


@pytest.mark.parametrize("surveyed", [False, True])
def test_a_claim_skips_a_held_job_that_another_is_taking(store, rival, surveyed):
    worker = join_worker(store)
    put(store, job(), taken := job(), free := job())
    if surveyed:
        _survey(store)
    succeed(store, worker, *admit_all(store, worker, ONE))
    if surveyed:
        _survey(store)
    rival.takes(taken.id)
    assert ids(rival.does_not_delay(admit_all, store, worker, ONE)) == [free.id]


def test_a_claim_within_ranges_skips_a_taken_job_and_waits_for_its_worker(store, rival):
    worker = join(store)
    put(store, taken := job(), free := job(), job())
    _survey(store)
    rival.takes(taken.id)
    assert ids(rival.does_not_delay(claim, store, worker, 1)) == [free.id]
    rival.run("delete from rota_workers")
    assert rival.commits_during(claim, store, worker) == []


def test_searches_within_ranges_pass_over_jobs_in_other_states(store):
    running(store, worker := join(store), expires=1)
    queued(store, queue="other", expires=1)
    first, scheduled, last = queued(store, NOW + 1), queued(store, delay=2), queued(store, NOW + 3)
    _survey(store)
    assert ids(claim(store, worker)) == [first, last]
    promoted = store.promote(9, NOW + 3)
    assert (promoted.count, promoted.expired, ids(claim(store, worker))) == (1, 1, [scheduled])


@pytest.mark.parametrize("how", ["plain", "many queues", "skipping a task"])
def test_a_claim_passes_over_jobs_that_changed_after_its_snapshot(store, rival, how):
    worker = join(store)
    put(store, taken := job(), postponed := job(), free := job())
    rival.run("select from rota_workers for update")
    rival.takes(taken.id)
    rival.run("update rota_jobs set state = 'scheduled' where id = %s", [postponed.id])
    assert ids(rival.commits_during(CLAIMS[how], store, worker)) == [free.id]


def test_a_batch_skips_a_taken_item_and_waits_for_its_worker(store, rival):
    worker, other = join(store), join(store)
    put(store, taken := _item(), free := _item())
    rival.takes(taken.id)
    assert ids(rival.does_not_delay(_take, store, worker)) == [free.id]
    rival.commit()
    put(store, _item())
    rival.run("delete from rota_workers where id = %s", [other])
    assert rival.commits_during(_take, store, other) == []


def test_a_batch_does_not_wait_for_the_item_that_would_lead_the_next(store, rival):
    put(store, _item(), taken := _item(), _item(), _item(), _item())
    [leader] = claim(store, worker := join(store))
    rival.takes(taken.id)
    assert len(rival.does_not_delay(lambda: _take(store, worker, own=(leader.id,), limit=1))) == 1


def test_a_run_skips_a_schedule_that_is_being_changed(store, rival):
    [saved] = _save(store, _stored())
    rival.run("select from rota_stored_schedules for update")
    assert rival.does_not_delay(store.enqueue_runs, [_run(saved)], NOW) == {}


@pytest.mark.parametrize("fair", [None, "a"])
def test_a_fair_claim_skips_a_later_job_that_another_is_taking(store, rival, fair):
    put(store, job(fair="b"), taken := job(fair=fair), free := job(fair=fair))
    rival.takes(taken.id)
    rotation = Rotation(by_key=True, last_keys={("default", 0): "b"})
    worker = join_worker(store)
    assert ids(rival.does_not_delay(lambda: _admit(store, worker, ("default",), NONE, rotation=rotation))) == [free.id]


def test_a_handover_skips_a_job_that_another_is_taking(store, rival):
    worker = join_worker(store)
    put(store, job(), taken := job())
    [ended] = admit_all(store, worker, ONE)
    rival.takes(taken.id)
    assert rival.does_not_delay(_hand_over, store, worker, ended) == []


def test_a_claim_skips_a_partition_that_another_is_rechecking(store, rival):
    worker = join_worker(store)
    put(store, job(), job())
    succeed(store, worker, *admit_all(store, worker, ONE))
    put(store, unlimited := job("other"))
    rival.run("select from rota_rooms for update")
    assert ids(rival.does_not_delay(_admit, store, worker, ("default",), ONE)) == [unlimited.id]


def test_pruning_skips_a_partition_in_use_and_a_job_that_is_being_retried(store, rival):
    worker = join_worker(store)
    put(store, job())
    succeed(store, worker, *admit_all(store, worker, ONE))
    rival.run("select from rota_rooms for update; select from rota_history for update")
    assert not any(rival.does_not_delay(store.prune, {State.SUCCEEDED: 0}, 9, NOW + MINUTE).values())


def test_a_retry_sees_a_deletion_that_commits_while_it_waits(store, rival):
    failed = job_in(store, State.FAILED, join(store))
    rival.run("delete from rota_history")
    changed = rival.commits_during(change, store, Transition.RETRY, failed.id)
    assert (changed.before, changed.after) == (None, None)


def test_a_history_swap_yields_to_one_that_is_being_written(store, rival):
    store.put_series(SeriesRow("version", position=0, data="1"))
    rival.run("update rota_metrics set data = '2'")
    assert not rival.does_not_delay(store.swap_series, "1", SeriesRow("version", position=0, data="3"), [], [])


@pytest.mark.parametrize(("table", "surveyed"), [("rota_jobs", False), ("rota_links", False), ("rota_links", True)])
def test_settling_skips_a_locked_follower_or_link(store, rival, table, surveyed):
    parent = running(store, worker := join(store))
    follower = queued(store, after=after(parent.id, strict=False))
    finish(store, worker, parent, OUTCOMES["failed"])
    if surveyed:
        _survey(store)
    rival.run(SQL("select from {} for update").format(Identifier(table)))
    assert rival.does_not_delay(store.promote, 9, NOW).settled == 0
    assert is_waiting(store, follower)


def test_a_follower_is_inserted_while_its_parent_is_locked(store, rival):
    parent = queued(store)
    rival.run("select from rota_jobs for update")
    rival.does_not_delay(put, store, follower := job(after=after(parent)))
    rival.commit()
    assert run_all(store, join(store)) == [[parent], [follower.id]]


def test_a_sequence_continues_if_its_halted_job_is_deleted_while_a_link_to_it_opens(store, rival):
    finish(store, worker := join(store), running(store, worker, sequence="s", halt=True), OUTCOMES["failed"])
    later = queued(store, sequence="s")
    rival.run("delete from rota_history")
    rival.does_not_delay(store.promote, 9, NOW)
    rival.commit()
    assert run_all(store, worker) == [[later]]


def test_only_jobs_that_are_still_locked_are_reported(store, rival):
    locked = queued(store, key="k")
    rival.run("select from rota_jobs for key share")
    assert [each.id for each in rival.does_not_delay(store.locked_jobs)] == [locked]
    rival.commit()
    assert store.locked_jobs() == []


@pytest.mark.parametrize("how", CLAIMS)
def test_a_worker_that_is_being_removed_claims_nothing(store, rival, how):
    worker = join_worker(store)
    put(store, job())
    rival.run("delete from rota_workers")
    assert rival.commits_during(CLAIMS[how], store, worker) == []


def test_a_rescue_spares_a_worker_whose_heartbeat_is_being_written(store, rival):
    running(store, join(store))
    rival.run("update rota_workers set lease_until = lease_until + lease")
    assert rival.does_not_delay(store.rescue, 9, NOW + LEASE).lost == []


def test_a_rescue_and_a_heartbeat_skip_a_job_that_is_being_finished(store, rival):
    claimed = running(store, worker := join(store))
    rival.run("delete from rota_jobs")
    assert rival.does_not_delay(store.heartbeat, worker, [Report(claimed.id, 1, "[1,2]")], NOW).alive
    assert rival.does_not_delay(store.rescue, 9, NOW + LEASE).lost == []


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
    assert rival.commits_during(store.append_step, worker, claimed.id, claimed.claim, (), "step", "1") is Appended.LOST
    assert store.steps(claimed.id) == []


@pytest.mark.parametrize("own_worker", [True, False])
def test_stale_outcomes_do_not_wait_for_the_current_claim(store, rival, own_worker):
    worker = join(store)
    one, two = running(store, worker), running(store, worker)
    number = 0 if own_worker else 1
    completions = [Completion(one.id, number, Succeeded()), Completion(two.id, number, OUTCOMES["again"])]
    stale = worker if own_worker else join(store)
    rival.run("select from rota_jobs for update")
    assert not rival.does_not_delay(store.finish, stale, completions).counted


@pytest.mark.parametrize("rotation", [None, Rotation(by_key=True)], ids=["oldest first", "in turns"])
def test_a_held_job_that_a_release_passed_over_starts_soon_after_its_lock_has_gone(store, rival, rotation):
    worker = join_worker(store)
    _, held = put(store, job(), job())
    [first] = admit_all(store, worker, ONE)
    succeed(store, worker, first)
    rival.run("update rota_jobs set priority = 0 where id = %s", [held.id])
    assert _admit(store, worker, ("default",), ONE, rotation=rotation) == []
    rival.run("rollback")
    assert ids(admit_all(store, worker, ONE, NOW + SECOND)) == [held.id]


def test_a_release_for_a_paused_queue_is_not_repeated_sooner(store):
    worker = join_worker(store)
    *_, last = put(store, job(), job(), job())
    [first] = admit_all(store, worker, ONE)
    succeed(store, worker, first)
    for now in (NOW, NOW + 30 * SECOND):
        store.admit(ClaimRequest(worker, (), limit=1, slots=1), ONE, now)
    assert row(store, last.id).state is State.HELD
