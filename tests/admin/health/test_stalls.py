"""The health check reports a live worker that leaves due jobs unclaimed."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import pytest

from rota import Rota
from rota._utils.clock import SECOND
from rota.admin.explain import explanation
from rota.admin.health.check import check
from rota.admin.health.wait_limits import WaitLimits
from rota.admin.queues import resume
from rota.model import Completion, Filter, State, Succeeded
from rota.stores.base import Store
from rota.testing.contract.helpers import NOW, claim, join, queued
from rota.testing.contract.limits.helpers import admit_all, job, mail

pytestmark = [pytest.mark.slow, pytest.mark.all_stores]

LATER = NOW + 61 * SECOND


@pytest.fixture
def store(store_url: str, monkeypatch: pytest.MonkeyPatch) -> Iterator[Store]:
    monkeypatch.setattr("rota.admin.health.problems.stalls._CONFIRM_AFTER", 0.0)
    with Rota(store_url) as app:
        yield app.store


def worker(store: Store, now: int = NOW, **fields: Any) -> str:
    return join(
        store, now, **{"name": "w1", "queues": None, "tasks": ["mail"], "concurrency": 2, "lease": 600 * SECOND} | fields
    )


def stalls(store: Store, now: int = LATER) -> list[str]:
    return [problem.text for problem in check(store, WaitLimits(), now) if problem.name == "stalled"]


@pytest.mark.parametrize("delay", [0, 1], ids=["queued", "scheduled"])
def test_a_minute_without_a_claim_is_reported(store: Store, delay: int) -> None:
    worker(store)
    queued(store, task="mail", delay=delay)
    assert stalls(store, NOW + 59 * SECOND) == []
    [text] = stalls(store)
    assert text.startswith("worker w1 has claimed no job for a minute, although 2 of its 2 slots are free")


def test_workers_that_cannot_run_the_job_are_not_stalled(store: Store) -> None:
    queued(store, task="mail")
    claim(store, worker(store, concurrency=1), 1)
    queued(store, task="mail")
    worker(store, tasks=["other"])
    worker(store, queues=["other"])
    worker(store, lease=SECOND)
    worker(store, NOW + 30 * SECOND)
    store.retire(worker(store))
    assert stalls(store) == []


def test_a_recent_claim_or_outcome_is_progress(store: Store) -> None:
    id = worker(store)
    for _ in range(2):
        queued(store, task="mail")
    [claimed] = claim(store, id, 1, now=LATER - SECOND)
    assert stalls(store) == []
    assert len(stalls(store, LATER + 60 * SECOND)) == 1
    store.finish(id, [Completion(claimed.id, claimed.claim, Succeeded())], now=LATER)
    assert stalls(store) == []


def test_paused_and_just_resumed_queues_are_no_stall(store: Store) -> None:
    worker(store)
    queued(store, task="mail")
    store.pause("default", until=None, span=None, now=NOW)
    assert stalls(store) == []
    resume(store, "default", LATER)
    assert (len(stalls(store, LATER + SECOND)), len(stalls(store, LATER + 61 * SECOND))) == (0, 1)


def test_held_jobs_are_no_stall(store: Store) -> None:
    id = worker(store)
    store.insert([job(), job()], now=NOW)
    assert len(admit_all(store, id, mail(concurrency=1))) == 1
    assert stalls(store) == []


@pytest.mark.parametrize("store_url", ["sqlite", "postgres"], indirect=True)
def test_a_job_that_waits_for_another_is_no_stall(store_url: str) -> None:
    with Rota(store_url) as app:
        app.named("mail").using(after=app.send("other")).enqueue()
        now = app.store.health().now
        worker(app.store, now)
        assert stalls(app.store, now + 120 * SECOND) == []


def test_a_job_that_is_claimed_between_the_readings_is_no_stall(store: Store, monkeypatch: pytest.MonkeyPatch) -> None:
    id = worker(store)
    queued(store, task="mail")
    monkeypatch.setattr(
        "rota.admin.health.problems.stalls.time", type("Time", (), {"sleep": lambda _: claim(store, id, now=LATER)})
    )
    assert stalls(store) == []


def test_an_explanation_names_a_stalled_worker_instead_of_blaming_full_slots(store: Store) -> None:
    queued(store, task="mail")
    claim(store, busy := worker(store, name="busy", concurrency=1), 1)
    worker(store)
    queued(store, task="mail")
    [waiting] = store.find(Filter((State.QUEUED,)), 10)
    no_slot = "It is next in its queue, waiting for a free worker slot."
    stalled = "Worker w1 has a free slot but has claimed no job for a minute: see its log, or restart it."
    assert explanation(store, None, waiting, NOW + 59 * SECOND).sentences[1:] == [no_slot]
    assert explanation(store, None, waiting, LATER).sentences[1:] == [no_slot, stalled]
    store.retire(busy)
    assert explanation(store, None, waiting, LATER).sentences[1:] == [stalled]
    store.pause("default", until=None, span=None, now=NOW)
    assert stalled not in explanation(store, None, waiting, LATER).sentences


def test_a_full_queue_cap_is_named_and_is_no_stall(store: Store) -> None:
    capped = worker(store, concurrency=6, queue_slots={"default": 1})
    queued(store, task="mail"), claim(store, capped, 1)
    waiting = queued(store, task="mail")
    [job] = store.get([waiting])
    assert (stalls(store), store.workers()[0].queue_slots) == ([], {"default": 1})
    assert explanation(store, None, job, NOW).sentences[1:] == [
        "Every slot that could run it is taken, by 1 job of mail (queue 'default').",
        "To start it sooner, add workers or raise the queue's cap, which worker w1 has reached (--concurrency default=1).",
    ]
