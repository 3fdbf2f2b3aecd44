"""A task's own retention, which every worker and command obeys."""

from datetime import UTC, datetime

import pytest

from rota import Abandon, ConfigError, NotSupported, Rota, Snooze, State, current_job
from rota.admin import retention
from rota.admin.transfer import move
from rota.model import NEVER
from rota.stores.sql.retention import store as sql_retention
from rota.testing import Clock, assert_not_enqueued, fresh_store
from support.stores import kinds
from support.workers import eventually, working


def every_store(test):
    """Two apps cannot share a store in memory."""
    return pytest.mark.all_stores(
        pytest.mark.parametrize("store_url", kinds("sqlite", "postgres", "redis"), indirect=True)(test)
    )


@pytest.fixture
def clock():
    return Clock(datetime(2030, 1, 1, tzinfo=UTC))


def declare(app, name, **keep):
    def run(fail: bool = False) -> None:
        if fail:
            raise Abandon("no")

    return app.task(name=name, **keep)(run)


def left(app):
    return sorted((job.task, str(job.status)) for job in app.jobs(limit=1000))


@every_store
def test_an_app_without_the_tasks_prunes_each_job_at_its_time(store_url, clock):
    with Rota(store_url, clock=clock) as app, Rota(store_url, clock=clock, keep_succeeded="2d") as stranger:
        tasks = {"plain": {}, "pay": {"keep_succeeded": "90d"}, "tick": {"keep_succeeded": "1h", "keep_failed": "3d"}}
        for name, keep in (tasks | {"ledger": {"keep_succeeded": None}}).items():
            declare(app, name, **keep).enqueue_many([(False,), (True,)])
        app.drain()
        gone = []
        for hours in (0.9, 0.2, 48, 24, 24 * 90, 24 * 9000):
            clock.move(hours=hours)
            before = left(app)
            counted = stranger.purgeable()
            assert stranger.purge() == counted
            gone.append([each for each in before if each not in left(app)])
        assert gone == [[], [("tick", "succeeded")], [("plain", "succeeded")], [("tick", "failed")], [("pay", "succeeded")], []]


@every_store
def test_a_purge_with_its_own_period_spares_the_task_and_the_other_states(store_url, clock):
    with Rota(store_url, clock=clock) as app:
        declare(app, "pay", keep_succeeded="90d", keep_failed="1h").enqueue_many([(False,), (True,)])
        declare(app, "plain").enqueue()
        app.drain()
        clock.move(hours=2)
        assert app.purge(succeeded=0) == {State.SUCCEEDED: 1}
        assert left(app) == [("pay", "failed"), ("pay", "succeeded")]


@every_store
def test_pruning_passes_the_kept_jobs_once_and_stops_at_its_limit(store_url, clock, monkeypatch):
    monkeypatch.setattr(sql_retention, "_WINDOW", 4)
    monkeypatch.setattr("rota.stores.redis.jobs.transitions.MAX_PER_SCRIPT", 4)
    with Rota(store_url, clock=clock) as app:
        pay, plain = declare(app, "pay", keep_succeeded="90d"), declare(app, "plain")
        for tied in (7, 1, 1, 5):
            for _ in range(tied):
                pay.enqueue(), plain.enqueue()
            app.drain()
            clock.move(seconds=1)
        last = app.now() - 10**6
        clock.move(days=2)
        ages, own = retention.periods(app.store, app._core.settings.retention, given=None, tasks={}, now=app.now())
        assert retention.prunable(app.store, ages, app.now(), own)[State.SUCCEEDED] == 14
        assert [retention.prune(app.store, ages, 3, app.now(), own)[State.SUCCEEDED] for _ in range(6)] == [3, 3, 3, 3, 2, 0]
        assert left(app) == [("pay", "succeeded")] * 14
        [position] = app.store.prune_positions().values()
        assert last <= position.finished_at <= last + 1


def test_a_job_that_appears_behind_the_pruning_position_is_deleted_within_a_day(clock):
    with Rota("memory://", clock=clock) as app:
        declare(app, "pay", keep_succeeded="90d").enqueue()
        plain = declare(app, "plain")
        early = clock.now
        clock.move(hours=1)
        app.drain()
        clock.move(days=2)
        app.purge()
        plain.using(run_at=early).enqueue()
        app.run_one(now=early)
        clock.move(days=1)
        app.purge()
        assert left(app) == [("pay", "succeeded")]


@every_store
def test_a_worker_deletes_at_once_only_what_the_task_does_not_keep(store_url):
    with Rota(store_url, keep_failed=0, keep_cancelled=0) as app, Rota(store_url, keep_cancelled=0) as stranger:
        tick, pay = declare(app, "tick", keep_succeeded=0), declare(app, "pay", keep_failed="1d", keep_cancelled="1d")
        for task in (tick, pay):
            task.enqueue_many([(False,), (True,)])
        with working(app):
            eventually(lambda: left(app) == [("pay", "failed"), ("pay", "succeeded")])
        for task in (tick, pay):
            stranger.cancel(task.enqueue().id)
        assert left(app) == [("pay", "cancelled"), ("pay", "failed"), ("pay", "succeeded")]


def test_a_job_that_fails_for_lack_of_its_code_keeps_the_retention_of_its_task_or_app(jobs_db):
    with Rota(url := f"sqlite:///{jobs_db}") as app, Rota(url, keep_failed=0) as stranger:
        tasks = declare(app, "pay", keep_failed="1d", max_attempts=1), declare(app, "plain", max_attempts=1)
        tick = declare(app, "tick", keep_failed=0, max_attempts=1)
        app.drain()
        for task in (*tasks, tick):
            task.enqueue()
        stranger.drain()
        assert left(app) == [("pay", "failed"), ("plain", "failed")]


def test_a_worker_prunes_by_the_retention_of_a_task(jobs_db):
    with Rota(f"sqlite:///{jobs_db}") as app:
        declare(app, "tick", keep_failed=0.5).enqueue(True)
        declare(app, "plain").enqueue(True)
        with working(app):
            eventually(lambda: left(app) == [("plain", "failed")])


@every_store
def test_a_retention_moves_with_the_jobs_and_ends_when_the_task_drops_it(store_url, tmp_path):
    with Rota(f"sqlite:///{tmp_path}/old.db") as old:
        declare(old, "pay", keep_succeeded=None, keep_failed="1s").enqueue()
        old.drain()
        kept = old.store.retentions()
    move(f"sqlite:///{tmp_path}/old.db", store_url)
    with Rota(store_url) as app:
        assert app.store.retentions() == kept != {}
        declare(app, "pay")
        app.drain()
        assert app.store.retentions() == {}


@every_store
def test_older_code_shortens_no_retention_while_a_worker_declares_it(store_url):
    with Rota(store_url) as new, Rota(store_url) as old:
        declare(new, "pay", keep_succeeded="90d", keep_failed="90d").enqueue_many([(False,), (True,)])
        declare(old, "pay", keep_failed=0.001)
        with working(new):
            eventually(lambda: left(new) == [("pay", "failed"), ("pay", "succeeded")])
            with working(old):
                eventually(lambda: len(new.workers()) == 2)
            old.drain()
            assert sum(old.purge(succeeded=0, failed=0).values()) == 0
        old.drain()
        assert old.store.retentions() == {"pay": {State.FAILED: 1_000}}


def test_assertions_know_that_a_task_keeps_nothing():
    with Rota("memory://") as app:
        tick, plain = declare(app, "tick", keep_succeeded=0), declare(app, "plain")
        assert_not_enqueued(plain)
        with pytest.raises(NotSupported, match="keep_succeeded=0"):
            assert_not_enqueued(tick)
        with fresh_store(app):
            job = tick.enqueue()
            app.drain()
            assert job.refresh().status == "succeeded"


def test_map_follows_the_retention_of_its_task():
    with Rota("memory://", keep_succeeded=0) as app:
        kept = declare(app, "kept", keep_succeeded="1h")
        with working(app):
            assert list(kept.map([False])) == [None]
    with Rota("memory://") as app, pytest.raises(ConfigError, match="set keep_succeeded to more than 0"):
        list(declare(app, "tick", keep_succeeded=0).map([False]))


def test_an_invalid_period_is_refused():
    with pytest.raises(ConfigError, match="keep_failed"):
        declare(Rota("memory://"), "pay", keep_failed="soon")


@every_store
def test_a_first_retention_shortens_nothing_while_a_worker_follows_the_app(store_url):
    with Rota(store_url) as new, Rota(store_url) as old:
        declare(old, "pay").enqueue_many([(False,), (True,)])
        declare(new, "pay", keep_failed=0.001, keep_succeeded="90d")
        with working(old):
            eventually(lambda: left(old) == [("pay", "failed"), ("pay", "succeeded")])
            assert sum(new.purge().values()) == 0
            new.drain()
            assert new.store.retentions() == {"pay": {State.FAILED: NEVER, State.SUCCEEDED: 90 * 86_400 * 10**6}}
        new.drain()
        assert new.purge()[State.FAILED] == 1


@pytest.mark.all_stores(quick=True)
@pytest.mark.slow
def test_a_job_that_keeps_snoozing_keeps_its_errors_and_its_last_snoozes(store_url, clock):
    with Rota(store_url, clock=clock) as app:

        @app.task(name="poll", retry="0s")
        def poll() -> None:
            raise ValueError("once") if current_job().attempt == 1 else Snooze(0)

        job = poll.enqueue()
        for _ in range(105):
            app.run_one()
            clock.move(seconds=5)
        assert [(row.claim, row.outcome) for row in job.attempts()] == [(1, "again"), *((n, "snoozed") for n in range(6, 106))]
