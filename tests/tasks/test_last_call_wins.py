"""With `replace=True`, the newest arguments run last."""

import asyncio

import pytest

from rota import MoveRefused, Rota, WaitTimeout, current_job
from rota.testing import Clock, drain_through


@pytest.fixture
def app(store_url):
    with Rota(store_url, clock=Clock()) as app:
        yield app


def declare(app, **options):
    @app.task(name="reindex", key="document", delay="5s", replace=True, keep_result=True, **options)
    def reindex(version: int, is_down: bool = False) -> int:
        if is_down:
            raise ConnectionError
        return version

    return reindex


@pytest.mark.all_stores
def test_after_an_outage_waiters_and_followers_get_the_result_of_the_last_call(app):
    reindex = declare(app, retry=60)
    first = reindex.enqueue(1, is_down=True)
    follower = app.task(lambda version: version, name="announce", keep_result=True).enqueue(first.output)
    for version in (2, 3):
        drain_through(app, seconds=10)
        last = reindex.enqueue(version, is_down=version < 3)
    assert list(app.jobs(task="reindex", status="scheduled")) == [last]
    with pytest.raises(WaitTimeout, match="superseded by job"):
        first.wait(0)
    drain_through(app, minutes=10)
    assert first.wait(0) == asyncio.run(first.await_(0)) == last
    assert (first.status, first.result(), follower.result()) == ("cancelled", 3, 3)
    assert first.to_dict()["superseded_by"] in str(first.explain())


def test_a_retry_of_older_arguments_is_refused_with_the_reason(app):
    reindex = declare(app, max_attempts=1)
    first = reindex.enqueue(1, is_down=True)
    drain_through(app, seconds=10)
    reindex.enqueue(2)
    drain_through(app, seconds=10)
    with pytest.raises(MoveRefused, match="enqueue them again"):
        first.retry()


@pytest.mark.all_stores(quick=True)
def test_a_job_that_has_saved_a_step_finishes_before_the_next_call_starts(app):
    written = []

    @app.task(name="publish", key="document", replace=True)
    def publish(version: int) -> None:
        current_job().sleep("review", 60 / version)
        written.append(version)

    for version in (1, 2, 3):
        last = publish.enqueue(version)
        drain_through(app, seconds=1)
    assert "an earlier call with its key" in str(last.explain())
    drain_through(app, minutes=10)
    assert written == [1, 3]
