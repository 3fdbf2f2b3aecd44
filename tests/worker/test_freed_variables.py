"""The variables of a task that raised are freed without the cycle collector."""

from __future__ import annotations

import asyncio
import gc
import time
import weakref
from collections.abc import Iterator

import pytest

from rota import Rota, Snooze, current_job
from support.patience import PATIENCE
from support.workers import working
from worker.timers import StartTimeout


@pytest.fixture(autouse=True)
def _no_collector() -> Iterator[None]:
    gc.disable()
    yield
    gc.enable()


@pytest.mark.parametrize("hooked", [False, True])
def test_variables_are_freed_however_the_task_ends(hooked: bool, start_timeout: StartTimeout) -> None:
    held: dict[tuple[str, str], weakref.ref[set[int]]] = {}
    seen_by_hook = []

    def end(how: str) -> None:
        if how == "group":
            errors = []
            try:
                raise ValueError
            except ValueError as error:
                errors.append(error)  # a cycle through this frame
            raise ExceptionGroup("several", errors)
        raise Snooze(3600) if how == "snooze" else ValueError()

    def around(_job: object) -> Iterator[None]:
        yield

    with Rota("memory://") as app:

        def plain(how: str) -> None:
            held["plain", how] = weakref.ref(large := {1})
            if how == "timeout":
                start_timeout()
            while how == "timeout" and not current_job().should_stop:
                time.sleep(0.01)
            end(how if large else "")

        async def coroutine(how: str) -> None:
            held["coroutine", how] = weakref.ref(large := {1})
            if how == "timeout":
                start_timeout()
            await asyncio.sleep(60 if how == "timeout" else 0)
            end(how if large else "")

        if hooked:
            app.around(around)
            app.on_failure(lambda _job, failed: seen_by_hook.append("large" in _variables(failed.error)))
        for function in (plain, coroutine):
            task = app.task(name=function.__name__, retry=3600)(function)
            task.using(max_attempts=1).enqueue("failure")
            task.enqueue_many([("retry",), ("group",), ("snooze",)])
            app.task(name=f"timed {function.__name__}", retry=3600, timeout=0.2)(function).enqueue("timeout")
        with working(app):
            deadline = time.monotonic() + PATIENCE
            while (len(held) < 10 or any(ref() for ref in list(held.values()))) and time.monotonic() < deadline:
                time.sleep(0.01)
            assert (len(held), [name for name, ref in held.items() if ref()]) == (10, [])
    assert sum(seen_by_hook) == (6 if hooked else 0)


def test_a_coroutine_that_passed_its_exception_to_the_task_keeps_running() -> None:
    def reader() -> Iterator[object]:
        try:
            raise ConnectionError
        except ConnectionError as error:
            yield error
        yield "still running"

    shared = reader()
    with Rota("memory://") as app:

        @app.task(name="read")
        def read() -> None:
            raise next(shared)  # type: ignore[misc]

        read.enqueue()
        app.drain()
    assert next(shared) == "still running"


def _variables(error: BaseException | None) -> set[str]:
    names: set[str] = set()
    trace = None if error is None else error.__traceback__
    while trace is not None:
        names.update(trace.tb_frame.f_locals)
        trace = trace.tb_next
    return names


def test_a_coroutine_job_that_returns_leaves_no_cycle() -> None:
    tasks = []
    with Rota("memory://") as app:

        @app.task(name="returns")
        async def returns() -> None:
            tasks.append(weakref.ref(asyncio.current_task()))

        with working(app):
            for _ in range(3):  # the loop may still refer to its last task
                returns.enqueue().wait()
            assert tasks[0]() is None
