"""Searches and counts over many jobs in Redis are correct, and no script blocks the server for long."""

from __future__ import annotations

import json
import re
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, contextmanager

import pytest
from redis import Redis

from rota import Rota
from rota._utils.clock import SECOND, Micros
from rota.model import (
    FINAL,
    UNFINISHED,
    ClaimRequest,
    Completion,
    Count,
    Edit,
    ExportedJob,
    Failed,
    Filter,
    State,
    Succeeded,
    TransferLock,
    Transition,
    Unfinished,
)
from rota.stores import open_store
from rota.stores.base import Store
from rota.testing.contract.helpers import (
    BROKEN,
    MINUTE,
    NOW,
    OUTCOMES,
    change,
    claim,
    finish,
    ids,
    join,
    new,
    put,
    queued,
    row,
    running,
)
from rota.testing.contract.races import concurrently
from stores.redis.many_jobs import LAST, STEP, crowded, kind, left, matching, store_url, work
from support.redis_servers import RedisServer

pytestmark = pytest.mark.slow

__all__ = ["store_url"]  # fixtures


def test_every_filter_finds_its_jobs_newest_first_in_a_large_store(store: Store, redis_client: Redis) -> None:
    rows = crowded(store)
    workers = sorted({each.worker for each in rows.values() if each.worker})
    kinds = [(state,) for state in State] + [(), UNFINISHED, tuple(FINAL), (State.SCHEDULED, State.FAILED)]
    for states in kinds:
        for queue in (None, "mail"):
            for task, worker in ((None, None), ("shop.task3", None), ("rare", None), (None, workers[1])):
                which = Filter(states, queue, task, None, worker)
                expected = matching(rows, which)
                assert ids(store.find(which, 30)) == expected[:30], which
                assert ids(store.find(which, 5_000, LAST)) == expected, which
                at = len(expected) // 2
                assert not expected or ids(store.find(which, 40, expected[at])) == expected[at + 1 :][:40], which
    command_stats = redis_client.info("commandstats")
    assert {"cmdstat_zrevrangebylex", "cmdstat_zscan", "cmdstat_zrange"} <= command_stats.keys()  # all three ways were gone


def test_paging_through_a_state_behind_many_newer_jobs_returns_each_job_once(store: Store) -> None:
    worker = join(store)
    work(store, worker, 1_500, Failed(BROKEN))
    work(store, worker, 4_000, Succeeded())
    paged_ids: list[str] = []
    before = None
    while page := store.find(Filter((State.FAILED,)), 400, before):
        paged_ids += ids(page)
        before = page[-1].id
    assert paged_ids == sorted(paged_ids, reverse=True)
    assert len(set(paged_ids)) == len(paged_ids) == 1_500
    assert {each.state for each in store.get(paged_ids)} == {State.FAILED}


def test_the_unfinished_jobs_of_a_key_are_found_without_reading_its_finished_ones(store_url: str, redis_client: Redis) -> None:
    with Rota(store_url) as app:
        reindex = app.task(lambda: None, name="reindex", key="document", replace=True)
        for _ in range(40):
            reindex.enqueue()
            app.run_one()
        started = reindex.enqueue()
        claim(app.store, join(app.store))
        waiting = reindex.enqueue()
        which = Filter(UNFINISHED, task="reindex", key="document")
        reads = redis_client.info("stats")["keyspace_hits"]
        assert ids(app.store.find(which, 10)) == [waiting.id, started.id]
        assert redis_client.info("stats")["keyspace_hits"] - reads < 40
        assert ids(app.store.find(which, 10, waiting.id)) == [started.id]


def test_a_page_of_very_large_jobs_is_assembled_from_several_replies(store: Store) -> None:
    jobs = [new(args=json.dumps([["x" * 1_000_000], {}])) for _ in range(12)]
    for job in jobs:
        put(store, job)
    expected = [job.id for job in reversed(jobs)]
    assert ids(store.find(Filter(), 100)) == ids(store.find(Filter((State.QUEUED,)), 100)) == expected
    assert ids(store.find(Filter((State.QUEUED,)), 5, expected[1])) == expected[2:7]


@pytest.mark.parametrize("others", [0, 1_500], ids=["few jobs", "many jobs"])
def test_an_unfinished_job_is_not_missed_while_it_changes_its_state(store: Store, others: int) -> None:
    put(store, *(new(queue="other", delay=MINUTE) for _ in range(others)))
    id = queued(store)
    worker = join(store)
    moves = 300

    def move(clone: Store) -> list[bool]:
        for _ in range(moves):
            [claimed] = claim(clone, worker)
            assert finish(clone, worker, claimed, OUTCOMES["snoozed"])
            clone.promote(10, now=NOW + SECOND)
        return []

    def look(clone: Store) -> list[bool]:
        return [ids(clone.find(Filter(UNFINISHED, "default"), 1)) == [id] for _ in range(moves)]

    _, seen = concurrently(store, [move, look])
    assert len(seen) == moves
    assert all(seen)


def test_the_jobs_of_an_unknown_worker_are_found_and_counted(store: Store, redis_client: Redis) -> None:
    worker = join(store)
    claimed = running(store, worker, queue="mail")
    moved = ExportedJob(row(store, claimed.id))
    store.leave(worker, now=NOW)
    change(store, Transition.DELETE, claimed.id)
    lock = TransferLock("1", source="there", target="here", at=NOW, leaving=False)
    store.acquire_transfer_lock(lock)
    assert store.load("1", [moved], now=NOW) == 1
    store.release_transfer_lock(lock)
    assert store.unfinished() == [Unfinished("mail", State.RUNNING, worker, 1, NOW)]
    assert store.counts() == [Count("mail", "tests.task", State.RUNNING, jobs=1, oldest=NOW)]
    assert ids(store.find(Filter((State.RUNNING,)), 10)) == ids(store.find(Filter(worker=worker), 10)) == [claimed.id]
    join(store, id=worker)
    assert store.unfinished() == [Unfinished("mail", State.RUNNING, worker, 1, NOW)]
    store.leave(worker, now=NOW)
    change(store, Transition.DELETE, claimed.id)
    assert left(redis_client) == {"{rota}:version"}


def test_counts_and_oldest_times_match_the_stored_jobs(store: Store) -> None:
    rows = crowded(store).values()
    expected = Counter((each.queue, each.task, each.state) for each in rows)
    counts = store.counts()
    assert {(each.queue, each.task, each.state): each.jobs for each in counts} == expected
    for count in counts:
        dues = [each.due for each in rows if (each.queue, each.task, each.state) == (count.queue, count.task, count.state)]
        assert count.state.final or count.oldest == min(dues), count
    unfinished = {(each.queue, each.state, each.worker): (each.jobs, each.oldest) for each in store.unfinished()}
    for (queue, state, worker), (jobs, oldest) in unfinished.items():
        dues = [
            each.due
            for each in rows
            if (each.queue, each.state) == (queue, state) and (state is not State.RUNNING or each.worker == worker)
        ]
        assert (jobs, oldest) == (len(dues), min(dues)), (queue, state, worker)
    assert sum(jobs for jobs, _ in unfinished.values()) == sum(not each.state.final for each in rows)


def test_the_oldest_of_a_task_is_found_behind_thousands_of_others_and_at_any_priority(store: Store) -> None:
    put(store, *(new(task="usual", priority=5, run_at=NOW - 3_000) for _ in range(2_500)))
    put(store, *(new(task="usual", run_at=NOW - 4_000) for _ in range(1_500)))
    put(store, new(task="late", run_at=NOW - 7), new(task="late", priority=5, run_at=NOW - 9))
    put(store, *(new(task="usual", delay=MINUTE) for _ in range(2_500)), new(task="late", delay=9 * MINUTE))
    assert sorted((each.task, each.state, each.jobs, each.oldest) for each in store.counts()) == [
        ("late", State.QUEUED, 2, NOW - 9),
        ("late", State.SCHEDULED, 1, NOW + 9 * MINUTE),
        ("usual", State.QUEUED, 4_000, NOW - 4_000),
        ("usual", State.SCHEDULED, 2_500, NOW + MINUTE),
    ]


def test_finished_jobs_are_counted_exactly_in_a_large_store(store: Store) -> None:
    worker = join(store)
    put(store, *(new(queue=f"q{number % 3}") for number in range(2_600)))
    moments = Counter[Micros]()
    for at in range(7):
        claims = store.claim(ClaimRequest(worker, ("q0", "q1", "q2"), 350), now=NOW)
        store.finish(worker, [Completion(each.id, each.claim, Succeeded()) for each in claims], now=NOW + at)
        moments[NOW + at] += len(claims)
    for span in (1, 3, 7):
        flow = store.flow(span, now=NOW + 6)
        ended = sum(each.jobs for each in flow if each.state is State.SUCCEEDED and each.worker == worker)
        assert ended == sum(many for at, many in moments.items() if at > NOW + 6 - span)
    assert ids(store.latest(State.SUCCEEDED, 1_500)) == ids(store.latest(State.SUCCEEDED, 5_000))[:1_500]
    assert len(store.latest(State.SUCCEEDED, 5_000)) == 2_450


def test_no_script_looks_at_more_than_a_thousand_jobs(store: Store, server: RedisServer) -> None:
    rows = crowded(store)
    with watched(server) as scripts:
        assert len(store.find(Filter(task="rare"), 50, LAST)) == 2
        assert store.find(Filter(worker="nobody"), 50) == []
        assert len(store.find(Filter(), 10_000)) == len(rows)
        assert len(store.find(Filter((State.SCHEDULED,), task="shop.task1"), 1_000, LAST)) > 200
        assert len(store.get(list(rows))) == len(rows)
        assert store.counts()
        assert store.unfinished()
        assert store.flow(MINUTE, now=NOW)
        assert len(store.latest(State.SUCCEEDED, 10_000)) == 1_300
        assert len(store.change(Transition.CANCEL, list(rows), now=NOW)) == len(rows)
        assert len(store.edit(Edit(priority=7), list(rows), now=NOW)) == len(rows)
        assert store.prune({State.SUCCEEDED: 0}, 10_000, now=NOW + 1) == {State.SUCCEEDED: 1_300}
        assert len(store.change(Transition.DELETE, list(rows), now=NOW)) == len(rows)
    assert sum(script.jobs for script in scripts) > 10 * len(rows)
    assert max(script.jobs for script in scripts) <= STEP
    assert max(script.members for script in scripts) <= 3 * STEP


CALLS: dict[str, Callable[[Store, Sequence[str]], object]] = {
    "get": lambda store, some: store.get(some),
    "find": lambda store, some: store.find(Filter(), 20),
    "find a page": lambda store, some: store.find(Filter(), 20, some[0]),
    "find a state": lambda store, some: store.find(Filter((State.QUEUED,)), 20),
    "find a key": lambda store, some: store.find(Filter(key="k"), 20),
    "find what there is not": lambda store, some: store.find(Filter(task="unknown"), 20),
    "find what few states have": lambda store, some: store.find(Filter(task="rare"), 20),
    "find what a worker runs": lambda store, some: store.find(Filter((State.RUNNING,), worker=store.workers()[0].id), 20),
    "counts": lambda store, some: store.counts(),
    "unfinished": lambda store, some: store.unfinished(),
    "latest": lambda store, some: store.latest(State.SUCCEEDED, 20),
    "prunable": lambda store, some: store.prunable(dict.fromkeys(FINAL, 0), now=NOW + 1),
    "prune": lambda store, some: store.prune(dict.fromkeys(FINAL, 0), 20, now=NOW + 1),
    "edit": lambda store, some: store.edit(Edit(priority=1), some, now=NOW),
    "cancel": lambda store, some: store.change(Transition.CANCEL, some, now=NOW),
    "retry": lambda store, some: store.change(Transition.RETRY, some, now=NOW),
    "delete": lambda store, some: store.change(Transition.DELETE, some, now=NOW),
}


@pytest.mark.parametrize("name", CALLS)
def test_a_call_costs_as_many_commands_among_few_jobs_as_among_many(
    server: RedisServer, redis_client: Redis, name: str
) -> None:
    costs = []
    for many in (1_100, 2_400):
        with closing(open_store(server.url(prefix=f"of{many}"))) as store:
            worker = join(store)
            work(store, worker, many, Succeeded())
            running(store, worker, task="rare", queue="few")
            put(store, *(kind(number) for number in range(many)), new(key="k"))
            some = ids(store.find(Filter((State.QUEUED,)), 20))
            with watched(server) as scripts:
                CALLS[name](store, some)
            costs.append((len(scripts), sum(script.commands for script in scripts)))
    assert costs[0] == costs[1]
    assert costs[0][0] > 0


class Script:
    """What a script did."""

    def __init__(self) -> None:
        self.commands = 0
        self.jobs = 0
        """How many jobs it read."""
        self.members = 0
        """How many ids it named in any other command."""


@contextmanager
def watched(server: RedisServer) -> Iterator[list[Script]]:
    """The scripts that run within the block, one after the other, once it is over."""
    scripts: list[Script] = []
    with server.client() as client, client.monitor() as monitor:
        yield scripts
        with server.client() as other:
            other.echo("that was all")
        while "that was all" not in (line := str(monitor.connection.read_response())):
            _, _, command = line.partition("] ")
            name = command.partition(" ")[0].strip('"').upper()
            if name == "EVALSHA":
                scripts.append(Script())
            elif name == "SCRIPT":  # the server did not have the last script, so it is loaded
                scripts.pop()
            elif re.match(r"[\d.]+ \[\d+ lua\]", line):
                scripts[-1].commands += 1
                if name in ("GET", "MGET"):
                    scripts[-1].jobs += command.count(":job:")
                elif name not in ("MSET", "DEL"):
                    scripts[-1].members += command.count(" ")


def test_hundreds_of_changes_are_each_reported_in_order(store: Store) -> None:
    jobs = [new(delay=number % 2) for number in range(600)]
    put(store, *jobs)
    asked = [job.id for job in jobs[::-1]] + [jobs[0].id]
    assert [each.id for each in store.change(Transition.CANCEL, asked, now=NOW)] == asked
    changes = store.change(Transition.DELETE, asked, now=NOW)
    assert [(each.id, each.before, each.after) for each in changes] == [(id, State.CANCELLED, None) for id in asked]
