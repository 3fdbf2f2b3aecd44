"""Hooks that run with the task function: what they see, and in which order they run."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Awaitable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

import rota
from execution import hooked, hooked_around
from rota import ConfigError, CurrentJob, Rota, current_job
from support.hook_helpers import around_hooks, marker, sync_and_async_tasks, work


def test_around_hooks_nest_in_the_order_of_their_registration(here: Rota) -> None:
    calls: list[str] = []

    @here.on_start
    def start(job: CurrentJob) -> None:
        calls.append(f"start of {job.task}")

    for each in (*around_hooks("a", calls), *around_hooks("b", calls)):
        here.around(each)
    inside = ["a in", "a in", "b in", "b in"]
    for task in sync_and_async_tasks(here, lambda: calls.append("function")):
        calls.clear()
        assert work(here, task) == "succeeded"
        assert calls == [
            *inside,
            f"start of {task.name}",
            "function",
            *(each.replace("in", "out") for each in reversed(inside)),
        ]


def test_a_task_function_sees_the_context_variables_that_hooks_set_and_the_next_one_does_not(here: Rota) -> None:
    seen: list[str] = []

    def function() -> None:
        seen.append(marker.get())
        marker.set("set by a task")

    for task in sync_and_async_tasks(here, function):
        for each in around_hooks(task.name, []):
            task.around(each)

        @task.on_start
        async def awaited(job: CurrentJob) -> None:
            await asyncio.sleep(0)
            marker.set(f"{marker.get()} awaited")

        @task.on_start
        def start(job: CurrentJob) -> None:
            marker.set(f"{marker.get()} started")

        for _ in range(2):
            assert work(here, task) == "succeeded"
            assert seen.pop() == f"nothing {task.name} {task.name} awaited started"
    assert marker.get() == "nothing"


def test_a_hook_receives_its_job(app: Rota) -> None:
    calls: list[object] = []

    @app.on_start
    def start(job: CurrentJob) -> None:
        calls.extend([job.id, job.task, job.queue, job.key, job.attempt, job.max_attempts, job.arguments])
        calls.append(current_job().id)
        job.progress(1, 2)

    @app.task(name="t", queue="q")
    def t(*numbers: int, word: str) -> None: ...

    job = t.using(key="k", max_attempts=3).enqueue(1, 2, word="x")
    app.run_one()
    assert calls == [job.id, "t", "q", "k", 1, 3, {"*": [1, 2], "word": "x"}, job.id]
    assert job.progress is not None


def test_a_hook_of_a_task_is_not_called_for_others(memory: Rota) -> None:
    calls: list[str] = []
    one, other = sync_and_async_tasks(memory, lambda: None)
    one.on_start(lambda job: calls.append(f"start {job.task}"))
    one.on_success(lambda job, result: calls.append(f"success {job.task}"))
    work(memory, one)
    work(memory, other)
    assert calls == ["start plain", "success plain"]


def test_hooks_are_not_called_for_a_task_function_that_cannot_begin(memory: Rota) -> None:
    calls: list[str] = []
    memory.on_start(lambda job: calls.append("start"))
    memory.task(name="t", max_attempts=1)(lambda number: None)
    memory.send("t", other=1)
    memory.drain()
    assert calls == []


def test_around_sees_the_tasks_exception(here: Rota) -> None:
    errors: list[BaseException] = []

    def plain(job: CurrentJob) -> Iterator[None]:
        try:
            yield
        except BaseException as error:
            errors.append(error)
            raise

    async def coroutine(job: CurrentJob) -> AsyncIterator[None]:
        try:
            yield
        except BaseException as error:
            errors.append(error)
            raise

    here.around(plain)
    here.around(coroutine)
    for error in (ValueError("bad"), SystemExit("left"), StopIteration("on"), StopAsyncIteration("on"), GeneratorExit("x")):

        def function(error: BaseException = error) -> None:
            raise error

        for number, task in enumerate(sync_and_async_tasks(here, function, max_attempts=1)):
            errors.clear()
            assert work(here, task).startswith("failed: ")
            if number == 0 or not isinstance(error, StopIteration):  # of which Python makes another error in a coroutine
                assert errors == [error, error]
            del here.tasks[task.name]


def test_a_failures_traceback_has_no_frames_of_the_hook_machinery(memory: Rota) -> None:
    for each in around_hooks("a", []):
        memory.around(each)

    def fail() -> None:
        raise ValueError("bad")

    for task in sync_and_async_tasks(memory, fail, max_attempts=1):
        job = task.enqueue()
        memory.drain()
        [attempt] = job.attempts()
        assert attempt.failure is not None
        assert str(Path(rota.__file__).parent) not in attempt.failure.trace
        assert attempt.failure.trace.endswith("ValueError: bad")


def test_around_sees_the_type_error_of_a_sync_task_that_returns_an_awaitable(here: Rota) -> None:
    errors: list[str] = []

    @here.around
    def listen(job: CurrentJob) -> Iterator[None]:
        try:
            yield
        except TypeError as error:
            errors.append(str(error))
            raise

    class Later:
        def __await__(self) -> Iterator[None]:
            yield

    task = here.task(name="t", max_attempts=1)(lambda: Later())
    assert work(here, task).startswith("failed: t is synchronous")
    assert len(errors) == 1


def test_coroutine_hooks_of_plain_task_functions_run_inside_a_running_loop_too(memory: Rota) -> None:
    calls: list[str] = []
    for each in around_hooks("a", calls):
        memory.around(each)

    @memory.on_success
    async def success(job: CurrentJob, result: object) -> None:
        await asyncio.sleep(0)
        calls.append("success")

    plain, coroutine = sync_and_async_tasks(memory, lambda: calls.append(marker.get()))

    async def main() -> None:
        assert (work(memory, plain), work(memory, coroutine)) == ("succeeded", "succeeded")

    asyncio.run(main())
    assert calls == ["a in", "a in", "nothing a a", "a out", "a out", "success"] * 2


@pytest.mark.slow
def test_an_isolated_task_function_is_wrapped_in_its_own_process() -> None:
    with hooked.app as app:
        jobs = [hooked.plain.enqueue(), hooked.coroutine.enqueue()]
        app.drain()
        assert [job.result() for job in jobs] == [f"attempt 1 of execution.hooked.{name}" for name in ("plain", "coroutine")]


@pytest.mark.slow
def test_a_hook_that_an_isolated_task_functions_process_does_not_find_fails_the_attempt() -> None:
    def nested(job: CurrentJob) -> None: ...

    before = hooked.app._core.hooks._all.copy()
    hooked.app.on_start(nested)
    try:
        with hooked.app as app:
            hooked.plain.enqueue()
            assert "does not register the hook" in str(app.run_one())
    finally:
        hooked.app._core.hooks._all[:] = before
    assert hooked_around.outer in [hook.function for hook in before]


def test_a_hook_decorator_returns_the_function_unchanged(memory: Rota) -> None:
    def start(job: CurrentJob) -> str:
        return job.id

    assert memory.on_start(start) is start
    assert memory.task(name="t")(lambda: None).on_start(start) is start


def takes_nothing() -> None: ...
def yields(job: CurrentJob, more: object = None) -> Iterator[None]:
    yield


async def ayields(job: CurrentJob, more: object = None) -> AsyncIterator[None]:
    yield


@contextmanager
def managed(job: CurrentJob) -> Iterator[None]:
    yield


def plain(job: CurrentJob) -> None: ...
def awaited(job: CurrentJob) -> Awaitable[None] | None: ...


@pytest.mark.parametrize(
    ("when", "function", "why"),
    [
        ("on_start", 7, "is not a function"),
        ("on_start", takes_nothing, r"must accept \(job\) to be an on_start hook"),
        ("on_success", plain, r"must accept \(job, result\)"),
        ("on_failure", plain, r"must accept \(job, failure\)"),
        ("on_failure", yields, "is a generator function"),
        ("on_success", ayields, "is a generator function"),
        ("on_start", managed, "is a generator function"),
        ("around", plain, "write one `yield` where the task should run"),
        ("around", managed, "remove @contextmanager"),
        ("around", "name", "is not a function"),
    ],
)
def test_a_function_that_does_not_fit_its_hook_is_refused(memory: Rota, when: str, function: Any, why: str) -> None:
    with pytest.raises(ConfigError, match=why):
        getattr(memory, when)(function)
