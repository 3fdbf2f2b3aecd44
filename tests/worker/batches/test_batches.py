"""Batches: when a call starts, which items share it, and the outcome of each item."""

from __future__ import annotations

import asyncio
import functools
import sqlite3
import threading
import time
from contextlib import closing
from contextvars import ContextVar
from dataclasses import dataclass
from uuid import uuid4

import pytest

from dashboard.shop import client_of, post, text
from rota import Abandon, ArgumentsError, Blueprint, ConfigError, Limit, Retry, Rota, current_job
from rota.execution.attempt import Attempt
from rota.testing import Clock
from support.patience import PATIENCE
from support.workers import eventually, working
from worker import batch_tasks

HOUR = 3600
tenant = ContextVar("tenant")


@dataclass
class Doc:
    tenant: str
    number: int


@pytest.fixture
def clock():
    return Clock()


@pytest.fixture
def app(store_url):
    with Rota(store_url) as app:
        yield app


@pytest.fixture
def memory():
    with Rota("memory://") as app:
        yield app


@pytest.fixture
def clocked(store_url, clock):
    with Rota(store_url, clock=clock, context=[tenant]) as app:
        yield app


def many(task, items):
    return task.enqueue_many((item,) for item in items)


def states(jobs):
    return [job.refresh().status for job in jobs]


@pytest.mark.all_stores(quick=True)
@pytest.mark.slow(unless="postgres|redis")
def test_a_call_starts_when_its_group_is_full_or_its_oldest_item_has_waited(clocked, clock):
    calls = []

    @clocked.batch(size=3, wait=10, by=lambda doc: doc.tenant, keep_result=True)
    def index(docs: list[Doc]) -> list[int | Exception]:
        calls.append([(doc.tenant, doc.number) for doc in docs])
        assert [job.arguments["docs"]["number"] for job in current_job().batch] == [doc.number for doc in docs]
        return [doc.number * 10 for doc in docs]

    lonely = index.enqueue(Doc("b", 1))
    late = index.using(delay=60).enqueue(Doc("a", 9))
    first = [index.enqueue(Doc("a", 1)), index.enqueue(Doc("a", 2))]
    assert clocked.drain() == []
    assert "its batch, which has 2 of 3 items" in str(first[0].explain())
    assert "2 of 3 items" in client_of(clocked).get(f"/jobs/{first[0].id}").text

    clock.move(seconds=4)
    rest = many(index, [Doc("a", number) for number in range(3, 8)])
    assert len(clocked.drain()) == 6
    assert list(map(len, calls)) == [3, 3]
    index.enqueue(Doc("b", 2))
    clock.move(seconds=6)
    clocked.drain()
    assert calls[2:] == [[("b", 1), ("b", 2)]]
    clock.move(seconds=49)
    clocked.drain()
    assert [job.refresh().result() for job in (lonely, *first, *rest)] == [10, 10, 20, 30, 40, 50, 60, 70]
    assert states([late]) == ["scheduled"]


@pytest.mark.all_stores(quick=True)
@pytest.mark.slow(unless="sqlite|redis")
def test_a_full_batch_starts_oldest_first_however_its_items_arrive(app):
    calls = []
    index = app.batch(size=2, wait=HOUR, name="index")(lambda items: calls.append(items))
    parent = app.task(name="parent")(lambda: current_job().gather("all", index, [(5,), (6,)]))
    for arrive in (
        lambda: many(index, [1, 2, 3, 4]),
        parent.enqueue,
        lambda: many(index.using(after=app.task(name="first")(lambda: None).enqueue()), [7, 8]),
    ):
        arrive()
        app.drain()
    assert calls == [[1, 2], [3, 4], [5, 6], [7, 8]]


@pytest.mark.all_stores(quick=True)
@pytest.mark.slow(unless="sqlite")
def test_a_failing_batch_is_split_until_only_the_bad_item_fails(clocked, clock):
    sizes = []

    @clocked.batch(size=16, wait=HOUR, retry=5, max_attempts=4)
    def index(numbers: list[int]) -> None:
        sizes.append(len(numbers))
        if 7 in numbers:
            raise ValueError("seven")

    jobs = many(index, range(16))
    for _ in range(8):
        clocked.drain()
        assert clocked.drain() == []
        clock.move(seconds=5)
    assert sizes == [16, 8, 8, 4, 4, 2, 2, 1, 1, 1, 1, 1]
    assert [number for number, state in enumerate(states(jobs)) if state != "succeeded"] == [7]
    assert (jobs[7].status, jobs[7].reason) == ("failed", "seven")
    assert [job.row.attempt for job in jobs] == [1] * 7 + [4] + [1] * 8
    assert [each.cause for each in jobs[7].attempts()] == ["call_failed"] * 4 + [None] * 4


@pytest.mark.all_stores(quick=True)
@pytest.mark.slow(unless="redis")
def test_the_halves_of_a_call_wait_the_first_backoff_and_take_no_new_items(clocked, clock):
    calls = []

    @clocked.batch(size=4, wait=1, retry=[5, HOUR], max_attempts=2)
    def index(numbers: list[int]) -> None:
        calls.append(numbers)
        if 0 in numbers:
            raise ValueError("zero")

    many(index, range(4))
    for first in (10, 20, 30):
        clocked.drain()
        clock.move(seconds=5)
        many(index, range(first, first + 3))
        clock.move(seconds=1)
    clocked.drain()
    assert sorted(call for call in calls if call[0] < 10) == [[0], [0], [0, 1], [0, 1, 2, 3], [1], [2, 3]]
    assert [call for call in calls if call[0] >= 10] == [[first, first + 1, first + 2] for first in (10, 20, 30)]


class Throttled(Retry):
    pass


@pytest.mark.all_stores(quick=True)
@pytest.mark.parametrize(
    ("errors", "expected", "attempt"),
    [
        ([Retry(5), Throttled(5), Retry(5, limit=True)], [8, 8, 8, 8], 4),
        ([Retry(5), type("Retry", (Exception,), {})(), Retry(5)], [8, 8, 4, 4, 4, 4], 3),
        ([Retry(5), Retry(5), Retry(5), ValueError()], [8, 8, 8, 8, *[1] * 8], 4),
    ],
    ids=["throttled", "failed once", "failed at the last attempt"],
)
@pytest.mark.slow(unless="sqlite-failed|redis-throttled")
def test_only_a_failure_splits_a_batch(clocked, clock, errors, expected, attempt):
    sizes, rounds = [], []

    @clocked.batch(size=8, wait=HOUR, retry=5, max_attempts=4, concurrency=2)
    def index(numbers: list[int]) -> None:
        sizes.append(len(numbers))
        if len(numbers) > 1 and len(rounds) < len(errors):
            raise errors[len(rounds)]

    jobs = many(index, range(8))
    for _ in range(4):
        rounds.append(clocked.drain())
        clock.move(seconds=5)
    assert sizes == expected
    assert {(job.refresh().status, job.row.attempt) for job in jobs} == {("succeeded", attempt)}


def test_each_item_has_its_own_result_exception_and_hooks(memory):
    failed, succeeded = [], []
    memory.on_failure(lambda job, failure: failed.append((job.id, failure.message)))
    memory.on_success(lambda job, result: succeeded.append(job.id))

    @memory.batch(size=4, wait=HOUR, keep_result=True)
    def index(numbers: list[int]) -> list[int | Exception]:
        return [Abandon("no"), 1, ValueError("later"), KeyError]

    jobs = many(index, range(4))
    memory.drain()
    assert states(jobs) == ["failed", "succeeded", "scheduled", "scheduled"]
    assert (jobs[1].result(), succeeded) == (1, [jobs[1].id])
    assert sorted(failed)[:2] == [(jobs[0].id, "no"), (jobs[2].id, "later")]


@pytest.mark.parametrize(
    ("value", "found"), [([1], "1 values"), ([1, 2, 3], "3 values"), ("ab", "a str"), ({0: 1, 1: 1}, "a dict")]
)
def test_a_return_value_that_does_not_fit_fails_all_items(memory, value, found):
    jobs = many(memory.batch(size=2, wait=HOUR, name="index")(lambda items: value), range(2))
    memory.drain()
    assert states(jobs) == ["failed"] * 2
    assert all(f"got 2 items and returned {found}" in job.reason for job in jobs)


def test_results_are_refused_if_the_function_has_reordered_its_list(memory):
    @memory.batch(size=2, wait=HOUR, keep_result=True)
    def shout(texts: list[str]) -> list[str]:
        texts.sort(key=len)
        texts[:] = [text if text.islower() else text.lower() for text in texts]
        return [text.upper() for text in texts]

    reordered, changed = many(shout, ["long", "a"]), many(shout, ["B", "longer"])
    memory.drain()
    assert states(reordered) == ["failed"] * 2
    assert "changed the order of its list" in reordered[0].reason
    assert [job.refresh().result() for job in changed] == ["B", "LONGER"]


def test_a_failed_call_has_one_start_hook_and_one_traceback(memory, caplog):
    started, failed = [], []
    memory.on_start(lambda job: started.append(len(job.batch)))
    memory.on_failure(lambda job, failure: failed.append(failure.error))
    many(memory.batch(size=3, wait=HOUR, name="index")(lambda items: 1 / 0), range(3))
    memory.drain()
    assert (started, list(map(type, failed))) == ([3], [ZeroDivisionError] * 3)
    assert [bool(record.exc_info) for record in caplog.records] == [True, False, False]


def test_items_share_a_call_only_with_the_same_context_tenant_and_limit_key(clocked, clock):
    calls = []

    @clocked.batch(size=9, wait=1, fair=lambda doc: doc.tenant, concurrency=Limit(1, key=lambda doc: doc.number % 2))
    def index(docs: list[Doc]) -> None:
        calls.append((tenant.get(None), [(doc.tenant, doc.number) for doc in docs]))

    many(index, [Doc("a", 1), Doc("a", 2), Doc("b", 1), Doc("a", 3)])
    token = tenant.set("x")
    index.enqueue(Doc("a", 5))
    tenant.reset(token)
    clock.move(seconds=1)
    clocked.drain()
    assert calls == [(None, [("a", 1), ("a", 3)]), (None, [("b", 1)]), (None, [("a", 2)]), ("x", [("a", 5)])]


def test_items_share_a_call_only_with_the_same_metadata(memory):
    calls = []
    schemas = iter("abab")

    @memory.on_enqueue
    def stamp(call):
        call.metadata.update(schema=next(schemas), request=str(uuid4()))
        call.per_item.add("request")

    @memory.batch(size=2, wait=HOUR)
    def index(numbers: list[int]) -> None:
        calls.append((current_job().metadata["schema"], numbers))

    for number in range(4):
        index.enqueue(number)
    memory.drain()
    assert calls == [("a", [0, 2]), ("b", [1, 3])]


def test_items_are_grouped_by_the_declaration_of_the_app_that_runs_them(jobs_db, clock):
    store_url = f"sqlite:///{jobs_db}"
    calls = []
    with Rota(store_url, clock=clock) as old, Rota(store_url, clock=clock) as new:
        before = old.batch(size=3, wait=1, name="index")(lambda items: None)
        new.batch(size=3, wait=1, name="index", by=lambda item: item % 2)(lambda items: calls.append(items))
        jobs = many(before, [1, 2, 3])
        new.drain()
        assert (sorted(calls), states(jobs)) == ([[1, 3], [2]], ["succeeded"] * 3)


def test_an_invalid_cancelled_or_expired_item_does_not_affect_the_other_items(jobs_db, clock):
    store_url = f"sqlite:///{jobs_db}"
    calls = []
    with Rota(store_url, clock=clock) as old, Rota(store_url, clock=clock) as new:
        before = old.batch(size=9, wait=5, name="index")(lambda items: None)

        @new.batch(size=9, wait=5, name="index")
        def index(items: list[int]) -> None:
            calls.append(items)

        jobs = [before.enqueue(item) for item in ("bad", 1, "worse", 2)]
        cancelled = before.enqueue(3)
        expired = before.using(expires=1).enqueue(4)
        cancelled.cancel()
        clock.move(seconds=7)
        new.drain()
        assert calls == [[1, 2]]
        assert states([*jobs, expired]) == ["scheduled", "succeeded", "scheduled", "succeeded", "cancelled"]


def test_the_others_still_run_if_the_leading_item_expires_while_it_collects_them(memory, monkeypatch):
    calls, late = [], []
    monkeypatch.setattr("rota.execution.attempt.monotonic", lambda: HOUR * len(late))
    index = memory.batch(size=2, wait=0, name="index", by=late.append)(lambda items: calls.append(items))
    jobs = [index.using(expires=60).enqueue(1), index.enqueue(2)]
    memory.drain()
    assert (calls, states(jobs)) == ([[2]], ["cancelled", "succeeded"])


def test_the_others_keep_their_expiry_if_the_leading_item_expires_while_it_collects_them(app, monkeypatch):
    late, seen = [], []
    monkeypatch.setattr("rota.execution.attempt.monotonic", lambda: time.monotonic() + HOUR * min(len(late), 1))
    index = app.batch(size=2, wait=0, name="index", by=late.append)(lambda items: seen.append(other.refresh().row.expires_at))
    leader = index.using(expires=60).enqueue(1)
    other = index.using(expires=9 * HOUR).enqueue(2)
    expires_at = other.refresh().row.expires_at
    late.clear()
    with working(app, concurrency=1):
        assert (leader.wait(PATIENCE).status, other.wait(PATIENCE).status) == ("cancelled", "succeeded")
    assert seen == [expires_at] != [None]


def test_a_call_costs_what_its_items_cost_and_no_more_than_the_burst(clocked, clock):
    calls = []

    @clocked.batch(size=100, wait=0, rate=Limit("10/s", burst=100, cost=lambda text: len(text)))
    def embed(texts: list[str]) -> None:
        calls.append(sum(map(len, texts)))

    many(embed, ["x" * 30] * 7)
    for seconds, total in ((0, 1), (8.9, 1), (0.2, 2), (9.1, 3)):
        clock.move(seconds=seconds)
        clocked.drain()
        assert len(calls) == total
    assert calls == [90, 90, 30]


@pytest.mark.all_stores(quick=True)
@pytest.mark.slow(unless="sqlite|redis")
def test_a_call_pays_for_its_own_items_before_it_starts(app):
    calls = []
    go = threading.Event()

    @app.batch(size=4, wait=HOUR, rate=Limit("1/d", burst=100, cost=lambda units: units))
    def embed(items: list[int]) -> None:
        calls.append(items)
        go.wait(30)

    with working(app):
        for number, items in enumerate(([20, 1, 1, 1], [1, 20, 20, 20], [2, 7, 7, 7]), 1):
            many(embed, items)
            eventually(lambda: len(calls) == number)  # noqa: B023
        go.set()
    assert calls == [[20, 1, 1, 1], [1, 20, 20, 20], [2, 7, 7]]
    assert [round(row.used) for row in app.store.partitions()] == [100]


def test_the_items_of_a_call_that_misses_its_start_are_released_for_that_reason(memory, caplog, monkeypatch):
    monkeypatch.setattr("rota.execution.limits.start_times._reserve_again", lambda _: False)  # no other start time is free
    calls, stalls = [], [1.0]

    def cost(number):
        if threading.current_thread().name == "rota-starts" and stalls:  # while the call is filled
            time.sleep(stalls.pop())
        return 1

    embed = memory.batch(size=3, wait=0, name="embed", rate=Limit("1000/s", burst=100, cost=cost))
    jobs = many(embed(lambda numbers: calls.extend(numbers)), range(3))
    with caplog.at_level("INFO", "rota"), working(memory, concurrency=1):  # with more slots, each item may lead a call
        assert [(job.wait(PATIENCE).status, job.attempt) for job in jobs] == [("succeeded", 1)] * 3
    assert sorted(calls) == [0, 1, 2]
    assert "released embed: it missed its start time under a rate limit" in caplog.text
    assert "was shut down" not in caplog.text


def test_a_call_with_a_cost_keeps_claiming_until_it_is_full(clocked):
    calls = []
    embed = clocked.batch(size=40, wait=0, name="embed", rate=Limit("1/s", burst=100, cost=lambda number: 1))
    many(embed(lambda numbers: calls.append(sorted(numbers))), range(45))
    clocked.drain()
    assert calls == [list(range(40)), list(range(40, 45))]


def test_the_payload_of_a_call_is_bounded_by_the_byte_limit_of_a_claim(clocked, monkeypatch):
    monkeypatch.setattr("rota.execution.batches.collector.MAX_CLAIM_BYTES", 10_000)
    sizes = []
    many(clocked.batch(size=9, wait=0, name="index")(lambda items: sizes.append(len(items))), ["x" * 2_600] * 9)
    clocked.drain()
    assert sizes == [4, 4, 1]


def test_keys_dependencies_and_transactions_apply_to_each_item(jobs_db):
    calls = []
    with Rota(f"sqlite:///{jobs_db}") as app, closing(sqlite3.connect(jobs_db)) as connection:
        app.migrate()
        tasks = Blueprint()

        @tasks.task(keep_result=True)
        def seven() -> int:
            return 7

        @tasks.batch(size=3, wait=HOUR, keep_result=True)
        def index(numbers: list[int]) -> list[int]:
            calls.append(numbers)
            return numbers

        app.include(tasks)
        waiting = index.enqueue(seven.enqueue().output)
        index.using(key="one").enqueue(1)
        assert index.using(key="one").enqueue(1).existed
        app.drain()
        index.using(connection=connection).enqueue(2)
        connection.rollback()
        assert app.drain() == []
        index.using(connection=connection).enqueue(3)
        connection.commit()
        app.drain()
        assert (calls, waiting.refresh().result()) == ([[7, 1, 3]], 7)


def test_eager_mode_and_a_direct_call_run_the_function():
    app = Rota("memory://", eager=True)

    @app.batch(size=5, wait=HOUR, keep_result=True)
    async def double(numbers: list[int]) -> list[int]:
        return [2 * number for number in numbers]

    assert (double.enqueue(4).result(), asyncio.run(double([1, 2]))) == (8, [2, 4])
    with pytest.raises(ArgumentsError, match="numbers"):
        double.enqueue([1, 2])


def test_a_decorator_may_supply_the_first_argument(memory):
    def with_factor(function):
        @functools.wraps(function)
        def wrapper(*args, **kwargs):
            return function(10, *args, **kwargs)

        return wrapper

    @memory.batch(size=2, wait=HOUR, keep_result=True)
    @with_factor
    def scale(factor: int, numbers: list[int]) -> list[int]:
        return [factor * number for number in numbers]

    jobs = many(scale, [1, 2])
    memory.drain()
    assert [job.refresh().result() for job in jobs] == [10, 20]


def of_one_item(number: int) -> None: ...


@pytest.mark.parametrize(
    ("options", "function", "message"),
    [
        ({"size": 0}, lambda items: None, "from 1 to 10,000"),
        ({"at_most_once": True}, lambda items: None, "at_most_once is not an option of a batch"),
        ({"flush_every": 3}, lambda items: None, "flush_every is not an option of a batch"),
        ({"by": "tenant"}, lambda items: None, "function of one item"),
        ({"rate": Limit("9/s", cost=lambda text: len(text))}, lambda items: None, "needs a burst"),
        ({}, lambda items, language: None, "must take one argument"),
        ({}, lambda items, *, language: None, "must take one argument"),
        ({}, lambda *args, **kwargs: None, "functools.wraps"),
        ({}, of_one_item, "takes and returns a list"),
    ],
)
def test_an_invalid_declaration_is_refused(memory, options, function, message):
    with pytest.raises(ConfigError, match=message):
        memory.batch(**{"size": 2, "wait": 1, "name": "index"} | options)(function)


def test_sequences_and_steps_are_refused(memory):
    index = memory.batch(size=1, wait=HOUR, name="index")(lambda items: current_job().step("one", print))
    with pytest.raises(ConfigError, match="omit `sequence`"):
        index.using(sequence="a").enqueue(1)
    job = index.enqueue(1)
    memory.drain()
    assert (job.refresh().status, "cannot use steps" in job.reason) == ("failed", True)


@pytest.mark.all_stores(quick=True)
@pytest.mark.parametrize("limits", [{}, {"concurrency": 2}], ids=["plain", "limited"])
@pytest.mark.slow(unless="sqlite-plain")
def test_a_worker_runs_full_batches_of_a_backlog_and_of_a_stream(app, limits):
    calls = []

    @app.batch(size=20, wait=HOUR, keep_result=True, **limits)
    async def double(numbers: list[int]) -> list[int]:
        calls.append(len(numbers))
        return [2 * number for number in numbers]

    with working(app):
        jobs = many(double, range(60)) + [double.enqueue(number) for number in range(60, 80)]
        eventually(lambda: sum(calls) == 80, PATIENCE)
        assert [job.wait(PATIENCE).result() for job in jobs] == list(range(0, 160, 2))
    assert calls == [20] * 4


@pytest.mark.all_stores(quick=True)
@pytest.mark.parametrize("limits", [{}, {"concurrency": 4}], ids=["plain", "limited"])
@pytest.mark.slow(unless="sqlite-plain|redis-limited")
def test_items_that_are_due_together_share_one_slot_and_one_permit(app, limits):
    calls = []
    go = threading.Event()

    @app.batch(size=20, wait=0, **limits)
    def index(numbers: list[int]) -> None:
        calls.append(numbers)
        go.wait(30)

    jobs = many(index, range(8))
    with working(app):
        eventually(lambda: sum(map(len, calls)) == 8)
        assert [limit.running for limit in app.limits()] == [len(calls)] * len(limits)
        go.set()
        assert [job.wait(PATIENCE).status for job in jobs] == ["succeeded"] * 8
    assert limits or calls == [list(range(8))]  # a released permit may admit another call


def test_a_call_is_interrupted_only_when_all_its_items_are_cancelled(app):
    started = []

    @app.batch(size=2, wait=HOUR)
    async def index(numbers: list[int]) -> None:
        started.append(current_job())
        await asyncio.sleep(600)

    jobs = many(index, range(2))
    with working(app):
        [first] = eventually(lambda: started)
        app.get(first.id).cancel()
        other = next(job for job in jobs if job.id != first.id)
        assert "asyncio.sleep(600)" in other.stack()  # a heartbeat has passed
        assert (states(jobs), first.should_stop) == (["running"] * 2, False)
        other.cancel()
        assert [job.wait(PATIENCE).status for job in jobs] == ["cancelled"] * 2


def test_a_call_that_has_timed_out_still_sees_the_jobs_of_its_items(memory, start_timeout):
    seen = []
    go = threading.Event()

    @memory.batch(size=3, wait=HOUR, timeout=0.05, max_attempts=1)
    def index(numbers: list[int]) -> None:
        start_timeout()
        go.wait(30)
        seen.extend(job.id for job in current_job().batch)

    jobs = many(index, range(3))
    with working(memory):
        assert [job.wait(PATIENCE).status for job in jobs] == ["failed"] * 3
        go.set()
        assert eventually(lambda: seen) == [job.id for job in jobs]


def test_the_dashboard_enqueues_and_edits_one_item(memory):
    @memory.batch(size=2, wait=HOUR, name="index", by=lambda doc: doc.tenant, keep_result=True)
    def index(docs: list[Doc]) -> list[str]:
        return [f"{doc.number} for {docs[0].tenant}" for doc in docs]

    client = client_of(memory)
    edited = index.enqueue(Doc("a", 1))
    edited.cancel()
    for path in ("/jobs/new?task=index", f"/jobs/arguments?id={edited.id}"):
        assert "one item of list[Doc]" in text(client.get(path))
    post(client, "/jobs/arguments", {"id": edited.id, "claim": "0", "arg-docs": '{"tenant": "b", "number": 1}'})
    for number in (2, 3):
        post(client, "/jobs/new", {"task": "index", "arg-docs": f'{{"tenant": "a", "number": {number}}}'})
    memory.drain()
    assert edited.refresh().result() == "1 for b"
    assert {job.result() for job in memory.jobs(status="succeeded")} >= {"2 for a", "3 for a"}


@pytest.mark.slow
def test_an_isolated_batch_that_hangs_is_killed_and_split(monkeypatch):
    start_clock = Attempt.start_clock

    def time_only_what_hangs(attempt, timed=True, monitor=None):
        start_clock(attempt, timed and any("-1" in each.job.args for each in (attempt, *attempt.others)), monitor)

    monkeypatch.setattr(Attempt, "start_clock", time_only_what_hangs)
    with batch_tasks.app as app, working(app, concurrency=1):
        together = [job.wait(60) for job in many(batch_tasks.invert, [1, 2, 4, 5])]
        assert [(job.result(), job.row.claim) for job in together] == [(1, 1), (0.5, 1), (0.25, 1), (0.2, 1)]
        jobs = many(batch_tasks.invert, [1, 2, 0, -1])
        assert [job.wait(60).status for job in jobs] == ["succeeded", "succeeded", "failed", "failed"]
        assert (jobs[1].result(), jobs[2].reason, jobs[3].reason) == (0.5, "zero", "timed out after 0.3 s")
