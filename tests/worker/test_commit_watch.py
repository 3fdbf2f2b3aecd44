"""The poller while other transactions are open, on Postgres and a manual clock."""

import psycopg
import pytest

from rota import Rota
from rota.testing import Clock
from worker.test_poller import Rig


@pytest.fixture
def url(postgres_server):
    with postgres_server.database(tables=True) as url:
        yield url


@pytest.fixture
def rig(url):
    clock = Clock()
    with Rota(url, clock=clock) as app:
        yield Rig(app, clock, poll=3600)


def finds_job_after(rig, seconds):
    """Move the clock, and return whether the poller's timers have found a job."""
    rig.clock.move(seconds=seconds)
    rig.poller.update()
    rig.poller.promote()
    return rig.poller.should_claim


def test_a_transaction_that_was_open_for_long_is_noticed_within_a_second(rig, url):
    with psycopg.connect(url) as connection:
        rig.task.using(connection=connection).enqueue()
        rig.fall_asleep()
        assert not any(finds_job_after(rig, seconds) for seconds in (1, 1, 1, 600))
    assert finds_job_after(rig, 1)


def test_a_commit_is_noticed_whose_snapshot_showed_no_idle_worker(rig, url):
    with psycopg.connect(url) as connection:
        connection.isolation_level = psycopg.IsolationLevel.REPEATABLE_READ
        connection.execute("select 1")
        rig.fall_asleep()
        assert not any(finds_job_after(rig, seconds) for seconds in (1, 1, 1, 600))
        rig.task.using(connection=connection).enqueue()
        connection.commit()
        connection.execute("select 1")
        assert finds_job_after(rig, 1)


def test_an_early_poll_finds_a_delayed_job_whose_snapshot_showed_no_idle_worker(rig, url):
    with psycopg.connect(url) as connection:
        connection.isolation_level = psycopg.IsolationLevel.REPEATABLE_READ
        connection.execute("select 1")
        rig.fall_asleep()
        assert not any(finds_job_after(rig, 0.15) for _ in range(3))
        rig.task.using(connection=connection, delay=0.1).enqueue()
    assert finds_job_after(rig, 0.6)
