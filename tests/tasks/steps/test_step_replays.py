"""A job with steps behaves like its function run once: caught errors, stops, attempts, and the calls of a gather."""

import asyncio
import threading
import time
import uuid
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from contextvars import Context
from datetime import UTC, datetime, timedelta

import pytest

from rota import Abandon, JobFailed, Retry, Snooze, current_job
from rota.admin.steps.waits import steps_of
from support.workers import eventually, working

pytestmark = [pytest.mark.all_stores, pytest.mark.usefixtures("tiny_counts")]


def run_to_end(app, job):
    for days in range(1, 20):
        app.drain(now=datetime.now(UTC) + timedelta(days=days))
        if job.refresh().status.final:
            break
    return job


class Shop:
    """Shipping fails the first time."""

    def __init__(self):
        self.log = []
        self.calls = 0

    def ship(self) -> None:
        self.calls += 1
        if self.calls == 1:
            raise ConnectionError("no courier")
        self.log.append("ship")

    async def aship(self) -> None:
        self.ship()

    async def note(self, word: str) -> None:
        self.log.append(word)


@pytest.fixture
def shop():
    return Shop()


def test_a_caught_error_is_raised_again_without_the_call(app, shop):
    @app.task
    def order() -> None:
        job = current_job()
        try:
            job.step("ship", shop.ship)
        except ConnectionError as error:
            job.step("refund", shop.log.append, "refund")
            job.sleep("settle", 60)
            job.step("apologise", shop.log.append, str(error))

    job = run_to_end(app, order.enqueue())
    assert (job.status, shop.log) == ("succeeded", ["refund", "no courier"])
    first = steps_of(app.store, job.row)[0][0]
    assert (first.name, first.kind, first.error) == ("ship", "error", "ConnectionError: no courier")


def test_an_error_that_was_compensated_fails_the_job_at_once_and_in_a_manual_retry(memory, shop):
    @memory.task(retry="0s")
    def order() -> None:
        try:
            current_job().step("ship", shop.ship)
        except ConnectionError:
            current_job().step("refund", shop.log.append, "refund")
            raise

    job = order.enqueue()
    assert len(memory.drain()) == 1
    job.retry()
    assert len(memory.drain()) == 1
    assert (job.refresh().status, shop.log) == ("failed", ["refund"])
    assert job.reason.startswith("no courier")
    assert "from_step=" in job.reason


def test_an_error_that_no_step_follows_is_retried(memory, shop):
    @memory.task(retry="0s")
    def order() -> None:
        try:
            current_job().step("ship", shop.ship)
        except ConnectionError as error:
            raise RuntimeError("later") from error

    assert (run_to_end(memory, order.enqueue()).status, shop.log) == ("succeeded", ["ship"])


def test_a_caught_gather_failure_is_replayed_although_the_child_was_retried(memory, shop):
    ship = memory.task(name="ship", max_attempts=1)(lambda: shop.ship())

    @memory.task(keep_result=True)
    def order() -> str:
        try:
            current_job().gather("ship", ship, [()])
        except JobFailed:
            current_job().sleep("settle", 60)
            return "refunded"
        return "shipped"

    job = order.enqueue()
    memory.drain()
    memory.jobs(task="ship")[0].retry()
    assert run_to_end(memory, job).result() == "refunded"


def test_a_step_in_a_new_task_without_the_jobs_context_makes_an_error_caught(memory, shop):
    ship = memory.task(name="ship", max_attempts=1)(lambda: shop.ship())
    refunds = []

    @memory.task(max_attempts=1, keep_result=True)
    async def order() -> str:
        job = current_job()
        with suppress(JobFailed):
            await job.agather("ship", ship, [()])
            return "shipped"
        await asyncio.create_task(job.astep("refund", lambda: None), context=Context())
        refunds.append(job.id)
        assert len(refunds) == 2
        return "refunded"

    job = order.enqueue()
    memory.drain()
    job.retry()
    assert run_to_end(memory, job).result() == "refunded"


@pytest.mark.parametrize("how", ["coroutines", "threads"])
def test_a_concurrent_step_does_not_make_an_error_caught(memory, shop, how):
    calls = {"ship": shop.ship, "pack": lambda: shop.log.append("pack"), "mail": lambda: shop.log.append("mail")}

    async def coroutines() -> None:
        one_at_a_time = asyncio.Semaphore(1)

        async def each(name):
            async with one_at_a_time:
                await current_job().astep(name, calls[name])

        for result in await asyncio.gather(*map(each, calls), return_exceptions=True):
            if result is not None:
                raise result

    def threads() -> None:
        job = current_job()
        with ThreadPoolExecutor(1) as pool:
            for future in [pool.submit(job.step, name, call) for name, call in calls.items()]:
                future.result()

    job = memory.task(name="t", retry="0s")(locals()[how]).enqueue()
    assert (run_to_end(memory, job).status, shop.log) == ("succeeded", ["pack", "mail", "ship"])


def test_concurrent_compensation_makes_a_returned_error_caught(memory, shop):
    @memory.task(retry="0s")
    async def order() -> None:
        job = current_job()
        [error] = await asyncio.gather(job.astep("ship", shop.aship), return_exceptions=True)
        if error is not None:
            await asyncio.gather(job.astep("refund", shop.note, "refund"))
        if job.attempt == 1:
            raise OSError

    assert (run_to_end(memory, order.enqueue()).status, shop.log) == ("succeeded", ["refund"])


@pytest.mark.parametrize("in_handler", [True, False])
def test_a_step_that_the_task_timed_out_stays_timed_out(memory, shop, in_handler):
    limits = []

    async def ship() -> None:
        shop.calls += 1
        if shop.calls == 1:
            limits[0].reschedule(0)
        await asyncio.sleep(30 if shop.calls == 1 else 0)
        shop.log.append("ship")

    @memory.task
    async def order() -> None:
        job = current_job()
        await job.astep("charge", shop.note, "charge")
        try:
            async with asyncio.timeout(0.05 if shop.calls else None) as limit:
                limits.append(limit)
                await job.astep("ship", ship)
            return
        except TimeoutError:
            if in_handler:
                await job.astep("log", shop.note, "log")
        await job.asleep("settle", 60)
        await job.astep("refund", shop.note, "refund")

    assert run_to_end(memory, order.enqueue()).status == "succeeded"
    assert (shop.log[-1], shop.calls) == ("refund", 1)


class UnsavableError(Exception):
    def __init__(self):
        self.secret = object()

    def __str__(self):
        return f"shy {self.secret is not None}"


@pytest.mark.parametrize("use", [lambda e: e.secret == 1, lambda e: bool(e.secret), lambda e: getattr(e.secret, "code", None)])
def test_a_replay_that_uses_what_could_not_be_saved_fails_the_job(memory, use):
    def decline():
        raise UnsavableError

    @memory.task
    def order() -> None:
        try:
            current_job().step("charge", decline)
        except UnsavableError as error:
            with suppress(Exception):
                use(error)
            current_job().sleep("wait", 60)

    job = run_to_end(memory, order.enqueue())
    assert (job.status, job.attempt) == ("failed", 1)
    assert "UnsavableError.secret" in job.reason


def test_concurrent_steps_are_replayed_in_their_first_order(memory):
    @memory.task(keep_result=True)
    async def trip() -> list[str]:
        job = current_job()
        booked = []

        async def book(name: str, after: str | None) -> str:
            while after is not None and after not in booked:  # noqa: ASYNC110
                await asyncio.sleep(0.001)
            if name == "flight":
                raise ConnectionError
            return name

        async def leg(name, delay=0, after=None):
            await asyncio.sleep(delay)
            booked.append(await job.astep(name, book, name, after))

        await asyncio.gather(leg("slow", after="fast"), leg("fast"))
        try:
            async with asyncio.TaskGroup() as group:
                group.create_task(leg("flight", after="hotel"))
                group.create_task(leg("hotel", delay=0.02))
        except* ConnectionError:
            await job.asleep("wait", 60)
        return booked

    assert run_to_end(memory, trip.enqueue()).result() == ["fast", "slow", "hotel"]


def test_an_error_that_nobody_has_awaited_is_retried(memory, shop):
    @memory.task(retry="0s")
    async def order() -> None:
        job = current_job()
        shipping = asyncio.create_task(job.astep("ship", shop.aship))
        await asyncio.wait([shipping])
        await job.astep("pack", shop.note, "pack")
        await shipping

    assert (run_to_end(memory, order.enqueue()).status, shop.log) == ("succeeded", ["pack", "ship"])


def test_a_timeout_around_several_steps_is_replayed(memory):
    @memory.task(keep_result=True)
    async def order() -> str:
        job = current_job()
        try:
            async with asyncio.timeout(0.3):
                await job.astep("pack", asyncio.sleep, 0)
                await job.astep("ship", asyncio.sleep, 30)
        except TimeoutError:
            await job.asleep("wait", 60)
            return "refunded"
        return "shipped"

    assert run_to_end(memory, order.enqueue()).result() == "refunded"


def test_a_step_inside_a_repeated_step_is_called_again(memory, shop):
    @memory.task
    def order() -> None:
        job = current_job()
        for turn in range(3):
            with suppress(ConnectionError):
                return job.step("outer", lambda: job.step("inner", shop.ship))
            job.sleep(f"wait {turn}", 60)
        return None

    assert (run_to_end(memory, order.enqueue()).status, shop.log) == ("succeeded", ["ship"])


@pytest.mark.parametrize("control", [Retry, Snooze])
def test_a_job_that_waits_for_a_step_with_a_saved_error_gets_advice(memory, shop, caplog, control):
    @memory.task(max_attempts=1)
    def order() -> None:
        try:
            current_job().step("ship", shop.ship)
        except ConnectionError:
            current_job().step("tell", int)
            raise control(60) from None

    job = order.enqueue()
    memory.drain()
    assert "the step 'ship' is not repeated" in (job.refresh().reason or caplog.text)


def test_a_failed_compensation_is_retried_with_its_own_reason(memory, shop):
    @memory.task(retry=0, max_attempts=2)
    def order() -> None:
        try:
            current_job().step("ship", shop.ship)
        except ConnectionError:
            current_job().step("refund", int, "all")

    job = run_to_end(memory, order.enqueue())
    assert (job.attempt, shop.calls, job.reason) == (2, 1, "invalid literal for int() with base 10: 'all'")


def test_the_replay_of_a_repeated_block_may_use_its_steps_again(memory, shop):
    receipt = memory.task(name="receipt")(lambda: None)

    @memory.task
    def order() -> None:
        for _ in range(2):
            with suppress(ConnectionError), memory.together():
                current_job().step("receipt", lambda: receipt.enqueue().id)
                current_job().step("ship", shop.ship)
        current_job().sleep("wait", 60)

    assert (run_to_end(memory, order.enqueue()).status, len(memory.jobs(task="receipt"))) == ("succeeded", 1)


def test_a_retry_does_not_repeat_gathered_jobs_that_run_at_most_once(app, shop):
    pay = app.task(name="pay", at_most_once=True)(lambda: shop.ship())
    job = app.task(name="payroll")(lambda: current_job().gather("pay", pay, [()])).enqueue()
    app.drain()
    job.retry()
    app.drain()
    assert (job.refresh().status, shop.calls, [step.kind for step in steps_of(app.store, job.row)[0]]) == (
        "failed",
        1,
        ["gather"],
    )
    assert "retry them yourself" in job.reason
    app.jobs(task="pay")[0].retry()
    job.retry()
    app.drain()
    assert (job.refresh().status, shop.calls) == ("succeeded", 2)


def test_a_retry_does_not_repeat_a_deleted_job_that_may_have_gathered_some(memory, shop):
    pay = memory.task(name="pay", at_most_once=True)(lambda: shop.ship())
    team = memory.task(name="team")(lambda: current_job().gather("pay", pay, [()]))
    job = memory.task(name="payroll")(lambda: current_job().gather("teams", team, [()])).enqueue()
    memory.drain()
    memory.jobs(task="team")[0].delete()
    job.retry()
    memory.drain()
    assert (job.refresh().status, shop.calls) == ("failed", 1)
    assert "from_step=" in job.reason


def test_a_debounced_call_does_not_replace_a_job_with_steps(app):
    @app.task(keep_result=True)
    def publish(version: int) -> list[int]:
        rendered = current_job().step("render", int, version)
        current_job().sleep("wait", 60)
        return [rendered, version]

    first = publish.using(key="page").enqueue(1)
    app.drain()
    second = publish.using(key="page", replace=True).enqueue(2)
    assert [run_to_end(app, job).result() for job in (first, second)] == [[1, 1], [2, 2]]


@pytest.mark.parametrize("how", ["return", "raise", "step", "inside a step"])
def test_a_swallowed_suspension_still_suspends(memory, shop, how):
    def swallow():
        try:
            current_job().sleep("wait", 60)
        except BaseException:
            if how == "raise":
                raise Abandon("not now") from None

    @memory.task(strict_steps="off")
    def order() -> None:
        current_job().step("outer", swallow) if how == "inside a step" else swallow()
        if how == "step":
            current_job().step("ship", shop.log.append, "ship")

    job = order.enqueue()
    memory.drain()
    assert (job.refresh().status, shop.log, [step.name for step in job.steps()]) == ("scheduled", [], ["wait"])
    assert run_to_end(memory, job).status == "succeeded"


def test_concurrent_gathers_begin_together(memory):
    double = memory.task(name="double", queue="other", keep_result=True)(lambda n: 2 * n)

    @memory.task(keep_result=True)
    async def both() -> list[list[int]]:
        gathers = (current_job().agather(f"g{n}", double, [(n,)]) for n in (1, 2))
        return await asyncio.gather(*gathers, return_exceptions=True)

    job = both.enqueue()
    memory.drain(queues=["default"])
    assert len(memory.jobs(task="double")) == 2
    assert run_to_end(memory, job).result() == [[2], [4]]


def test_a_value_that_cannot_be_saved_is_no_error_of_the_step(memory, shop):
    @memory.task
    def order() -> None:
        try:
            current_job().step("ship", object)
        except Exception:
            shop.log.append("refund")

    assert (run_to_end(memory, order.enqueue()).status, shop.log) == ("failed", [])


@pytest.mark.parametrize("stop", ["cancel", "timeout", "shutdown"])
@pytest.mark.full(unless="sqlite|cancel")
def test_no_step_begins_once_the_attempt_should_stop(app, shop, stop, start_timeout):
    begun, ended = threading.Event(), threading.Event()

    def reserve():
        begun.set()
        eventually(lambda: current_job().should_stop)

    @app.task(max_attempts=1, timeout=0.1 if stop == "timeout" else None)
    def order() -> None:
        try:
            current_job().step("reserve", reserve)
            current_job().step("ship", shop.log.append, "ship")
        except Exception:
            shop.log.append("refund")
        finally:
            ended.set()

    job = order.enqueue()
    with working(app):
        assert begun.wait(30)
        if stop == "cancel":
            job.cancel()
        elif stop == "timeout":
            start_timeout(job)
        assert stop == "shutdown" or ended.wait(30)
    assert (job.refresh().status, shop.log) == ({"cancel": "cancelled", "timeout": "failed", "shutdown": "queued"}[stop], [])


@pytest.mark.parametrize(("stop", "log"), [("cancel", ["refund"]), ("shutdown", [])])
def test_an_async_task_cleans_up_only_if_it_does_not_resume(memory, shop, stop, log):
    begun = threading.Event()

    async def ship() -> None:
        begun.set()
        await asyncio.sleep(60)

    @memory.task
    async def order() -> None:
        try:
            await current_job().astep("ship", ship)
        except asyncio.CancelledError:
            await current_job().astep("refund", shop.note, "refund")
            raise

    job = order.enqueue()
    with working(memory, shutdown_timeout=0.05):
        assert begun.wait(30)
        if stop == "cancel":
            job.cancel()
            job.wait(30)
    assert (job.refresh().status, shop.log) == ("cancelled" if log else "queued", log)


def test_attempts_count_from_the_last_new_step(app):
    failed = set()
    was_last = []

    def call(n: int) -> None:
        if n not in failed or n == 5:
            failed.add(n)
            was_last.append(current_job().attempt == current_job().max_attempts)
            raise ConnectionError

    @app.task(retry=0, max_attempts=2)
    def agent() -> None:
        for n in range(6):
            current_job().step(f"turn {n}", call, n)

    job = run_to_end(app, agent.enqueue())
    assert (job.status, job.attempt, len(job.steps())) == ("failed", 2, 5)
    assert was_last == [False] * 6 + [True]


def test_a_job_whose_step_names_never_repeat_runs_out_of_attempts(memory):
    @memory.task(retry=0, max_attempts=3, strict_steps="off")
    def restless() -> None:
        current_job().step(str(uuid.uuid4()), int)
        raise ConnectionError

    restless.enqueue()
    assert [memory.run_one().kind for _ in range(3)] == ["again", "again", "failed"]


def test_a_job_with_a_step_does_not_expire_after_its_worker_is_lost(clocked, clock):
    @clocked.task(expires=10)
    def order() -> None:
        job = current_job()
        job.step("charge", int)
        if job.attempt == 1:
            clocked.store.expire(job.worker, clocked.now())
            clocked.store.rescue(10, clocked.now())

    job = order.enqueue()
    clocked.run_one()
    clock.forward(60)
    clocked.drain()
    assert job.refresh().status == "succeeded"


@pytest.mark.parametrize("pause", ["sleep", "snooze", "retry"])
@pytest.mark.full(unless="sqlite|sleep")
def test_the_last_progress_before_a_pause_is_stored(app, pause):
    @app.task(retry=3600)
    def report() -> None:
        current_job().progress(1, 2)
        if pause == "sleep":
            current_job().sleep("wait", 3600)
        raise Snooze(3600) if pause == "snooze" else ConnectionError

    job = report.enqueue()
    with working(app):
        eventually(lambda: job.refresh().status == "scheduled")
    assert job.progress.done == 1


def test_ids_and_times_need_no_annotation(app):
    seen = []

    @app.task
    def stamp() -> None:
        job = current_job()
        seen.append((job.step("id", uuid.uuid4), job.step("now", datetime.now), job.step("utc", lambda: datetime.now(UTC))))
        job.sleep("wait", 60)

    job = run_to_end(app, stamp.enqueue())
    assert (seen[0], list(map(type, seen[1]))) == (seen[1], [uuid.UUID, datetime, datetime])
    assert [step.name for step in steps_of(app.store, job.row)[0]] == ["id", "now", "utc", "wait"]


NOW = int(time.time()) + 0.125
CALLS = {
    "reordered": (["bo", "cy", "bo"], ["cy", "bo", "bo"], ["cy", "bo", "bo"]),
    "added": (["bo", "cy"], ["abe", "bo", "cy"], None),
    "removed": (["bo", "cy"], ["cy"], None),
    "added to none": ([], ["cy"], None),
    "one replaced": (["bo", "cy"], ["abe", "cy"], None),
    "the only one replaced": (["bo"], ["abe"], None),
    "the next page of ids": ([10_000_000, 10_000_001], [10_000_002, 10_000_003], None),
    "another uuid": ([str(uuid.uuid4())], [str(uuid.uuid4())], None),
    "a time in milliseconds": ([int(NOW * 1000)], [int(NOW * 1000) + 1], [int(NOW * 1000)]),
    "a coordinate": ([48.856613], [52.520008], None),
    "labelled coordinates": ([("from", 48.856613), ("to", 41.9028)], [("from", 52.520008), ("to", 59.9139)], None),
    "a time": ([NOW], [NOW + 1], [NOW]),
    "reordered with a time": ([("bo", NOW), ("cy", NOW)], [("cy", NOW + 1), ("bo", NOW + 1)], ["cy", "bo"]),
    "replaced with a time": ([("bo", NOW), ("cy", NOW)], [("abe", NOW + 1), ("bo", NOW + 1)], None),
    "replaced in a record": ([{"u": u, "at": NOW} for u in "ab"], [{"u": u, "at": NOW + 1} for u in "ca"], None),
    "swapped lists": ([[1, 2], [2, 1]], [[2, 1], [1, 2]], [[2, 1], [1, 2]]),
}


@pytest.mark.parametrize("case", CALLS)
def test_a_gather_returns_only_the_results_of_its_calls(memory, caplog, case):
    first, later, expected = CALLS[case]
    echo = memory.task(name="echo", keep_result=True)(lambda value, at=None: value)

    @memory.task(keep_result=True, strict_steps="off" if "time" in case else None)
    def collect() -> list:
        calls = later if current_job().excused else first
        results = current_job().gather("all", echo, (each if isinstance(each, tuple) else (each,) for each in calls))
        current_job().sleep("wait", 60)
        return results

    job = run_to_end(memory, collect.enqueue())
    if expected is None:
        assert job.status == "failed"
        assert "compute the calls in a step" in job.reason
    else:
        assert (job.result(), "has changed in every call" in caplog.text) == (expected, "time" in case)


def test_the_order_of_a_set_does_not_change_a_call(memory):
    @memory.task(keep_result=True)
    def size(items: set[int]) -> int:
        return len(items)

    @memory.task(keep_result=True)
    def collect() -> list[int]:
        return current_job().gather("all", size, [({0, 8} if current_job().excused else {8, *[0]},), ({1},)])

    assert run_to_end(memory, collect.enqueue()).result() == [2, 1]


def test_a_replayed_gather_without_results_may_have_fewer_calls(memory):
    todo = [1, 2]

    @memory.task
    def send(n: int) -> None:
        todo.remove(n)

    job = memory.task(name="all")(lambda: current_job().gather("all", send, [(n,) for n in todo])).enqueue()
    assert (run_to_end(memory, job).status, todo) == ("succeeded", [])


@pytest.mark.parametrize("is_async", [False, True])
def test_a_step_is_saved_with_the_block_that_it_enqueued_in(app, shop, is_async):
    receipt = app.task(name="receipt")(lambda: None)

    def block() -> None:
        current_job().step("charge", shop.log.append, "charge")
        with app.together():
            current_job().step("receipt", lambda: receipt.enqueue().id)
        if current_job().excused + current_job().attempt == 1:
            raise ConnectionError

    def blocking() -> None:
        with app.together():
            block()
        current_job().sleep("wait", 60)

    async def awaiting() -> None:
        async with app.together():
            block()
        await current_job().asleep("wait", 60)

    job = run_to_end(app, app.task(name="order", retry="0s")(awaiting if is_async else blocking).enqueue())
    assert (job.status, shop.log, len(app.jobs(task="receipt"))) == ("succeeded", ["charge"], 1)


def test_a_block_that_raised_can_run_its_steps_again(memory):
    receipt = memory.task(name="receipt")(lambda: None)

    @memory.task
    def order() -> None:
        for fails in (True, False, False):
            with suppress(ConnectionError), memory.together():
                current_job().step("receipt", lambda: receipt.enqueue().id)
                if fails:
                    raise ConnectionError

    job = run_to_end(memory, order.enqueue())
    assert ("twice" in job.reason, len(memory.jobs(task="receipt"))) == (True, 1)
