"""A pause stops a job of a `pausable` task between its steps."""

import pytest

from rota import Limit, Rota, current_job
from rota.execution.steps import pauses
from rota.execution.steps.run import Run
from rota.testing import Clock

CUSTOMER = Limit(1, key=lambda customer: customer, name="customer")
SWITCHES = {
    "queue": (lambda app: app.pause("default"), lambda app: app.resume("default")),
    "task": (lambda app: app.pause_task("sync"), lambda app: app.resume_task("sync")),
    "key": (lambda app: app.pause_limit("customer", key=7), lambda app: app.resume_limit("customer", key=7)),
}


@pytest.fixture
def app(store_url):
    with Rota(store_url, clock=Clock()) as app:
        yield app


@pytest.mark.all_stores
@pytest.mark.parametrize("switch", SWITCHES)
def test_a_paused_job_begins_no_step_and_resumes_in_its_position_with_its_only_attempt(app, switch):
    pause, resume = SWITCHES[switch]
    done = []

    def fetch(label: str) -> None:
        done.append(label)
        if label == "first 0":
            app.clock.move(1)
            sync.using(expires="1d").enqueue(7, "second")
            app.clock.move(1)
            pause(app)

    @app.task(name="sync", pausable=True, max_attempts=1, concurrency=CUSTOMER, expires=10)
    def sync(customer: int, name: str) -> None:
        for page in range(2):
            current_job().step(f"page {page}", fetch, f"{name} {page}")

    job = sync.enqueue(7, "first")
    app.drain()
    assert done == ["first 0"]
    app.clock.move(60)
    resume(app)
    app.drain()
    assert (done, job.refresh().status) == (["first 0", "first 1", "second 0", "second 1"], "succeeded")


@pytest.mark.parametrize(("pausable", "key"), [(False, 7), (True, 8)], ids=["not pausable", "another key"])
def test_other_jobs_run_to_their_end(app, pausable, key):
    @app.task(pausable=pausable, concurrency=CUSTOMER)
    def sync(customer: int) -> None:
        current_job().step("pause", lambda: app.pause_limit("customer", key=key))
        current_job().step("fetch", str)

    job = sync.enqueue(7)
    app.drain()
    assert job.refresh().status == "succeeded"


def test_an_async_job_finishes_the_step_under_way_and_enqueues_no_gather(app):
    @app.task(queue="other")
    def enrich() -> None: ...

    async def outer() -> None:
        app.pause("default")
        await current_job().astep("inner", str)

    @app.task(pausable=True)
    async def sync() -> None:
        await current_job().astep("outer", outer)
        await current_job().agather("enrich", enrich, [()])

    job = sync.enqueue()
    app.drain()
    assert ({step.name for step in job.steps()}, app.jobs(task=enrich)) == ({"inner", "outer"}, [])


def test_a_block_whose_step_has_run_is_committed_before_the_job_stops(app):
    done = []

    @app.task(queue="other")
    def notify() -> None: ...

    def book(name: str) -> None:
        done.append(name)
        notify.enqueue()
        app.pause("default")

    @app.task(pausable=True)
    def sync() -> None:
        for names in ("ab", "cd"):
            with app.together():
                for name in names:
                    current_job().step(name, book, name)

    sync.enqueue()
    app.drain(["default"])
    assert (done, len(app.jobs(task=notify))) == (["a", "b"], 2)


def test_a_job_looks_once_a_second_even_if_its_task_runs_again(store_url, monkeypatch):
    began = []
    calls = []
    monkeypatch.setattr(pauses, "monotonic", lambda: began[0] + 0.4 * len(calls))

    def fetch() -> None:
        calls.append(None)
        if len(calls) == 4:  # just after the first look
            app.pause("default")
        if len(calls) % 2:
            raise ConnectionError

    with Rota(store_url) as app:

        @app.task(pausable=True)
        def sync() -> None:
            began.append(current_job()._attempt.started / 1e9)
            for page in range(9):
                current_job().using(retry="0s").step(f"page {page}", fetch)

        sync.enqueue()
        app.drain()
    assert len(calls) == 6


@pytest.mark.parametrize(("switch", "seconds"), [("task", 1), ("queue", None)])
def test_a_job_of_a_paused_task_is_kept_until_other_workers_have_read_the_pause(store_url, monkeypatch, switch, seconds):
    pause, _ = SWITCHES[switch]
    waits = []

    async def note_wait(run, call, remaining):
        waits.append(remaining(lambda: None))

    monkeypatch.setattr(Run, "pause_while", note_wait)
    with Rota(store_url) as app:

        @app.task(name="sync", pausable=True)
        def sync() -> None:
            now = current_job()._attempt.started // 10**9 + 2
            monkeypatch.setattr(pauses, "monotonic", lambda: now)
            pause(app)
            current_job().step("page", int)

        sync.enqueue()
        app.drain()
    assert waits[0] == seconds
