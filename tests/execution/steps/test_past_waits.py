"""What a replay costs for the waits that earlier runs have left behind, and that it gets the same outcomes."""

import asyncio
from collections import Counter
from contextlib import suppress
from typing import Literal

import pydantic
import pytest

from rota import JobFailed, WaitTimeout, current_job
from rota._utils.loops import running_loop
from rota._utils.threads import SpareThreads, run_to_end
from rota.codec import Signature
from rota.execution.attempt import Attempt
from rota.execution.steps import past_waits
from rota.execution.steps.run import StepCall
from rota.model import Snoozed, State
from rota.model.workflows import Appended
from rota.testing.contract.helpers import claim, finish, new


@pytest.fixture
def spy(monkeypatch):
    """A function that records the calls of methods, and returns the list of their names and results."""

    def watch(owner, *names):
        calls = []

        def wrap(name, method):
            def call(*args, **kwargs):
                result = method(*args, **kwargs)
                calls.append((name, result))
                return result

            monkeypatch.setattr(owner, name, call)

        for name in names:
            wrap(name, getattr(owner, name))
        return calls

    return watch


def at_last_wait(app, job, messages=()):
    """Run a job up to its wait for the signal "end", and send that. The next run replays all the earlier waits."""
    for message in messages:
        job.post("user", message)
    app.drain()
    job.signal("end", None)
    return job


def result_of(app, job):
    app.drain()
    return job.refresh().result()


def test_a_replay_makes_as_many_requests_for_many_waits_as_for_few(app, spy):
    double = app.task(lambda number: 2 * number, name="double", keep_result=True)

    @app.task(keep_result=True)
    def chat(turns: int) -> list[int]:
        job = current_job()
        got = []
        for turn in range(turns):
            number = job.receive_next(job.wait_any("user", "stop"), int)
            got += job.gather(f"both {turn}", double, [(number,), (-number,)], fail_fast=turn % 2 == 0)
            job.gather(f"none {turn}", double, [])
        job.receive("end")
        return got

    reads = spy(app.store, "links", "first_links", "small_links", "steps", "waiting")
    counts = []
    for turns in (1, 4):
        job = at_last_wait(app, chat.enqueue(turns), range(turns))
        reads.clear()
        app.drain()
        counts.append(Counter(name for name, _ in reads))
    assert (counts[1], job.refresh().result()) == (counts[0], [0, 0, 2, -2, 4, -4, 6, -6])


def test_an_async_replay_uses_no_thread_and_analyzes_no_type_for_each_wait(memory, spy):
    @memory.task
    async def chat(turns: int) -> None:
        job = current_job()
        for turn in range(turns):
            await job.areceive_next(await job.await_any("user", "stop"), list[int])
            await job.asleep(f"nap {turn}", 0)
        await job.areceive("end")

    threads = spy(SpareThreads, "start")
    types = spy(Signature, "check_result")
    counts = []
    for turns in (1, 4):
        job = at_last_wait(memory, chat.enqueue(turns), [[1]] * turns)
        threads.clear()
        types.clear()
        memory.drain()
        counts.append((job.refresh().status, len(threads), len(types)))
    assert (counts[1], counts[0][0]) == (counts[0], "succeeded")


def test_equal_types_have_their_own_decoders(memory):
    @memory.task(keep_result=True)
    def chat() -> str:
        return repr([current_job().receive_next("user", kind) for kind in (int, float, Literal[1], int)])

    job = chat.enqueue()
    for _ in range(4):
        job.post("user", 1)
    assert result_of(memory, job) == "[1, 1.0, 1, 1]"


def test_a_validator_that_needs_a_thread_gets_one_in_a_replay(memory):
    class Message(pydantic.BaseModel):
        text: str

        @pydantic.field_validator("text")
        @classmethod
        def look_up(cls, text: str) -> str:
            if running_loop() is not None:
                raise RuntimeError("a query on the event loop")
            return text.upper()

    @memory.task(keep_result=True)
    async def chat() -> str:
        message = await current_job().areceive_next("user", Message)
        await current_job().areceive("end")
        return message.text

    assert result_of(memory, at_last_wait(memory, chat.enqueue(), [{"text": "hi"}])) == "HI"


def test_a_replay_reads_nothing_on_the_event_loop_once_the_job_has_branches(memory, monkeypatch):
    @memory.task
    async def chat() -> None:
        job = current_job()
        await job.areceive_next(await job.await_any("user", "stop"))
        await asyncio.create_task(job.astep("reply", int))
        await job.areceive("end")

    job = at_last_wait(memory, chat.enqueue(), [1])
    loops = []
    first_links = memory.store.first_links
    monkeypatch.setattr(memory.store, "first_links", lambda *args: loops.append(running_loop()) or first_links(*args))
    memory.drain()
    assert (job.refresh().status, loops) == ("succeeded", [None])


def test_a_past_wait_can_be_cancelled_again(memory):
    @memory.task(keep_result=True)
    async def order() -> bool:
        job = current_job()
        await job.areceive_next("user")
        try:
            async with asyncio.timeout(0 if job.steps()[-1].name == "end" else None):
                await job.areceive_next("user")
        except TimeoutError:
            await job.areceive("end")
            return True
        await job.areceive("end")
        return False

    assert result_of(memory, at_last_wait(memory, order.enqueue(), [1, 2])) is True


def test_a_replay_holds_one_page_of_small_outcomes(memory, spy, monkeypatch):
    monkeypatch.setattr(past_waits, "_PAGE", 3)
    monkeypatch.setattr(past_waits, "_MAX_BYTES", 5)
    echo = memory.task(lambda text: text, name="echo", keep_result=True)
    texts = ["a", "too large", "b", "c"]

    @memory.task(keep_result=True)
    def chat() -> list[str]:
        job = current_job()
        got = [job.receive_next("user", str) for _ in texts]
        got += job.gather("partly large", echo, [(text,) for text in texts[:2]])
        got += job.gather("more than a page", echo, [(text,) for text in texts])
        job.receive("end")
        return got

    job = at_last_wait(memory, chat.enqueue(), texts)
    pages = spy(memory.store, "small_links")
    assert result_of(memory, job) == [*texts, *texts[:2], *texts]
    assert [sorted(link.result for link in links) for _, links in pages] == [['"a"', '"b"'], ['"a"', '"c"']]


def test_a_replay_repeats_timeouts_and_failed_gathers(memory):
    invert = memory.task(lambda number: 1 / number, name="invert", keep_result=True, max_attempts=1)

    @memory.task(keep_result=True)
    def order() -> list[str]:
        job = current_job()
        with suppress(WaitTimeout):
            return [job.receive("approval", timeout=0)]
        with suppress(JobFailed):
            return job.gather("parts", invert, [(1,), (0,)])
        job.receive("end")
        return [parent.status for parent in job.after("parts")]

    assert result_of(memory, at_last_wait(memory, order.enqueue())) == [State.SUCCEEDED, State.FAILED]


def test_a_past_gather_whose_job_is_unfinished_is_polled(memory, parts):
    replay = parts()
    replay.journal.saved |= {"parts": '{"jobs":1}', "later": "null"}
    assert memory.store.append_step(*replay.run.claim, (), "parts", '{"jobs":1}', [new()]) is Appended.SAVED
    call = StepCall("parts", None, blocking=True, stored="parts")
    assert run_to_end(past_waits.PastWaits(replay.run, replay.journal).take(call)) is None


def test_a_run_ignores_the_outcomes_that_it_reads_after_its_job_was_claimed_again(memory, monkeypatch):
    got = []

    @memory.task
    def chat() -> None:
        got.append(current_job().receive_next("user"))
        current_job().receive("end")

    def overtaken(*args):
        [row] = memory.store.get([job.id])
        monkeypatch.setattr(Attempt, "may_be_overtaken", True)
        assert finish(memory.store, row.worker, row, Snoozed(0), now=None)
        assert claim(memory.store, row.worker, now=None)
        return small_links(*args)

    job = at_last_wait(memory, chat.enqueue(), [1])
    small_links = memory.store.small_links
    monkeypatch.setattr(memory.store, "small_links", overtaken)
    got.clear()
    memory.run_one()
    assert (got, memory.store.get([job.id])[0].claim) == ([], 3)
