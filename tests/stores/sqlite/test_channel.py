"""An idle worker's channel reports the commits that concern it, and sleeps through the others."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import closing
from itertools import count
from pathlib import Path
from shutil import copyfile
from typing import Any

import pytest

from rota._utils.clock import SECOND
from rota._utils.wakeup import Wakeup
from rota.model import ClaimRequest, Completion, Succeeded
from rota.stores import open_store
from rota.stores.base import Store, WorkerChannel
from rota.stores.sqlite.channel import CommitWatch, Version
from rota.stores.sqlite.engine import FileEngine
from rota.stores.sqlite.queries import Cursor
from rota.testing.contract.channel_helpers import SOON, next_result, open_channel
from rota.testing.contract.helpers import join, new, queued


class Idle:
    """A worker that waits with a claim ready."""

    def __init__(self, store: Store, channel: WorkerChannel) -> None:
        self.channel = channel
        self.request = ClaimRequest(join(store), ("default",), 5, skip_paused=True)
        assert self.claimed() == []

    def notified(self, within: float = 0.0) -> bool:
        with closing(Wakeup()) as wakeup:
            return self.channel.wait(within, wakeup, self.request)

    def claimed(self) -> list[str]:
        assert self.notified(SOON)
        return [job.id for job in next_result(self.channel).claimed]


@pytest.fixture
def store(tmp_path: Path, sqlite_tables: Path) -> Iterator[Store]:
    copyfile(sqlite_tables, tmp_path / "jobs.db")
    with closing(open_store(f"sqlite:///{tmp_path}/jobs.db")) as store:
        yield store


@pytest.fixture
def idle(store: Store, tmp_path: Path) -> Iterator[Idle]:
    with closing(open_store(f"sqlite:///{tmp_path}/jobs.db")) as own, open_channel(own) as channel:
        yield Idle(own, channel)


@pytest.fixture(autouse=True)  # before a channel binds the methods
def calls(monkeypatch: pytest.MonkeyPatch) -> Counter[str]:
    """How often each query has run, and under `poll`, how often the file was checked for commits."""
    counts: Counter[str] = Counter()
    run, version = Cursor.run, FileEngine.version

    def counted_run(cursor: Cursor, query: str, *rest: Any) -> object:
        counts[query] += 1
        return run(cursor, query, *rest)

    def counted_version(engine: FileEngine) -> object:
        counts["poll"] += 1
        return version(engine)

    monkeypatch.setattr(Cursor, "run", counted_run)
    monkeypatch.setattr(FileEngine, "version", counted_version)
    return counts


def test_another_workers_claim_and_completion_cost_one_read_each(store: Store, idle: Idle, calls: Counter[str]) -> None:
    other = join(store)
    queued(store)
    [job] = store.claim(ClaimRequest(other, ("default",), 1))
    calls.clear()
    assert not idle.notified()
    assert calls == {"poll": 1, "outlook": 1}
    store.finish(other, [Completion(job.id, job.claim, Succeeded())], None)
    calls.clear()
    assert not idle.notified()
    assert calls == {"poll": 1, "outlook": 1}


def test_polling_slows_down_soon_after_a_commit(store: Store, idle: Idle, calls: Counter[str]) -> None:
    join(store)
    calls.clear()
    assert not idle.notified(0.12)
    assert 2 <= calls["poll"] <= 20


def test_a_job_is_claimed_behind_a_queue_that_is_not_served(store: Store, idle: Idle) -> None:
    queued(store, queue="another")
    job = queued(store)
    assert idle.claimed() == [job]


@pytest.mark.parametrize(
    "change",
    [
        lambda store: store.insert([new(queue="another")]),
        lambda store: store.insert([new(delay=60 * SECOND)]),
        lambda store: store.pause("default"),
    ],
    ids=["new queue", "scheduled job", "pause"],
)
def test_changes_that_bring_no_claimable_job_notify_without_the_write_lock(
    store: Store, idle: Idle, calls: Counter[str], change: Callable[[Store], object]
) -> None:
    change(store)
    assert idle.claimed() == []
    assert "claim" not in calls


def test_a_resume_notifies(store: Store, idle: Idle) -> None:
    store.pause("default")
    assert idle.claimed() == []
    store.resume("default")
    assert idle.claimed() == []


def test_a_scheduled_job_that_comes_with_a_queued_one_has_its_own_notification(store: Store, idle: Idle) -> None:
    job = new()
    store.insert([job, new(delay=60 * SECOND)])
    assert idle.claimed() == [job.id]
    assert idle.claimed() == []


def test_a_worker_polls_slowly_while_commits_bring_it_nothing(tmp_path: Path) -> None:
    polls = count()
    with (
        closing(CommitWatch(lambda: Version(openings=1, replacements=0, commits=next(polls)), tmp_path / "jobs.db")) as watch,
        closing(Wakeup()) as wakeup,
    ):
        assert not watch.wait(0.2, wakeup, lambda: False)
    assert next(polls) <= 30
