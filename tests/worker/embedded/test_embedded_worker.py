"""An embedded worker starts and stops with its host program, and its crashes do not affect that program."""

from __future__ import annotations

import asyncio
import logging
import multiprocessing
import threading
from collections.abc import Callable, Iterator
from contextlib import closing

import anyio
import psutil
import pytest
import trio

from rota import Job, Rota, State, current_job
from rota.admin.health.problems.kinds import ProblemKind
from rota.errors import ConfigError
from rota.worker.embedded import restarter
from rota.worker.embedded.worker import run_in_thread
from support.patience import PATIENCE
from support.postgres_servers import PostgresServer
from support.workers import eventually, working

pytestmark = pytest.mark.slow


def threads() -> set[str]:
    return {thread.name for thread in threading.enumerate() if thread.name.startswith("rota")}


async def soon(check: Callable[[], bool]) -> None:
    await asyncio.to_thread(eventually, check)


def test_an_embedded_worker_creates_the_tables_and_serves_only_its_queues(app: Rota) -> None:
    @app.task(name="deliver", queue="mail")
    def deliver() -> None: ...

    with app.beside(queues=["mail"]):
        other = deliver.using(queue="other").enqueue()
        assert deliver.enqueue().wait(PATIENCE).status is State.SUCCEEDED
        (row,) = app.workers()
        assert (row.queues, row.concurrency, row.trouble) == (["mail"], 4, None)
        assert other.refresh().status is State.QUEUED


def test_a_stopped_embedded_worker_leaves_no_thread_and_no_worker_row(app: Rota) -> None:
    @app.task
    def plain() -> None: ...

    @app.task
    async def coroutine() -> None: ...

    before = threads()
    with app.beside() as worker:
        assert worker.alive
        for job in [*plain.enqueue_many([()] * 10), *coroutine.enqueue_many([()] * 10)]:
            job.wait(PATIENCE)
    eventually(lambda: threads() == before)
    assert app.workers() == []
    assert not worker.alive


def test_an_embedded_worker_can_be_started_again_after_a_stop(app: Rota) -> None:
    @app.task
    def quick() -> None: ...

    worker = app.beside()
    worker.stop()
    for _ in range(2):
        worker.start()
        assert quick.enqueue().wait(PATIENCE).status is State.SUCCEEDED
        worker.stop()


def test_starting_a_running_embedded_worker_is_refused(app: Rota) -> None:
    with app.beside() as worker, pytest.raises(ConfigError, match="already running"):
        worker.start()


def test_an_embedded_worker_refuses_invalid_settings_as_it_starts(app: Rota) -> None:
    with pytest.raises(ConfigError, match="an integer of at least 1"), app.beside(concurrency=0):
        pass
    with pytest.raises(ConfigError, match="no store is known"), Rota("nothing://").beside():
        pass
    eventually(lambda: threads() == set())


def test_a_job_that_outlasts_the_shutdown_timeout_is_released_without_using_an_attempt(app: Rota) -> None:
    begun, go = threading.Event(), threading.Event()

    @app.task
    def slow() -> None:
        begun.set()
        go.wait(PATIENCE)

    with app.beside(shutdown_timeout=0.1):
        job = slow.enqueue()
        assert begun.wait(PATIENCE)
    assert (job.refresh().status, job.attempt) == (State.QUEUED, 0)
    go.set()


def test_ctrl_c_at_the_very_start_of_a_stop_releases_the_jobs(app: Rota, monkeypatch: pytest.MonkeyPatch) -> None:
    began = threading.Event()
    interrupts = [KeyboardInterrupt()]

    @app.task
    async def linger() -> None:
        began.set()
        await asyncio.Event().wait()

    def interrupt(_level: int, message: str, *_: object) -> None:
        if message.startswith("stopping") and interrupts:
            raise interrupts.pop()

    job = linger.enqueue()
    monkeypatch.setattr("rota.worker.worker.log_or_go_on", interrupt)
    with pytest.raises(KeyboardInterrupt), app.beside(shutdown_timeout=600):
        assert began.wait(PATIENCE)
    assert (job.refresh().status, app.workers()) == (State.QUEUED, [])


def test_neither_start_nor_stop_waits_for_an_unavailable_store(caplog: pytest.LogCaptureFixture) -> None:
    unavailable = Rota("postgresql://nobody@/none?host=/nowhere")

    @unavailable.task(concurrency=1)
    def limited() -> None: ...

    with unavailable, unavailable.beside():
        eventually(lambda: "the store is unavailable" in caplog.text)
    eventually(lambda: threads() == set())


def test_several_workers_in_one_process_serve_their_own_queues(app: Rota) -> None:
    @app.task
    def quick() -> None: ...

    with app.beside(queues=["mail"]), app.beside(queues=["reports"]), working(app, queues=["default"]):
        jobs = [quick.using(queue=queue).enqueue() for queue in ("mail", "reports", "default")]
        assert {job.wait(PATIENCE).status for job in jobs} == {State.SUCCEEDED}
        assert sorted(str(row.queues) for row in app.workers()) == ["['default']", "['mail']", "['reports']"]


def test_an_eager_app_needs_no_worker() -> None:
    app = Rota(eager=True)
    with app.beside() as worker:
        assert threads() == set()
        assert not worker.alive


def test_a_multiprocessing_child_is_not_warned_that_it_has_no_worker(app: Rota, caplog: pytest.LogCaptureFixture) -> None:
    with app.beside():
        fork = multiprocessing.get_context("fork")
        receiver, sender = fork.Pipe(duplex=False)
        child = fork.Process(target=_send_warning_count, args=(caplog, sender))
        child.start()
        assert receiver.recv() == 0
        child.join(PATIENCE)


def _send_warning_count(caplog: pytest.LogCaptureFixture, sender: multiprocessing.connection.Connection) -> None:
    sender.send(sum("has none" in record.getMessage() for record in caplog.records))


def test_the_event_loop_keeps_running_during_the_shutdown(app: Rota) -> None:
    begun, asked, go = threading.Event(), threading.Event(), threading.Event()

    @app.task
    def slow() -> None:
        begun.set()
        eventually(lambda: current_job().should_stop)
        asked.set()
        go.wait(PATIENCE)

    async def loosen() -> None:
        await asyncio.to_thread(asked.wait, PATIENCE)
        go.set()

    async def serve() -> Job[None]:
        async with app.beside(shutdown_timeout=PATIENCE):
            job = await slow.aenqueue()
            await soon(begun.is_set)
            loosening = asyncio.create_task(loosen())
        await loosening
        return job

    # Were the loop held up, nobody would let the body go.
    assert asyncio.run(serve()).refresh().status is State.SUCCEEDED


def test_a_cancelled_anyio_scope_ends_after_the_jobs_are_released(app: Rota) -> None:
    begun = asyncio.Event()

    @app.task
    async def slow() -> None:
        begun.set()
        await anyio.sleep_forever()

    async def serve() -> None:
        job = await slow.aenqueue()
        with anyio.CancelScope() as scope:
            async with app.beside(shutdown_timeout=600):
                await begun.wait()
                scope.cancel()
        assert (scope.cancelled_caught, job.refresh().status, app.workers()) == (True, State.QUEUED, [])

    asyncio.run(serve())


@pytest.mark.parametrize("is_lifespan", [False, True], ids=["beside", "lifespan"])
def test_a_cancelled_trio_scope_ends_after_the_jobs_are_released(app: Rota, is_lifespan: bool, monkeypatch) -> None:
    begun, closed = threading.Event(), threading.Event()

    @app.task
    async def slow() -> None:
        begun.set()
        await asyncio.Event().wait()

    async def serve() -> None:
        job = await slow.aenqueue()
        with trio.CancelScope() as scope:
            async with (
                app.lifespan(worker=True, shutdown_timeout=600)(None) if is_lifespan else app.beside(shutdown_timeout=600)
            ):
                assert await trio.to_thread.run_sync(begun.wait, PATIENCE)
                scope.cancel()
        assert (scope.cancelled_caught, job.refresh().status, app.workers()) == (True, State.QUEUED, [])

    with monkeypatch.context() as patch:
        patch.setattr(Rota, "close", lambda _: closed.set())
        trio.run(serve)
    assert closed.is_set() == is_lifespan


def test_a_cancelled_anyio_scope_does_not_wait_for_a_resource_to_open(app: Rota, monkeypatch) -> None:
    monkeypatch.setattr("rota.tasks.resources.environment.CLOSE_TIMEOUT", 2 * PATIENCE)
    opening, go, opened = threading.Event(), threading.Event(), threading.Event()

    @app.resource
    def model() -> Iterator[None]:
        opening.set()
        go.wait(PATIENCE)
        opened.set()
        yield

    async def serve() -> None:
        async with anyio.create_task_group() as group:
            group.start_soon(worker.__aenter__)
            await asyncio.to_thread(opening.wait)
            group.cancel_scope.cancel()
        assert not opened.is_set()
        go.set()
        await soon(lambda: threads() == set())  # the shutdown goes on in a thread, and needs the loop

    worker = app.beside()
    asyncio.run(serve())


def test_cancelling_astop_releases_the_jobs_at_once(app: Rota) -> None:
    begun, go = threading.Event(), threading.Event()

    @app.task
    def slow() -> None:
        begun.set()
        go.wait(PATIENCE)

    async def serve() -> Job[None]:
        worker = app.beside(shutdown_timeout=600)
        await worker.astart()
        job = await slow.aenqueue()
        await soon(begun.is_set)
        ending = asyncio.create_task(worker.astop())
        await soon(lambda: worker._stopping is not None)
        ending.cancel()
        with pytest.raises(asyncio.CancelledError):
            await ending
        return job

    job = asyncio.run(serve())
    assert (job.refresh().status, job.attempt) == (State.QUEUED, 0)
    go.set()


class FailingHandler(logging.Handler):
    """A handler of the program's that fails for so many of the lines in which a worker says hello."""

    def __init__(self, times: int) -> None:
        super().__init__()
        self.times = times

    def emit(self, record: logging.LogRecord) -> None:
        if "serves" in record.getMessage() and self.times:
            self.times -= 1
            raise OSError("the log is full")


@pytest.fixture
def failing_handler(monkeypatch: pytest.MonkeyPatch) -> Iterator[FailingHandler]:
    monkeypatch.setattr(restarter, "_MIN_DELAY", 0.2)
    log = logging.getLogger("rota")
    handler = FailingHandler(times=2)
    log.addHandler(handler)
    former = log.level
    log.setLevel(logging.INFO)
    yield handler
    log.setLevel(former)
    log.removeHandler(handler)


def test_a_crashed_embedded_worker_is_restarted_and_check_reports_it(
    app: Rota, failing_handler: FailingHandler, caplog: pytest.LogCaptureFixture
) -> None:
    @app.task
    def quick() -> None: ...

    failing_handler.times = 1000
    with app.beside(name="web-1"):
        eventually(lambda: any("it is down" in problem.text for problem in app.check()))
        failing_handler.times = 0
        job = quick.enqueue()
        assert job.wait(PATIENCE).status is State.SUCCEEDED
        (problem,) = app.check()
        assert problem.trouble is ProblemKind.FALLEN
        assert "web-1 crashed (OSError: the log is full); it was restarted" in problem.text
        (row,) = app.workers()
        assert row.trouble == "OSError: the log is full"
    assert "the embedded worker crashed (OSError: the log is full); restarting in" in caplog.text
    assert app.workers() == []


def test_a_log_handler_that_always_raises_crashes_the_worker_but_does_not_block_its_stop(
    app: Rota, failing_handler: FailingHandler, monkeypatch: pytest.MonkeyPatch
) -> None:
    @app.task
    def quick() -> None: ...

    monkeypatch.setattr(failing_handler, "emit", _refuse)
    with app.beside():
        eventually(lambda: any("it is down" in problem.text for problem in app.check()))
        monkeypatch.setattr(failing_handler, "emit", lambda _record: None)
        assert quick.enqueue().wait(PATIENCE).status is State.SUCCEEDED
        monkeypatch.setattr(failing_handler, "emit", _refuse)
    assert app.workers() == []
    eventually(lambda: threads() == set())


def _refuse(record: logging.LogRecord) -> None:
    raise OSError("the log is full")


def test_restarts_after_crashes_back_off(app: Rota, failing_handler: FailingHandler, caplog: pytest.LogCaptureFixture) -> None:
    failing_handler.times = 4
    with app.beside():
        eventually(lambda: failing_handler.times == 0)
    waits = [
        float(record.args[1]) for record in caplog.records if "worker crashed" in record.msg and isinstance(record.args, tuple)
    ]
    assert waits == sorted(waits)
    assert waits[-1] > 2 * waits[0]


def test_a_stop_does_not_wait_for_the_restart_delay_of_a_crashed_worker(
    app: Rota, failing_handler: FailingHandler, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(restarter, "_MIN_DELAY", 3600.0)
    with app.beside() as worker:
        eventually(lambda: bool(app.workers()) and not worker.alive)
    assert app.workers() == []
    eventually(lambda: threads() == set())


@pytest.mark.slow
def test_a_stop_returns_in_bounded_time_although_the_store_is_hung(caplog: pytest.LogCaptureFixture) -> None:
    begun, go, ended = threading.Event(), threading.Event(), threading.Event()
    with closing(PostgresServer()) as server, Rota(_started(server)) as app:

        @app.task
        def slow() -> None:
            begun.set()
            go.wait(PATIENCE)

        worker = app.beside(shutdown_timeout=0.1)
        worker.start()
        slow.enqueue()
        assert begun.wait(PATIENCE)
        postmaster = psutil.Process(server._pid())
        silent = [postmaster, *postmaster.children(recursive=True)]
        try:
            for process in silent:
                process.suspend()
            ending = threading.Thread(target=lambda: (worker.stop(), ended.set()))
            ending.start()
            # Its lease, and what a network may be silent for, are far longer than this.
            assert ended.wait(20)
            assert "did not stop in time" in caplog.text
        finally:
            for process in silent:
                process.resume()
            go.set()
        ending.join(PATIENCE)
        eventually(lambda: not app.workers())


def _started(server: PostgresServer) -> str:
    server.start()
    return server.url()


def test_the_event_loop_keeps_running_while_a_cancelled_call_ends() -> None:
    cancelled, turned = threading.Event(), threading.Event()

    async def main() -> None:
        call = asyncio.create_task(run_in_thread(lambda: turned.wait(PATIENCE), cancelled.set))
        await asyncio.sleep(0)
        call.cancel()
        await asyncio.sleep(0.2)
        assert not call.done()
        turned.set()
        await asyncio.wait([call])
        assert (cancelled.is_set(), call.cancelled()) == (True, True)

    asyncio.run(main())
