"""Jobs that finish in the same transaction as their effects, with `finish_within`."""

from __future__ import annotations

import logging
import threading
from pathlib import Path

import pytest

from rota import LeaseLost, MoveRefused, Retry, Rota, Snooze, State, current_job
from rota._utils.clock import SECOND
from rota.tasks.job import Job
from support.effects import connect, effects, note_effect, prepare, transaction
from support.patience import PATIENCE
from support.workers import eventually, rescue_all, working
from worker import completion_tasks
from worker.timers import StartTimeout

pytestmark = pytest.mark.all_stores


@pytest.fixture
def store_url(effects_url: str) -> str:
    """Of a store to which a body can have a connection of its own; there is a table for its effects."""
    return effects_url


def warnings_in(caplog: pytest.LogCaptureFixture) -> list[str]:
    return [record.getMessage() for record in caplog.records if record.levelno >= logging.WARNING]


def times_logged(caplog: pytest.LogCaptureFixture, line: str) -> int:
    return sum(record.getMessage() == line for record in caplog.records)


def test_effects_and_the_success_commit_together(app: Rota, store_url: str, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.INFO)

    @app.task(name="pay", keep_result=True)
    def pay() -> int:
        with transaction(store_url) as own:
            note_effect(own, current_job().id)
            current_job().finish_within(own, result=7)
        return 8

    with working(app):
        job = pay.enqueue()
        assert job.wait(PATIENCE).result() == 7
        eventually(lambda: times_logged(caplog, "ran pay") == 1)
    assert effects(store_url) == [job.id]
    assert (job.attempt, job.attempts(), warnings_in(caplog)) == (1, [], [])


def test_a_waiter_sees_the_success_at_the_commit_and_not_before(app: Rota, store_url: str) -> None:
    committed, go = threading.Event(), threading.Event()
    seen = []

    @app.task
    def pay() -> None:
        with transaction(store_url) as own:
            current_job().finish_within(own)
            seen.append(app.get(current_job().id).status)
        committed.set()
        go.wait(PATIENCE)

    with working(app):
        job = pay.enqueue()
        assert committed.wait(PATIENCE)
        assert job.refresh().status is State.SUCCEEDED
        go.set()
    assert seen == [State.RUNNING]


def test_a_job_whose_transaction_rolls_back_with_an_error_is_retried(app: Rota, store_url: str) -> None:
    @app.task(retry="0s")
    def pay() -> None:
        with transaction(store_url) as own:
            note_effect(own, current_job().id)
            current_job().finish_within(own)
            if current_job().attempt == 1:
                raise ValueError("the first try broke")

    with working(app):
        job = pay.enqueue()
        assert job.wait(PATIENCE).status is State.SUCCEEDED
    assert effects(store_url) == [job.id]
    assert [attempt.outcome for attempt in job.attempts()] == ["again"]


def test_a_task_function_that_rolls_back_and_returns_succeeds_normally(app: Rota, store_url: str) -> None:
    @app.task(keep_result=True)
    def pay() -> str:
        own = connect(store_url)
        current_job().finish_within(own)
        own.rollback()
        own.close()
        return "nothing to pay"

    with working(app):
        assert pay.enqueue().wait(PATIENCE).result() == "nothing to pay"


def test_a_task_function_may_try_again_itself_after_a_rollback(app: Rota, store_url: str) -> None:
    @app.task
    def pay() -> None:
        for attempt in (1, 2):
            own = connect(store_url)
            note_effect(own, current_job().id)
            current_job().finish_within(own)
            if attempt == 1:
                own.rollback()
            else:
                own.commit()
            own.close()

    with working(app):
        job = pay.enqueue()
        assert job.wait(PATIENCE).status is State.SUCCEEDED
    assert effects(store_url) == [job.id]


@pytest.mark.parametrize(
    ("error", "expected"),
    [
        (ValueError("late"), "pay failed after it had completed job {id} in a committed transaction"),
        (Retry(after=60), "pay failed after it had completed job {id} in a committed transaction"),
        (Snooze(60), "pay raised Snooze after it had completed job {id}; the job stays succeeded"),
    ],
    ids=["error", "retry", "snooze"],
)
def test_an_exception_after_the_commit_is_logged_and_the_job_stays_succeeded(
    app: Rota, store_url: str, caplog: pytest.LogCaptureFixture, error: Exception, expected: str
) -> None:
    @app.task(name="pay", retry="0s")
    def pay() -> None:
        with transaction(store_url) as own:
            note_effect(own, current_job().id)
            current_job().finish_within(own)
        raise error

    with working(app):
        job = pay.enqueue()
        eventually(lambda: warnings_in(caplog))
    assert job.refresh().status is State.SUCCEEDED
    assert (effects(store_url), job.attempts()) == ([job.id], [])
    [line] = warnings_in(caplog)
    assert line.startswith(expected.format(id=job.id))


def test_a_second_finish_is_refused_and_its_effects_are_rolled_back(app: Rota, store_url: str) -> None:
    errors: list[BaseException] = []

    @app.task(max_attempts=1)
    def pay() -> None:
        with transaction(store_url) as own:
            note_effect(own, current_job().id)
            current_job().finish_within(own)
        try:
            with transaction(store_url) as own:
                note_effect(own, "twice")
                current_job().finish_within(own)
        except MoveRefused as error:
            errors.append(error)

    with working(app):
        job = pay.enqueue()
        eventually(lambda: errors)
        assert job.wait(PATIENCE).status is State.SUCCEEDED
    assert effects(store_url) == [job.id]
    assert str(errors[0]) == (
        f"job {job.id} has already been finished by this attempt, in this transaction or in a committed one: "
        "roll back the repeated work"
    )


@pytest.mark.parametrize("kept", [None, 0])
def test_two_finishes_in_one_transaction_are_refused(store_url: str, kept: int | None) -> None:
    with Rota(store_url, keep_succeeded=kept) as app:

        @app.task(max_attempts=1)
        def pay() -> None:
            with transaction(store_url) as own:
                note_effect(own, current_job().id)
                current_job().finish_within(own)
                current_job().finish_within(own)

        with working(app):
            job = pay.enqueue()
            assert "already been finished by this attempt" in str(job.wait(PATIENCE).reason)
        assert (job.status, effects(store_url)) == (State.FAILED, [])


def test_a_task_function_whose_lease_was_lost_cannot_finish_its_job(app: Rota, store_url: str) -> None:
    begun, lost = threading.Event(), threading.Event()
    raised: list[BaseException] = []

    @app.task(max_attempts=5)
    def pay() -> None:
        if current_job().attempt == 1:
            begun.set()
            lost.wait(PATIENCE)
        try:
            with transaction(store_url) as own:
                note_effect(own, current_job().id)
                current_job().finish_within(own)
        except LeaseLost as error:
            raised.append(error)
            raise

    with working(app):
        job = pay.enqueue()
        assert begun.wait(PATIENCE)
        assert rescue_all(app) == [job.id]
        eventually(lambda: job.refresh().attempt == 2)
        lost.set()
        eventually(lambda: raised)
        assert job.wait(PATIENCE).status is State.SUCCEEDED
    assert effects(store_url) == [job.id]
    assert "lost its lease" in str(raised[0])


def test_a_cancel_after_the_commit_comes_too_late_and_the_task_function_goes_on(
    app: Rota, store_url: str, caplog: pytest.LogCaptureFixture
) -> None:
    committed, go = threading.Event(), threading.Event()
    stop_flags: list[bool] = []

    @app.task(name="pay")
    def pay() -> None:
        with transaction(store_url) as own:
            current_job().finish_within(own)
        committed.set()
        current_job().progress(1, 2)
        go.wait(PATIENCE)
        stop_flags.append(current_job().should_stop)

    with working(app, lease=30) as worker:
        job = pay.enqueue()
        assert committed.wait(PATIENCE)
        assert job.cancel() is State.SUCCEEDED
        before = eventually(lambda: [each for each in app.workers() if each.id == worker.id])[0].lease_until
        # Two beats have heard that the store has no such running job.
        eventually(lambda: app.workers()[0].lease_until > before + SECOND)
        go.set()
        eventually(lambda: stop_flags)
    assert (stop_flags, job.refresh().status, warnings_in(caplog)) == ([False], State.SUCCEEDED, [])


def test_finishing_in_a_transaction_frees_permits_and_unique_keys(app: Rota, store_url: str) -> None:
    @app.task(concurrency=1)
    def pay() -> None:
        with transaction(store_url) as own:
            note_effect(own, current_job().id)
            current_job().finish_within(own)

    with working(app, poll=5.0, concurrency=4):
        jobs = [pay.using(key="k").enqueue(), *pay.enqueue_many([()] * 8)]
        eventually(lambda: all(job.refresh().status is State.SUCCEEDED for job in jobs))
        assert not pay.using(key="k").enqueue().existed
        eventually(lambda: len(effects(store_url)) == 10)
        eventually(lambda: [partition.running for partition in app.limits()] in ([], [0]))


def test_a_success_that_is_not_kept_is_deleted_by_the_next_purge(store_url: str, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.INFO)
    with Rota(store_url, keep_succeeded=0) as app:

        @app.task(name="pay")
        def pay() -> None:
            with transaction(store_url) as own:
                note_effect(own, current_job().id)
                current_job().finish_within(own)

        with working(app):
            job = pay.enqueue()
            eventually(lambda: times_logged(caplog, "ran pay") == 1)
        assert job.refresh().status is State.SUCCEEDED
        app.purge()
        assert app.store.get([job.id]) == []
    assert (effects(store_url), warnings_in(caplog)) == ([job.id], [])


def test_a_job_that_times_out_after_its_commit_stays_succeeded(
    app: Rota, store_url: str, caplog: pytest.LogCaptureFixture, start_timeout: StartTimeout
) -> None:
    go = threading.Event()

    @app.task(name="pay", timeout=0.2, max_attempts=1)
    def pay() -> None:
        with transaction(store_url) as own:
            note_effect(own, current_job().id)
            current_job().finish_within(own)
        start_timeout()
        go.wait(PATIENCE)

    with working(app):
        job = pay.enqueue()
        eventually(lambda: [line for line in warnings_in(caplog) if "the job stays succeeded: timed out after" in line])
        go.set()
    assert (job.refresh().status, effects(store_url)) == (State.SUCCEEDED, [job.id])


def test_a_task_function_that_has_timed_out_cannot_finish_its_job(
    app: Rota, store_url: str, start_timeout: StartTimeout
) -> None:
    over = threading.Event()
    raised: list[BaseException] = []

    @app.task(timeout=0.2, max_attempts=1)
    def pay() -> None:
        start_timeout()
        over.wait(PATIENCE)
        with transaction(store_url) as own:
            note_effect(own, current_job().id)
            try:
                current_job().finish_within(own)
            except LeaseLost as error:
                raised.append(error)
                raise

    with working(app):
        job = pay.enqueue()
        assert job.wait(PATIENCE).status is State.FAILED
        over.set()
        eventually(lambda: raised)
    assert (effects(store_url), "this attempt has already ended" in str(raised[0])) == ([], True)


def test_another_database_is_refused(app: Rota, store_url: str, tmp_path: Path) -> None:
    elsewhere = f"sqlite:///{tmp_path / 'elsewhere.db'}"
    prepare(elsewhere)

    @app.task(max_attempts=1)
    def pay() -> None:
        with transaction(elsewhere) as own:
            note_effect(own, "x")
            current_job().finish_within(own)

    with working(app):
        job = pay.enqueue().wait(PATIENCE)
    assert (job.status, job.attempts()[0].failure.type) == (State.FAILED, "rota.stores.foreign.Elsewhere")  # type: ignore[union-attr]
    assert effects(elsewhere) == []


def test_a_result_that_the_task_does_not_keep_is_refused(app: Rota, store_url: str) -> None:
    @app.task(max_attempts=1)
    def pay() -> None:
        with transaction(store_url) as own:
            current_job().finish_within(own, result=1)

    with working(app):
        job = pay.enqueue().wait(PATIENCE)
    assert "keeps none: declare it with @app.task(keep_result=True)" in str(job.reason)


@pytest.mark.parametrize("task", ["pay", "pay_and_fail", "pay_and_leave", "pay_and_hang"])
@pytest.mark.slow(unless="fail")
@pytest.mark.full(unless="sqlite|pay$")
def test_an_isolated_task_function_can_finish_its_job(store_url: str, task: str, start_timeout: StartTimeout) -> None:
    completion_tasks.app.url = store_url
    with completion_tasks.app as app, working(app, concurrency=1):
        job: Job[int] = app.named(task).enqueue(store_url)
        assert job.wait(PATIENCE).status is State.SUCCEEDED
        assert job.result() == 7
        if task == "pay_and_hang":
            start_timeout(job)
        # The worker has heard how the body ended.
        eventually(lambda: app.named("pay").enqueue(store_url).wait(PATIENCE))
    assert effects(store_url).count(job.id) == 1
