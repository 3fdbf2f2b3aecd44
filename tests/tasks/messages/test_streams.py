"""Reading a run from outside: its steps and its streams."""

import asyncio
import threading
from contextlib import ExitStack
from datetime import date

import pytest
from msgspec.structs import replace

from rota import Abandon, ConfigError, JobNotFound, ResultError, Rota, Step, current_job
from rota.tasks.streams import StreamReader
from support.workers import eventually, working

pytestmark = pytest.mark.all_stores


def test_steps_are_visible_to_handles_hooks_and_followers(app):
    seen = []

    def decline() -> None:
        raise ValueError("declined")

    @app.task
    def saga() -> None:
        current_job().step("book", lambda: {"room": 7})
        try:
            current_job().step("pay", decline)
        except ValueError:
            current_job().step("note", lambda: None)
        raise Abandon("no")

    @app.task
    def undo() -> None:
        seen.extend(parent.steps() for parent in current_job().after())

    app.on_failure(lambda job, failure: seen.append(job.steps()))
    job = saga.enqueue()
    undo.using(after=job, when="ended").enqueue()
    app.drain()
    steps = [Step("book", "step", {"room": 7}), Step("pay", "error", error="ValueError: declined"), Step("note", "step")]
    assert [replace(step, ended_at=None, took=None) for step in job.steps()] == steps
    assert [*seen, asyncio.run(job.asteps())] == [job.steps()] * 3


def test_a_reader_gets_each_item_while_the_job_runs_and_ends_with_it(app):
    read = threading.Semaphore(0)

    @app.task
    def count() -> None:
        for day in (1, 2, 3):
            current_job().emit("days", date(2030, 1, day))
            assert read.acquire(timeout=30)

    with working(app):
        items = []
        for n, day in count.enqueue().stream("days", date):
            items.append((n, day.day))
            read.release()
    assert items == [(1, 1), (2, 2), (3, 3)]


def test_an_async_reader_gets_all_pages_of_an_async_task_and_can_resume(app):
    @app.task
    async def count() -> None:
        for n in range(1_200):
            await current_job().aemit("numbers", n)

    async def read(job, after):
        return [item async for item in job.astream("numbers", after=after)]

    with working(app):
        job = count.enqueue()
        assert asyncio.run(read(job, 0)) == list(enumerate(range(1_200), 1))
    assert asyncio.run(read(job, 1_199)) == [(1_200, 1_199)]


def test_a_repeated_step_emits_under_a_new_claim_and_a_saved_one_emits_nothing(app):
    def say(word: str) -> None:
        current_job().emit("words", word)
        if word == "b" and not current_job().excused and current_job().attempt == 1:
            raise ConnectionError

    @app.task(retry="0s")
    def talk() -> None:
        for word in "ab":
            current_job().step(f"say {word}", say, word)

    job = talk.enqueue()
    app.drain()
    items = [(item.n, item.value, item.step, item.claim) for item in job.stream("words")]
    assert items == [(1, "a", "say a", 1), (2, "b", "say b", 1), (3, "b", "say b", 2)]
    job.retry(fresh=True)
    assert list(job.stream("words", follow=False)) == []
    app.drain()
    assert list(job.stream("words")) == [(4, "a"), (5, "b")]
    job.delete()
    with pytest.raises(JobNotFound):
        list(job.stream("words"))


def test_a_reader_raises_if_its_job_is_not_kept(store_url):
    read = threading.Event()
    with Rota(store_url, keep_succeeded=0) as app:

        @app.task
        def talk() -> None:
            current_job().emit("words", "a")
            assert read.wait(30)
            current_job().emit("words", "b")

        job = talk.enqueue()
        with working(app):
            items = job.stream("words")
            assert next(items) == (1, "a")
            read.set()
            eventually(lambda: not app.store.get([job.id]))
        with pytest.raises(JobNotFound, match="stream 'words' was read, so any items after number 1 are lost"):
            next(items)


def before_the_first_read(monkeypatch, action, then=bool):
    """Call `action` after a reader has loaded its job, and before it reads the items. `then` follows the read."""
    read = StreamReader.read

    def late(reader):
        monkeypatch.setattr(StreamReader, "read", read)
        action()
        page = read(reader)
        then()
        return page

    monkeypatch.setattr(StreamReader, "read", late)


def test_a_job_that_is_deleted_during_a_read_does_not_seem_to_have_no_items(app, monkeypatch):
    @app.task
    def talk() -> None:
        current_job().emit("words", "a")
        current_job().receive("reply")

    job = talk.enqueue()
    app.drain()
    before_the_first_read(monkeypatch, job.delete)
    with pytest.raises(JobNotFound):
        list(job.stream("words", follow=False))


def test_a_reader_follows_a_job_that_is_retried_during_its_last_read(app, monkeypatch):
    job = app.task(name="say")(lambda: current_job().emit("words", "a")).enqueue()
    app.drain()
    with ExitStack() as stack:
        before_the_first_read(monkeypatch, job.retry, then=lambda: stack.enter_context(working(app)))
        assert list(job.stream("words")) == [(2, "a")]


def test_the_limit_counts_all_streams_and_runs_of_a_job():
    with Rota("memory://", max_payload=2_000) as app:

        @app.task(retry=0, max_attempts=2)
        def flood() -> None:
            for _ in range(12):
                current_job().emit(f"run {current_job().attempt}", "x" * 890)
            raise ConnectionError

        job = flood.enqueue()
        app.drain()
        assert "would exceed 20,000 bytes" in job.reason
        assert [len(list(job.stream(f"run {n}"))) for n in (1, 2)] == [12, 8]


def test_eager_jobs_have_streams_and_bad_reads_are_refused():
    with Rota("memory://", eager=True) as app:
        job = app.task(name="say")(lambda: current_job().emit("words", "a")).enqueue()
        assert list(job.stream("words")) == [(1, "a")]
        with pytest.raises(ResultError, match="item 1: an item of the stream 'words' does not fit"):
            list(job.stream("words", int))
        with pytest.raises(ConfigError, match="after='1'"):
            job.stream("words", after="1")
