"""Pausing, resuming and listing queues from Python, and how `explain` and `check` report a pause."""

from __future__ import annotations

import asyncio
from datetime import datetime, timedelta
from typing import Any

import pytest

from rota import ConfigError, Rota, State
from rota.admin.health.problems.kinds import ProblemKind
from support.app_helpers import claimed
from support.apps import Clock

pytestmark = [pytest.mark.all_stores, pytest.mark.usefixtures("tiny_counts")]


@pytest.fixture
def mail_app(clocked: Rota) -> Rota:
    """An app whose clock stands still, with a task on the queue `mail` and one on the queue `default`."""
    clocked.task(name="send", queue="mail")(lambda: None)
    clocked.task(name="clean")(lambda: None)
    return clocked


def ran(app: Rota, **options: Any) -> list[str]:
    return [event.task for event in app.drain(**options)]


@pytest.mark.parametrize("queues", [None, ["mail", "default"]], ids=["all", "named"])
def test_run_one_and_drain_skip_a_paused_queue(mail_app: Rota, queues: list[str] | None) -> None:
    mail_app.send("send")
    mail_app.send("clean")
    mail_app.pause("mail")
    assert str(mail_app.run_one(queues)) == "ran clean"
    assert mail_app.run_one(queues) is None
    assert ran(mail_app, queues=queues) == []
    assert mail_app.resume("mail")
    assert ran(mail_app, queues=queues) == ["send"]


def test_no_job_runs_after_a_task_function_pauses_its_queue(app: Rota) -> None:
    @app.task(name="stop", queue="mail")
    def stop() -> None:
        app.pause("mail")

    stop.enqueue_many([(), ()])
    assert ran(app) == ["stop"]


def test_a_pause_ends_at_its_until_time(mail_app: Rota, clock: Clock) -> None:
    mail_app.send("send")
    mail_app.pause("mail", until=clock.now + timedelta(minutes=5))
    clock.forward(299)
    assert ran(mail_app) == []
    clock.forward(1)
    assert ran(mail_app) == ["send"]


def test_a_drain_at_a_time_after_the_pause_runs_the_job(mail_app: Rota, clock: Clock) -> None:
    mail_app.send("send")
    mail_app.pause("mail", until=60)
    assert ran(mail_app, now=clock.now + timedelta(seconds=59)) == []
    assert ran(mail_app, now=clock.now + timedelta(seconds=60)) == ["send"]


def test_jobs_with_a_limit_do_not_run_in_a_paused_queue(clocked: Rota) -> None:
    @clocked.task(name="a", queue="mail", concurrency=1)
    def limited() -> None: ...

    @clocked.task(name="b", queue="post")
    def free() -> None: ...

    limited.enqueue_many([(), ()])
    free.enqueue()
    clocked.pause("mail")
    assert ran(clocked) == ["b"]
    clocked.resume("mail")
    assert ran(clocked) == ["a", "a"]


def test_a_pause_leaves_a_running_job_running(app: Rota) -> None:
    job = app.send("t")
    claimed(app)
    app.pause("default")
    assert job.refresh().status is State.RUNNING


@pytest.mark.parametrize("until", [60, 60.0, timedelta(minutes=1)], ids=["int", "float", "timedelta"])
def test_the_duration_of_a_pause_counts_from_now(mail_app: Rota, clock: Clock, until: Any) -> None:
    mail_app.pause("mail", until=until, by="Ada")
    [queue] = [each for each in mail_app.queues() if each.paused]
    assert queue.pause is not None
    assert (queue.pause.until or 0) - queue.pause.at == 60_000_000
    assert queue.pause.by == "Ada"


@pytest.mark.parametrize("by", [None, ""])
def test_the_author_of_a_pause_is_optional(mail_app: Rota, by: str | None) -> None:
    mail_app.pause("mail", by=by)
    assert [queue.pause.by for queue in mail_app.queues() if queue.pause] == [""]


@pytest.mark.parametrize("by", [0, b"Ada", "x" * 300, "two\nlines"])
def test_an_invalid_queue_name_is_refused(mail_app: Rota, by: Any) -> None:
    with pytest.raises(ConfigError, match=r"^by="):
        mail_app.pause("mail", by=by)


@pytest.mark.parametrize(
    ("until", "message"),
    [
        (0, "would end immediately"),
        (-1, "negative"),
        ("tomorrow", "not a duration"),
        (datetime(2030, 1, 1), "no time zone"),  # noqa: DTZ001
        (True, "not a duration"),
    ],
)
def test_an_invalid_end_of_a_pause_is_refused(mail_app: Rota, until: Any, message: str) -> None:
    with pytest.raises(ConfigError, match=message):
        mail_app.pause("mail", until=until)
    assert not [each for each in mail_app.queues() if each.paused]


def test_a_pause_that_ends_in_the_past_is_refused(mail_app: Rota, clock: Clock) -> None:
    with pytest.raises(ConfigError, match=r"that time is in the past \(it is 2030-01-01 00:00:00\+00:00\); pass a future time"):
        mail_app.pause("mail", until=clock.now)


@pytest.mark.parametrize("name", ["", "a\nb", "q" * 201, 5])
def test_pause_and_resume_refuse_a_value_that_is_not_a_queue_name(mail_app: Rota, name: Any) -> None:
    for do in (mail_app.pause, mail_app.resume):
        with pytest.raises(ConfigError, match="queue="):
            do(name)


def test_a_resume_reports_whether_there_was_a_pause(mail_app: Rota) -> None:
    assert not mail_app.resume("mail")
    mail_app.pause("mail")
    assert (mail_app.resume("mail"), mail_app.resume("mail")) == (True, False)


def test_pauses_can_be_awaited(app: Rota) -> None:
    async def main() -> None:
        await app.apause("mail", until=60)
        assert [queue.name for queue in await app.aqueues() if queue.paused] == ["mail"]
        assert await app.aresume("mail")

    asyncio.run(main())


def test_queues_are_listed_with_their_unfinished_jobs(mail_app: Rota, clock: Clock) -> None:
    mail_app.send("clean")
    ran(mail_app)
    start = clock.now
    mail_app.named("other").using(queue="post").enqueue()
    clock.forward(5)
    mail_app.named("other").using(queue="post").enqueue()
    mail_app.named("other").using(queue="post", delay=60).enqueue()
    mail_app.pause("not yet known")
    by_name = {queue.name: queue for queue in mail_app.queues()}
    assert list(by_name) == ["default", "mail", "not yet known", "post"]
    post = by_name["post"]
    assert post.states == {State.SCHEDULED: 1, State.QUEUED: 2, State.HELD: 0, State.RUNNING: 0}
    assert (post.jobs, post.oldest, post.paused) == (3, int(start.timestamp()) * 1_000_000, False)
    assert (by_name["default"].jobs, by_name["default"].oldest) == (0, None)
    assert by_name["not yet known"].paused


def test_a_due_scheduled_job_counts_as_waiting_before_it_is_promoted(mail_app: Rota, clock: Clock) -> None:
    mail_app.named("other").using(queue="post", delay=60).enqueue()
    clock.forward(60)
    [post] = [queue for queue in mail_app.queues() if queue.name == "post"]
    assert post.oldest == int(clock.now.timestamp()) * 1_000_000


def test_an_expired_pause_is_not_reported(mail_app: Rota, clock: Clock) -> None:
    mail_app.pause("mail", until=5)
    mail_app.pause("gone", until=5)
    clock.forward(5)
    assert [(queue.name, queue.paused) for queue in mail_app.queues()] == [("default", False), ("mail", False)]


def test_a_job_reports_that_its_queue_is_paused(mail_app: Rota, clock: Clock) -> None:
    job = mail_app.send("send")
    later = mail_app.named("send").using(delay=60).enqueue()
    mail_app.pause("mail", by="Ada")
    clock.forward(5)
    for each in (job, later):
        explanation = str(each.explain())
        assert "Queue 'mail' has been paused by Ada for 5 s: resume it with rota queues resume mail." in explanation
        assert "free worker slot" not in explanation
    found = job.explain()
    assert found.pause is not None
    assert found.pause.by == "Ada"
    mail_app.pause("mail", until=60)
    assert "has been paused for 5 s, until 2030-01-01 00:01:05+00:00, for another 60 s." in str(job.explain())
    mail_app.resume("mail")
    assert "paused" not in str(job.explain())


def test_a_held_job_reports_that_its_queue_is_paused(clocked: Rota) -> None:
    @clocked.task(name="a", queue="mail", rate="1/h")
    def limited() -> None: ...

    jobs = limited.enqueue_many([(), ()])
    ran(clocked)
    clocked.pause("mail")
    held = jobs[1].refresh()
    assert held.status is State.HELD
    assert "Queue 'mail' has been paused" in str(held.explain())


def test_jobs_that_wait_in_a_paused_queue_are_no_problem(mail_app: Rota, clock: Clock) -> None:
    mail_app.send("send")
    mail_app.send("clean")
    clock.forward(3600)
    mail_app.pause("mail")
    for problem in mail_app.check(max_wait=60):
        assert "'default'" in problem.text
        assert "mail" not in problem.text
    mail_app.pause("default")
    assert mail_app.check(max_wait=60) == []


def test_a_pause_that_lasts_too_long_is_a_problem(mail_app: Rota, clock: Clock) -> None:
    mail_app.send("send")
    mail_app.pause("mail", by="Ada")
    clock.forward(3600)
    assert mail_app.check(max_wait=60, max_pause=3600) == []
    [problem] = mail_app.check(max_wait=60, max_pause=3599)
    assert (problem.trouble, problem.jobs) == (ProblemKind.PAUSED, 1)
    assert problem.text == (
        "queue 'mail' was paused by Ada 1 h ago, longer than 59 min 59 s: resume it with rota queues resume mail"
    )
