"""A job receives many messages of one name, in order and each once."""

import asyncio
from contextlib import suppress
from dataclasses import dataclass

import pytest

from rota import ConfigError, MoveRefused, NotSupported, PayloadTooLarge, Rota, WaitTimeout, current_job
from rota.testing import Clock, drain_through, fake_job, rehearse, replay_after_each_step


@pytest.fixture
def app(store_url):
    with Rota(store_url, clock=Clock(), strict_steps="arguments") as app:
        yield app


@dataclass
class Turn:
    text: str


@pytest.fixture
def handled():
    return []


@pytest.fixture
def chat(app, handled):
    @app.task(keep_result=True)
    def chat() -> list[str]:
        job = current_job()
        received = []
        while received[-1:] != ["bye"]:
            try:
                received.append(job.receive_next("turn", Turn, timeout="1h").text)
            except WaitTimeout:
                received.append("…")
            job.step(f"answer {len(received)}", handled.append, received[-1])
        return received

    return chat


def post_turns(job, *texts):
    return [job.post("turn", Turn(text), id=text) for text in texts]


@pytest.mark.all_stores
def test_messages_come_in_order_around_timeouts_and_replays(app, chat, handled):
    job = chat.enqueue()
    assert post_turns(job, "a", "b", "a") == [True, True, False]
    with replay_after_each_step(app):
        drain_through(app, minutes=150)
        assert post_turns(job, "b", "c") == [False, True]
        app.drain()
        assert [each.verdict for each in rehearse(app)] in ([], ["ok"])
        post_turns(job, "bye", "unread")
        app.drain()
    assert job.result() == handled == ["a", "b", "…", "…", "c", "bye"]
    assert [(step.name, step.value) for step in job.steps() if step.kind == "message"][:2] == [
        ("turn #1", {"text": "a"}),
        ("turn #2", {"text": "b"}),
    ]
    assert post_turns(job, "bye") == [False]
    with pytest.raises(MoveRefused, match="cannot receive a message"):
        post_turns(job, "more")


def test_a_message_wins_until_the_job_has_recorded_the_timeout(app, chat):
    job = chat.enqueue()
    app.drain()
    app.clock.move(hours=5)
    post_turns(job, "bye")
    app.drain()
    assert job.result() == ["bye"]


@pytest.mark.all_stores
def test_a_message_that_does_not_fit_fails_the_job_and_a_retry_drops_only_that(app, chat, handled):
    job = chat.enqueue()
    post_turns(job, "a")
    job.post("turn", 7)
    post_turns(job, "bye")
    app.drain()
    assert (job.refresh().status, "drops this message" in job.reason) == ("failed", True)
    job.retry()
    app.drain()
    assert job.result() == handled == ["a", "bye"]


def test_a_retry_from_a_step_can_keep_the_messages_after_it(app, chat, handled):
    job = chat.enqueue()
    post_turns(job, "a", "b", "bye")
    app.drain()
    job.retry(from_step="turn #2", keep_signals=True)
    app.drain()
    assert (job.result(), handled) == (["a", "b", "bye"], ["a", "b", "bye", "b", "bye"])


@pytest.mark.all_stores
def test_the_message_of_a_wait_that_lost_a_race_goes_to_the_next_wait(app):
    @app.task(keep_result=True)
    async def order() -> list[str]:
        job = current_job()
        got = []
        while len(got) < 4:
            calls = {"message": job.areceive_next("status"), "tick": job.asleep(f"tick {len(got)}", "1h")}
            tasks = {asyncio.create_task(call): name for name, call in calls.items()}
            done, rest = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
            for task in rest:
                task.cancel()
            await asyncio.wait(tasks)
            got += [task.result() or tasks[task] for task in done]
        return got

    job = order.enqueue()
    app.drain()
    app.clock.move(hours=2)
    for status in ("queued", "sent"):
        job.post("status", status)
    drain_through(app, hours=2)
    assert job.result() == ["tick", "queued", "sent", "tick"]


def test_each_name_has_its_own_messages_and_ids_separate_from_signals(app):
    @app.task(keep_result=True)
    async def order() -> list[int]:
        job = current_job()
        return [await job.areceive_next("b"), await job.areceive("a"), await job.areceive_next("a")]

    job = order.enqueue()
    assert all([asyncio.run(job.apost("a", 1, id="x")), job.post("b", 2, id="x"), job.signal("a", 3)])
    app.drain()
    assert job.result() == [2, 3, 1]


def test_a_step_cannot_receive_a_message(app):
    job = app.task(lambda: current_job().step("read", current_job().receive_next, "turn"), name="nested").enqueue()
    job.post("turn")
    app.drain()
    assert (job.refresh().status, "call it outside steps" in job.reason) == ("failed", True)


def test_bad_input_is_refused(store_url):
    with Rota(store_url, max_payload=1000) as app:
        job = app.task(lambda: None, name="task").enqueue()
        for name, id in (("x" * 181, None), ("", None), ("turn", 7), ("turn", "a\x1fb")):
            with pytest.raises(ConfigError, match="message"):
                job.post(name, id=id)
        with pytest.raises(NotSupported, match="together"), app.together():
            job.post("turn")
        with pytest.raises(PayloadTooLarge, match="10,000 bytes"):
            for _ in range(11):
                job.post("turn", "x" * 850)


def test_in_eager_mode_no_message_comes():
    with Rota("memory://", eager=True) as app:
        job = app.task(lambda: current_job().receive_next("turn", timeout=60), name="task").enqueue()
        assert "did not come in time" in job.reason
        with pytest.raises(NotSupported, match="eager"):
            job.post("turn")


def test_a_fake_job_has_the_given_messages():
    got = []
    with fake_job(messages={"turn": [1, None]}), suppress(WaitTimeout):
        while True:
            got.append(current_job().receive_next("turn", timeout=1))
    assert got == [1, None]
