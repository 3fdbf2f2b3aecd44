"""Contract tests of the pauses of limit partitions."""

from __future__ import annotations

import pytest

from rota._utils.clock import SECOND, Micros
from rota.model import NEVER, ClaimRequest, State
from rota.model.queries import LimitWait
from rota.rules.limits import Limit
from rota.rules.limits.partitions import Partition
from rota.rules.limits.sizes import Concurrency
from rota.stores.base import Store
from rota.testing.contract.helpers import NOW, needs, put
from rota.testing.contract.limits.helpers import admit_all, job, join_worker, limit_row, mail, start_cooldown
from rota.testing.limit_cases import DeclaredLimits

_API = "api"
_A, _B = (_API, '"a"'), (_API, '"b"')
_HOUR: Micros = 3_600 * SECOND
_KEYED = Limit(1, key=lambda tenant: tenant, name=_API)
_ONE = mail(concurrency=_KEYED)
_BOTH_KINDS = pytest.mark.parametrize(
    "limits", [_ONE, mail(rate=Limit("1/s", key=lambda tenant: tenant, name=_API))], ids=["concurrency", "rate"]
)


def _enqueue(store: Store, *tenants: str) -> None:
    put(store, *(job(arguments={"tenant": tenant}) for tenant in tenants))


def _started(store: Store, worker: str, limits: DeclaredLimits, now: Micros) -> int:
    return len(admit_all(store, worker, limits, now))


def _pause_of(store: Store) -> tuple[Micros | None, Micros | None, str | None, Micros | None]:
    row = limit_row(store, *_A)
    return row.paused_at, row.paused_until, row.paused_by, row.closed_until


@needs("limits")
class LimitPauses:
    """A partition can be paused and resumed."""

    @_BOTH_KINDS
    def test_a_paused_key_holds_its_jobs_until_it_is_resumed(self, store: Store, limits: DeclaredLimits) -> None:
        worker = join_worker(store)
        store.pause_partitions([_A], until=None, by="Ada", now=NOW)
        _enqueue(store, "a", "b")
        assert _started(store, worker, limits, NOW) == 1
        assert [(row.key, row.held) for row in store.paused_partitions(NOW)] == [('"a"', 1)]
        assert _started(store, worker, limits, NOW + _HOUR) == 0
        assert [store.resume_partitions([each], NOW + _HOUR) for each in (_B, _A, _A)] == [False, True, False]
        assert _started(store, worker, limits, NOW + _HOUR) == 1
        assert store.paused_partitions(NOW + _HOUR) == []

    @_BOTH_KINDS
    def test_a_second_pause_replaces_the_end_and_the_author(self, store: Store, limits: DeclaredLimits) -> None:
        worker = join_worker(store)
        store.pause_partitions([_A], until=None, by="Ada", now=NOW)
        _enqueue(store, "a")
        assert (_started(store, worker, limits, NOW), _pause_of(store)) == (0, (NOW, NEVER, "Ada", NEVER))
        end = NOW + _HOUR
        store.pause_partitions([_A], until=end, by="7", now=NOW + SECOND)
        assert _pause_of(store) == (NOW, end, "7", end)
        assert [_started(store, worker, limits, at) for at in (NOW + SECOND, end - SECOND, end)] == [0, 0, 1]
        assert store.paused_partitions(end) == []

    def test_a_partition_counts_as_paused_only_during_its_own_pause(self, store: Store) -> None:
        store.pause_partitions([_A], until=NOW + _HOUR, by="", now=NOW)
        assert [store.is_any_paused(each, NOW) for each in ([_B, _A], [_B], [("other", _A[1])])] == [True, False, False]
        assert not store.is_any_paused([_A], NOW + _HOUR)
        store.resume_partitions([_A], NOW)
        assert not store.is_any_paused([_A], NOW)

    def test_neither_a_pause_nor_a_cooldown_shortens_the_other_and_a_resume_ends_both(self, store: Store) -> None:
        store.pause_partitions([_A], until=NOW + _HOUR, by="", now=NOW)
        start_cooldown(store, [Partition(*_A)], SECOND, NOW)
        assert _pause_of(store) == (NOW, NOW + _HOUR, "", NOW + _HOUR)
        start_cooldown(store, [Partition(*_A)], 2 * _HOUR, NOW)
        store.pause_partitions([_A], until=NOW + SECOND, by="", now=NOW)
        assert _pause_of(store) == (NOW, NOW + SECOND, "", NOW + 2 * _HOUR)
        worker = join_worker(store)
        _enqueue(store, "a")
        assert _started(store, worker, _ONE, NOW + 2 * SECOND) == 0
        assert store.resume_partitions([_A], NOW + 2 * SECOND)
        assert _started(store, worker, _ONE, NOW + 2 * SECOND) == 1

    def test_pruning_keeps_a_partition_until_its_pause_has_ended(self, store: Store) -> None:
        store.pause_partitions([_A], until=None, by="Ada", now=NOW)
        store.prune({}, 100, NOW + 1_000 * _HOUR)
        assert _pause_of(store) == (NOW, NEVER, "Ada", NEVER)
        store.resume_partitions([_A], NOW)
        assert store.partitions() == []
        _enqueue(store, "b")
        store.prune({}, 100, NOW + _HOUR)
        assert store.limit_waits(NOW + _HOUR) == []

    @pytest.mark.parametrize("held_first", [False, True])
    def test_a_paused_partition_is_not_rechecked(self, store: Store, held_first: bool) -> None:
        worker = join_worker(store)
        _enqueue(store, "a", "a")
        if held_first:
            admit_all(store, worker, _ONE)
        store.pause_partitions([_A], until=None, by="", now=NOW)
        admit_all(store, worker, _ONE)
        later = NOW + _HOUR
        store.leave(join_worker(store, now=later), now=later)
        store.prune({}, 100, later)
        store.set_limit(_API, Concurrency(5), later)
        # A recheck by a worker without the limit would requeue the jobs.
        store.admit(ClaimRequest(worker, (), limit=0), mail(), later)
        assert limit_row(store, *_A).held == 2 - held_first

    def test_a_pause_does_not_hide_that_the_clock_was_set_back(self, store: Store) -> None:
        worker = join_worker(store)
        store.pause_partitions([_A], until=None, by="", now=NOW)
        _enqueue(store, "a", "b", "b")
        assert _started(store, worker, _ONE, NOW + _HOUR) == 1
        store.prune({}, 100, NOW)
        assert _started(store, worker, mail(concurrency=Limit(2, key=lambda tenant: tenant, name=_API)), NOW) == 1

    def test_a_wait_counts_from_the_end_of_the_pause(self, store: Store) -> None:
        worker = join_worker(store)
        paused_for = NOW + _HOUR
        later = NOW + 2 * _HOUR
        _enqueue(store, "a", "a", "a")
        assert store.limit_waits(NOW) == []
        store.pause_partitions([_A], until=None, by="", now=NOW)
        admit_all(store, worker, _ONE)
        assert store.limit_waits(paused_for) == [LimitWait("default", "mail", State.HELD, paused=3, since=paused_for)]
        store.resume_partitions([_A], paused_for)
        store.admit(ClaimRequest(worker, (), limit=0), _ONE, paused_for)  # requeues one job, and claims none
        resumed = {LimitWait("default", "mail", state, paused=0, since=paused_for) for state in (State.HELD, State.QUEUED)}
        assert set(store.limit_waits(later)) == resumed
        _enqueue(store, "b", "b")
        admit_all(store, worker, _ONE, later)
        store.pause_partitions([_A], until=None, by="", now=later)
        assert store.limit_waits(later) == [LimitWait("default", "mail", State.HELD, paused=2, since=NOW)]

    def test_a_sample_has_every_limit_and_its_cooling_paused_and_holding_partitions(self, store: Store) -> None:
        store.pause_partitions([(_API, f'"{key}"') for key in "bcdef"] + [("other", "")], until=None, by="", now=NOW)
        store.pause_partitions([(_API, '"y"')], until=NOW + _HOUR, by="", now=NOW)
        start_cooldown(store, [Partition(_API, '"z"')], _HOUR, NOW)
        _enqueue(store, "a", "a", "b", "c", "d")
        admit_all(store, join_worker(store), _ONE)
        assert {(row.name, row.key) for row in store.sample_partitions(2, now=NOW)} >= {
            (_API, '"y"'), (_API, '"z"'), ("other", "")
        }  # fmt: skip
        assert store.sample_partitions(2, "other", NOW) == [limit_row(store, "other")]
        holding = store.sample_holding_partitions(1)
        assert _A in holding
        assert len(holding) > 1
