"""A resource with `queues` opens at the start only where they are served, and elsewhere when a job asks for it."""

from __future__ import annotations

import asyncio
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest

from execution.queue_resource_tasks import isolated_tasks, look
from rota import Blueprint, ConfigError, ResourceError, Rota
from tests.execution.test_resources import by_adrain, wait
from tests.support.patience import PATIENCE
from tests.support.workers import working


def noting(app, events, name, *, is_async=False, needs=None, **options):
    def hook():
        if needs is not None:
            needs.get()
        events.append(f"open {name}")
        yield name
        events.append(f"close {name}")

    async def async_hook():
        events.append(f"open {name}")
        yield name
        events.append(f"close {name}")

    return app.resource(**options)(async_hook if is_async else hook)


@pytest.mark.parametrize("start", [working, Rota.beside])
@pytest.mark.parametrize(
    ("options", "opens"),
    [
        ({}, True),
        ({"queues": {"mail": 2, "gpu": 1}}, True),
        ({"queues": ["mail"]}, False),
        ({"exclude_queues": ["gpu"]}, True),
        ({"exclude_queues": ["gpu", "video"]}, False),
    ],
)
@pytest.mark.slow(unless="working|4")
def test_a_worker_opens_the_resources_of_its_queues(memory, start, options, opens):
    events = []
    noting(memory, events, "model", queues=["gpu", "video"])
    with start(memory, **options):
        wait([memory.task(name="mail", queue="mail")(lambda: None).enqueue()])
    assert events == ["open model", "close model"] * opens


def test_drain_and_eager_mode_open_the_resources_of_their_queues(memory):
    events = []
    tasks = Blueprint()
    noting(tasks, events, "model", queues=["gpu"])
    memory.include(tasks)
    task = memory.task(name="t")(lambda: None)
    memory.drain(["mail"])
    assert events == []
    memory.drain()
    memory.close()
    memory.eager = True
    task.enqueue()
    assert events == ["open model", "close model"]
    task.using(queue="gpu").enqueue()
    assert events[2:] == ["open model"]


def on_worker(app, enqueue):
    with working(app, queues=["default"]):
        wait(enqueue())


def on_server(app, enqueue):
    async def main():
        async with app.beside(queues=["default"]):
            await asyncio.to_thread(lambda: wait(enqueue()))

    asyncio.run(main())


def by_drain(app, enqueue):
    enqueue()
    app.drain(["default"])
    app.close()


def eagerly(app, enqueue):
    app.eager = True
    enqueue()
    app.close()


@pytest.mark.parametrize("run", [on_worker, on_server, by_drain, by_adrain, eagerly])
@pytest.mark.parametrize("asks", ["get", "aget", "get on the loop", "get in a thread"])
@pytest.mark.slow(unless="^get-.*(server|adrain)|on_worker")
def test_a_job_opens_the_resource_of_another_queue_once_and_it_closes_in_order(memory, run, asks):
    events, seen = [], []
    noting(memory, events, "pool")
    device = noting(memory, events, "device", queues=[], is_async=asks != "get on the loop")
    model = noting(memory, events, "model", queues=[], needs=device)
    noting(memory, events, "cache")

    def predict():
        with ThreadPoolExecutor(1) as pool:
            seen.append(model.get() if asks == "get" else pool.submit(model.get).result())

    async def apredict():
        seen.append(await model.aget() if asks == "aget" else model.get())

    task = memory.task(max_attempts=1)(predict if asks in ("get", "get in a thread") else apredict)
    run(memory, lambda: task.enqueue_many([()] * 3))
    assert seen == ["model"] * 3
    assert events[:4] == ["open pool", "open cache", "open device", "open model"]
    assert events[4:] == ["close cache", "close model", "close device", "close pool"]


def test_a_resource_of_all_workers_opens_the_queue_resource_that_it_uses(memory):
    events = []
    noting(memory, events, "pool")
    noting(memory, events, "index", needs=noting(memory, events, "model", queues=["gpu"]))
    by_drain(memory, list)
    assert events == ["open pool", "open model", "open index", "close index", "close model", "close pool"]


def test_other_async_jobs_run_while_a_resource_opens_and_a_cancelled_job_does_not_abort_it(memory, start_timeout):
    loading = threading.Event()
    loaded = threading.Event()
    opened = []

    @memory.resource(queues=["gpu"])
    def model():
        opened.append(1)
        loading.set()
        assert loaded.wait(PATIENCE)
        yield "model"

    @memory.task(keep_result=True, max_attempts=1)
    async def predict() -> str:
        return await model.aget()

    with working(memory, queues=["default"]):
        impatient = predict.using(timeout=0.05).enqueue()
        assert loading.wait(PATIENCE)
        job = predict.enqueue()
        start_timeout(impatient)
        assert "timed out" in impatient.wait(PATIENCE).reason
        loaded.set()
        assert (job.wait(PATIENCE).result(), opened) == ("model", [1])


def test_embedded_workers_share_a_queue_resource(memory):
    events = []
    model = noting(memory, events, "model", queues=["gpu"])
    task = memory.task(name="t")(lambda: model.get() and None)
    with memory.beside(queues=["default"]):
        with memory.beside(queues=["gpu"]):
            assert events == ["open model"]
        assert task.enqueue().wait(PATIENCE).status == "succeeded"
    assert events == ["open model", "close model"]


@pytest.mark.parametrize("is_async", [False, True])
def test_an_error_while_opening_fails_the_attempt_and_the_next_attempt_tries_again(memory, is_async):
    errors = [OSError("no such device")]
    failures = []

    def model():
        if errors:
            raise errors.pop()
        yield "model"

    async def async_model():
        for value in model():
            yield value

    resource = memory.resource(queues=["gpu"])(async_model if is_async else model)
    memory.on_failure(lambda job, failure: failures.append(failure.message))
    job = memory.task(name="t", retry="0s", keep_result=True)(lambda: resource.get()).enqueue()
    memory.drain(["default"])
    assert job.refresh().result() == "model"
    assert [message.partition("failed to start: ")[2] for message in failures] == ["OSError: no such device"]


def test_an_error_while_opening_keeps_a_worker_of_that_queue_from_starting(memory):
    memory.resource(queues=["gpu"])(lambda: closing(1 / 0))
    with pytest.raises(ResourceError, match="ZeroDivisionError"), memory.beside(queues=["gpu"]):
        pass


@pytest.mark.parametrize("through_a_hook", [False, True])
def test_a_job_that_blocks_the_loop_on_an_async_resource_fails_and_names_aget(memory, through_a_hook):
    client = noting(memory, [], "client", is_async=True, queues=[])
    resource = noting(memory, [], "model", needs=client, queues=[]) if through_a_hook else client

    @memory.task(max_attempts=1)
    async def ask() -> None:
        resource.get()

    job = ask.enqueue()
    memory.drain()
    assert "aget()" in job.refresh().reason


def test_a_hook_cannot_wait_for_itself(memory):
    @memory.resource(queues=["gpu"])
    def model():
        yield model.get()

    with pytest.raises(ResourceError, match="is not open"):
        memory.drain()


def test_a_queue_resource_does_not_open_where_no_job_runs(memory):
    with pytest.raises(ResourceError, match="is not open"):
        noting(memory, [], "model", queues=["gpu"]).get()


@pytest.mark.parametrize(("options", "message"), [({"queues": "gpu"}, "pass a list"), ({"queues": [], "per": "job"}, "omit")])
def test_invalid_queues_are_refused(memory, options, message):
    with pytest.raises(ConfigError, match=message):
        noting(memory, [], "model", **options)


@pytest.mark.slow
@pytest.mark.parametrize("queue", ["gpu", "mail"])
def test_an_isolated_process_opens_the_resources_of_its_jobs_queue(jobs_db, queue):
    with Rota(f"sqlite:///{jobs_db}") as app:
        app.include(isolated_tasks)
        job = look.using(queue=queue).enqueue()
        app.drain()
        assert job.refresh().result() == (queue == "gpu", "model")
