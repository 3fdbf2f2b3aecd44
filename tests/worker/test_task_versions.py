"""A job keeps the version of its task that it began with, through rolling deploys and rollbacks."""

from __future__ import annotations

import json
import sqlite3
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner

from dashboard.shop import client_of, text
from rota import Blueprint, ConfigError, Rota, Snooze, State, current_job
from rota.cli.commands.jobs.list import jobs
from rota.errors import StoreUnavailable
from rota.testing import Clock, drain_through, fake_job
from rota.testing.contract.helpers import worker_row
from support.stores import kinds, ready_url
from support.workers import eventually, working
from worker import versioned_tasks

Deploy = Callable[..., Rota]
HOUR = 3600
ON_SQLITE = pytest.mark.parametrize("store_url", ["sqlite"], indirect=True)


@pytest.fixture(params=kinds("sqlite", "postgres", "redis"))
def store_url(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[str]:
    """The stores that several apps can share."""
    with ready_url(request.param, request, tmp_path) as url:
        yield url


@pytest.fixture
def clock() -> Clock:
    return Clock()


@pytest.fixture
def calls() -> list[str]:
    """The steps and hooks that ran, each with the version of the code."""
    return []


@pytest.fixture
def deploy(store_url: str, clock: Clock, calls: list[str]) -> Iterator[Deploy]:
    """Return a function that makes an app with this version of the task `onboard`. Version 2 adds a step before its sleep."""
    with ExitStack() as stack:

        def make(version: int, *, coroutine: bool = False, **options: Any) -> Rota:
            app = stack.enter_context(Rota(store_url, clock=clock, strict_steps="arguments"))

            def onboard() -> int:
                job = current_job()
                job.step("welcome", lambda: calls.append(f"welcome {version}"))
                if version >= 2 and job.version >= 2:
                    job.step("crm", lambda: calls.append(f"crm {version}"))
                job.sleep("wait", HOUR)
                return job.version

            async def aonboard() -> int:
                job = current_job()
                await job.asleep("wait", HOUR)
                return job.version

            app.task(name="onboard", version=version, keep_result=True, **options)(aonboard if coroutine else onboard)
            app.on_start(lambda job: calls.append(f"hook {version} for {job.version}"))
            return app

        yield make


def begun(app: Rota, **options: Any) -> Any:
    job = app.tasks["onboard"].using(**options).enqueue()
    app.drain()
    return job.refresh()


@pytest.mark.all_stores(quick=True)
@pytest.mark.slow(unless="sqlite|redis")
def test_a_job_goes_on_with_the_version_that_it_began_with(deploy: Deploy, calls: list[str]) -> None:
    old, new = deploy(1), deploy(2)
    waiting = begun(old)
    unbegun = old.tasks["onboard"].enqueue()
    assert waiting.row.version is None
    calls.clear()
    new.drain()
    drain_through(deploy(3), hours=2)
    assert [(job.refresh().result(), job.row.version) for job in (waiting, unbegun)] == [(1, 1), (2, 2)]
    assert sorted(calls) == ["crm 2", "hook 2 for 2", "hook 3 for 1", "hook 3 for 2", "welcome 2"]


def test_a_job_that_saved_nothing_under_version_1_gets_the_new_version(app: Rota, store_url: str) -> None:
    job = app.task(name="flaky", retry=HOUR)(lambda: 1 / 0).enqueue()
    app.drain()
    job.retry()
    with Rota(store_url) as new:
        new.task(name="flaky", keep_result=True, version=2)(lambda: current_job().version)
        new.drain()
    assert job.refresh().result() == 2


@pytest.mark.parametrize("coroutine", [False, True])
@pytest.mark.slow(unless="True")
def test_a_rollback_uses_no_attempt_of_a_job_that_needs_the_newer_version(
    deploy: Deploy, clock: Clock, calls: list[str], coroutine: bool
) -> None:
    options = {"coroutine": coroutine, "at_most_once": True, "max_attempts": 1}
    old, new = deploy(1, **options), deploy(2, **options)
    job, next_one = begun(new, sequence="s", halt=True), begun(new, sequence="s")
    calls.clear()
    drain_through(old, hours=5)
    assert (job.refresh().status, job.attempt, calls) == (State.SCHEDULED, 0, [])
    assert job.reason == "it needs version 2 of onboard, and this worker has version 1"
    assert 12 < job.row.claim < 30  # it backs off, and outlasts the limit for unknown tasks
    drain_through(new, hours=2)
    assert (job.refresh().result(), next_one.refresh().result()) == (2, 2)


@pytest.mark.all_stores
@pytest.mark.parametrize("concurrency", [None, 1])
@pytest.mark.slow(unless="None")
def test_an_older_worker_leaves_the_task_to_a_newer_one(
    deploy: Deploy, clock: Clock, calls: list[str], concurrency: Any
) -> None:
    old, new = (deploy(version, concurrency=concurrency, at_most_once=True) for version in (1, 2))
    other = old.task(name="other")(lambda: None)
    waiting = [begun(new) for _ in range(3)]
    calls.clear()
    clock.move(HOUR)
    busy = worker_row(tasks=["onboard"], task_versions={"onboard": 2}, lease=10**10)
    old.store.join(busy, old.now())
    with working(old, poll=0.05):
        eventually(lambda: any("higher version" in (job.refresh().reason or "") for job in waiting))
        assert other.enqueue().wait(60).status is State.SUCCEEDED
        with working(new, poll=0.05):  # the clock stands still, so no job was delayed
            assert [job.wait(60).result() for job in waiting] == [2, 2, 2]
    assert all(job.attempt == 1 and job.row.claim <= 3 for job in waiting)
    assert sorted(calls) == ["hook 1 for 1", *["hook 2 for 2"] * 3]


def test_explain_and_the_check_name_a_job_that_no_worker_can_run(deploy: Deploy, clock: Clock) -> None:
    old, new = deploy(1), deploy(2)
    job, _ = begun(new), begun(old)

    def problems() -> list[tuple[Any, ...]]:
        return [(each.job, each.jobs, each.severity) for each in old.check() if each.name == "task-version"]

    with working(old, poll=0.05, lease=10 * HOUR):
        eventually(old.workers)
        assert problems() == [(job.id, 1, "warning")]
        clock.move(HOUR)
        eventually(lambda: "it needs version 2" in (job.refresh().reason or "") and job.status is State.SCHEDULED)
        assert problems() == [(job.id, 1, "critical")]
        assert "It needs version 2 of onboard, and the live workers of its queue have version 1" in str(job.explain())
        with working(new, queues=["elsewhere"]):
            eventually(lambda: len(old.workers()) == 2)
            assert len(problems()) == 1
        with working(new):
            eventually(lambda: len(old.workers()) == 2)
            assert problems() == []
            assert "It needs version" not in str(job.explain())


@pytest.mark.parametrize(
    ("retry", "version"), [({}, 1), ({"from_step": "wait"}, 1), ({"from_step": "welcome"}, 2), ({"fresh": True}, 2)]
)
def test_a_job_that_starts_over_gets_the_current_version(deploy: Deploy, retry: dict[str, Any], version: int) -> None:
    job = begun(deploy(1))
    new = deploy(2)
    job.retry()
    new.drain()
    assert job.refresh().row.version == 1
    job.retry(**retry)
    drain_through(new, hours=2)
    assert job.refresh().result() == version


@ON_SQLITE
@pytest.mark.parametrize("in_transaction", [False, True])
def test_no_step_is_saved_once_a_failover_has_lost_the_version(app: Rota, store_url: str, in_transaction: bool) -> None:
    seen = []

    @app.task(version=2)
    def ship() -> None:
        job = current_job()
        seen.append(job.version)
        with closing(sqlite3.connect(store_url.removeprefix("sqlite:///"))) as connection:
            if len(seen) == 1:
                with connection:
                    connection.execute("update rota_jobs set version = null")
            with connection:
                if in_transaction:
                    job.step_within(connection, "new", int)
                else:
                    job.step("new", int)
        raise Snooze(0 if len(seen) == 1 else HOUR)

    job = ship.enqueue()
    app.drain()
    assert (seen, job.refresh().row.version, job.attempt) == ([2, 2], 2, 0)


@ON_SQLITE
def test_an_outage_before_the_version_is_stored_fails_no_job(deploy: Deploy, calls: list[str], monkeypatch) -> None:
    def unavailable(*_: object) -> None:
        raise StoreUnavailable("the server is down")

    app = deploy(2, at_most_once=True)
    job = app.tasks["onboard"].enqueue()
    with monkeypatch.context() as patch:
        patch.setattr("rota.stores.sql.steps.save.pin_version", unavailable)
        with working(app):
            eventually(lambda: "could not be stored" in (job.refresh().reason or ""))
    assert (job.status, job.attempt, calls) == (State.SCHEDULED, 0, [])
    drain_through(app, hours=2)
    assert job.refresh().result() == 2


@pytest.mark.parametrize("coroutine", [False, True])
def test_a_worker_stores_the_version_for_the_hooks_too(app: Rota, coroutine: bool) -> None:
    async def version() -> int:
        return current_job().version

    seen = []
    app.on_success(lambda job, result: seen.append((job.version, result)))
    task = app.task(name="task", version=3, keep_result=True)(version if coroutine else lambda: current_job().version)
    with working(app):
        job = task.enqueue().wait(60)
        assert (eventually(lambda: seen), job.row.version) == ([(3, 3)], 3)


def test_an_isolated_process_with_older_code_leaves_the_job(store_url: str, monkeypatch) -> None:
    versioned_tasks.app.url = store_url
    with versioned_tasks.app as app, working(app):
        assert versioned_tasks.report.enqueue().wait(60).result() == 2
        monkeypatch.setattr(versioned_tasks.report, "version", 3)  # the files were rolled back under a running worker
        job = versioned_tasks.report.enqueue()
        assert eventually(lambda: job.refresh().reason).startswith("it needs version 3")
        eventually(lambda: (job.refresh().status, job.attempt) == (State.SCHEDULED, 0))


def test_eager_mode_blueprints_and_fake_jobs_have_the_version() -> None:
    blueprint = Blueprint()
    task = blueprint.task(name="task", version=2, keep_result=True)(
        lambda: current_job().step("v", lambda: current_job().version)
    )
    with Rota("memory://", eager=True) as app:
        app.include(blueprint)
        assert task.enqueue().result() == 2
    with fake_job(version=4):
        assert task() == 4
    with fake_job():
        assert task() == 1


def test_a_version_above_1_is_shown(deploy: Deploy, store_url: str) -> None:
    app = deploy(2)
    for job, version in ((begun(deploy(1)), 1), (begun(app), 2)):
        show = ["show", job.id, "--url", store_url]
        assert json.loads(CliRunner().invoke(jobs, [*show, "--json"]).stdout)["version"] == version
        assert (f"version    {version}" in CliRunner().invoke(jobs, show).stdout) == (version > 1)
        assert (f"Version {version}" in text(client_of(app).get(f"/jobs/{job.id}"))) == (version > 1)


@pytest.mark.parametrize("version", [0, True, 2.0, "2", 2**31])
def test_a_version_is_a_whole_number(app: Rota, version: Any) -> None:
    with pytest.raises(ConfigError, match="pass a whole number from 1"):
        app.task(version=version)


def test_a_batch_takes_no_version(app: Rota) -> None:
    with pytest.raises(ConfigError, match="a batch has no steps"):
        app.batch(size=2, wait=1, version=2)  # type: ignore[call-arg]
