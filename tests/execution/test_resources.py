"""Resources are opened before a process's first job and closed after its last, however the jobs are run."""

from __future__ import annotations

import asyncio
import os
import subprocess
import sys
import threading
from collections.abc import AsyncIterator, Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager, contextmanager, nullcontext
from pathlib import Path
from typing import Any

import pytest

from rota import ConfigError, ResourceError, Rota, State
from rota.worker import Worker
from support import warm
from tests.support.workers import eventually, working

Enqueue = Callable[[], list[Any]]


def wait(jobs: list[Any]) -> None:
    for job in jobs:
        job.wait(60)


def on_worker(app: Rota, enqueue: Enqueue) -> None:
    with working(app):
        wait(enqueue())


def on_two_embedded_workers(app: Rota, enqueue: Enqueue) -> None:
    with app.beside(), app.beside():
        wait(enqueue())


def on_server(app: Rota, enqueue: Enqueue) -> None:
    async def main() -> None:
        async with app.lifespan(worker=True)(None):
            await asyncio.to_thread(lambda: wait(enqueue()))

    asyncio.run(main())


def by_drain(app: Rota, enqueue: Enqueue) -> None:
    enqueue()
    app.run_one()
    app.drain()
    app.close()


def by_adrain(app: Rota, enqueue: Enqueue) -> None:
    async def main() -> None:
        await app.arun_one()
        await app.adrain()

    enqueue()
    asyncio.run(main())  # the end of the loop closes the resources


def eagerly(app: Rota, enqueue: Enqueue) -> None:
    app.eager = True
    enqueue()
    app.close()


WAYS = [on_worker, on_two_embedded_workers, on_server, by_drain, by_adrain, eagerly]


@pytest.mark.parametrize("run", WAYS)
def test_resources_open_once_in_order_and_close_in_reverse(memory: Rota, run: Callable[[Rota, Enqueue], None]) -> None:
    events: list[str] = []

    @memory.resource
    def model() -> Iterator[str]:
        thread = threading.current_thread()
        events.append("load")
        yield "model"
        events.append("unload" if threading.current_thread() is thread else "wrong thread")

    @memory.resource
    async def pool() -> AsyncIterator[asyncio.AbstractEventLoop]:
        task = asyncio.current_task()
        events.append(f"connect with {model.get()}")
        yield asyncio.get_running_loop()
        await asyncio.sleep(0.01)
        events.append("disconnect" if asyncio.current_task() is task else "wrong task")

    @memory.task(name="query")
    async def query() -> None:
        events.append("job" if pool.get() is asyncio.get_running_loop() else "wrong loop")

    @memory.task(name="predict")
    def predict() -> None:
        with ThreadPoolExecutor(1) as threads:
            events.append("job" if threads.submit(model.get).result() == model.get() == "model" else "wrong value")

    run(memory, lambda: [query.enqueue(), predict.enqueue(), query.enqueue()])
    assert events == ["load", "connect with model", "job", "job", "job", "disconnect", "unload"]
    with pytest.raises(ResourceError, match="model is not open"):
        model.get()


@pytest.mark.parametrize("run", WAYS[1:])
def test_a_failed_start_claims_nothing_and_closes_earlier_resources(memory: Rota, run: Callable[[Rota, Enqueue], None]) -> None:
    events: list[str] = []

    @memory.resource
    def first() -> Iterator[None]:
        yield
        events.append("closed")

    @memory.resource
    async def second() -> AsyncIterator[None]:
        raise ConnectionError("no database")
        yield

    task = memory.task(name="never")(lambda: events.append("job"))
    task.enqueue()
    with pytest.raises(ResourceError, match="second failed to start: ConnectionError: no database") as raised:
        run(memory, lambda: [task.enqueue()])
    assert isinstance(raised.value.__cause__, ConnectionError)
    assert events == ["closed"]


def test_any_context_manager_is_a_resource(memory: Rota) -> None:
    @contextmanager
    def decorated() -> Iterator[int]:
        yield 1

    @asynccontextmanager
    async def adecorated() -> AsyncIterator[int]:
        yield 2

    class Managed:
        def __enter__(self) -> int:
            return 3

        def __exit__(self, *_: object) -> None: ...

    resources = [memory.resource(each) for each in (decorated, adecorated, Managed, lambda: nullcontext(4))]
    memory.drain()
    assert [each.get() for each in resources] == [1, 2, 3, 4]


def test_a_function_that_cannot_be_a_resource_is_refused(memory: Rota) -> None:
    async def returns() -> int:
        return 1

    for function, message in [(3, "not a function"), (returns, "never yields"), (lambda web: web, "must take no arguments")]:
        with pytest.raises(ConfigError, match=message):
            memory.resource(function)
    memory.resource(lambda: 1)
    with pytest.raises(ResourceError, match="returned int, which is not a context manager"):
        memory.drain()


def test_an_error_at_shutdown_is_logged_and_the_rest_is_closed(memory: Rota, caplog: pytest.LogCaptureFixture) -> None:
    closed = threading.Event()

    @memory.resource
    def first() -> Iterator[None]:
        yield
        closed.set()

    @memory.resource
    def second() -> Iterator[None]:
        yield
        raise OSError("disk full")

    with memory.beside():
        pass
    assert closed.is_set()
    assert "second failed to close" in caplog.text
    assert "disk full" in caplog.text


def test_a_stop_aborts_a_start_up_that_hangs(memory: Rota) -> None:
    starting = threading.Event()

    @memory.resource
    async def hangs() -> AsyncIterator[None]:
        starting.set()
        await asyncio.Event().wait()
        yield

    job = memory.task(name="never")(lambda: None).enqueue()
    worker = Worker(memory)
    worker.start()
    eventually(starting.is_set)
    worker.stop()
    assert (job.refresh().status, worker.trouble) == (State.QUEUED, None)


def test_an_override_replaces_the_resource_without_opening_it(memory: Rota) -> None:
    @memory.resource
    def client() -> Iterator[str]:
        raise AssertionError("opened")
        yield

    task = memory.task(name="use", keep_result=True)(lambda: client.get())
    with client.override("fake"):
        job = task.enqueue()
        memory.drain()
        assert task() == job.refresh().result() == "fake"


def test_a_start_up_hook_may_run_eager_jobs(memory: Rota) -> None:
    memory.eager = True
    warm = memory.task(name="warm", keep_result=True)(lambda: "warm")

    @memory.resource
    async def cache() -> AsyncIterator[list[str]]:
        yield [warm.enqueue().result(), (await warm.aenqueue()).result()]

    warm.enqueue()
    assert cache.get() == ["warm", "warm"]


def run_worker(tmp_path: Path, **variables: str) -> tuple[subprocess.CompletedProcess[str], list[State]]:
    url = f"sqlite:///{tmp_path}/jobs.db"
    command = [sys.executable, "-m", "rota", "worker", "--app", "tests.support.resource_tasks:app", "--burst"]
    environment = {**os.environ, "ROTA_URL": url, "RESOURCE_NOTES": str(tmp_path / "notes"), **variables}
    with Rota(url) as app:
        jobs = [app.send("isolated") for _ in range(3)]
        ended = warm.run(
            [*command, "--concurrency", "1"], env=environment, cwd=Path(__file__).parents[2], capture_output=True, text=True
        )
        return ended, [job.refresh().status for job in jobs]


@pytest.mark.usefixtures("jobs_db")
@pytest.mark.slow
def test_an_isolated_process_opens_its_own_resources_once(tmp_path: Path) -> None:
    ended, states = run_worker(tmp_path)
    assert (ended.returncode, states) == (0, [State.SUCCEEDED] * 3), ended.stderr
    by_process: dict[str, list[str]] = {}
    for pid, word in map(str.split, (tmp_path / "notes").read_text().splitlines()):
        by_process.setdefault(pid, []).append(word)
    assert list(by_process.values()) == [["open", "close"], ["open", "job", "job", "job", "close"]]


@pytest.mark.usefixtures("jobs_db")
def test_the_worker_command_exits_with_the_error_of_a_resource(tmp_path: Path) -> None:
    ended, states = run_worker(tmp_path, RESOURCE_FAILS="1")
    assert (ended.returncode, states) == (1, [State.QUEUED] * 3)
    assert "resource_tasks.loop failed to start: ConnectionError: no database" in ended.stderr
    assert 'raise ConnectionError("no database")' in ended.stderr
