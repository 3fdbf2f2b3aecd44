"""Running jobs in the caller with `run_one` and `drain`, from sync code and from coroutines."""

from __future__ import annotations

import asyncio
import logging
import os
from collections.abc import Iterator
from contextvars import ContextVar
from typing import Any

import pytest

from rota import ConfigError, EventKind, Rota, State, current_job
from rota._utils.clock import SECOND
from rota.execution.inline import LEASE
from support.app_helpers import NOT_AWAITED, claimed, nothing
from support.apps import Clock


@pytest.mark.all_stores
def test_one_job_is_run_and_reported(app: Rota) -> None:
    @app.task(name="add", keep_result=True)
    def add(a: int, b: int) -> int:
        return a + b

    job, other = add.enqueue(1, 2), add.enqueue(3, 4)
    event = app.run_one()
    assert event is not None
    assert (str(event), event.kind, event.id, event.attempt, event.max_attempts) == (
        "ran add",
        EventKind.SUCCEEDED,
        job.id,
        1,
        5,
    )
    assert (job.result(), other.refresh().status) == (3, State.QUEUED)


def test_nothing_is_run_when_nothing_is_due(app: Rota) -> None:
    app.named("t").using(delay=3600).enqueue()
    assert app.run_one() is None
    assert app.drain() == []


def test_only_the_requested_queues_are_served(app: Rota) -> None:
    for queue in ("mail", "goods", "default"):
        app.named("t").using(queue=queue).enqueue()
    assert [event.queue for event in app.drain(["goods", "mail"])] == ["mail", "goods"]
    assert app.run_one([]) is None
    assert app.run_one(["no such queue"]) is None
    assert [event.queue for event in app.drain()] == ["default"]


@pytest.mark.parametrize("work", [Rota.run_one, Rota.drain])
def test_queues_must_be_a_list_of_names(app: Rota, work: Any) -> None:
    app.named("t").using(queue="m").enqueue()
    with pytest.raises(ConfigError, match=r"^queues='mail': pass a list of names, for example \['mail'\]$"):
        work(app, "mail")
    with pytest.raises(ConfigError, match=r"^queue=7: "):
        work(app, [7])
    assert app.stats().states[State.QUEUED] == 1


def test_coroutine_functions_are_run_to_their_end(app: Rota) -> None:
    @app.task(name="add", keep_result=True)
    async def add(a: int, b: int) -> int:
        await asyncio.sleep(0)
        return a + b

    job = add.enqueue(1, 2)
    assert str(app.run_one()) == "ran add"
    assert job.result() == 3


def test_jobs_also_run_inside_a_running_loop(app: Rota) -> None:
    @app.task(name="add", keep_result=True)
    async def add(a: int, b: int) -> int:
        await asyncio.sleep(0)
        return a + b

    async def main() -> None:
        jobs = [await add.aenqueue(number, 1) for number in range(3)]
        assert str(app.run_one()) == "ran add"
        assert str(await app.arun_one()) == "ran add"
        assert [str(event) for event in await app.adrain()] == ["ran add"]
        assert [await job.aresult() for job in jobs] == [1, 2, 3]

    asyncio.run(main())


@pytest.mark.all_stores
@pytest.mark.slow
def test_task_functions_that_use_the_app_do_not_deadlock(app: Rota) -> None:
    """More drains at once than the app has threads, each of whose bodies needs one in turn."""

    @app.task(name="inner")
    def inner() -> None: ...

    @app.task(name="outer")
    def outer() -> None:
        asyncio.run(_enqueue_inside(app))

    async def main() -> None:
        outer.enqueue_many(() for _ in range(12))
        await asyncio.wait_for(asyncio.gather(*(app.adrain() for _ in range(8))), 60)
        await app.adrain()

    asyncio.run(main())
    assert app.stats().states == dict.fromkeys(State, 0) | {State.SUCCEEDED: 24}


async def _enqueue_inside(app: Rota) -> None:
    job = await app.tasks["inner"].aenqueue()
    await job.arefresh()


def test_a_drain_runs_the_jobs_that_its_jobs_enqueue(app: Rota) -> None:
    @app.task(name="count")
    def count(down: int) -> None:
        if down:
            count.enqueue(down - 1)

    count.enqueue(3)
    assert [str(event) for event in app.drain()] == ["ran count"] * 4


@pytest.mark.parametrize("store_url", ["memory"], indirect=True)
def test_a_drain_takes_all_that_became_due_at_once_in_their_order(
    clocked: Rota, clock: Clock, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("rota.execution.inline._BATCH_SIZE", 5)
    ran: list[int] = []
    task = clocked.task(name="t")(ran.append).using(delay=60)
    task.enqueue_many((number,) for number in range(12))
    task.using(priority=1).enqueue(-1)
    clock.forward(60)
    clocked.drain()
    assert ran == [-1, *range(12)]


def test_a_job_of_an_unknown_task_fails_with_the_documented_reason(app: Rota) -> None:
    job = app.send("missing")
    event = app.run_one()
    assert str(event) == "failed missing on attempt 1: no performer is named missing"
    assert (job.refresh().status, job.reason) == (State.SCHEDULED, "no performer is named missing")


def test_a_job_whose_arguments_no_longer_fit_fails_with_a_clear_reason(app: Rota) -> None:
    job = app.named("add").using(max_attempts=1).enqueue("one", 2)
    app.task(name="add")(lambda a, b, c: None)
    broken = app.named("add").using(max_attempts=1).enqueue(1)
    assert [event.kind for event in app.drain()] == [EventKind.FAILED] * 2
    assert "cannot be called like this" in (job.refresh().reason or "")
    assert (broken.refresh().status, len(app.jobs())) == (State.FAILED, 2)


@pytest.mark.all_stores
def test_the_store_has_no_worker_left_afterwards(app: Rota) -> None:
    app.send("t")
    app.run_one()
    app.drain()
    assert app.workers() == []


@pytest.mark.all_stores
def test_jobs_of_lost_workers_are_rescued(clocked: Rota, clock: Clock, caplog: pytest.LogCaptureFixture) -> None:
    app = clocked
    app.task(name="t")(lambda: None)
    job = app.send("t")
    claimed(app, seconds=30)
    assert app.run_one() is None
    clock.forward(30)
    event = app.run_one()
    assert (str(event), event and event.attempt) == ("ran t", 2)
    assert [row.outcome for row in job.attempts()] == ["lost"]
    assert "lost t on attempt 1" in caplog.text


@pytest.mark.all_stores
def test_the_lease_of_an_inline_run_is_five_minutes(clocked: Rota) -> None:
    leases = []
    clocked.task(name="t")(lambda: leases.extend(clocked.workers()))
    clocked.send("t")
    clocked.run_one()
    assert [worker.lease for worker in leases] == [LEASE] == [300 * SECOND]


@pytest.mark.parametrize("kind", ["plain", "coroutine"])
def test_ctrl_c_stops_a_drain_and_costs_the_job_no_attempt(app: Rota, kind: str) -> None:
    def plain() -> None:
        raise KeyboardInterrupt

    async def coroutine() -> None:
        os.kill(os.getpid(), 2)
        await asyncio.sleep(60)

    app.task(name="t")(plain if kind == "plain" else coroutine)
    job = app.send("t")
    with pytest.raises(KeyboardInterrupt):
        app.drain()
    assert (job.refresh().status, job.attempt, job.reason) == (State.QUEUED, 0, "interrupted from the keyboard")
    assert app.workers() == []


@pytest.mark.parametrize(
    "error", [SystemExit(0), SystemExit("x"), GeneratorExit(), asyncio.CancelledError("stop"), BaseException("odd")]
)
@pytest.mark.parametrize("coroutine", [False, True], ids=["plain", "coroutine"])
def test_any_exception_of_a_task_function_fails_an_inline_job(app: Rota, error: BaseException, coroutine: bool) -> None:
    def plain() -> None:
        raise error

    async def awaited() -> None:
        raise error

    app.task(name="t", max_attempts=1)(awaited if coroutine else plain)
    job = app.send("t")
    event = app.run_one()
    assert event is not None
    assert (event.kind, job.refresh().status) == (EventKind.FAILED, State.FAILED)


@pytest.mark.parametrize("work", [Rota.run_one, Rota.drain])
def test_a_coroutine_function_wrapped_in_a_sync_function_fails_with_advice(app: Rota, work: Any) -> None:
    app.task(name="t", max_attempts=1)(lambda *_: nothing())
    job = app.send("t")
    work(app)
    assert (job.refresh().status, job.reason) == (State.FAILED, NOT_AWAITED.format(task="t"))


def test_a_plain_function_that_returns_any_awaitable_fails(app: Rota) -> None:
    class Later:
        def __await__(self) -> Iterator[None]:
            yield

    app.task(name="t", max_attempts=1)(lambda: Later())
    job = app.send("t")
    app.run_one()
    assert "returned an awaitable (Later)" in (job.refresh().reason or "")


def test_a_coroutine_function_that_forgets_to_await_fails(app: Rota) -> None:
    async def forgetful() -> object:
        return nothing()

    app.task(name="t", max_attempts=1)(forgetful)
    job = app.send("t")
    app.run_one()
    assert job.refresh().reason == "t returned an awaitable (coroutine) without awaiting it: write `return await …`"


def test_a_coroutine_function_may_leave_a_task_on_its_loop(app: Rota) -> None:
    async def starts() -> object:
        return asyncio.create_task(nothing())

    app.task(name="t")(starts)
    app.send("t")
    assert str(app.run_one()) == "ran t"


def test_a_coroutine_is_ended_at_its_timeout(app: Rota) -> None:
    @app.task(name="slow", timeout=0.05, max_attempts=1)
    async def slow() -> None:
        await asyncio.sleep(60)

    slow.enqueue()
    assert str(app.run_one()) == "failed slow on attempt 1: timed out after 0.05 s"


def test_each_task_function_runs_in_its_own_context(app: Rota) -> None:
    seen: ContextVar[str] = ContextVar("seen", default="nothing")
    values = []

    def function() -> None:
        values.append(seen.get())
        seen.set("something")

    app.task(name="t")(function)
    app.named("t").enqueue_many([(), ()])
    app.drain()
    assert values == ["nothing"] * 2
    with pytest.raises(LookupError, match="no job is running here"):
        current_job()


def test_outcomes_are_logged_with_their_fields(app: Rota, caplog: pytest.LogCaptureFixture) -> None:
    app.task(name="good")(lambda: None)
    app.send("good")
    app.named("bad").using(max_attempts=1).enqueue()
    app.send("worse")
    with caplog.at_level(logging.INFO, "rota"):
        events = app.drain()
    records = [record for record in caplog.records if hasattr(record, "rota")]
    assert [record.rota for record in records] == events
    assert [(record.levelname, record.message) for record in records] == [
        ("INFO", "ran good"),
        ("ERROR", "failed bad on attempt 1: no performer is named bad"),
        ("WARNING", "failed worse on attempt 1: no performer is named worse"),
    ]
