"""Steps that are not repeated, sleeps, and jobs that fan out and wait."""

import asyncio
import threading
from contextlib import suppress
from datetime import UTC, date, datetime, timedelta

import pytest

from rota import Abandon, JobFailed, Rota, current_job
from support.workers import working

pytestmark = [pytest.mark.all_stores, pytest.mark.usefixtures("tiny_counts")]


def declare_square(app, broken=()):
    @app.task(keep_result=True)
    def square(n: int) -> int:
        if n in broken:
            raise Abandon(f"{n} is broken")
        return n * n

    return square


def test_a_later_attempt_gets_the_saved_value_with_its_type(app):
    calls, seen = [], []

    def charge(order: int) -> date:
        calls.append(order)
        return date(2030, 1, order)

    @app.task(retry="0s")
    def checkout(order: int) -> None:
        seen.append((current_job().step("charge", charge, order), current_job().step("nothing", calls.append, "once")))
        if current_job().attempt < 3:
            raise ConnectionError

    checkout.enqueue(7)
    app.drain()
    assert (calls, seen) == ([7, "once"], [(date(2030, 1, 7), None)] * 3)


def test_the_task_gets_the_stop_iteration_of_a_step(app):
    @app.task(keep_result=True, retry=False)
    def first() -> str:
        try:
            return current_job().step("next", next, iter([]))
        except StopIteration:
            return "nothing"

    job = first.enqueue()
    app.drain()
    assert job.result() == "nothing"


def test_concurrent_async_steps_each_get_their_own_value(app):
    calls = []

    async def fetch(n: int) -> int:
        calls.append(n)
        await asyncio.sleep(0.01 * (3 - n))
        return n * 10

    @app.task(retry="0s", keep_result=True)
    async def collect() -> list[int]:
        job = current_job()
        order = (1, 2) if job.attempt == 1 else (2, 1)
        values = await asyncio.gather(*(job.astep(f"fetch {n}", fetch, n) for n in order))
        if job.attempt == 1:
            raise ConnectionError
        return values

    job = collect.enqueue()
    app.drain()
    assert (job.result(), sorted(calls)) == ([20, 10], [1, 2])


def test_a_sleep_frees_the_slot_uses_no_attempt_and_passes_except_exception(app):
    log = []

    @app.task(max_attempts=1)
    def remind() -> None:
        job = current_job()
        job.step("first", log.append, "first")
        try:
            job.sleep("cool off", timedelta(days=1))
        except Exception:
            log.append("caught")
        job.sleep("past", datetime(2020, 1, 1, tzinfo=UTC))
        log.append("second")

    job = remind.enqueue()
    app.drain()
    assert (job.refresh().status, log) == ("scheduled", ["first"])
    job.retry()  # runs it early, and it sleeps for the rest
    app.drain()
    assert (job.refresh().status, log) == ("scheduled", ["first"])
    app.drain(now=datetime.now(UTC) + timedelta(days=1, minutes=1))
    assert (job.refresh().status, job.attempt, log) == ("succeeded", 1, ["first", "second"])


@pytest.mark.slow
def test_a_nested_fan_out_finishes_on_one_slot(app):
    square = declare_square(app)

    @app.task(keep_result=True, max_attempts=1)
    async def row(count: int) -> int:
        return sum(await current_job().agather("squares", square, [(n,) for n in range(count)]))

    @app.task(keep_result=True, max_attempts=1)
    def table() -> list[int]:
        return current_job().gather("rows", row, [(4,), (0,), (3,)])

    follower = app.task(name="total", keep_result=True)(lambda rows: [sum(rows), *rows]).enqueue(table.enqueue().output)
    with working(app, concurrency=1):
        assert follower.wait(60).result() == [19, 14, 0, 5]
    assert len(list(app.jobs(task=square.name))) == 7


def test_a_failed_child_fails_the_job_once_and_a_manual_retry_repeats_only_that_child(app):
    broken = {2}
    square = declare_square(app, broken)
    total = app.task(name="total", keep_result=True)(lambda: sum(current_job().gather("all", square, [(1,), (2,), (3,)])))
    job = total.enqueue()
    app.drain()
    assert (job.refresh().status, job.attempt) == ("failed", 1)
    assert "1 of the 3 jobs of the step 'all'" in job.reason
    assert "2 is broken" in job.reason
    broken.clear()
    job.retry()
    assert [event.task for event in app.drain()].count(square.name) == 1
    assert job.result() == 14


@pytest.mark.parametrize("eager", [False, True])
def test_a_task_can_handle_failed_children(eager):
    with Rota("memory://", eager=eager) as app:
        square = declare_square(app, {2})

        @app.task(keep_result=True)
        def best_effort() -> list[int]:
            job = current_job()
            job.sleep("eager mode does not wait", 3600 if eager else 0)
            try:
                return job.gather("all", square, [(1,), (2,), (3,)])
            except JobFailed:
                return [child.result() for child in job.after("all") if child.status == "succeeded"]

        job = best_effort.enqueue()
        if not eager:
            app.drain()
        assert job.result() == [1, 9]


def test_an_attempt_that_lost_its_job_saves_no_step(app):
    went_on = []

    @app.task
    def slow() -> None:
        job = current_job()
        app.store.leave(job.worker)
        with suppress(Exception):
            job.step("late", int, 1)
        went_on.append(job.id)

    job = slow.enqueue()
    app.run_one()
    assert (went_on, app.store.steps(job.id)) == ([], [])


def test_a_step_whose_function_raised_can_be_tried_again(memory):
    @memory.task(keep_result=True)
    def parse() -> int:
        try:
            return current_job().step("parse", int, "one")
        except ValueError:
            return current_job().step("parse", int, "1")

    job = parse.enqueue()
    memory.drain()
    assert job.result() == 1


def _lock() -> threading.Thread:
    raise AssertionError("the annotation is checked before the call")


MISTAKES = {
    "a name used twice": ("uses the step name 'a' twice", lambda job, t: [job.step("a", int) for _ in range(2)]),
    "an empty name": ("step=''", lambda job, t: job.step("", int)),
    "a called function": ("without calling it", lambda job, t: job.step("a", 5)),
    "an async function": ("await job.astep", lambda job, t: job.step("a", asyncio.sleep, 0)),
    "a value without a JSON form": ("ran, but its value cannot be saved", lambda job, t: job.step("a", lambda: object())),
    "a value without its annotation": ("annotate the function's result", lambda job, t: job.step("a", lambda: timedelta(1))),
    "an annotation without a JSON form": ("could not be saved", lambda job, t: job.step("a", _lock)),
    "children with a key": ("cannot have `key`", lambda job, t: job.gather("a", t.using(key="k"), [(1,)])),
    "children in a sequence": ("cannot have `sequence`", lambda job, t: job.gather("a", t.using(sequence="s"), [(1,)])),
    "a plain function": ("pass a task", lambda job, t: job.gather("a", int, [(1,)])),
    "a bad call": ("call 2", lambda job, t: job.gather("a", t, [(1,), ("two",)])),
}


@pytest.mark.parametrize("case", MISTAKES)
def test_a_mistake_fails_the_job_with_its_cause_and_enqueues_nothing(memory, case):
    square = declare_square(memory)
    message, mistake = MISTAKES[case]
    job = memory.task(name="t", max_attempts=1)(lambda: mistake(current_job(), square)).enqueue()
    assert len(memory.drain()) == 1
    assert job.refresh().status == "failed"
    assert message in job.reason


@pytest.mark.parametrize("store_url", ["sqlite", "postgres", "redis"], indirect=True)
def test_a_retry_does_not_repeat_a_child_that_runs_at_most_once_in_another_app(store_url):
    charges = []
    with Rota(store_url) as shop, Rota(store_url) as bank:
        parent = shop.task(lambda: current_job().gather("all", shop.named("charge"), [()]), name="order", max_attempts=1)
        bank.task(lambda: charges.append(1) or 1 / 0, name="charge", queue="bank", at_most_once=True)
        bank.declare()
        job = parent.enqueue()
        for _ in range(2):
            for app, queue in ((shop, "default"), (bank, "bank"), (shop, "default")):
                app.drain([queue])
            assert (job.refresh().status, charges) == ("failed", [1])
            job.retry()
