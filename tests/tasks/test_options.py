"""What `using` sets for a call, what it refuses, and names that other systems trip over."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import UTC, datetime, timedelta, timezone
from typing import Any

import pytest

from rota import ConfigError, NamedTask, PayloadTooLarge, Rota, State, Task
from support.app_helpers import NO_NAMES, WORDS
from support.apps import Clock

NOON = datetime(2030, 1, 1, 12, tzinfo=UTC)


@pytest.fixture
def memory_app() -> Iterator[Rota]:
    with Rota("memory://") as app:
        yield app


@pytest.fixture(params=["declared", "named"])
def task(request: pytest.FixtureRequest, memory_app: Rota) -> Task[[], None, None] | NamedTask:
    """A task that is declared here, and one that is known by its name alone: both take the same options."""

    @memory_app.task(name="noop")
    def noop() -> None: ...

    return noop if request.param == "declared" else memory_app.named("elsewhere")


def refused(task: Any, **options: Any) -> str:
    """What `using` says to these options."""
    with pytest.raises(ConfigError) as raised:
        task.using(**options)
    return str(raised.value)


@pytest.mark.parametrize("delay", [-1, float("nan"), "soon", True, timedelta(seconds=-1)])
def test_a_delay_that_is_not_a_duration_is_refused(task: Any, delay: Any) -> None:
    assert refused(task, delay=delay).startswith(f"delay={delay!r} is ")


def test_a_time_without_a_zone_is_refused(task: Any) -> None:
    message = refused(task, run_at=datetime(2030, 1, 1))  # noqa: DTZ001
    assert message.startswith("run_at=")
    assert "has no time zone" in message
    assert message.endswith("datetime.now(timezone.utc)")


@pytest.mark.parametrize("moment", ["tomorrow", 1_900_000_000, NOON.date()])
def test_an_invalid_time_is_refused(task: Any, moment: Any) -> None:
    cause = "timestamp: write" if isinstance(moment, str) else "datetime: pass an aware datetime"
    assert refused(task, run_at=moment).startswith(f"run_at={moment!r} is not a {cause}")


def test_a_time_beyond_the_calendar_is_refused(task: Any) -> None:
    assert "is outside the years 1 to 9999" in refused(task, run_at=datetime.max.replace(tzinfo=timezone(timedelta(hours=-5))))


def test_a_delay_and_a_time_together_are_refused(task: Any) -> None:
    assert refused(task, delay=1, run_at=NOON) == "delay and run_at are both given: pass one of them"


@pytest.mark.parametrize("name", NO_NAMES)
@pytest.mark.parametrize("option", ["queue", "key"])
def test_an_invalid_name_is_refused_before_anything_is_stored(task: Any, option: str, name: Any) -> None:
    assert refused(task, **{option: name}).startswith(f"{option}=")


@pytest.mark.parametrize("name", NO_NAMES)
def test_an_invalid_task_name_is_refused(memory_app: Rota, name: Any) -> None:
    with pytest.raises(ConfigError, match=r"^task="):
        memory_app.send(name)


@pytest.mark.parametrize(
    ("option", "value"), [("priority", True), ("priority", 0.5), ("max_attempts", 0), ("max_attempts", False)]
)
def test_numeric_options_must_be_integers(task: Any, option: str, value: Any) -> None:
    assert refused(task, **{option: value}).startswith(f"{option}={value!r}: ")


def test_a_key_lasts_until_the_job_is_finished_or_started(task: Any) -> None:
    assert refused(task, key="k", key_until="always") == (
        "key_until='always': pass 'finished' (the default), 'started', 'forever' or a duration such as '24h'"
    )


def test_a_refused_option_leaves_the_bound_task_as_it_was(memory_app: Rota) -> None:
    bound = memory_app.named("elsewhere").using(queue="mail", priority=3)
    refused(bound, queue="", priority=4)
    job = bound.enqueue()
    assert (job.queue, job.priority) == ("mail", 3)


def test_omitted_options_keep_their_values(task: Any) -> None:
    job = task.using(queue="mail", priority=3).using(max_attempts=2).using(priority=-7).enqueue()
    assert (job.queue, job.priority, job.max_attempts) == ("mail", -7, 2)


def test_the_last_delay_or_time_given_wins(task: Any) -> None:
    assert task.using(run_at=NOON).using(delay=0).enqueue().status is State.QUEUED
    assert task.using(delay=5).using(run_at=NOON).enqueue().run_at == NOON


def test_using_does_not_change_the_task_itself(memory_app: Rota) -> None:
    @memory_app.task
    def noop() -> None: ...

    noop.using(queue="mail", priority=9, key="k")
    job = noop.enqueue()
    assert (job.queue, job.priority, job.key) == ("default", 0, None)


@pytest.mark.all_stores
def test_unusual_names_round_trip_on_every_store(app: Rota) -> None:
    ran = []
    names = [word for word in WORDS if word != "*"]
    for name in names:
        task = app.task(name=name)(ran.append)
        job = task.using(queue=name, key=name).enqueue(name)
        again = app.named(name).using(queue=name, key=name).enqueue(name)
        assert (again.id, again.existed) == (job.id, True)
        assert [found.id for found in app.jobs(queue=name, task=name, key=name)] == [job.id]
        assert str(app.run_one([name])) == f"ran {name}"
        assert (job.refresh().queue, job.key, job.status) == (name, name, State.SUCCEEDED)
    assert ran == names
    assert {(count.queue, count.task) for count in app.stats().counts} == {(name, name) for name in names}


@pytest.mark.all_stores
def test_an_invalid_name_is_refused_in_filters_by_the_same_rule(app: Rota) -> None:
    for name in NO_NAMES:
        for kind in ("queue", "task", "key"):
            which: dict[str, Any] = {kind: name}
            with pytest.raises(ConfigError, match=f"^{kind}="):
                app.jobs(**which)
        with pytest.raises(ConfigError, match=r"^queue="):
            app.run_one([name])  # type: ignore[list-item]


def test_a_delay_counts_from_the_clock(clocked: Rota, clock: Clock) -> None:
    job = clocked.named("later").using(delay=timedelta(minutes=1)).enqueue()
    assert (job.status, job.run_at, job.created_at) == (State.SCHEDULED, clock.now + timedelta(minutes=1), clock.now)


@pytest.mark.all_stores
def test_a_time_in_the_past_makes_a_job_due_at_once_and_before_others(clocked: Rota, clock: Clock) -> None:
    clocked.send("second")
    first = clocked.named("first").using(run_at=clock.now - timedelta(days=1)).enqueue()
    assert (first.status, first.run_at) == (State.QUEUED, clock.now - timedelta(days=1))
    assert str(clocked.run_one()).startswith("failed first")


def test_a_time_of_another_zone_is_the_same_time(app: Rota) -> None:
    there = NOON.astimezone(timezone(timedelta(hours=9)))
    assert app.named("later").using(run_at=there).enqueue().run_at == NOON


@pytest.mark.all_stores
def test_a_delay_of_a_thousand_years_is_cut_to_a_century(clocked: Rota, clock: Clock) -> None:
    job = clocked.named("later").using(delay=1e18).enqueue()
    assert job.run_at == clock.now + timedelta(days=36_500)


@pytest.mark.parametrize(
    "moment", [datetime.min.replace(tzinfo=UTC), datetime.max.replace(tzinfo=UTC), datetime(1969, 7, 20, tzinfo=UTC)]
)
@pytest.mark.all_stores
def test_every_time_of_the_calendar_can_be_stored(app: Rota, moment: datetime) -> None:
    there = moment.replace(tzinfo=UTC)
    assert app.named("later").using(run_at=there).enqueue().run_at == there


@pytest.mark.parametrize("priority", [2**31 - 1, -(2**31 - 1)])
@pytest.mark.all_stores
def test_the_largest_priorities_can_be_stored(app: Rota, priority: int) -> None:
    assert app.named("t").using(priority=priority, max_attempts=2**31 - 1).enqueue().priority == priority
    assert app.run_one() is not None


def test_a_larger_priority_runs_first(app: Rota) -> None:
    for priority in (0, 5, -5):
        app.named(f"p{priority}").using(priority=priority).enqueue()
    assert [event.task for event in app.drain()] == ["p5", "p0", "p-5"]


def test_a_payload_over_the_limit_is_refused_and_not_stored(store_url: str) -> None:
    with Rota(store_url, max_payload=100) as app:

        @app.task
        def take(text: str) -> None: ...

        take.enqueue("x" * 80)
        for task in (take, app.named("elsewhere")):
            with pytest.raises(PayloadTooLarge, match=r"is 1\d\d bytes and the limit is 100: .* or raise max_payload"):
                task.enqueue("x" * 110)
        assert len(app.jobs()) == 1
