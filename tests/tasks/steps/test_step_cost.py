"""A job with steps does no work that it does not need, and leaves nothing behind."""

import asyncio
import gc
import threading
import weakref
from dataclasses import make_dataclass
from functools import wraps

import pytest

from rota import current_job
from rota.codec.registry import REGISTERED, Registration
from rota.execution.steps.runner import Steps
from support.patience import PATIENCE


def double(number: int) -> int:
    return 2 * number


def test_only_a_later_run_reads_the_saved_steps(app, monkeypatch):
    reads, read = [], app.store.steps
    monkeypatch.setattr(app.store, "steps", lambda job: reads.append(current_job().attempt) or read(job))

    @app.task(name="order", retry="0s")
    def order():
        current_job().step("charge", double, 1)
        assert current_job().attempt == 2

    job = order.enqueue()
    app.drain()
    assert (job.refresh().status, reads) == ("succeeded", [2])


@pytest.mark.slow(unless="async")
@pytest.mark.parametrize("kind", ["sync", "async"])
def test_a_finished_job_frees_its_steps_and_closures_without_the_cycle_collector(app, kind):
    class Document: ...

    documents = []

    def reader():
        documents.append(weakref.ref(document := Document()))

        @wraps(double)
        def read(number):
            return id(document)

        return read

    async def asynchronous():
        await current_job().astep("read", reader(), 1)

    task = app.task(name="order")(asynchronous if kind == "async" else lambda: current_job().step("read", reader(), 1))
    gc.collect()
    before = sum(type(each) is Steps for each in gc.get_objects())
    gc.disable()
    try:
        job = task.enqueue()
        app.drain()
        assert (documents[0](), sum(type(each) is Steps for each in gc.get_objects())) == (None, before)
    finally:
        gc.enable()
    assert job.refresh().status == "succeeded"


def test_closures_of_one_definition_keep_their_own_return_types(app):
    def returning(kind):
        def read() -> kind:
            return kind([1])

        return read

    @app.task(name="order", keep_result=True)
    def order():
        return [type(current_job().step(kind.__name__, returning(kind))).__name__ for kind in (list, tuple)]

    job = order.enqueue()
    app.drain()
    assert job.refresh().result() == ["list", "tuple"]


@pytest.mark.parametrize("annotation", ["list[Order]", list["Order"]])  # noqa: F821
def test_a_step_follows_a_class_that_is_defined_or_registered_again(app, monkeypatch, annotation):
    def load() -> annotation:
        return [Order(1)]  # noqa: F821

    @app.task(name="order", keep_result=True)
    def order():
        return current_job().step("load", load)[0].id

    def result():
        job = order.enqueue()
        app.drain()
        return job.refresh().result()

    for _ in range(2):
        monkeypatch.setitem(globals(), "Order", kind := make_dataclass("Order", [("id", int)]))
        assert result() == 1
    monkeypatch.setitem(REGISTERED, kind, Registration(lambda _: encoded.append(1) or 1, kind))
    encoded = []
    assert (result(), bool(encoded)) == (1, True)


def test_the_async_steps_of_a_job_share_a_thread(app, monkeypatch):
    monkeypatch.setattr("rota._utils.threads._SPARE_SECONDS", 0.5)
    started, start = [], threading.Thread.start
    monkeypatch.setattr(threading.Thread, "start", lambda thread: started.append(thread) or start(thread))

    @app.task(name="order")
    async def order():
        for number in range(20):
            await current_job().astep(f"item {number}", double, number)

    order.enqueue()
    app.drain()
    spares = [thread for thread in started if thread.name == "rota-steps"]
    assert len(spares) < 20
    for thread in spares:
        thread.join(PATIENCE)
        assert not thread.is_alive()


@pytest.mark.parametrize("has_branch", [False, True])
def test_an_async_wait_looks_at_the_loops_tasks_only_if_the_job_has_started_one(app, monkeypatch, has_branch):
    walks, all_tasks, done = [], asyncio.all_tasks, []

    async def notify():
        await asyncio.sleep(0.05)
        done.append("notified")

    async def fetch():
        asyncio.get_running_loop().call_later(60, int)  # as a client's timer

    @app.task(name="remind")
    async def remind():
        await current_job().astep("fetch", fetch)
        branches = [asyncio.create_task(notify())] if has_branch else []
        monkeypatch.setattr(asyncio, "all_tasks", lambda loop: walks.append(loop) or all_tasks(loop))
        await current_job().asleep("a day", "1d")
        await asyncio.gather(*branches)

    job = remind.enqueue()
    app.run_one()
    assert (job.refresh().status, bool(walks), bool(done)) == ("scheduled", has_branch, has_branch)


def test_listing_the_steps_reads_only_large_messages_one_by_one(app, monkeypatch):
    values = [*"abcde", "x" * 40_000]
    job = app.task(name="read")(lambda: [current_job().receive_next("line") for _ in range(7)]).enqueue()
    for value in values:
        job.post("line", value)
    app.drain()
    reads, links = [], app.store.links
    monkeypatch.setattr(app.store, "links", lambda *args: reads.append(args) or links(*args))
    assert [step.value for step in job.steps()] == [*values, None]
    assert len(reads) == 2  # the large message, and the one that has not come
