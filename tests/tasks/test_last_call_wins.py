"""With `replace=True`, the newest arguments run last."""

import asyncio

import pytest

from rota import MoveRefused, Rota, WaitTimeout, current_job
from rota.stores.sql.previews import SqlReader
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


def test_the_key_cancels_a_job_that_waits_for_its_retry(app):
    keys = []

    @app.task(name="reindex", key="document", replace=True, retry=60)
    def reindex() -> None:
        keys.append(current_job().key)
        raise ConnectionError

    reindex.enqueue()
    app.drain()
    [job] = app.jobs(task=reindex, key="document")
    assert job.key == job.to_dict()["key"] == "document"
    assert list(app.jobs(search="document")) == list(app.jobs(search="key=document")) == [job]
    job.cancel()
    drain_through(app, minutes=10)
    assert keys == ["document"]


def test_cancelling_a_superseded_job_names_the_successor_that_goes_on(app, caplog):
    reindex = declare(app, retry=60)
    first = reindex.enqueue(1, is_down=True)
    drain_through(app, seconds=10)
    second = reindex.enqueue(2, is_down=True)
    drain_through(app, seconds=10)
    last = reindex.enqueue(3)
    caplog.clear()
    assert (first.cancel(), first.superseded_by, last.refresh().status) == ("cancelled", second.id, "scheduled")
    [warning] = caplog.messages
    assert f"superseded by job {last.id}, which is scheduled" in warning
    for job in app.jobs(task=reindex, key="document"):
        job.cancel()
    assert (last.refresh().status, caplog.messages) == ("cancelled", [warning])


@pytest.mark.parametrize("store_url", ["sqlite"], indirect=True)
def test_cancelling_a_superseded_job_does_not_read_all_its_successors(app, caplog, monkeypatch):
    reindex = declare(app, retry=60)
    jobs = []
    for version in range(20):
        jobs.append(reindex.enqueue(version, is_down=True))
        drain_through(app, seconds=10)
    read, get = [], SqlReader.get
    monkeypatch.setattr(SqlReader, "get", lambda reader, ids: read.extend(ids) or get(reader, ids))
    jobs[0].cancel()
    assert f"superseded by job {jobs[-1].id}, which is scheduled" in caplog.messages[-1]
    assert 0 < len(read) < 10


def test_cancelling_a_job_whose_successor_has_succeeded_does_not_name_a_later_call(app, caplog):
    reindex = declare(app, retry=60)
    jobs = []
    for version in range(10):
        jobs.append(reindex.enqueue(version, is_down=version < 9))
        drain_through(app, seconds=10)
    reindex.enqueue(10)
    caplog.clear()
    jobs[0].cancel()
    assert (jobs[-1].refresh().status, caplog.messages) == ("succeeded", [])


def test_a_retry_of_an_older_job_that_has_succeeded_warns(app, caplog):
    reindex = declare(app)
    first = reindex.enqueue(1)
    drain_through(app, seconds=10)
    last = reindex.enqueue(2)
    drain_through(app, seconds=10)
    last.retry()
    app.drain()
    assert not caplog.messages
    assert first.retry().status == "queued"
    [warning] = caplog.messages
    assert f"older arguments run after those of job {last.id}" in warning


def test_a_later_call_that_was_cancelled_before_its_start_causes_no_warning(app, caplog):
    reindex = declare(app)
    first = reindex.enqueue(1)
    drain_through(app, seconds=10)
    reindex.enqueue(2).cancel()
    assert (first.retry().status, caplog.messages) == ("queued", [])


def test_a_retry_revives_the_followers_that_a_successor_has_inherited(app):
    is_down = True

    @app.task(name="reindex", key="document", replace=True, keep_result=True, retry=60, max_attempts=2)
    def reindex(version: int) -> int:
        if is_down:
            raise ConnectionError
        return version

    follower = app.task(lambda version: version, name="announce", keep_result=True).enqueue(reindex.enqueue(1).output)
    drain_through(app, seconds=10)
    last = reindex.enqueue(2)
    drain_through(app, minutes=10)
    is_down = False
    last.retry(followers=True)
    app.drain()
    assert follower.result() == 2


def test_a_refused_retry_attaches_the_followers_to_the_newest_job(app):
    reindex = declare(app, max_attempts=1)
    first = reindex.enqueue(1, is_down=True)
    follower = app.task(lambda version: version, name="announce", keep_result=True).enqueue(first.output)
    drain_through(app, seconds=10)
    reindex.enqueue(2)
    drain_through(app, seconds=10)
    with pytest.raises(MoveRefused, match="followers were retried"):
        first.retry(followers=True)
    app.drain()
    assert (first.status, follower.result()) == ("failed", 2)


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
