"""Races of asyncio tasks go by arrival, and their losers take nothing and leave nothing behind."""

import asyncio
import random
import threading
import time
from contextlib import suppress
from datetime import timedelta

import pytest

from rota import Rota, StoreUnavailable, WaitTimeout, current_job
from rota.admin.messages.signal_waits import all_waits, awaits
from rota.execution.steps import order
from rota.execution.steps.journal import Journal
from rota.execution.steps.replay import Replay
from rota.execution.steps.waits import Waits
from rota.testing import Clock, drain_through, rehearse


@pytest.fixture
def app(store_url):
    with Rota(store_url, clock=Clock(), strict_steps="arguments") as app:
        yield app


async def race(*calls, cancel=True):
    """Return the index of the winner, and the tasks."""
    tasks = [asyncio.create_task(call) for call in calls]
    [done], rest = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
    for loser in rest if cancel else ():
        loser.cancel()
    return tasks.index(done), tasks


def warnings(job):
    return [step.error for step in job.steps() if step.kind == "warning"]


@pytest.fixture
def cart(app):
    @app.task(keep_result=True)
    async def cart() -> list[str]:
        job = current_job()
        items = []
        while True:
            winner, tasks = await race(job.areceive_next("item"), job.areceive("checkout"))
            if winner:
                return items
            items.append(tasks[0].result())

    return cart


@pytest.mark.all_stores
def test_the_earlier_of_a_message_and_a_signal_wins_and_the_loser_stays_unread(app, cart):
    job = cart.enqueue()
    app.drain()
    job.post("item", "tea"), job.post("item", "milk"), job.signal("checkout"), job.post("item", "jam")
    app.drain()
    assert job.result() == ["tea", "milk"]
    assert [link.result for link in app.store.unread_messages(job.id, 9)] == ['"jam"']


def test_a_message_that_comes_between_the_reads_of_two_waits_is_not_overtaken(app, cart, monkeypatch):
    job = cart.enqueue()
    listen_until = Waits.listen_until
    sent = []

    def send_after_the_first_read(self, deadline, reason):
        if not sent:
            sent.extend([job.post("item", "tea"), job.signal("checkout")])
        listen_until(self, deadline, reason)

    monkeypatch.setattr(Waits, "listen_until", send_after_the_first_read)
    app.drain()
    assert job.result() == ["tea"]


@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(1, 8))])
def test_lost_replies_change_no_winner(app, cart, monkeypatch, seed):
    pick = random.Random(seed)
    lost = []

    def losing(write):
        def call(*args):
            result = write(*args)
            if pick.random() < 0.25 or not lost:  # every seed loses the first reply
                lost.append(write)
                raise StoreUnavailable("the reply was lost")
            return result

        return call

    for name in ("append_step", "take_message"):
        monkeypatch.setattr(app.store, name, losing(getattr(app.store, name)))
    job = cart.enqueue()
    for item in "abcd":
        job.post("item", item)
        if pick.random() < 0.5:
            app.drain()
    job.signal("checkout"), job.post("item", "late")
    drain_through(app, hours=1)
    assert (job.result(), len(app.store.unread_messages(job.id, 9))) == (list("abcd"), 1)
    assert lost


WAITS = {
    "signal": lambda timeout: current_job().areceive("reply", timeout=timeout),
    "message": lambda timeout: current_job().areceive_next("reply", timeout=timeout),
    "any": lambda timeout: current_job().await_any("reply", timeout=timeout),
    "sleep": lambda timeout: current_job().asleep("reply", timeout or "99d"),
}


@pytest.mark.parametrize("first_timeout", [None, "2h"])
@pytest.mark.parametrize("kind", WAITS)
@pytest.mark.slow(unless="any-None|signal-2h")
def test_a_wait_right_after_a_cancelled_one_has_its_own_deadline(app, kind, first_timeout):
    @app.task(keep_result=True)
    async def ask() -> float:
        job = current_job()
        await race(WAITS[kind](first_timeout), job.asleep("nudge", "1h"))
        with suppress(WaitTimeout):
            await WAITS[kind]("1d")
        hours = await job.astep("now", lambda: (app.clock.now - start) / timedelta(hours=1))
        await job.asleep("replay", 60)
        return hours

    job = ask.enqueue()
    start = app.clock.now
    app.drain()
    app.clock.move(hours=3)
    app.drain()
    assert job.steps()[0].until == start + timedelta(hours=27)
    assert [each.verdict for each in rehearse(app)] == ["ok"]
    drain_through(app, days=2)
    assert (round(job.result()), warnings(job)) == (27, [])


@pytest.mark.all_stores
def test_a_cancelled_wait_is_pending_only_while_it_is_called_again(app):
    @app.task
    async def ask() -> None:
        job = current_job()
        for turn in range(2):
            await race(job.areceive("reply"), job.asleep(f"nudge {turn}", "1h"))
            await job.areceive(f"go {turn}")

    def awaited():
        names = [step.name for step in job.steps() if step.pending]
        assert names == job.explain().wait.signals == [wait.signal for wait in all_waits(app.store).waits]
        assert awaits(app.store, job.refresh().row, "reply") == ("reply" in names)
        return names

    job = ask.enqueue()
    for turn in range(2):
        app.drain()
        assert awaited() == ["reply"]
        drain_through(app, hours=2)
        assert (awaited(), job.steps()[0].error) == ([f"go {turn}"], "cancelled")
        job.signal(f"go {turn}")


def test_a_cancelled_gather_goes_on_with_a_new_deadline(app):
    slow = app.task(lambda: current_job().sleep("work", "5h"), name="slow")

    @app.task
    async def parent() -> None:
        job = current_job()
        await race(job.agather("parts", slow, [()], timeout="2h"), job.asleep("nudge", "1h"))
        await job.agather("parts", slow, [()], timeout="1d")
        await job.asleep("replay", 60)

    job = parent.enqueue()
    drain_through(app, hours=6)
    assert (job.refresh().status, len(app.jobs(task="slow"))) == ("succeeded", 1)


@pytest.mark.all_stores
def test_a_manual_retry_drops_the_deadline_of_a_wait_that_was_called_again(app):
    @app.task(keep_result=True)
    async def ask() -> str:
        await race(current_job().areceive("reply"), current_job().asleep("nudge", "1h"))
        return await current_job().areceive("reply", str, timeout="1h")

    job = ask.enqueue()
    drain_through(app, hours=3)
    job.retry()
    drain_through(app, minutes=59)
    assert job.signal("reply", "yes")
    app.drain()
    assert job.result() == "yes"


@pytest.mark.parametrize("write", ["_record", "_take"])
def test_a_wait_that_is_cancelled_while_it_stores_its_outcome_loses_no_message_silently(app, monkeypatch, write):
    real = getattr(Waits, write)
    writing = threading.Event()
    cancelled = threading.Event()

    def slowly(*args):
        writing.set()
        cancelled.wait()
        real(*args)

    async def work() -> None:
        await asyncio.to_thread(writing.wait)

    @app.task(keep_result=True)
    async def ask() -> str | None:
        job = current_job()
        loser = asyncio.create_task(job.areceive_next("reply", timeout=0))
        await work()
        loser.cancel()
        cancelled.set()
        if write == "_take":
            return await job.astep("other", str)
        answer = await job.areceive_next("reply", str, timeout="1d")
        await job.asleep("replay", 60)
        return answer

    monkeypatch.setattr(Waits, write, slowly)
    job = ask.enqueue()
    if write == "_record":
        app.drain()
    job.post("reply", "yes")
    drain_through(app, hours=1)
    if write == "_record":
        assert job.result() == "yes"
    else:
        assert "the wait 'reply #1' took a message" in warnings(job)[0]


def test_a_step_that_ends_while_a_wait_takes_its_message_loses_the_race(app, monkeypatch):
    take = Waits._take
    taking = threading.Event()
    ended = threading.Event()

    def slowly(*args):
        taking.set()
        ended.wait()
        take(*args)

    async def work() -> None:
        await asyncio.to_thread(taking.wait)
        asyncio.get_running_loop().call_soon(ended.set)

    @app.task(keep_result=True)
    async def ask() -> str | None:
        job = current_job()
        winner, tasks = await race(job.astep("work", work), job.areceive_next("reply", str))
        await job.asleep("replay", 60)
        return tasks[winner].result()

    monkeypatch.setattr(Waits, "_take", slowly)
    job = ask.using(key="ada").post("reply", "yes")
    drain_through(app, hours=1)
    assert (job.result(), warnings(job)) == ("yes", [])


def test_a_retry_drops_a_message_that_won_a_race_and_does_not_fit(app):
    @app.task(keep_result=True)
    async def ask() -> int:
        job = current_job()
        winner, tasks = await race(job.areceive_next("reply", int), job.asleep("limit", "1h"))
        return tasks[winner].result()

    job = ask.enqueue()
    job.post("reply", "many"), job.post("reply", 7)
    app.drain()
    assert "retry the job, which drops this message" in job.refresh().reason
    job.retry()
    app.drain()
    assert job.result() == 7


@pytest.mark.parametrize("then", ["awaits", "asks again", "sleeps", "returns"])
def test_a_loser_that_is_not_cancelled_takes_no_message_silently(app, monkeypatch, then):
    monkeypatch.setattr(order, "_HOLD", 0.05 if then == "sleeps" else 30)

    @app.task(keep_result=True)
    async def ask() -> str | None:
        job = current_job()
        _, (loser, _) = await race(job.areceive_next("reply"), job.asleep("nudge", "1h"), cancel=False)
        await job.astep("remind", asyncio.sleep, 0.02)
        match then:
            case "awaits":
                return await loser
            case "asks again":
                return await job.areceive_next("reply")
            case "sleeps":
                await job.asleep("rest", "1h")
        return None

    job = ask.enqueue()
    app.drain()
    app.clock.move(hours=2)
    job.post("reply", "yes")
    app.drain()
    match then:
        case "awaits":
            assert (job.result(), warnings(job)) == ("yes", [])
        case "asks again":
            assert "cancel the loser of a race" in job.refresh().reason
        case "sleeps":
            assert "took a message that nothing awaits" in warnings(job)[0]
    assert len(app.store.unread_messages(job.id, 9)) == (then in ("asks again", "returns"))


def test_a_replay_sees_a_loser_before_it_returns_the_winner(app, monkeypatch):
    load, turn = Journal.load, Replay.turn
    slowed = threading.Event()

    async def after_the_loser(self, call):
        while len(job.steps()) < 2:  # noqa: ASYNC110
            await asyncio.sleep(0.001)
        await turn(self, call)

    def slow_for_the_second_call(self, **options):
        if self.is_loaded:
            slowed.set()
            time.sleep(0.05)
        load(self, **options)

    @app.task
    async def ask() -> None:
        await race(current_job().astep("work", str), current_job().areceive("stop"))
        await current_job().asleep("replay", 60)

    job = ask.enqueue()
    with monkeypatch.context() as patch:  # the winner is saved first, and returns once the loser is saved too
        patch.setattr(Replay, "turn", after_the_loser)
        app.drain()
    assert [step.name for step in job.steps()] == ["work", "stop", "replay"]
    monkeypatch.setattr(Journal, "load", slow_for_the_second_call)
    drain_through(app, minutes=2)
    assert job.refresh().status == "succeeded", job.reason
    assert slowed.is_set()


@pytest.mark.parametrize("branch", ["is awaited later", "handles its message"])
def test_a_background_wait_whose_message_is_used_gets_no_warning(app, monkeypatch, branch):
    monkeypatch.setattr(order, "_HOLD", 0.01)

    @app.task(keep_result=True)
    async def ask() -> str:
        job = current_job()
        got = []

        async def listen() -> None:
            got.append(await job.areceive_next("reply"))

        if branch == "is awaited later":
            reply = asyncio.create_task(job.areceive_next("reply"))
            await job.asleep("rest", "1h")
            return await reply
        await race(listen(), job.asleep("nudge", "1min"), cancel=False)
        await job.asleep("rest", "1h")
        return got[0]

    job = ask.enqueue()
    drain_through(app, minutes=2)
    job.post("reply", "yes")
    drain_through(app, hours=2)
    assert (job.result(), warnings(job)) == ("yes", [])
