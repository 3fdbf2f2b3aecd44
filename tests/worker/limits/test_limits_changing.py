"""A limit changes while jobs wait under it: prefetched in a worker, or during a deploy."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from rota import Limit, Retry, Rota
from rota.model import State
from rota.rules.workers.prefetch import Prefetch
from rota.worker.dispatch import fetcher
from support.patience import PATIENCE
from support.stores import ready_url
from support.workers import eventually, working

HOURLY = Limit("1/h", name="partner")


@pytest.fixture(params=["sqlite", "postgres", "redis"])
def store_url(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[str]:
    """Of a store that two apps can share."""
    with ready_url(request.param, request, tmp_path) as url:
        yield url


class Partner:
    """A task whose bodies wait for a word; the one with the number 0 then reports that it was one too many."""

    def __init__(self, app: Rota) -> None:
        self.called: list[int] = []
        self.may_reply = threading.Event()

        @app.task(name="call", concurrency=Limit(200, name="partner"))
        def call(number: int) -> None:
            self.called.append(number)
            self.may_reply.wait(PATIENCE)
            if number == 0:
                raise Retry(after=600, limit=True)

        self.call = call


@pytest.fixture
def partner(app: Rota, monkeypatch: pytest.MonkeyPatch) -> Partner:
    """For workers that claim ahead as after many quick jobs, however slow the computer, and keep what waits."""
    monkeypatch.setattr(Prefetch, "claim_size", lambda _, in_hand, *__: max(0, 10 - in_hand))
    monkeypatch.setattr(fetcher, "MAX_WAIT_SECONDS", 10 * PATIENCE)
    return Partner(app)


def count(app: Rota, state: State) -> int:
    return app.stats().states.get(state, 0)


def test_no_prefetched_job_starts_after_a_cooldown_began(app: Rota, partner: Partner) -> None:
    partner.call.enqueue_many([(number,) for number in range(10)])
    with working(app, concurrency=1):
        eventually(lambda: count(app, State.RUNNING) == 10 and len(partner.called) == 1)
        partner.may_reply.set()
        eventually(lambda: count(app, State.HELD) + len(partner.called) == 10)
    assert partner.called == [0]


def test_prefetched_jobs_are_released_when_another_worker_starts_a_cooldown(app: Rota, partner: Partner) -> None:
    partner.call.enqueue_many([(number,) for number in range(1, 11)])
    with working(app, concurrency=1, queues=["default"]), Rota(app.url) as other:
        eventually(lambda: count(app, State.RUNNING) == 10 and len(partner.called) == 1)
        elsewhere = Partner(other)
        elsewhere.may_reply.set()
        elsewhere.call.using(queue="other").enqueue(0)
        other.run_one(["other"])
        eventually(lambda: count(app, State.RUNNING) == 1)
        partner.may_reply.set()
        eventually(lambda: count(app, State.HELD) == 9)
    assert partner.called == [1]


def test_prefetched_jobs_are_released_when_their_limit_is_lowered(app: Rota, partner: Partner) -> None:
    jobs = partner.call.enqueue_many([(number,) for number in range(1, 11)])
    with working(app, concurrency=2):
        eventually(lambda: count(app, State.RUNNING) == 10 and len(partner.called) == 2)
        app.set_limit("partner", 1)
        eventually(lambda: count(app, State.RUNNING) == 2)
        partner.may_reply.set()
        assert {(job.wait(PATIENCE).status, job.attempt) for job in jobs} == {(State.SUCCEEDED, 1)}


def nothing(tenant: int) -> None: ...


def held_by_old_code(url: str, many: int) -> list[str]:
    """So many jobs each of `send` and `ask` behind the one start of this hour; the ids of the former."""
    with Rota(url) as old:
        send, ask = (old.task(name=name, rate=HOURLY)(nothing) for name in ("send", "ask"))
        ask.enqueue_many([(0,)] * (many + 1))
        jobs = send.enqueue_many([(tenant,) for tenant in range(many)])
        old.drain()
        assert count(old, State.HELD) == 2 * many
        return [job.id for job in jobs]


@pytest.mark.slow
def test_held_jobs_of_a_task_that_has_left_a_shared_limit_run_and_the_others_stay_held(app: Rota) -> None:
    held_by_old_code(app.url, 210)
    app.task(name="send")(nothing)
    app.task(name="ask", rate=HOURLY)(nothing)
    with working(app):
        eventually(lambda: (count(app, State.SUCCEEDED), count(app, State.HELD)) == (211, 210))


def test_jobs_whose_limit_gained_a_key_leave_the_shared_partition(app: Rota) -> None:
    ids = held_by_old_code(app.url, 3)
    app.task(name="send", rate=Limit("1/h", name="partner", key=lambda tenant: tenant))(nothing)
    with working(app):
        assert {app.get(id).wait(PATIENCE).status for id in ids} == {State.SUCCEEDED}


def test_jobs_held_by_a_limit_of_old_code_are_requeued_once_the_old_workers_are_gone(app: Rota) -> None:
    app.task(name="send")(nothing)
    app.task(name="ask", rate=HOURLY)(nothing)
    with Rota(app.url) as old, working(old, queues=["none"]) as last_of_old:
        held_by_old_code(app.url, 1)
        with working(app, lease=3, queues=["default"]):
            eventually(lambda: count(app, State.SUCCEEDED) == 2)  # it has been through all that was held
            with Rota(app.url) as older:
                late = older.task(name="send", queue="late", rate=HOURLY)(nothing).enqueue(0).id
                older.drain(["late"])
            last_of_old.stop()
            eventually(lambda: app.get(late).status is State.QUEUED)


@pytest.fixture
def old(app: Rota) -> Iterator[Rota]:
    """Another app on the same store."""
    with Rota(app.url) as old:
        yield old


@contextmanager
def building(app: Rota, **limits: Any) -> Iterator[threading.Event]:
    """A worker of the queue `old`, whose jobs of `build` run until the event is set."""
    done = threading.Event()

    @app.task(name="build", **limits)
    def build(tenant: int) -> None:
        done.wait(PATIENCE)

    with working(app, queues=["old"]):
        try:
            eventually(app.store.workers)
            yield done
        finally:
            done.set()


def permits_in_use(app: Rota) -> dict[tuple[str, str], int]:
    return {(partition.name, partition.key): partition.running for partition in app.store.partitions() if partition.running}


@pytest.mark.parametrize("former", [None, Limit(5, name="former")], ids=["added", "renamed"])
@pytest.mark.slow(unless="renamed")
def test_a_new_limit_counts_what_old_workers_still_run(app: Rota, old: Rota, former: Limit[Any] | None) -> None:
    build = app.task(name="build", concurrency=Limit(1, key=lambda tenant: tenant))(nothing)
    with building(old, concurrency=former) as done:
        build.using(queue="old").enqueue(1)
        eventually(lambda: count(app, State.RUNNING) == 1)
        same, other = build.enqueue(1), build.enqueue(2)
        with working(app, queues=["default"]):
            other.wait(PATIENCE)
            assert same.refresh().attempt == 0
            done.set()
            assert same.wait(PATIENCE).status is State.SUCCEEDED  # after a minute any room is looked at


def test_a_job_of_an_old_worker_takes_one_permit_of_each_new_limit(app: Rota, old: Rota) -> None:
    kept = Limit(1_000, name="kept")
    build = app.task(name="build", concurrency=[kept, Limit(1, name="added")])(nothing)
    with building(old, concurrency=kept) as done, working(app, queues=["default"]), working(app, queues=["default"]):
        eventually(lambda: len(app.store.workers()) == 3)
        build.using(queue="old").enqueue_many([(1,), (2,)])
        eventually(lambda: permits_in_use(app) == {("added", ""): 2, ("kept", ""): 2})
        done.set()
        eventually(lambda: permits_in_use(app) == {})


def test_a_drain_counts_what_old_workers_still_run(app: Rota, old: Rota) -> None:
    build = app.task(name="build", concurrency=1)(nothing)
    with building(old):
        build.using(queue="old").enqueue(1)
        eventually(lambda: count(app, State.RUNNING) == 1)
        build.enqueue(2)
        assert app.drain() == []


def test_an_adopted_permit_is_freed_with_its_job_although_the_adopting_worker_is_gone(app: Rota, old: Rota) -> None:
    shared = Limit(1, name="shared")
    build = app.task(name="build", queue="old", concurrency=shared)(nothing)
    other = old.task(name="other", queue="old", concurrency=shared)(nothing)
    with building(old) as done:
        build.enqueue(1)
        eventually(lambda: count(app, State.RUNNING) == 1)
        app.drain()
        job = other.enqueue(1)
        eventually(lambda: job.refresh().status is State.HELD)
        done.set()
        assert job.wait(PATIENCE).status is State.SUCCEEDED
