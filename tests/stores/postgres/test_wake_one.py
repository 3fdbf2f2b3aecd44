"""A single job wakes one idle worker, and another takes over if that one does not claim it."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing
from typing import Any

import pytest

from rota import Rota
from rota._utils.clock import SECOND
from rota._utils.wakeup import Wakeup
from rota.model.batches import Group, with_group
from rota.stores import open_store
from rota.stores.base import Store, WorkerChannel
from rota.stores.postgres import channel as channel_module
from rota.testing.contract.helpers import new, worker_row
from support.postgres_servers import PostgresServer
from support.workers import eventually, working

Idle = Callable[..., WorkerChannel]
NEVER = (3600, 3600)


@pytest.fixture
def url(postgres_server: PostgresServer) -> Iterator[str]:
    with postgres_server.tables() as url:
        yield url


@pytest.fixture
def store(url: str) -> Iterator[Store]:
    with closing(open_store(url)) as store:
        yield store


@pytest.fixture
def idle(store: Store) -> Iterator[Idle]:
    """Registers an idle worker that never claims, and returns its channel."""
    with ExitStack() as stack:

        def add(own_channel: bool = True, **fields: Any) -> WorkerChannel:
            clone = stack.enter_context(closing(store.clone()))
            channel = stack.enter_context(closing(clone.open_channel()))
            row = worker_row(lease=3600 * SECOND, **fields)
            clone.join(row)
            (clone if own_channel else store).set_idle(row.id, True)
            return channel

        yield add


def woken(channels: list[WorkerChannel], at_least: int) -> list[WorkerChannel]:
    """Return the channels that are notified until `at_least` have been, and for a moment longer."""
    found: set[int] = set()
    with closing(Wakeup()) as wakeup:

        def poll() -> bool:
            found.update(number for number, channel in enumerate(channels) if channel.wait(0, wakeup))
            return len(found) >= at_least

        eventually(poll)
        time.sleep(0.05)
        poll()
    return [channels[number] for number in sorted(found)]


def test_a_job_wakes_one_worker_of_its_queue(store: Store, idle: Idle, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(channel_module, "_STANDBY_SECONDS", NEVER)
    serving = [idle(), idle(queues=["it's"]), idle(queues=["other", "it's"])]
    other = idle(queues=["other"])
    for _ in range(8):
        store.insert([new(queue="it's")])
        [chosen] = woken([*serving, other], 1)
        assert chosen is not other


@pytest.mark.parametrize("reason", ["no channel", "scheduled job"])
@pytest.mark.slow
def test_all_workers_wake_for_a_scheduled_job_or_if_one_lacks_its_own_channel(
    store: Store, idle: Idle, monkeypatch: pytest.MonkeyPatch, reason: str
) -> None:
    monkeypatch.setattr(channel_module, "_STANDBY_SECONDS", NEVER)
    channels = [idle(), idle(), idle(), idle(own_channel=reason != "no channel")]
    store.insert([new(delay=SECOND if reason == "scheduled job" else 0)])
    assert woken(channels, 4) == channels


def test_an_item_wakes_a_worker_only_if_it_is_due_first_or_fills_its_batch(store: Store, idle: Idle) -> None:
    channel = idle(own_channel=False)
    context = with_group(None, Group("a" * 32, 4, 60 * SECOND))
    for delay, wakes in ((60, 1), (60, 0), (30, 1), (60, 1)):
        store.insert([new(context=context, delay=delay * SECOND)])
        assert len(woken([channel], wakes)) == wakes


@pytest.mark.slow
def test_jobs_run_although_the_woken_workers_are_frozen_or_dead(url: str, idle: Idle, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(channel_module, "_STANDBY_SECONDS", (0.05, 0.1))
    monkeypatch.setattr("rota.worker.dispatch.poller._RECHECK_DELAYS", ())
    for _ in range(2):
        idle()
        idle().close()
    with Rota(url) as app:
        ran = threading.Semaphore(0)
        task = app.task(name="t")(lambda: ran.release())
        with working(app, poll=3600):
            for _ in range(6):
                eventually(lambda: [worker.asleep for worker in app.store.workers()] == [True] * 5)
                task.enqueue()
                assert ran.acquire(timeout=30)


@pytest.mark.slow
def test_a_busy_worker_is_passed_over(url: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(channel_module, "_STANDBY_SECONDS", NEVER)
    monkeypatch.setattr("rota.worker.dispatch.poller._RECHECK_DELAYS", ())
    with Rota(url) as app, ExitStack() as stack:
        started = threading.Semaphore(0)
        done = threading.Event()

        @app.task(name="t")
        def task() -> None:
            started.release()
            done.wait(60)

        for _ in range(4):
            stack.enter_context(working(app, concurrency=1, poll=3600))
        stack.callback(done.set)
        for busy in range(4):
            eventually(lambda busy=busy: sum(worker.asleep for worker in app.store.workers()) == 4 - busy)  # type: ignore[misc]
            task.enqueue()
            assert started.acquire(timeout=30)


def test_a_worker_that_becomes_busy_passes_its_wakeup_on(store: Store, idle: Idle, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(channel_module, "_STANDBY_SECONDS", NEVER)
    idle(id="busy")
    store.insert([new()])
    other = idle()
    store.set_idle("busy", asleep=False)
    assert woken([other], 1) == [other]
