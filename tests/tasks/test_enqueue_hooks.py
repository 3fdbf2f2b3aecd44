"""`on_enqueue` hooks and the metadata that they store with jobs."""

from __future__ import annotations

import asyncio
import sqlite3
from contextlib import closing, contextmanager
from contextvars import ContextVar

import aiosqlite
import pytest

from rota import ArgumentsError, ConfigError, Rota, current_job

CALLS = {
    "enqueue": lambda task: [task.enqueue(1)],
    "aenqueue": lambda task: [asyncio.run(task.aenqueue(1))],
    "enqueue_many": lambda task: task.enqueue_many((n,) for n in range(3)),
    "aenqueue_many": lambda task: asyncio.run(task.aenqueue_many((n,) for n in range(3))),
}


def instrumented(app):
    """Return a task, the enqueue calls that a hook saw end, and the metadata that the task's jobs saw."""
    calls, seen = [], []

    @app.on_enqueue
    def stamp(call):
        call.metadata["origin"] = 'a "quoted" \\ é'
        yield
        calls.append(call)

    @app.task(name="work", queue="mail", priority=3)
    def work(number: int) -> None:
        seen.append(current_job().metadata)

    return work, calls, seen


METADATA = {"origin": 'a "quoted" \\ é'}


@pytest.mark.parametrize("by_name", [False, True])
@pytest.mark.parametrize("method", CALLS)
def test_every_enqueue_method_calls_the_hook_once(here, method, by_name):
    work, calls, seen = instrumented(here)
    jobs = CALLS[method](here.named("work") if by_name else work)
    if not here.eager:
        here.drain()
    [call] = calls
    assert (call.task, call.queue, call.priority, call.many, call.schedule) == ("work", "mail", 3, "many" in method, None)
    assert [each.id for each in call.jobs] == [job.id for job in jobs]
    assert seen == [METADATA] * len(jobs)


def test_metadata_is_stored_and_kept_for_retries(app):
    app.on_enqueue(lambda call: call.metadata.update(METADATA))
    seen = []

    @app.task(max_attempts=2, retry=0)
    def fail() -> None:
        seen.append(current_job().metadata)
        raise ValueError

    fail.enqueue()
    fail.enqueue_many([(), ()])
    app.drain()
    assert seen == [METADATA] * 6


def test_the_hook_runs_for_jobs_in_the_callers_transaction(shop_db):
    with closing(Rota(f"sqlite:///{shop_db}")) as app:
        app.migrate()
        work, calls, seen = instrumented(app)
        with closing(sqlite3.connect(shop_db)) as shop, shop:
            work.using(connection=shop).enqueue(1)
            with app.within(shop):
                work.enqueue_many([(2,)])

        async def enqueue():
            async with aiosqlite.connect(shop_db) as shop:
                await work.using(connection=shop).aenqueue(3)
                await work.using(connection=shop).aenqueue_many([(4,)])
                await shop.commit()

        asyncio.run(enqueue())
        app.drain()
    assert [call.many for call in calls] == [False, True, False, True]
    assert seen == [METADATA] * 4


def test_the_hook_runs_for_periodic_jobs(clocked, clock):
    work, calls, seen = instrumented(clocked)
    work.schedule("* * * * *", 1)
    clocked.drain()
    assert calls == []
    clock.forward(60)
    clocked.drain()
    assert [(call.schedule, len(call.jobs)) for call in calls] == [(clocked.schedules()[0].name, 1)]
    assert seen == [METADATA]


def test_the_hook_runs_for_a_schedule_that_is_run_manually(memory):
    work, calls, seen = instrumented(memory)
    work.schedule("@yearly", 1)
    memory.run_schedule("work")
    memory.drain()
    assert (len(calls), seen) == (1, [METADATA])


def test_a_duplicate_is_reported_as_existing(memory):
    work, calls, _ = instrumented(memory)
    first = work.using(key="k").enqueue(1)
    work.using(key="k").enqueue(1)
    assert [(call.key, call.jobs[0].id, call.jobs[0].existed) for call in calls] == [
        ("k", first.id, False),
        ("k", first.id, True),
    ]


def test_metadata_travels_alongside_context_variables():
    tenant = ContextVar("tenant")
    with closing(Rota("memory://", context=[tenant])) as app:
        work, _, seen = instrumented(app)
        app.on_start(lambda job: seen.append(tenant.get()))
        token = tenant.set("acme")
        work.enqueue(1)
        tenant.reset(token)
        app.drain()
    assert seen == ["acme", METADATA]


def test_the_reserved_context_name_is_refused():
    with pytest.raises(ConfigError, match="reserved for job metadata"):
        Rota("memory://", context=[ContextVar("rota.metadata")])


def test_a_task_hook_sees_only_its_task(memory):
    work, _, _ = instrumented(memory)
    tasks = []
    work.on_enqueue(lambda call: tasks.append(call.task))
    memory.send("other")
    memory.send("work", 1)
    assert tasks == ["work"]


def test_the_calls_error_is_raised_at_the_yield_and_cannot_be_swallowed(memory, caplog):
    work, _, _ = instrumented(memory)
    errors = []

    @memory.on_enqueue
    def swallow(call):
        try:
            yield
        except ArgumentsError as error:
            errors.append(error)

    with pytest.raises(ArgumentsError) as raised:
        work.enqueue_many([(1,), (1, 2)])
    assert errors == [raised.value]
    assert "swallowed" in caplog.text
    assert memory.jobs() == []


def raises(call):
    call.metadata["half"] = "done"
    raise SystemExit


def raises_afterwards(call):
    yield
    raise ValueError


def yields_twice(call):
    yield
    yield


def stores_a_number(call):
    call.metadata["n"] = 1


def stores_a_surrogate(call):
    call.metadata["s"] = "\ud800"


@pytest.mark.parametrize("hook", [raises, stores_a_number, stores_a_surrogate])
def test_a_faulty_hook_fails_the_enqueue(memory, hook):
    memory.on_enqueue(hook)
    with pytest.raises((SystemExit, TypeError, ValueError)):
        memory.send("work")
    assert memory.jobs() == []


@pytest.mark.parametrize("hook", [raises_afterwards, yields_twice])
def test_a_hook_that_fails_after_the_enqueue_is_logged_and_affects_nothing(memory, caplog, hook):
    memory.on_enqueue(hook)
    work, calls, seen = instrumented(memory)
    work.enqueue(1)
    memory.drain()
    assert (len(calls), seen) == (1, [METADATA])
    assert hook.__name__ in caplog.text


def test_a_hook_that_enqueues_does_not_call_itself(memory):
    @memory.on_enqueue
    def audit(call):
        memory.send("before")
        yield
        memory.send("after")

    memory.send("work")
    assert sorted(job.task for job in memory.jobs()) == ["after", "before", "work"]


def test_the_metadata_of_tracing_is_dropped_beyond_max_payload_with_one_warning(caplog, monkeypatch):
    monkeypatch.setattr("rota.tasks.hooks.registry.OBSERVERS", [__name__])
    with closing(Rota("memory://", max_payload=2000)) as app:
        work, _, seen = instrumented(app)
        app.on_enqueue(lambda call: call.metadata.update(big="x" * 2000))
        work.enqueue_many([(1,), (2,)])
        app.drain()
    assert seen == [{}, {}]
    assert caplog.text.count("without its metadata") == 1


async def coroutine(call): ...


@pytest.mark.parametrize(
    ("hook", "advice"),
    [
        (coroutine, "plain def"),
        (contextmanager(raises_afterwards), "remove @contextmanager"),
        (lambda: None, r"accept \(call\)"),
    ],
)
def test_a_function_that_cannot_be_the_hook_is_refused(memory, hook, advice):
    with pytest.raises(ConfigError, match=advice):
        memory.on_enqueue(hook)
