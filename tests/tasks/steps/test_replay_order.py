"""A replay takes the path of the first run, or the job reports that it did not."""

import asyncio
import threading
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import suppress
from dataclasses import dataclass, field

import pytest

from rota import JobFailed, NotSupported, Rota, Snooze, current_job
from rota.execution.steps.order import Order
from rota.execution.steps.replay import Replay
from rota.testing import Clock, drain_through, replay_after_each_step
from support.workers import eventually, working
from worker.racing_threads import race


@pytest.fixture
def timed():
    with Rota("memory://", clock=Clock()) as app:
        yield app


@pytest.fixture
def impatient(monkeypatch):
    monkeypatch.setattr(Replay, "timeout", 0.1)


@pytest.fixture
def held(monkeypatch):
    """An event that is set whenever a call of a step has to wait for its turn."""
    event = threading.Event()
    pause = Order.pause

    def noting(order, waiter):
        if seconds := pause(order, waiter):
            event.set()
        return seconds

    monkeypatch.setattr(Order, "pause", noting)
    return event


async def until(event):
    assert await asyncio.to_thread(event.wait, 30)


async def until_cancelled():
    await asyncio.sleep(3600)


def finish(app, job):
    drain_through(app, days=1)
    return job.refresh()


def warnings(job):
    return [step.error for step in job.steps() if step.kind == "warning"]


def is_replay():
    return current_job().excused > 0


def test_a_race_keeps_its_winner_whatever_the_task_awaits_before_the_step(timed, held):
    @timed.task(keep_result=True, strict_steps=True)
    async def order() -> list[str]:
        job = current_job()
        begun, won = asyncio.Event(), asyncio.Event()
        held.clear()

        async def fast() -> str:
            await (until(held) if is_replay() else begun.wait())
            return await job.astep("fast", str, "fast")

        async def slow() -> str:
            begun.set()
            await won.wait()
            return "slow"

        tasks = [asyncio.create_task(job.astep("slow", slow)), asyncio.ensure_future(asyncio.shield(asyncio.shield(fast())))]
        done, rest = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        won.set()
        await asyncio.gather(*rest)
        await job.asleep("wait", 60)
        return [task.result() for task in done]

    assert finish(timed, order.enqueue()).result() == ["fast"]


def test_a_race_between_two_retried_steps_keeps_its_winner(timed, held):
    runs, called = [], []

    def call(name: str, fails: bool = False) -> str:
        called.append(name)
        if fails and called.count(name) == 1:
            raise ConnectionError
        return name

    @timed.task(keep_result=True, retry="0s")
    async def order() -> str:
        job = current_job()
        runs.append(job.attempt)

        async def leg(name: str) -> str:
            if name == "loser" and len(runs) == 2:
                await until_cancelled()
            if name == "winner" and len(runs) > 2:
                await until(held)  # the loser comes first in the replay
            return await job.astep(name, call, name)

        async def fail_once(name: str) -> None:
            async def outlast() -> None:
                await asyncio.wait([failing])

            failing = asyncio.create_task(job.astep(name, call, name, fails=True))
            error, _ = await asyncio.gather(failing, job.astep(f"beside {name}", outlast), return_exceptions=True)
            if isinstance(error, Exception):
                raise error

        await fail_once("before")
        held.clear()
        tasks = [asyncio.create_task(leg(name)) for name in ("winner", "loser")]
        done, rest = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        for task in rest:
            task.cancel()
        await asyncio.gather(*rest, return_exceptions=True)
        await fail_once("after")
        return done.pop().result()

    job = finish(timed, order.enqueue())
    assert (job.result(), warnings(job)) == ("winner", [])
    assert called == ["before", "before", "winner", "after", "after"]


def test_a_race_beside_a_retried_step_does_not_succeed_with_another_winner(timed, impatient):
    runs = []

    def flaky() -> None:
        if len(runs) == 1:
            raise ConnectionError

    @timed.task(keep_result=True, retry="0s")
    async def order() -> str:
        job = current_job()
        runs.append(job.attempt)

        async def leg(name: str) -> str:
            await asyncio.wait([beside])
            if name != ("winner" if len(runs) == 1 else "loser"):
                await until_cancelled()
            return await job.astep(name, str, name)

        beside = asyncio.create_task(job.astep("beside", flaky))
        tasks = [asyncio.create_task(leg(name)) for name in ("winner", "loser")]
        done, rest = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        for task in rest:
            task.cancel()
        await asyncio.gather(*rest, return_exceptions=True)
        await beside
        return done.pop().result()

    job = finish(timed, order.enqueue())
    assert job.status == "failed", job.result()
    assert "skipped the saved step 'winner'" in job.reason


def test_a_race_in_threads_keeps_its_winner(timed, patient_handover, held):
    begun, won = threading.Event(), threading.Event()

    def slow() -> str:
        begun.set()
        return str(won.wait(30))

    @timed.task(keep_result=True, strict_steps=True)
    def order() -> str:
        job = current_job()
        first = held if is_replay() else begun
        held.clear()

        def fast() -> str:
            assert first.wait(30)
            result = job.step("fast", str, "fast")
            held.clear()
            won.set()
            assert held.wait(30)  # the other step must not return meanwhile
            return result

        winner = race(lambda: job.step("slow", slow), fast)
        job.sleep("wait", 60)
        return winner

    assert finish(timed, order.enqueue()).result() == "fast"


def test_a_hedged_call_is_replayed_with_its_hedge_and_the_loser_is_not_called_again(timed, held):
    calls = []

    @timed.task(keep_result=True, strict_steps=True)
    async def ask() -> bool:
        job = current_job()
        begun, hedged = asyncio.Event(), asyncio.Event()
        held.clear()

        async def first() -> None:
            begun.set()
            await hedged.wait()

        async def second() -> None:
            calls.append("second")
            hedged.set()
            await until_cancelled()

        tasks = [asyncio.create_task(job.astep("first", first))]
        await (until(held) if is_replay() else begun.wait())
        if not tasks[0].done():
            tasks.append(asyncio.create_task(job.astep("second", second)))
            await tasks[0]
            tasks[1].cancel()
        await job.asleep("wait", 60)
        return len(tasks) == 2

    assert (finish(timed, ask.enqueue()).result(), calls) == (True, ["second"])


def test_a_timeout_does_not_end_a_saved_step_that_waits_for_its_turn(timed, held):
    @timed.task(keep_result=True, strict_steps=True)
    async def both() -> list[int]:
        job = current_job()
        limit = asyncio.timeout(None)
        held.clear()

        async def early() -> int:
            if is_replay():
                await until(held)
                limit.reschedule(0)
                await asyncio.sleep(0)  # the timeout's callback runs first
                assert limit.expired()
            return await job.astep("early", int, 1)

        async def late() -> int:
            if not is_replay():
                await first
            async with limit:
                return await job.astep("late", int, 2)

        results = await asyncio.gather(first := asyncio.create_task(early()), late())
        await job.asleep("wait", 60)
        return results

    assert finish(timed, both.enqueue()).result() == [1, 2]


def test_concurrent_steps_share_one_thread(memory):
    before = threading.active_count()
    peak = []

    @memory.task
    async def crawl() -> None:
        async def page(n: int) -> None:
            await current_job().astep(f"page {n}", int)
            peak.append(threading.active_count())

        await asyncio.gather(*map(page, range(40)))

    crawl.enqueue()
    memory.drain()
    assert (len(peak), max(peak) - before <= 5) == (40, True)


def test_an_unread_future_is_no_caught_error(timed):
    log = []

    def ship() -> None:
        log.append("ship")
        if log.count("ship") == 1:
            raise ConnectionError

    @timed.task(strict_steps=True)
    def order() -> None:
        job = current_job()
        with ThreadPoolExecutor(1) as pool:
            wait([shipping := pool.submit(job.step, "ship", ship)])
        job.step("pack", log.append, "pack")
        job.sleep("wait", 60)
        shipping.result()

    assert (finish(timed, order.enqueue()).status, log) == ("succeeded", ["ship", "pack", "ship"])


def test_a_job_that_acted_on_an_error_in_a_future_does_not_succeed_on_another_branch(timed, impatient):
    log = []

    @timed.task
    def order() -> None:
        job = current_job()
        with ThreadPoolExecutor(1) as pool:
            shipping = pool.submit(job.step, "ship", lambda: 1 / len(log))
        if shipping.exception():
            job.step("refund", log.append, "refund")
        shipping.result()

    assert "skipped the saved step 'refund' before it returned" in finish(timed, order.enqueue()).reason


def test_one_retry_repeats_all_the_steps_of_a_pool_that_failed(timed):
    failed = set()
    runs = []

    def fetch(n: int) -> int:
        if n % 3 == 0 and n not in failed:
            failed.add(n)
            raise ConnectionError
        return n

    @timed.task(keep_result=True, strict_steps=True)
    def crawl() -> list[int]:
        job = current_job()
        runs.append(job.attempt)
        with ThreadPoolExecutor(2) as pool:
            pages = [pool.submit(lambda n: job.step(f"store {n}", int, job.step(f"get {n}", fetch, n)), n) for n in range(8)]
        results = [page.result() for page in pages]
        job.sleep("wait", 60)
        return results

    assert (finish(timed, crawl.enqueue()).result(), len(runs)) == (list(range(8)), 3)


@pytest.mark.parametrize("strict", [False, True])
@pytest.mark.parametrize(("then", "text"), [("step", "began the new step 'ship'"), ("return", "returned"), ("", "returned")])
def test_skipped_steps_are_recorded_or_fail_the_job(timed, caplog, strict, then, text):
    log = []

    @timed.task(strict_steps=strict or "off")
    def order() -> None:
        job = current_job()
        if not is_replay():
            job.step("reserve", int)
        if then or not is_replay():
            job.sleep("wait", 60)
        if then == "step":
            job.step("ship", log.append, "ship")
            job.sleep("again", 60)

    job = finish(timed, order.enqueue())
    steps = "step 'reserve'" if then else "steps 'reserve', 'wait'"
    message = f"the task skipped the saved {steps} before it {text}"
    if strict:
        assert (job.status, log, job.reason.startswith(message)) == ("failed", [], True)
        assert "from_step='reserve'" in job.reason
    else:
        assert (job.status, warnings(job), caplog.text.count(message)) == ("succeeded", [message], 1)


def test_reordered_and_nested_steps_are_not_skipped(timed):
    @timed.task(strict_steps=True)
    def order() -> None:
        job = current_job()
        for name in "ba" if is_replay() else "ab":
            job.step(name, lambda name=name: job.step(f"inside {name}", int))
        job.step("outer", lambda: [job.step("first", int), job.step("second", int)])
        job.sleep("again", 60)

    assert finish(timed, order.enqueue()).status == "succeeded"


def test_concurrent_steps_wait_once_for_one_that_a_deploy_removed(timed, monkeypatch):
    @timed.task(keep_result=True, strict_steps="off")
    async def crawl() -> list[str]:
        job = current_job()
        seen = []

        async def page(name: str) -> None:
            seen.append(await job.astep(name, str, name))

        await asyncio.gather(*map(page, "cb" if is_replay() else "abc"))
        monkeypatch.setattr(Replay, "timeout", 1000 if is_replay() else 0.1)
        await job.asleep("wait", 60)
        await job.asleep("again", 60)
        return seen

    job = finish(timed, crawl.enqueue())
    assert (job.result(), [text.partition(" before")[0] for text in warnings(job)]) == (
        ["b", "c"],
        ["the task skipped the saved step 'a'"],
    )


def test_a_saved_step_is_reported_although_the_replay_only_missed_its_beginning(timed, impatient):
    @timed.task(strict_steps="off")
    async def crawl() -> None:
        job = current_job()
        returned = asyncio.Event()

        async def fast() -> None:
            await job.astep("fast", int)
            returned.set()

        slow = [] if is_replay() else [job.astep("slow", returned.wait)]
        await asyncio.gather(*slow, fast())
        await job.asleep("wait", 60)

    assert warnings(finish(timed, crawl.enqueue())) == [
        "the task skipped the saved step 'slow' before it returned the step 'fast'"
    ]


def test_a_step_that_is_not_cancelled_again_fails_the_job(timed, impatient):
    @timed.task
    async def order() -> None:
        job = current_job()

        async def ship() -> None:
            limit.reschedule(0)
            await until_cancelled()

        with suppress(Exception):
            async with asyncio.timeout(None) as limit:
                await job.astep("ship", ship)
        await job.asleep("wait", 60)

    assert "this run does not cancel it" in finish(timed, order.enqueue()).reason


def test_a_snooze_on_a_saved_error_uses_attempts(timed):
    @timed.task(max_attempts=3)
    def order() -> None:
        try:
            current_job().step("ship", int, "never")
        except ValueError:
            current_job().step("tell", int)
            raise Snooze(60) from None

    job = finish(timed, order.enqueue())
    assert (job.status, job.attempt, "from_step='ship'" in job.reason) == ("failed", 3, True)


def test_a_gather_that_ended_early_shows_the_same_outcomes_in_every_run(app):
    seen = []
    begun = threading.Event()
    shown = threading.Event()

    @app.task(keep_result=True)
    def quote(late: bool) -> int:
        if late:
            begun.set()
            assert shown.wait(30)
            return 1
        assert begun.wait(30)
        raise JobFailed("none")

    @app.task
    def buy() -> None:
        job = current_job()
        with suppress(JobFailed):
            job.gather("quotes", quote.using(max_attempts=1), [(False,), (True,)], fail_fast=True)
        seen.append([(each.status, each.reason) for each in job.after("quotes")])
        job.step("show", shown.set)
        job.receive("approval")

    job = buy.enqueue()
    with working(app):
        eventually(lambda: app.jobs(task=quote.name, status="succeeded"))
        job.signal("approval")
        job.wait(30)
    assert seen[-1] == seen[0] == [("failed", "none"), ("cancelled", "its gather ended before it had finished")]


@dataclass
class Page:
    url: str


@dataclass
class NewPage:
    url: str
    language: str = "en"
    tags: list[str] = field(default_factory=list)


@pytest.mark.parametrize(
    ("keep", "language", "status"), [(0, "en", "succeeded"), (60, "en", "succeeded"), (60, "de", "failed")]
)
def test_a_gather_survives_a_new_field_with_its_default(jobs_db, keep, language, status):
    def release(kind, *extra):
        app = Rota(f"sqlite:///{jobs_db}", keep_succeeded=keep)

        def fetch(pages):
            return pages[0].url

        fetch.__annotations__ = {"pages": list[kind], "return": str}
        fetch = app.task(name="fetch", keep_result=True)(fetch)

        @app.task(name="research")
        def research() -> None:
            urls = "ba" if extra else "ab"
            results.append(current_job().gather("all", fetch, [([kind(url, *extra)],) for url in urls]))
            current_job().receive("approval")

        return app

    results = []
    with release(Page) as old, release(NewPage, language) as new:
        job = old.send("research")
        old.drain()
        job.signal("approval")
        assert [event.kind for event in new.drain()] == [status]
    assert results[1:] == ([["b", "a"]] if status == "succeeded" else [])


def test_a_replay_after_each_step_repeats_no_step_and_uses_no_attempt(memory):
    runs, calls = [], []

    @memory.task(max_attempts=1)
    def order() -> None:
        runs.append(1)
        for name in "abc":
            current_job().step(name, calls.append, name)

    job = order.enqueue()
    with replay_after_each_step(memory):
        memory.drain()
    assert (job.refresh().status, len(runs), calls) == ("succeeded", 4, ["a", "b", "c"])
    with Rota("memory://", eager=True) as eager, pytest.raises(NotSupported), replay_after_each_step(eager):
        pass


def test_each_try_of_a_step_emits_under_its_own_id(timed):
    answers = [["no", None], ["never", None], ["pay", "it"]]

    def answer() -> None:
        for word in answers.pop(0):
            current_job().emit("tokens", word + "")

    @timed.task
    def ask() -> None:
        try:
            current_job().step("model", answer)
        except TypeError:
            current_job().step("model", answer)

    items = list(finish(timed, ask.enqueue()).stream("tokens"))
    assert [item.value for item in items if item.try_id == items[-1].try_id] == ["pay", "it"]
    assert len({item.try_id for item in items}) == 3
