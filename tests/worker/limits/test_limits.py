"""Workers enforce the limits of tasks together, and start a job as soon as its limit allows."""

from __future__ import annotations

import sys
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from itertools import pairwise

import pytest

from rota import Limit, Retry, Rota, current_job
from rota._utils.clock import SECOND
from rota._utils.ids import new_id
from rota.execution.limits.start_times import decline_start
from rota.model import ClaimRequest, State, WorkerRow
from rota.stores.sql.channel import SqlChannel
from rota.tasks.current_job import attempt_of
from support.patience import PATIENCE
from support.workers import eventually, working
from worker.timers import StartTimeout

pytestmark = pytest.mark.all_stores(quick=True)


class Crowd:
    """Counts who is inside."""

    def __init__(self) -> None:
        self.now = self.most = self.entered = 0
        self._lock = threading.Lock()

    @contextmanager
    def inside(self) -> Iterator[None]:
        with self._lock:
            self.now += 1
            self.entered += 1
            self.most = max(self.most, self.now)
        try:
            yield
        finally:
            with self._lock:
                self.now -= 1


@pytest.mark.slow(unless="redis")
def test_two_workers_together_run_no_more_than_the_limit_allows(app: Rota) -> None:
    crowd = Crowd()

    @app.task(concurrency=2)
    def narrow() -> None:
        with crowd.inside():
            eventually(lambda: crowd.most >= 2)  # so that it is full at some time
            time.sleep(0.01)

    jobs = narrow.enqueue_many([()] * 12)
    with working(app, concurrency=4), working(app, concurrency=4):
        assert {job.wait(PATIENCE).status for job in jobs} == {State.SUCCEEDED}
    assert crowd.most == 2


@pytest.mark.slow(unless="postgres")
def test_held_jobs_block_no_other_jobs(app: Rota) -> None:
    go = threading.Event()
    begun = threading.Event()

    @app.task(concurrency=1)
    def narrow() -> None:
        begun.set()
        go.wait(PATIENCE)

    @app.task
    def wide() -> None: ...

    held = narrow.using(priority=5).enqueue_many([()] * 20)
    with working(app, concurrency=3):
        assert begun.wait(PATIENCE)
        assert {job.wait(PATIENCE).status for job in wide.enqueue_many([()] * 20)} == {State.SUCCEEDED}
        eventually(lambda: app.stats().states[State.HELD] == 19)
        go.set()
        assert {job.wait(PATIENCE).status for job in held} == {State.SUCCEEDED}


@pytest.mark.slow
@pytest.mark.full(unless="sqlite|redis")
def test_held_jobs_keep_starting_without_a_poll_when_no_claim_finds_the_limit_full(app: Rota) -> None:
    """Each claim lets in just as many as have ended, and holds nobody anew."""

    @app.task(concurrency=4)
    def slow() -> None:
        time.sleep(0.02)

    slow.enqueue_many([()] * 400)  # two seconds of work, if nothing waits for a poll
    with working(app, poll=600, concurrency=8):
        eventually(lambda: app.stats().states[State.SUCCEEDED] == 400, within=60.0)


@pytest.mark.slow(unless="redis")
def test_a_freed_permit_goes_by_priority_and_then_by_age(app: Rota) -> None:
    order: list[str] = []
    go = threading.Event()
    begun = threading.Event()

    @app.task(concurrency=1)
    def narrow(name: str) -> None:
        if name == "first":
            begun.set()
            go.wait(PATIENCE)
        order.append(name)

    narrow.enqueue("first")
    with working(app, concurrency=4):
        assert begun.wait(PATIENCE)
        jobs = [narrow.using(priority=priority).enqueue(name) for name, priority in [("c", 0), ("a", 5), ("d", 0), ("b", 5)]]
        eventually(lambda: app.stats().states[State.HELD] == 4)
        go.set()
        for job in jobs:
            job.wait(PATIENCE)
    assert order == ["first", "a", "b", "c", "d"]


@pytest.mark.slow(unless="sqlite")
def test_a_queue_whose_jobs_are_all_held_is_still_served(app: Rota) -> None:
    """A worker that serves all queues does not see it among those with queued jobs, save while its limit is looked at."""
    begun, go_on = threading.Event(), threading.Event()
    started: list[str] = []

    @app.task(concurrency=1)
    def one(name: str) -> None:
        started.append(name)
        begun.set()
        go_on.wait(PATIENCE)

    with working(app, concurrency=2):
        one.enqueue("first")
        assert begun.wait(PATIENCE)
        jobs = one.enqueue_many([("low",)] * 30) + one.using(queue="quite new", priority=10).enqueue_many([("high",)] * 5)
        eventually(lambda: all(job.refresh().status is State.HELD for job in jobs))
        go_on.set()
        for job in jobs:
            job.wait(PATIENCE)
    assert started.index("high") <= 2  # one may go before, which was let out together with it
    assert "low" not in started[started.index("high") : started.index("high") + 5]


@pytest.mark.slow(unless="redis")
def test_starts_under_a_rate_limit_are_evenly_spaced_and_need_no_poll(app: Rota) -> None:
    @app.task(rate="20/s")
    def spaced() -> None: ...

    jobs = spaced.enqueue_many([()] * 6)
    with working(app, concurrency=4, poll=600), working(app, concurrency=4, poll=600):
        for job in jobs:
            assert job.wait(PATIENCE).status is State.SUCCEEDED
    moments = sorted(row.claimed_at or 0 for row in app.store.get([job.id for job in jobs]))
    assert min(later - earlier for earlier, later in pairwise(moments)) >= SECOND // 20


@pytest.mark.slow(unless="postgres")
def test_each_key_has_its_own_partition_under_an_overall_limit(app: Rota) -> None:
    crowds = {tenant: Crowd() for tenant in "abcd"}
    everyone = Crowd()

    @app.task(concurrency=[Limit(1, key=lambda tenant: tenant), 3])
    def build(tenant: str) -> None:
        with everyone.inside(), crowds[tenant].inside():
            eventually(lambda: everyone.most >= 3)  # so that it is full at some time
            time.sleep(0.01)

    jobs = build.enqueue_many([(tenant,) for tenant in "abcd" for _ in range(6)])
    with working(app, concurrency=8):
        assert {job.wait(PATIENCE).status for job in jobs} == {State.SUCCEEDED}
    assert {crowd.most for crowd in crowds.values()} == {1}
    assert everyone.most == 3


@pytest.mark.slow(unless="sqlite")
def test_a_key_that_cannot_be_computed_fails_the_job_with_a_clear_error(app: Rota) -> None:
    @app.task(concurrency=Limit(1, key=lambda number: 1 / number), max_attempts=1)
    def build(number: int) -> None: ...

    with working(app):
        job = build.enqueue(0).wait(PATIENCE)
    assert job.status is State.FAILED
    assert "the key of limit" in (job.reason or "")


@pytest.mark.slow(unless="sqlite")
def test_a_key_that_exits_fails_its_job_and_not_the_worker(app: Rota) -> None:
    @app.task(concurrency=Limit(1, key=lambda number: sys.exit(3) if number == 1 else number), max_attempts=1)
    def build(number: int) -> None: ...

    bad, good = build.enqueue_many([(1,), (2,)])
    with working(app):
        assert good.wait(PATIENCE).status is State.SUCCEEDED
        assert bad.wait(PATIENCE).status is State.FAILED
    assert "raised SystemExit" in (bad.refresh().reason or "")


@pytest.mark.slow(unless="sqlite")
def test_a_key_function_that_writes_to_the_store_does_not_deadlock(app: Rota) -> None:
    @app.task
    def other() -> None: ...

    def key(number: int) -> int:
        if number == 1:
            other.enqueue()
        return number

    @app.task(concurrency=Limit(1, key=key), max_attempts=1)
    def build(number: int) -> None: ...

    bad, good = build.enqueue_many([(1,), (2,)])
    with working(app):
        assert good.wait(PATIENCE).status is State.SUCCEEDED
        bad.wait(PATIENCE)
    if app.url.startswith(("sqlite:", "memory:")):  # which have one writer
        assert "this thread is already writing" in (bad.refresh().reason or "")
    else:
        assert bad.refresh().status is State.SUCCEEDED


@pytest.mark.parametrize("outcome", ["fails", "times out", "is released", "is cancelled"])
@pytest.mark.slow(unless="sqlite-(times|is c)|redis-(fails|is r)")
@pytest.mark.full(unless="sqlite|fails|released")
def test_a_permit_is_freed_however_its_job_ends(app: Rota, outcome: str, start_timeout: StartTimeout) -> None:
    begun = threading.Event()

    @app.task(concurrency=1, max_attempts=1, timeout=0.3 if outcome == "times out" else None)
    async def narrow(first: bool) -> None:
        import asyncio

        if first and not begun.is_set():
            begun.set()
            if outcome == "fails":
                raise ValueError("it broke")
            if outcome == "times out":
                start_timeout()
            await asyncio.sleep(PATIENCE)

    job = narrow.enqueue(True)
    second = narrow.enqueue(False)
    with working(app, shutdown_timeout=0.1):
        assert begun.wait(PATIENCE)
        if outcome == "is cancelled":
            job.cancel()
        elif outcome != "is released":
            assert second.wait(PATIENCE).status is State.SUCCEEDED
            return
        else:
            eventually(lambda: second.refresh().status is State.HELD)
    with working(app):
        assert second.wait(PATIENCE).status is State.SUCCEEDED


@pytest.mark.slow(unless="redis")
def test_a_retry_that_reports_an_external_limit_starts_a_cooldown_for_every_job(app: Rota) -> None:
    throttled = threading.Event()

    @app.task(rate="2/s", retry="0s")
    def call() -> None:
        if not throttled.is_set():
            throttled.set()
            raise Retry(after=0.6, limit=True)

    jobs = call.enqueue_many([()] * 3)
    with working(app, concurrency=1, prefetch=0):  # no second job starts before the first has reported
        for job in jobs:
            assert job.wait(PATIENCE).status is State.SUCCEEDED
    rows = sorted(app.store.get([job.id for job in jobs]), key=lambda row: row.claimed_at or 0)
    first_ended = min(attempt.ended_at for job in jobs for attempt in app.store.attempts(job.id))
    assert (rows[0].claimed_at or 0) - first_ended >= 0.6 * SECOND


@pytest.mark.slow(unless="redis")
def test_a_limit_size_that_is_set_at_run_time_applies_at_once(app: Rota) -> None:
    crowd = Crowd()
    go = threading.Event()

    @app.task(concurrency=Limit(1, name="narrow"))
    def narrow() -> None:
        with crowd.inside():
            go.wait(PATIENCE)

    jobs = narrow.enqueue_many([()] * 6)
    with working(app, concurrency=6):
        eventually(lambda: crowd.now == 1)
        app.set_limit("narrow", 3)
        eventually(lambda: crowd.now == 3)
        assert crowd.most == 3
        app.set_limit("narrow", None)
        go.set()
        for job in jobs:
            assert job.wait(PATIENCE).status is State.SUCCEEDED


@pytest.mark.slow(unless="redis")
def test_a_faster_rate_applies_at_once_to_jobs_that_the_slower_rate_held(app: Rota) -> None:
    """It was to open in hours, and until then the worker sleeps."""

    @app.task(name="call", rate="1/6h")
    def call() -> None: ...

    jobs = call.enqueue_many([()] * 10)
    with working(app, poll=600):
        eventually(lambda: app.stats().states[State.HELD] == 9)
        app.set_limit("rate of call", "100/s")
        for job in jobs:
            assert job.wait(PATIENCE).status is State.SUCCEEDED
        app.set_limit("rate of call", None)
        more = call.enqueue_many([()] * 3)
        eventually(lambda: app.stats().states[State.HELD] == 3)
    later = Rota("memory://")
    later._core.lazy_store._store = app.store  # the same app, deployed with a faster rate

    @later.task(name="call", rate="100/s")
    def faster() -> None: ...

    with working(later, poll=600):
        for job in more:
            assert job.wait(PATIENCE).status is State.SUCCEEDED


@pytest.mark.slow(unless="redis")
def test_the_permit_of_a_dead_workers_job_is_freed_when_its_lease_expires(app: Rota) -> None:
    begun = threading.Event()

    @app.task(concurrency=1)
    def narrow() -> None:
        begun.set()

    job = narrow.enqueue()
    dead = WorkerRow(new_id(), "dead", host="h", pid=1, queues=None, tasks=[], concurrency=1, lease=SECOND // 2, version="1")
    app.store.join(dead)
    assert app._core.limit_registry is not None
    assert [
        claimed.id
        for claimed in app.store.admit(ClaimRequest(dead.id, ("default",), limit=1, slots=1), app._core.limit_registry).claimed
    ] == [job.id]
    with working(app, lease=1.5):
        assert job.wait(PATIENCE).status is State.SUCCEEDED
    assert app.store.partitions() == [] or all(partition.running == 0 for partition in app.store.partitions())


@pytest.mark.slow(unless="redis")
def test_a_drain_runs_what_a_shared_rate_held_once_their_task_has_left_it(app: Rota) -> None:
    rate = Limit("1/h", name="api")
    later = Rota("memory://")
    later._core.lazy_store._store = app.store
    later.task(lambda: None, name="stays", rate=rate), later.task(lambda: None, name="leaves")
    jobs = app.task(lambda: None, name="leaves", rate=rate).enqueue_many([()] * 3)
    assert (len(app.drain()), len(later.drain())) == (1, 2)
    assert {job.refresh().status for job in jobs} == {State.SUCCEEDED}


@pytest.mark.slow(unless="redis")
def test_held_jobs_run_once_no_code_declares_their_limit(app: Rota, store_url: str) -> None:
    @app.task(name="narrow", concurrency=1)
    def narrow() -> None: ...

    first, second = narrow.enqueue(), narrow.enqueue()
    holder = WorkerRow(
        new_id(), "holder", host="h", pid=1, queues=None, tasks=[], concurrency=1, lease=3_600 * SECOND, version="1"
    )
    app.store.join(holder)
    assert app._core.limit_registry is not None
    assert len(app.store.admit(ClaimRequest(holder.id, ("default",), limit=2, slots=2), app._core.limit_registry).claimed) == 1
    assert second.refresh().status is State.HELD
    later = Rota("memory://")
    later._core.lazy_store._store = app.store  # the same app, deployed without the limit

    @later.task(name="narrow")
    def wide() -> None: ...

    with working(later):
        assert second.wait(PATIENCE).status is State.SUCCEEDED
    assert first.refresh().status is State.RUNNING


@pytest.mark.parametrize("store_url", ["sqlite"], indirect=True)
def test_a_fast_rate_makes_an_idle_worker_poll_no_more_often_than_its_poll_minimum(
    app: Rota, monkeypatch: pytest.MonkeyPatch
) -> None:
    app.task(name="fast", rate="100/s")(lambda: None)
    looks: list[float] = []
    answered = SqlChannel.answered
    monkeypatch.setattr(SqlChannel, "answered", lambda self: looks.append(time.monotonic()) or answered(self))
    with working(app, poll=600, poll_minimum=0.3):
        eventually(lambda: len(looks) >= 12)  # the first ones follow its start
    assert looks[11] - looks[8] >= 0.6


@pytest.mark.slow
@pytest.mark.full(unless="sqlite|redis")
def test_quick_jobs_that_are_prefetched_and_slow_ones_together_keep_to_a_wide_limit(app: Rota) -> None:
    crowd = Crowd()

    @app.task(concurrency=40)
    def wide(slow: bool) -> None:
        with crowd.inside():
            if slow:
                eventually(lambda: crowd.most >= 20)
                time.sleep(0.05)

    jobs = wide.enqueue_many([(600 <= number < 750,) for number in range(1_200)])
    with working(app, concurrency=4), working(app, concurrency=50):
        assert {job.wait(PATIENCE).status for job in jobs} == {State.SUCCEEDED}
    assert 20 <= crowd.most <= 40
    assert not any(partition.running for partition in app.store.partitions())


def test_the_next_job_gets_a_refunded_start_time_without_a_poll(app: Rota, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("rota.worker.dispatch.poller._RECHECK_DELAYS", ())
    may_refund = threading.Event()

    @app.task(rate="1/h")
    def send(is_revoked: bool) -> None:
        if is_revoked:
            may_refund.wait(PATIENCE)
            decline_start(attempt_of(current_job()))

    _, real, later = send.enqueue_many([(True,), (False,), (False,)])
    with working(app, poll=3600):
        eventually(lambda: later.refresh().status == "held" and app.workers()[0].asleep)
        may_refund.set()
        assert real.wait(PATIENCE).status == "succeeded"
    assert later.refresh().status == "held"


def test_a_new_job_whose_claim_is_under_way_does_not_take_a_refunded_start_time(app: Rota) -> None:
    is_claiming, has_declined = threading.Event(), threading.Event()

    def key(name: str) -> str:
        if name == "new":  # the claim has read its candidates, and has not yet decided
            is_claiming.set()
            has_declined.wait(PATIENCE)
        return "all"

    @app.task(rate=Limit("1/h", key=key))
    def send(name: str) -> None:
        if name == "revoked":
            is_claiming.wait(PATIENCE)
            decline_start(attempt_of(current_job()))
            has_declined.set()

    _, held = send.enqueue_many([("revoked",), ("held",)])
    with working(app):
        eventually(lambda: held.refresh().status == "held")
        new = send.enqueue("new")
        eventually(lambda: "succeeded" in (held.refresh().status, new.refresh().status))
    assert (held.status, new.status) == ("succeeded", "held")


@pytest.mark.slow(unless="redis")
def test_a_fast_rate_gets_no_refund_because_its_later_start_times_are_reserved_already(app: Rota) -> None:
    @app.task(rate="100/s", keep_result=True)
    def send() -> bool:
        attempt = attempt_of(current_job())
        decline_start(attempt)
        return attempt.rate_use.reservation.is_declined

    with working(app):
        assert send.enqueue().wait(PATIENCE).result() is False
