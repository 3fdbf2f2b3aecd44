"""A worker deletes finished jobs as fast as they pass their retention."""

from __future__ import annotations

import pytest

from rota import Rota
from rota._utils.clock import SECOND
from rota.model import State
from rota.rules import retention as pruning
from rota.testing.contract.helpers import new
from support.workers import eventually, working


@pytest.mark.parametrize(("keep", "interval"), [(None, 60), (0, 60), (0.1, 1), (30, 3), (86_400, 60)])
def test_the_interval_is_a_tenth_of_the_retention(keep: float | None, interval: float) -> None:
    assert pruning.interval({} if keep is None else {State.SUCCEEDED: int(keep * SECOND)}) == interval


def test_a_batch_grows_while_it_is_quick_and_shrinks_when_it_is_slow() -> None:
    assert [pruning.next_batch(4_000, took) for took in (0, 0.001, 0.1, 5)] == [8_000, 8_000, 2_000, 1_000]


def test_a_slow_search_for_jobs_to_prune_delays_the_next() -> None:
    assert [pruning.rest({State.SUCCEEDED: SECOND}, took) for took in (0.01, 0.5, 10)] == [1, 10, 60]


@pytest.mark.slow
def test_one_prune_deletes_more_than_a_batch(monkeypatch: pytest.MonkeyPatch) -> None:
    intervals = iter([0.0])
    monkeypatch.setattr(pruning, "interval", lambda ages: next(intervals, 3600.0))
    monkeypatch.setattr(pruning, "MAX_INTERVAL", 3600.0)
    with Rota("memory://", keep_cancelled=1) as app:
        jobs = [new(expires_at=2) for _ in range(5 * pruning.MIN_BATCH)]
        app.store.insert(jobs, now=1)
        while app.store.promote(1000, now=3).expired:
            pass
        assert app.purgeable()[State.CANCELLED] == len(jobs)
        with working(app):
            eventually(lambda: not app.store.counts())
