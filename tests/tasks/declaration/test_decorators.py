"""What works when a decorated function is called works when it is enqueued."""

from __future__ import annotations

import asyncio
import functools
import inspect
import threading
from collections.abc import Callable
from contextvars import ContextVar
from datetime import date
from typing import Any

import pytest
from asgiref.sync import async_to_sync, sync_to_async

from rota import ArgumentsError, ConfigError, Limit, Rota, State, current_job
from support.app_helpers import decorator_without_wraps
from support.workers import working

Function = Callable[..., Any]
tenant: ContextVar[str] = ContextVar("tenant", default="")


def greet(name: str, mark: str = "!") -> str:
    return name + mark


async def agreet(name: str, mark: str = "!") -> str:
    await asyncio.sleep(0)
    return name + mark


def run_sync(f: Function) -> Function:
    return functools.wraps(f)(lambda *args, **kwargs: asyncio.run(f(*args, **kwargs)))


def careless_run_sync(f: Function) -> Function:
    return lambda *args, **kwargs: asyncio.run(f(*args, **kwargs))


def passes_on(f: Function) -> Function:
    return functools.wraps(f)(lambda *args, **kwargs: f(*args, **kwargs))


def schedule(coroutine: Any) -> Any:
    return asyncio.get_running_loop().create_task(coroutine)


def needs_a_loop(f: Function) -> Function:
    @functools.wraps(f)
    def wrapper(*args: Any, **kwargs: Any) -> Any:
        coroutine = f(*args, **kwargs)
        try:
            return schedule(coroutine)
        except RuntimeError:
            coroutine.close()
            raise

    return wrapper


def drives_the_loop(f: Function) -> Function:
    @functools.wraps(f)
    def wrapper(*args: Any, **kwargs: Any) -> Any:
        return asyncio.get_event_loop().run_until_complete(f(*args, **kwargs))

    return wrapper


def reads_first(f: Function) -> Function:
    @functools.wraps(f)
    def wrapper(*args: Any, **kwargs: Any) -> Any:
        assert (args[0], kwargs["mark"]) == ("ada", "?")
        return f(*args, **kwargs)

    return wrapper


def unpacks(f: Function) -> Function:
    @functools.wraps(f)
    def wrapper(*args: Any, **kwargs: Any) -> Any:
        first, *rest = args
        return f(first, *rest, **kwargs)

    return wrapper


def renames_first(f: Function) -> Function:
    @functools.wraps(f)
    def wrapper(who: str, *args: Any, **kwargs: Any) -> Any:
        return f(who, *args, **kwargs)

    return wrapper


def locked(key: str) -> Callable[[Function], Function]:
    def decorate(f: Function) -> Function:
        @functools.wraps(f)
        def wrapper(*args: Any, **kwargs: Any) -> Any:
            assert key.format(*args, **kwargs) == "ada?"
            return f(*args, **kwargs)

        return wrapper

    return decorate


class AsObject:
    def __init__(self, f: Function) -> None:
        functools.update_wrapper(self, f)
        self.f = f

    def __call__(self, *args: Any, **kwargs: Any) -> Any:
        assert args[0] == "ada"
        return self.f(*args, **kwargs)


SHAPES: dict[str, Function] = {
    "sync around async": run_sync(agreet),
    "the same without wraps": careless_run_sync(agreet),
    "run_until_complete": drives_the_loop(agreet),
    "async_to_sync": async_to_sync(agreet),
    "sync_to_async": sync_to_async(greet, thread_sensitive=False),
    "sync around async around sync": passes_on(sync_to_async(greet, thread_sensitive=False)),
    "returns the coroutine": passes_on(agreet),
    "returns it without wraps": decorator_without_wraps(decorator_without_wraps(agreet)),
    "returns an asyncio task": needs_a_loop(agreet),
    "args[0]": reads_first(greet),
    "args[0] under others": passes_on(run_sync(reads_first(agreet))),
    "unpacks args": unpacks(greet),
    "renames": renames_first(greet),
    "format string": locked("{0}{mark}")(greet),
    "object": AsObject(greet),
    "cache": functools.cache(greet),
}


@pytest.fixture
def app(memory: Rota) -> Rota:
    return memory


def result_of(app: Rota, function: Function, /, *args: Any, **kwargs: Any) -> Any:
    job = app.task(name=f"t{len(app.tasks)}", keep_result=True, max_attempts=1)(function).enqueue(*args, **kwargs)
    app.drain()
    return job.refresh().result()


@pytest.mark.parametrize("shape", SHAPES)
@pytest.mark.slow(unless="until|to_sync|around sync|task|others|unpacks|format|object|cache")
def test_a_decorated_function_runs_in_a_worker(app: Rota, shape: str) -> None:
    task = app.task(keep_result=True, max_attempts=1)(SHAPES[shape])
    with working(app):
        assert [task.enqueue("ada", mark="?").wait(30).result() for _ in range(2)] == ["ada?", "ada?"]


def test_a_wrapper_that_reads_keywords_gets_them_however_the_job_was_enqueued(app: Rota) -> None:
    assert result_of(app, locked("{name}{mark}")(greet), "ada", "?") == "ada?"


def test_a_wrapper_that_sees_other_keywords_than_in_a_direct_call_is_reported_once(app: Rota, caplog) -> None:
    def marked(f):
        @functools.wraps(f)
        def wrapper(*args, **kwargs):
            return kwargs.get("mark", "") + f(*args, **kwargs)

        return wrapper

    task = app.task(keep_result=True)(marked(greet))
    task.enqueue(name="ada", mark="?")
    app.task(name="plain")(passes_on(greet)).enqueue("ada", "?")
    assert not caplog.messages
    jobs = [task.enqueue("ada", "?") for _ in range(2)]
    [message] = caplog.messages
    assert "passes name, mark to it by keyword" in message
    app.drain()
    assert jobs[0].refresh().result() == "?ada?"


def test_enqueue_binds_in_the_order_of_the_wrappers_parameters(app: Rota) -> None:
    def swapped(f):
        return functools.wraps(f)(lambda mark, name: f(name, mark))

    def mark_first(f):
        return functools.wraps(f)(lambda mark, *args, **kwargs: f(*args, mark=mark, **kwargs))

    def with_options(f):
        return functools.wraps(f)(lambda mark, name, **kwargs: f(name, mark, **kwargs))

    for decorate in (swapped, mark_first, with_options):
        assert result_of(app, decorate(greet), "?", "ada") == decorate(greet)("?", "ada") == "ada?"


@pytest.mark.parametrize("how", ["enqueue", "send", "output", "schedule"])
def test_a_wrapper_that_cannot_be_read_gets_the_arguments_as_they_were_passed(app: Rota, how: str) -> None:
    opaque = eval("lambda *args, **kwargs: [list(args), kwargs]")
    task = app.task(name="opaque", keep_result=True)(functools.wraps(lambda name, mark: None)(opaque))
    if how == "schedule":
        task.save_schedule("0 0 * * *", "ada", mark="?")
        job = app.run_schedule("opaque")
    else:
        name = app.task(name="who", keep_result=True)(lambda: "ada").enqueue().output if how == "output" else "ada"
        job = app.send("opaque", name, mark="?") if how == "send" else task.enqueue(name, mark="?")
    by_name = task.enqueue(name="ada", mark="?")
    app.drain()
    assert (job.result(), by_name.result()) == ([["ada"], {"mark": "?"}], [[], {"name": "ada", "mark": "?"}])


def test_a_key_function_gets_the_arguments_as_they_were_passed(app: Rota) -> None:
    def cached(f: Function, key: Function) -> Function:
        return functools.wraps(f)(lambda *args, **kwargs: key(*args, **kwargs) and f(*args, **kwargs))

    assert result_of(app, cached(greet, lambda first: first), "ada") == "ada!"


def test_a_wrapper_that_takes_only_positional_arguments_gets_them(app: Rota) -> None:
    assert result_of(app, functools.wraps(greet)(lambda *args: greet(*args)), "ada", "?") == "ada?"


def test_a_wrapper_may_supply_arguments_and_add_its_own(app: Rota) -> None:
    def inject(f: Function) -> Function:
        @functools.wraps(f)
        def wrapper(*args: Any, loud: bool = False, **kwargs: Any) -> Any:
            kwargs.setdefault("mark", "!")
            text = f(threading.Event(), *args, lock=threading.Event(), **kwargs)
            return text.upper() if loud else text

        return wrapper

    @inject
    def report(session: threading.Event, day: date, mark: str, lock: threading.Event) -> str:
        return f"{day:%b}{mark}"

    assert result_of(app, report, date(2030, 1, 2), loud=True) == "JAN!"
    with pytest.raises(ArgumentsError, match="day"):
        app.tasks["t0"].enqueue(5)


def test_a_wrapper_may_take_other_arguments_than_the_function(app: Rota) -> None:
    def by_id(f: Function) -> Function:
        return functools.wraps(f)(lambda user_id: f(f"user {user_id}"))

    def for_tenant(f: Function) -> Function:
        @functools.wraps(f)
        def wrapper(tenant_id: int, *args: Any, **kwargs: Any) -> Any:
            return f"{tenant_id}: {f(*args, **kwargs)}"

        return wrapper

    assert result_of(app, by_id(greet), 7) == "user 7!"
    assert result_of(app, for_tenant(greet), 7, "ada") == "7: ada!"
    job = app.task(name="limited", concurrency=Limit(1, key=lambda tenant_id: tenant_id))(for_tenant(greet)).enqueue(7, "ada")
    app.drain()
    assert job.refresh().status is State.SUCCEEDED


def test_a_wrapper_without_source_code_is_read_by_its_parameters(app: Rota) -> None:
    wrapper = eval("lambda who, *args, **kwargs: f(who, *args, **kwargs)", {"f": greet})
    assert result_of(app, functools.wraps(greet)(wrapper), "ada") == "ada!"


def test_the_explicit_signature_of_a_wrapper_is_used(app: Rota) -> None:
    wrapper: Any = functools.wraps(greet)(lambda *args, **kwargs: greet("ada", *args, **kwargs))
    wrapper.__signature__ = inspect.signature(functools.partial(greet, "ada"))
    assert result_of(app, wrapper, "?") == "ada?"


def test_a_returned_coroutine_runs_on_the_workers_loop_with_the_wrappers_context(app: Rota) -> None:
    async def where() -> tuple[int, str]:
        return id(asyncio.get_running_loop()), tenant.get()

    @functools.wraps(where)
    def wrapper() -> Any:
        tenant.set("acme")
        return where()

    plain, wrapped = (app.task(name=name, keep_result=True)(each) for name, each in (("a", where), ("b", wrapper)))
    with working(app):
        loop, _ = plain.enqueue().wait(30).result()
        assert [wrapped.enqueue().wait(30).result() for _ in range(2)] == [(loop, "acme")] * 2


def test_wrappers_that_block_run_side_by_side_and_know_their_job(app: Rota) -> None:
    together = threading.Barrier(12)

    @app.task(keep_result=True, max_attempts=1)
    @run_sync
    async def meet() -> str:
        together.wait(30)
        return current_job().id

    with working(app, concurrency=12):
        jobs = meet.enqueue_many([()] * 12)
        assert [job.wait(60).result() for job in jobs] == [job.id for job in jobs]


def test_a_decorator_that_hides_names_is_named_as_the_cause(app: Rota) -> None:
    app.task(decorator_without_wraps(greet))
    with pytest.raises(ConfigError, match=r"two tasks are named .* use functools\.wraps"):
        app.task(decorator_without_wraps(agreet))


def test_a_wrapper_that_transforms_positional_arguments_gets_them_by_position(app: Rota) -> None:
    def shouting(function):
        @functools.wraps(function)
        def wrapper(*args, **kwargs):
            return function(*map(str.upper, args), **kwargs)

        return wrapper

    @app.task(keep_result=True)
    @shouting
    def move(source: str, target: str) -> str:
        return f"{source} to {target}"

    jobs = [move.enqueue("a", "b"), move.enqueue("a", target="b")]
    app.drain()
    assert [job.refresh().result() for job in jobs] == ["A to B", "A to b"]
