"""Enqueueing one job, from sync and async code, for a declared task or by name."""

from __future__ import annotations

import asyncio
from enum import IntEnum, StrEnum

import pytest

from rota import ArgumentsError, Job, NamedTask, Rota, State


def test_a_job_is_in_the_store_when_enqueue_returns(app: Rota) -> None:
    @app.task(queue="mail", priority=4, max_attempts=3)
    def greet(name: str) -> None: ...

    job = greet.enqueue("Ada")
    row = app.get(job.id).row
    assert (row.task, row.queue, row.priority, row.max_attempts) == (greet.name, "mail", 4, 3)
    assert (row.args, row.state, row.attempt, row.key, job.existed) == ('{"name":"Ada"}', State.QUEUED, 0, None, False)


def test_an_enum_option_is_stored_as_its_value_however_jobs_are_added(app: Rota) -> None:
    class Queue(StrEnum):
        MAIL = "mail"

    class Priority(IntEnum):
        HIGH = 9

    @app.task(queue=Queue.MAIL, priority=Priority.HIGH)
    def greet(name: str) -> None: ...

    jobs = [greet.enqueue("Ada"), *greet.enqueue_many([("Bo",)] * 2), *greet.enqueue_many([("Cy",)] * 300)]
    assert {(row.queue, row.priority) for row in app.store.get([job.id for job in jobs])} == {("mail", 9)}
    assert len(list(app.jobs(queue=Queue.MAIL, limit=1_000))) == len(jobs)
    first, second = (greet.using(key=key).enqueue("Di") for key in (Queue.MAIL, "mail"))
    assert first.id == second.id


def test_a_coroutine_enqueues_the_same_job(app: Rota) -> None:
    @app.task
    async def greet(name: str, times: int = 1) -> None: ...

    async def main() -> tuple[Job[None], Job[None], Job[None]]:
        return (
            await greet.aenqueue("Ada", times=2),
            await app.named(greet.name).aenqueue("Ada", times=2),
            await app.asend(greet.name, "Ada", times=2),
        )

    declared, named, sent = asyncio.run(main())
    assert declared.row.args == '{"name":"Ada","times":2}'
    assert named.row.args == sent.row.args == '{"*":["Ada"],"times":2}'
    assert {job.status for job in (declared, named, sent)} == {State.QUEUED}


def test_invalid_arguments_are_refused_and_nothing_is_stored(app: Rota) -> None:
    @app.task
    def greet(name: str) -> None: ...

    async def by_coroutine() -> None:
        await greet.aenqueue(7)  # type: ignore[arg-type]

    with pytest.raises(ArgumentsError, match="name: expected `str`, got `int`"):
        greet.enqueue(7)  # type: ignore[arg-type]
    with pytest.raises(ArgumentsError, match="name"):
        asyncio.run(by_coroutine())
    with pytest.raises(ArgumentsError, match="cannot be called like this"):
        greet.enqueue()  # type: ignore[call-arg]
    assert app.jobs() == []


def test_an_argument_may_be_called_name(app: Rota) -> None:
    calls = []

    @app.task(name="greet")
    def greet(name: str, self: int) -> None:
        calls.append((name, self))

    greet.enqueue(name="Ada", self=1)
    app.send("greet", name="Bo", self=2)
    asyncio.run(app.asend("greet", name="Cy", self=3))
    app.drain()
    assert calls == [("Ada", 1), ("Bo", 2), ("Cy", 3)]


def test_an_unknown_task_sent_by_name_has_the_usual_defaults(app: Rota) -> None:
    row = app.send("shop.ship", 1).row
    assert (row.queue, row.priority, row.max_attempts) == ("default", 0, 5)


def test_a_declaration_made_later_is_seen_by_the_next_job(app: Rota) -> None:
    assert app.send("ship").queue == "default"
    asyncio.run(_declare_elsewhere(app))
    assert app.send("ship").queue == "goods"


async def _declare_elsewhere(app: Rota) -> None:
    other = Rota("memory://")
    other._core.lazy_store._store = app.store.clone()
    other.task(name="ship", queue="goods")(print)
    await other.adeclare()
    await other.aclose()


def test_a_task_sent_by_name_uses_its_local_declaration(app: Rota) -> None:
    @app.task(name="ship", queue="goods")
    def ship() -> None: ...

    assert app.named("ship").enqueue().queue == "goods"


def test_a_named_task_has_a_name_and_a_repr(app: Rota) -> None:
    task = app.named("shop.ship")
    assert isinstance(task, NamedTask)
    assert (task.name, repr(task)) == ("shop.ship", "<NamedTask shop.ship>")


def test_handles_of_one_job_are_equal_however_it_was_found(app: Rota) -> None:
    job, other = app.send("t"), app.send("t")
    found = app.get(job.id)
    assert found == job
    assert {found, job} == {job}
    assert job != other
    assert job != job.id
    assert repr(job) == f"<Job {job.id}>"
    assert repr(found) == f"<Job {job.id} t queued>"
