"""Context variables that are carried from where a job is enqueued to its task function."""

from __future__ import annotations

import asyncio
import sqlite3
from collections import OrderedDict
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar, copy_context
from datetime import date
from enum import IntEnum, StrEnum
from pathlib import Path
from typing import Any

import pytest

from rota import ArgumentsError, ConfigError, CurrentJob, PayloadTooLarge, Rota, current_job
from support import propagation_tasks
from support.patience import PATIENCE
from support.workers import working

tenant: ContextVar[Any] = ContextVar("tenant")
request: ContextVar[Any] = ContextVar("request", default="none")


class Plan(StrEnum):
    FREE = "free"


class Level(IntEnum):
    LOW = 1


@contextmanager
def setting(**values: Any) -> Iterator[None]:
    tokens = [(variable, variable.set(values[variable.name])) for variable in (tenant, request) if variable.name in values]
    yield
    for variable, token in tokens:
        variable.reset(token)


@pytest.fixture
def app(store_url: str) -> Iterator[Rota]:
    with Rota(store_url, context=[tenant, request]) as app:
        yield app


def seen_by(app: Rota) -> list[Any]:
    """What plain and coroutine bodies saw, in order: two tasks, `plain` and `coroutine`, write it down."""
    seen: list[Any] = []

    @app.task(name="plain", retry="0s")
    def plain(fails: bool = False) -> None:
        seen.append((tenant.get(None), request.get()))
        tenant.set("the body's own")
        if fails and current_job().attempt == 1:
            raise ValueError("once more")

    @app.task(name="coroutine", concurrency=1)
    async def coroutine() -> None:
        await asyncio.sleep(0)
        seen.append((tenant.get(None), request.get()))
        tenant.set("the body's own")

    return seen


@pytest.mark.parametrize("task", ["plain", "coroutine"])
def test_a_task_function_sees_what_was_set_at_its_enqueue(app: Rota, task: str) -> None:
    seen = seen_by(app)
    with setting(tenant="acme", request={"id": 7, "tags": ["a", None, 1.5]}):
        app.tasks[task].enqueue()
    app.tasks[task].enqueue()
    with setting(tenant="globex"):
        app.named(task).enqueue()
    app.drain()
    assert seen == [("acme", {"id": 7, "tags": ["a", None, 1.5]}), (None, "none"), ("globex", "none")]


@pytest.mark.parametrize("task", ["plain", "coroutine"])
def test_a_job_in_a_worker_sees_its_context_and_leaks_none_to_the_next(app: Rota, task: str) -> None:
    seen = seen_by(app)
    with working(app, concurrency=1):
        for name in ("acme", None, "globex", None):
            with setting(**({} if name is None else {"tenant": name})):
                app.tasks[task].enqueue().wait(PATIENCE)
    assert [each[0] for each in seen] == ["acme", None, "globex", None]


@pytest.mark.all_stores
def test_each_job_of_a_bulk_enqueue_carries_the_context(app: Rota) -> None:
    seen = seen_by(app)
    with setting(tenant="acme"):
        app.tasks["plain"].enqueue_many([()] * 3)
        asyncio.run(app.tasks["plain"].aenqueue_many([()] * 2))
        asyncio.run(app.named("plain").aenqueue())
    app.drain()
    assert seen == [("acme", "none")] * 6


def test_concurrent_coroutines_each_enqueue_with_their_own_context(app: Rota) -> None:
    seen = seen_by(app)

    async def caller(name: str) -> None:
        tenant.set(name)
        await app.tasks["plain"].aenqueue()

    async def all_at_once() -> None:
        await asyncio.gather(*(caller(f"tenant {number}") for number in range(20)))

    asyncio.run(all_at_once())
    app.drain()
    assert sorted(each[0] for each in seen) == sorted(f"tenant {number}" for number in range(20))


@pytest.mark.all_stores
def test_every_attempt_sees_the_context_even_after_a_manual_retry(app: Rota) -> None:
    seen = seen_by(app)
    with setting(tenant="acme"):
        job = app.tasks["plain"].enqueue(True)
    app.drain()
    app.retry(job.id)
    app.drain()
    assert seen == [("acme", "none")] * 4


def test_hooks_around_a_task_function_see_the_context(app: Rota) -> None:
    seen_by(app)
    tenants: list[Any] = []

    @app.on_start
    def begin(job: CurrentJob) -> None:
        tenants.append(tenant.get(None))

    @app.around
    def wrap(job: CurrentJob) -> Iterator[None]:
        tenants.append(tenant.get(None))
        yield

    with setting(tenant="acme"):
        app.tasks["plain"].enqueue()
        app.tasks["coroutine"].enqueue()
    app.drain()
    assert tenants == ["acme"] * 4


def test_a_job_that_a_task_function_enqueues_inherits_the_context(app: Rota) -> None:
    seen = seen_by(app)

    @app.task
    def first() -> None:
        app.tasks["plain"].enqueue()

    with setting(tenant="acme"):
        first.enqueue()
    app.drain()
    assert seen == [("acme", "none")]


@pytest.mark.slow
def test_an_isolated_task_function_sees_the_context(jobs_db: Path) -> None:
    propagation_tasks.app.url = f"sqlite:///{jobs_db}"

    def enqueue() -> str:
        propagation_tasks.tenant.set("acme")
        return propagation_tasks.current_tenant.enqueue().id

    with propagation_tasks.app as app:
        id = copy_context().run(enqueue)
        app.drain()
        assert app.get(id).result() == "acme"


def test_an_eager_job_sees_the_context(tmp_path: Path) -> None:
    with Rota(eager=True, context=[tenant]) as app:
        seen = seen_by(app)
        with setting(tenant="acme"):
            app.tasks["plain"].enqueue()
            app.tasks["coroutine"].enqueue()
            assert tenant.get() == "acme"
    assert seen == [("acme", "none")] * 2


def test_the_context_is_stored_in_the_callers_transaction_too(jobs_db: Path) -> None:
    with Rota(f"sqlite:///{jobs_db}", context=[tenant]) as app:
        seen = seen_by(app)
        app.store.open()
        own = sqlite3.connect(jobs_db)
        with setting(tenant="acme"), own:
            app.tasks["plain"].using(connection=own).enqueue()
        own.close()
        app.drain()
    assert seen == [("acme", "none")]


def test_a_variable_that_the_worker_does_not_declare_is_ignored(store_url: str) -> None:
    with Rota(store_url, context=[tenant, request]) as app, setting(tenant="acme", request="r"):
        app.named("plain").enqueue()
        app.named("plain").enqueue()
        for declared in ([request], []):
            with Rota(store_url if store_url != "memory://" else "memory://", context=declared) as other:
                if store_url == "memory://":
                    other._core.lazy_store._store = app.store.clone()
                seen = seen_by(other)
                with setting(tenant="mine", request="mine"):
                    assert str(other.run_one()) == "ran plain"
                assert seen == [("mine", "r" if declared else "mine")]


@pytest.mark.parametrize(
    ("value", "message"),
    [
        (object(), "the context variable tenant cannot be stored: it is an object, which is not JSON serializable"),
        (
            date(2030, 1, 1),
            "the context variable tenant cannot be propagated: datetime.date(2030, 1, 1) would not survive",
        ),
        ((1, 2), "the context variable tenant cannot be propagated: (1, 2) would not survive"),
        ({1: 2}, "the context variable tenant cannot be propagated: {1: 2} would not survive"),
        (float("nan"), "the context variable tenant cannot be propagated: nan would not survive"),
        (
            "\ud800",
            "the context variable tenant cannot be stored: '\\ud800' contains a lone surrogate, which is invalid in UTF-8",
        ),
        (Plan.FREE, "the context variable tenant cannot be propagated: <Plan.FREE: 'free'> would not survive"),
        ([Level.LOW], "the context variable tenant cannot be propagated: [<Level.LOW: 1>] would not survive"),
        (OrderedDict(a=1), "the context variable tenant cannot be propagated: OrderedDict("),
    ],
    ids=[
        "an object",
        "a date",
        "a tuple",
        "a number as a key",
        "not a number",
        "a lone surrogate",
        "an enum of text",
        "an enum of numbers in a list",
        "a dict of another class",
    ],
)
def test_a_value_that_would_not_round_trip_is_refused_at_the_enqueue(app: Rota, value: object, message: str) -> None:
    seen_by(app)
    with setting(tenant=value, request="fine"), pytest.raises(ArgumentsError) as refused:
        app.tasks["plain"].enqueue()
    assert str(refused.value).startswith(message)
    assert app.jobs() == []


@pytest.mark.all_stores
def test_unusual_context_values_round_trip(app: Rota) -> None:
    seen = seen_by(app)
    odd = ["\0", "日本語 🎉", "\\ \t \n \r \x1b", [], {}, None, 0, 2**62, "x" * 100_000]
    for value in odd:
        with setting(tenant=value):
            app.tasks["plain"].enqueue()
            app.tasks["plain"].enqueue_many([()] * 2)
    app.drain()
    assert [each[0] for each in seen] == [value for value in odd for _ in range(3)]


def test_the_context_counts_toward_the_payload_limit(store_url: str) -> None:
    with Rota(store_url, context=[tenant], max_payload=1_000) as app:
        seen_by(app)
        with setting(tenant="x" * 980):
            app.tasks["plain"].enqueue()
            with pytest.raises(PayloadTooLarge, match="the propagated context, on top of 14 bytes of arguments, is 993"):
                app.tasks["plain"].enqueue(True)


@pytest.mark.parametrize(
    ("context", "message"),
    [
        (tenant, "pass a list of context variables"),
        (["tenant"], "which is not a ContextVar"),
        ([tenant, ContextVar("tenant")], "two context variables are named tenant"),
        ([ContextVar("\ud800")], r"the context variable '\\ud800' has a lone surrogate in its name: rename it"),
    ],
)
def test_a_wrong_declaration_is_refused(context: Any, message: str) -> None:
    with pytest.raises(ConfigError, match=message):
        Rota("memory://", context=context)
