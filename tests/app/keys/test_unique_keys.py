"""A task has at most one unfinished job for each unique key, and every way of finishing frees the key."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest

from rota import Abandon, ConfigError, Job, MoveRefused, Rota, State
from support.app_helpers import claimed
from support.apps import Clock

pytestmark = pytest.mark.all_stores


@pytest.fixture
def pay(clocked: Rota) -> Callable[..., None]:
    """A task whose argument selects its outcome."""

    @clocked.task(name="pay", max_attempts=2)
    def pay(do: str = "return") -> None:
        match do:
            case "raise":
                raise ValueError("no money")
            case "abandon":
                raise Abandon("refunded")

    return pay


def enqueue_payment(app: Rota, *args: str, **options: object) -> Job[object]:
    return app.named("pay").using(**{"key": "order:1", **options}).enqueue(*args)  # type: ignore[arg-type]


@pytest.mark.usefixtures("pay")
class TestOneKey:
    def test_a_second_enqueue_with_the_key_returns_the_first_job(self, clocked: Rota) -> None:
        first, second = enqueue_payment(clocked), enqueue_payment(clocked, "raise", priority=5)
        assert (first.existed, second.existed, second.id) == (False, True, first.id)
        assert second.priority == 0
        assert len(clocked.jobs()) == 1

    def test_each_task_has_keys_of_its_own(self, clocked: Rota) -> None:
        assert enqueue_payment(clocked).id != clocked.named("other").using(key="order:1").enqueue().id

    def test_a_key_is_unique_across_queues(self, clocked: Rota) -> None:
        assert enqueue_payment(clocked, queue="fast").id == enqueue_payment(clocked, queue="slow").id

    def test_a_key_is_held_while_the_job_runs(self, clocked: Rota) -> None:
        job = enqueue_payment(clocked)
        claimed(clocked)
        again = enqueue_payment(clocked)
        assert (again.id, again.existed, again.status) == (job.id, True, State.RUNNING)

    def test_a_key_is_held_between_attempts(self, clocked: Rota) -> None:
        job = enqueue_payment(clocked, "raise")
        clocked.run_one()
        assert job.refresh().status is State.SCHEDULED
        assert enqueue_payment(clocked).existed

    def test_a_key_until_started_is_free_once_the_job_runs(self, clocked: Rota) -> None:
        job = enqueue_payment(clocked, key_until="started")
        assert enqueue_payment(clocked, key_until="started").id == job.id
        claimed(clocked)
        following = enqueue_payment(clocked, key_until="started")
        assert (following.existed, following.status) == (False, State.QUEUED)

    def test_a_rescued_job_is_retried_although_another_job_has_taken_its_key(self, clocked: Rota, clock: Clock) -> None:
        first = enqueue_payment(clocked, "raise", key_until="started")
        claimed(clocked, seconds=30)
        second = enqueue_payment(clocked, key_until="started")
        clock.forward(31)  # the worker is lost, and its job goes back beside the one that has the key now
        happened = [str(event) for event in clocked.drain()]
        clock.forward(3600)
        happened += [str(event) for event in clocked.drain()]
        assert happened == ["failed pay on attempt 2: no money", "ran pay"]
        assert (first.refresh().status, second.refresh().status) == (State.FAILED, State.SUCCEEDED)

    def test_a_failing_job_whose_key_was_taken_meanwhile_waits_for_its_next_attempt(self, clocked: Rota, clock: Clock) -> None:
        first = enqueue_payment(clocked, "raise", key_until="started")
        clocked.run_one()
        second = enqueue_payment(clocked, "raise", key_until="started")
        assert not second.existed
        clock.forward(3600)
        clocked.drain()
        clock.forward(3600)
        clocked.drain()
        assert (first.refresh().status, second.refresh().status) == (State.FAILED, State.FAILED)

    def test_a_manual_retry_is_refused_while_another_job_has_the_key(self, clocked: Rota) -> None:
        first = enqueue_payment(clocked, "abandon")
        clocked.drain()
        enqueue_payment(clocked)
        with pytest.raises(MoveRefused, match="is failed and cannot be retried: another unfinished job has its key"):
            first.retry()
        assert first.refresh().status is State.FAILED

    def test_a_manual_retry_takes_the_key_again(self, clocked: Rota) -> None:
        first = enqueue_payment(clocked, "abandon")
        clocked.drain()
        first.retry()
        assert enqueue_payment(clocked).id == first.id

    def test_a_kept_result_does_not_hold_the_key(self, clocked: Rota) -> None:
        first = enqueue_payment(clocked)
        clocked.drain()
        again = enqueue_payment(clocked)
        assert (first.refresh().status, again.existed) == (State.SUCCEEDED, False)


def _succeeds(app: Rota, clock: Clock) -> None:
    enqueue_payment(app)
    app.drain()


def _fails_for_good(app: Rota, clock: Clock) -> None:
    enqueue_payment(app, "raise")
    app.drain()
    clock.forward(3600)
    app.drain()


def _is_abandoned(app: Rota, clock: Clock) -> None:
    enqueue_payment(app, "abandon")
    app.drain()


def _is_cancelled_while_queued(app: Rota, clock: Clock) -> None:
    enqueue_payment(app).cancel()


def _is_cancelled_while_scheduled(app: Rota, clock: Clock) -> None:
    enqueue_payment(app, delay=60).cancel()


def _is_cancelled_while_running(app: Rota, clock: Clock) -> None:
    job = enqueue_payment(app)
    worker, _ = claimed(app)
    job.cancel()
    app.store.leave(worker, app.now())


def _is_deleted(app: Rota, clock: Clock) -> None:
    enqueue_payment(app).delete()


def _is_pruned(app: Rota, clock: Clock) -> None:
    _is_abandoned(app, clock)
    clock.forward(1)
    app.purge(failed=0)


def _is_lost_on_its_last_attempt(app: Rota, clock: Clock) -> None:
    enqueue_payment(app, max_attempts=1)
    claimed(app, seconds=30)
    clock.forward(31)
    app.drain()


ENDINGS = (
    _succeeds,
    _fails_for_good,
    _is_abandoned,
    _is_cancelled_while_queued,
    _is_cancelled_while_scheduled,
    _is_cancelled_while_running,
    _is_deleted,
    _is_pruned,
    _is_lost_on_its_last_attempt,
)


@pytest.mark.usefixtures("pay")
@pytest.mark.parametrize("ending", ENDINGS, ids=lambda ending: ending.__name__[1:])
def test_the_key_is_free_however_the_job_ends(clocked: Rota, clock: Clock, ending: Callable[[Rota, Clock], None]) -> None:
    ending(clocked, clock)
    job = enqueue_payment(clocked)
    assert (job.existed, job.status) == (False, State.QUEUED)


@pytest.mark.parametrize(
    ("declared", "again", "outcome"),
    [
        ({}, {"delay": 60}, "refused"),
        ({}, {"run_at": "2100-01-01T00:00Z"}, "refused"),
        ({}, {}, "dropped"),
        ({"delay": 5}, {}, "dropped"),
        ({}, {"delay": 60, "key": "other"}, "added"),
        ({}, {"delay": 60, "replace": True}, "added"),
        ({"key_until": "started"}, {"delay": 60}, "added"),
    ],
)
def test_a_job_cannot_enqueue_a_later_run_under_the_key_that_it_holds(
    clocked: Rota, declared: dict[str, Any], again: dict[str, Any], outcome: str
) -> None:
    seen = []

    @clocked.task(name="poll", key="feed", **declared)
    def poll() -> None:
        try:
            seen.append("dropped" if poll.using(**again).enqueue().existed else "added")
        except ConfigError:
            seen.append("refused")

    poll.using(delay=0).enqueue()
    clocked.drain()
    assert seen == [outcome]
