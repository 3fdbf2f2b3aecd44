"""Faulty hooks: how their errors are reported, and when they affect the job."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from rota import Abandon, CurrentJob, Retry, Rota, Snooze, State, current_job
from support.hook_helpers import around_hooks, sync_and_async_tasks, work


class Odd(BaseException):
    pass


ERRORS = [ValueError("bad"), SystemExit(3), GeneratorExit(), Odd("odd"), asyncio.CancelledError(), Abandon("no"), Snooze(5)]


def raising(error: BaseException, after: bool) -> list[Any]:
    def plain(job: CurrentJob) -> Iterator[None]:
        if not after:
            raise error
        yield
        raise error

    async def coroutine(job: CurrentJob) -> AsyncIterator[None]:
        if not after:
            raise error
        yield
        raise error

    return [plain, coroutine]


@pytest.mark.parametrize("error", ERRORS, ids=lambda error: type(error).__name__)
@pytest.mark.parametrize("after", [False, True], ids=["before", "after"])
@pytest.mark.slow(unless="run.*(Cancelled|Snooze)|eager.*SystemExit")
def test_an_error_in_an_around_hook_ends_the_attempt_and_leaves_the_other_hooks(
    here: Rota, error: BaseException, after: bool
) -> None:
    calls: list[str] = []
    for each in (around_hooks("a", calls)[0], *raising(error, after), around_hooks("b", calls)[1]):
        here.around(each)
    for task in sync_and_async_tasks(here, lambda: calls.append("function")):
        calls.clear()
        outcome = work(here, task)
        assert (outcome != "succeeded", outcome.startswith("failed: the task ran, but")) == (True, after)
        assert calls[:-1] == (["a in", "b in", "function", "b out"] if after else ["a in"])
        assert calls[-1].startswith("a ")


@pytest.mark.parametrize("error", ERRORS, ids=lambda error: type(error).__name__)
@pytest.mark.slow(unless="run-Cancelled|eager-Generator")
def test_an_error_in_a_success_or_failure_hook_is_logged_and_affects_no_job(
    here: Rota, error: BaseException, caplog: pytest.LogCaptureFixture
) -> None:
    def wrong(*_: object) -> None:
        raise error

    async def awaited(*_: object) -> None:
        raise error

    calls: list[str] = []
    for each in (wrong, awaited):
        here.on_success(each)
        here.on_failure(each)
    here.on_success(lambda job, result: calls.append("success"))
    here.on_failure(lambda job, failure: calls.append("failure"))
    good = here.task(name="good")(lambda: None)
    bad = here.task(name="bad", max_attempts=1)(lambda: 1 / 0)
    assert work(here, good) == "succeeded"
    assert work(here, bad) == "failed: division by zero"
    assert calls == ["success", "failure"]
    assert [caplog.text.count(f"the {when} hook") for when in ("on_success", "on_failure")] == [2, 2]


def odd_steps() -> dict[str, Sequence[Any]]:
    def swallows(job: CurrentJob) -> Iterator[None]:
        with suppress(ValueError):
            yield

    async def aswallows(job: CurrentJob) -> AsyncIterator[None]:
        with suppress(ValueError):
            yield

    def replaces(job: CurrentJob) -> Iterator[None]:
        try:
            yield
        except ValueError as error:
            raise KeyError("other") from error

    async def areplaces(job: CurrentJob) -> AsyncIterator[None]:
        try:
            yield
        except ValueError as error:
            raise KeyError("other") from error

    def twice(job: CurrentJob) -> Iterator[None]:
        try:
            yield
        finally:
            yield

    async def atwice(job: CurrentJob) -> AsyncIterator[None]:
        try:
            yield
        finally:
            yield

    return {
        "swallowed the task's ValueError": (swallows, aswallows),
        "raised an error": (replaces, areplaces),
        "yielded a second time": (twice, atwice),
    }


@pytest.mark.parametrize(("what", "hooks"), odd_steps().items())
def test_a_misbehaving_around_hook_is_reported_and_the_task_functions_error_counts(
    here: Rota, what: str, hooks: Sequence[Any], caplog: pytest.LogCaptureFixture
) -> None:
    for each in hooks:
        here.around(each)

    def fail() -> None:
        raise ValueError("bad")

    for task in sync_and_async_tasks(here, fail, max_attempts=1):
        caplog.clear()
        assert work(here, task) == "failed: bad"
        assert caplog.text.count(what) == 2


def test_an_around_hook_that_returns_before_its_yield_fails_the_attempt(here: Rota) -> None:
    @here.around
    def unless_suspended(job: CurrentJob) -> Iterator[None]:
        if job.attempt < 0:
            yield

    ran = []
    for task in sync_and_async_tasks(here, lambda: ran.append(True), max_attempts=1):
        assert "to skip a job, raise Abandon or Snooze" in work(here, task)
    assert ran == []


@pytest.mark.parametrize(
    ("function", "status", "reason"),
    [
        (lambda: 1 / 0, "failed", "no retry can help"),
        (lambda: Retry(60, "later"), "scheduled", "later"),
        (lambda: current_job().sleep("nap", 600), "scheduled", None),
    ],
    ids=["error", "decision", "wait"],
)
def test_an_around_hook_can_replace_only_an_ordinary_error(memory: Rota, function: Any, status: str, reason: str) -> None:
    @memory.around
    def give_up(job: CurrentJob) -> Iterator[None]:
        try:
            yield
        except Exception as error:
            raise Abandon("no retry can help") from error

    job = memory.task(name="work")(function).enqueue()
    memory.drain()
    assert (job.refresh().status, job.reason) == (status, reason)


def test_an_around_hook_does_not_repeat_a_task_that_runs_at_most_once(memory: Rota) -> None:
    @memory.around
    def try_later(job: CurrentJob) -> Iterator[None]:
        try:
            yield
        except ZeroDivisionError:
            raise Snooze(60) from None

    job = memory.task(name="charge", at_most_once=True)(lambda: 1 / 0).enqueue()
    memory.drain()
    assert job.refresh().status == "failed"


@pytest.mark.parametrize(
    ("decision", "reason"),
    [(Snooze, "division by zero"), (Retry, "division by zero"), (Abandon, "1h")],
    ids=["snooze", "retry", "abandon"],
)
def test_only_a_hooks_abandon_replaces_the_error_of_a_job_with_one_attempt(here: Rota, decision: Any, reason: str) -> None:
    @here.around
    def report(job: CurrentJob) -> Iterator[None]:
        try:
            yield
        except ZeroDivisionError:
            raise decision("1h") from None

    for task in sync_and_async_tasks(here, lambda: 1 / 0):
        assert work(here, task.using(max_attempts=1)) == f"failed: {reason}"


@pytest.mark.parametrize("grouped", [False, True])
def test_a_batch_that_a_hook_snoozes_is_split_after_the_delay_and_uses_no_attempts(memory: Rota, grouped: bool) -> None:
    @memory.around
    def try_later(job: CurrentJob) -> Iterator[None]:
        try:
            yield
        except ZeroDivisionError:
            raise (ExceptionGroup("reports", [Snooze("1h")]) if grouped else Snooze("1h")) from None

    @memory.batch(name="invert", size=4, wait=0, max_attempts=2, retry=None)
    def invert(numbers: list[int]) -> None:
        sum(1 / number for number in numbers)

    jobs = [invert.enqueue(number) for number in (1, 0, 2, 3)]
    start = datetime.now(UTC)
    memory.drain(now=start + timedelta(minutes=1))
    memory.drain(now=start + timedelta(minutes=59))
    assert {(job.refresh().status, job.reason) for job in jobs} == {("scheduled", "division by zero")}
    for hours in (2, 4, 6):
        memory.drain(now=start + timedelta(hours=hours))
    assert [(job.refresh().status, job.attempt) for job in jobs] == [
        ("succeeded", 1),
        ("scheduled", 0),
        *[("succeeded", 1)] * 2,
    ]


def test_a_hook_that_snoozes_a_batch_with_a_limit_starts_the_cooldown(memory: Rota) -> None:
    calls = []

    @memory.around
    def throttle(job: CurrentJob) -> Iterator[None]:
        try:
            yield
        except ConnectionError:
            raise Snooze("1h", limit=True) from None

    @memory.batch(name="embed", size=2, wait=0, concurrency=1)
    def embed(numbers: list[int]) -> None:
        calls.append(numbers)
        raise ConnectionError

    embed.enqueue_many([(number,) for number in range(4)])
    memory.drain()
    assert calls == [[0, 1]]


def test_an_around_hooks_decision_fails_only_the_bad_item_of_a_batch(memory: Rota) -> None:
    @memory.around
    def give_up(job: CurrentJob) -> Iterator[None]:
        try:
            yield
        except ZeroDivisionError:
            raise Abandon("bad input") from None

    @memory.batch(name="invert", size=4, wait=0, retry="0s")
    def invert(numbers: list[int]) -> None:
        sum(1 / number for number in numbers)

    jobs = [invert.enqueue(number) for number in (1, 0, 2, 3)]
    memory.drain()
    assert [job.refresh().reason or job.status for job in jobs] == ["succeeded", "bad input", "succeeded", "succeeded"]


def test_ctrl_c_in_a_hook_reaches_the_caller_and_uses_no_attempt(memory: Rota) -> None:
    @memory.on_start
    def start(job: CurrentJob) -> None:
        raise KeyboardInterrupt

    job = memory.task(name="t")(lambda: None).enqueue()
    with pytest.raises(KeyboardInterrupt):
        memory.run_one()
    assert (job.refresh().status, job.attempt) == (State.QUEUED, 0)


def test_an_around_hook_that_hangs_counts_against_the_tasks_timeout(memory: Rota) -> None:
    calls: list[str] = []

    @memory.around
    async def hangs(job: CurrentJob) -> AsyncIterator[None]:
        try:
            await asyncio.sleep(60)
            yield
        finally:
            calls.append("left")

    @memory.task(timeout=0.1, max_attempts=1)
    async def t() -> None:
        calls.append("function")

    assert work(memory, t) == "failed: timed out after 0.1 s"
    assert calls == ["left"]


def test_a_job_succeeds_although_its_around_hook_hangs_on_exit_and_is_interrupted(
    memory: Rota, caplog: pytest.LogCaptureFixture
) -> None:
    @memory.around
    async def hangs(job: CurrentJob) -> AsyncIterator[None]:
        yield
        await asyncio.sleep(60)

    @memory.task(timeout=0.1, max_attempts=1)
    async def t() -> None: ...

    assert work(memory, t) == "succeeded"
    assert "was interrupted while exiting" in caplog.text


def test_an_around_hook_that_raises_while_its_task_begins_a_wait_fails_the_job(memory: Rota) -> None:
    @memory.around
    def commit(job: CurrentJob) -> Iterator[None]:
        try:
            yield
        finally:
            raise OSError("the commit failed")

    outcome = work(memory, memory.task(name="nap")(lambda: current_job().sleep("nap", "1h")))
    assert outcome.startswith("failed: the task ran, but")
