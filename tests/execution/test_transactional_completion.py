"""Jobs that run in the caller and finish in their own transactions."""

from __future__ import annotations

import logging
import sqlite3
from contextlib import closing, suppress
from pathlib import Path

import pytest

from rota import LeaseLost, NotSupported, Rota, State, current_job
from rota.model import Progress
from rota.tasks.current_job import CurrentJob
from support.effects import Connection, connect, effects, note_effect, prepare, transaction

pytestmark = pytest.mark.all_stores(quick=True)


@pytest.fixture
def store_url(effects_url: str) -> str:
    """Of a store to which a body can have a connection of its own; there is a table for its effects."""
    return effects_url


def test_drain_reports_a_job_that_its_task_function_finished(app: Rota, store_url: str) -> None:
    @app.task(name="pay", keep_result=True)
    def pay() -> int:
        current_job().progress(1, 3, "paid")
        with transaction(store_url) as own:
            note_effect(own, current_job().id)
            current_job().finish_within(own, result=7)
        current_job().progress(2, 3, "too late")
        return 8

    job = pay.enqueue()
    assert [str(event) for event in app.drain()] == ["ran pay"]
    assert (job.refresh().status, job.result(), effects(store_url)) == (State.SUCCEEDED, 7, [job.id])
    assert job.progress == Progress(1, 3, "paid")
    assert app.workers() == []


@pytest.mark.slow(unless="sqlite")
def test_an_error_that_rolls_the_transaction_back_fails_the_attempt(app: Rota, store_url: str) -> None:
    @app.task(name="pay", retry=0, max_attempts=2)
    def pay() -> None:
        with transaction(store_url) as own:
            note_effect(own, current_job().id)
            current_job().finish_within(own)
            raise ValueError("no money")

    job = pay.enqueue()
    assert [str(event) for event in app.drain()] == [f"failed pay on attempt {n}: no money" for n in (1, 2)]
    assert (job.refresh().status, effects(store_url)) == (State.FAILED, [])


@pytest.mark.slow(unless="sqlite")
def test_an_error_after_the_commit_is_reported(app: Rota, store_url: str, caplog: pytest.LogCaptureFixture) -> None:
    @app.task(name="pay")
    def pay() -> None:
        with transaction(store_url) as own:
            current_job().finish_within(own)
        raise ValueError("late")

    job = pay.enqueue()
    assert [str(event) for event in app.drain()] == ["ran pay"]
    assert job.refresh().status is State.SUCCEEDED
    [line] = [record.getMessage() for record in caplog.records if record.levelno >= logging.WARNING]
    assert line.startswith(f"pay failed after it had completed job {job.id} in a committed transaction")


@pytest.mark.slow(unless="sqlite")
def test_hooks_see_the_success(app: Rota, store_url: str) -> None:
    successes: list[object] = []

    @app.on_success
    def record_success(job: CurrentJob, result: object) -> None:
        successes.append((job.id, result))
        with (
            transaction(store_url) as own,
            pytest.raises(LeaseLost, match="has ended: call finish_within from the task function"),
        ):
            job.finish_within(own)

    @app.task(keep_result=True)
    def pay() -> int:
        with transaction(store_url) as own:
            current_job().finish_within(own, result=7)
        return 8

    job = pay.enqueue()
    app.drain()
    assert successes == [(job.id, 7)]


def test_the_callers_own_transaction_may_be_committed_after_the_run(postgres_url: str) -> None:
    with Rota(postgres_url) as app:
        own: Connection = connect(postgres_url)

        @app.task(name="pay")
        def pay() -> None:
            note_effect(own, current_job().id)
            current_job().finish_within(own)

        paid, undone = pay.enqueue(), pay.enqueue()
        assert str(app.run_one()) == "ran pay"
        assert paid.refresh().status is State.RUNNING
        own.commit()
        assert paid.refresh().status is State.SUCCEEDED
        assert str(app.run_one()) == "ran pay"
        own.rollback()
        own.close()
        assert effects(postgres_url) == [paid.id]
        worker = app.workers()[-1]  # it left, and is looked at once more for the job that it left behind
        assert app.store.rescue(10, now=worker.lease_until).lost[0].id == undone.id


def test_the_memory_store_refuses_finish_within() -> None:
    with Rota("memory://") as app:

        @app.task(max_attempts=1)
        def pay() -> None:
            with closing(sqlite3.connect(":memory:")) as own:
                current_job().finish_within(own)

        job = pay.enqueue()
        app.drain()
        [attempt] = job.attempts()
    assert attempt.failure is not None
    assert attempt.failure.type.endswith((NotSupported.__name__, "Elsewhere"))


def test_in_eager_mode_the_task_function_runs_and_nothing_is_recorded(tmp_path: Path) -> None:
    url = f"sqlite:///{tmp_path / 'shop.db'}"
    prepare(url)
    with Rota(url, eager=True) as app:

        @app.task(keep_result=True)
        def pay() -> int:
            with transaction(url) as own:
                note_effect(own, current_job().id)
                current_job().finish_within(own, result=7)
            return 8

        @app.task
        def wrong() -> None:
            current_job().finish_within(object())

        job = pay.enqueue()
        assert (job.status, job.result(), effects(url)) == (State.SUCCEEDED, 7, [job.id])
        assert "is not a supported connection" in str(wrong.enqueue().reason)


@pytest.mark.slow(unless="postgres")
def test_items_that_are_emitted_in_the_transaction_are_stored_with_the_success(app: Rota, store_url: str) -> None:
    @app.task(name="pay")
    def pay() -> None:
        with transaction(store_url) as own:
            note_effect(own, current_job().id)
            for n in range(3):
                current_job().emit("log", n)
            current_job().finish_within(own)

    job = pay.enqueue()
    app.drain()
    assert (list(job.stream("log")), job.status) == ([(1, 0), (2, 1), (3, 2)], State.SUCCEEDED)


@pytest.mark.slow(unless="sqlite")
def test_a_task_that_has_swallowed_its_suspension_cannot_finish_its_job(app: Rota, store_url: str) -> None:
    @app.task(name="pay")
    def pay() -> None:
        with suppress(BaseException):
            current_job().sleep("cooling-off", 3600)
        with transaction(store_url) as own:
            note_effect(own, current_job().id)
            current_job().finish_within(own)

    job = pay.enqueue()
    app.run_one()
    assert (job.refresh().status, effects(store_url)) == (State.SCHEDULED, [])
