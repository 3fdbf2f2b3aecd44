"""The declarations that `@app.task` refuses, and its error messages."""

from __future__ import annotations

import asyncio
import functools
from collections.abc import AsyncIterator, Iterator
from datetime import timedelta
from typing import Any

import pytest

from rota import ConfigError, Rota
from rota.retries import Fixed, Waits, never
from rota.worker import Worker
from support.app_helpers import NO_NAMES, WORDS


@pytest.fixture
def app() -> Iterator[Rota]:
    with Rota("memory://") as app:
        yield app


def refused(app: Rota, **options: Any) -> str:
    """What the app says to a task with these options; it must not have registered it."""
    with pytest.raises(ConfigError) as raised:

        @app.task(**options)
        def anything() -> None: ...

    assert app.tasks == {}
    return str(raised.value)


@pytest.mark.parametrize("name", NO_NAMES)
@pytest.mark.parametrize("option", ["queue", "name"])
def test_an_invalid_name_is_refused_at_the_declaration(app: Rota, option: str, name: Any) -> None:
    message = refused(app, **{option: name})
    assert message.startswith("task=" if option == "name" else "queue=")
    assert "1 to 200 characters" in message or "must not contain control characters" in message
    assert len(message) < 200


@pytest.mark.parametrize("priority", [True, 1.5, "high", 2**31, -(2**31), float("nan")])
def test_a_priority_that_is_not_an_integer_is_refused(app: Rota, priority: Any) -> None:
    assert refused(app, priority=priority).startswith(f"priority={priority!r}: a priority must be a whole number between")


@pytest.mark.parametrize("count", [0, -1, True, 2.0, "5", 2**31])
def test_a_number_of_attempts_below_one_is_refused(app: Rota, count: Any) -> None:
    assert refused(app, max_attempts=count).startswith(
        f"max_attempts={count!r}: the number of attempts must be a whole number from 1"
    )


@pytest.mark.parametrize("timeout", [-1, float("nan"), "5 moments", True, timedelta(seconds=-1)])
def test_a_timeout_that_is_not_a_duration_is_refused(app: Rota, timeout: Any) -> None:
    assert refused(app, timeout=timeout).startswith(f"timeout={timeout!r} is ")


@pytest.mark.parametrize("timeout", [0, 1e-9, timedelta(0)])
def test_a_timeout_in_which_nothing_can_run_is_refused(app: Rota, timeout: Any) -> None:
    assert refused(app, timeout=timeout) == f"timeout={timeout!r}: a job could never run; omit the timeout for no limit"


@pytest.mark.parametrize("retry", ["often", object(), [], ValueError, {"x": 5}, -1, lambda: 5])
def test_an_unknown_retry_is_refused(app: Rota, retry: Any) -> None:
    message = refused(app, retry=retry)
    assert message.startswith(("retry", "Waits", "Fixed"))


@pytest.mark.parametrize("option", ["keep_result", "isolated"])
def test_a_boolean_option_is_true_or_false(app: Rota, option: str) -> None:
    assert refused(app, **{option: "yes"}) == f"{option}='yes': pass True or False"


def test_an_option_that_does_not_exist_is_a_type_error(app: Rota) -> None:
    with pytest.raises(TypeError, match="que"):
        app.task(que="mail")  # type: ignore[call-overload]


def test_two_tasks_of_one_name_are_refused_and_the_first_stays(app: Rota) -> None:
    @app.task(name="mail")
    def first() -> None: ...

    with pytest.raises(ConfigError, match=r"two tasks are named mail: .*first.*second.*@app\.task\(name="):

        @app.task(name="mail")
        def second() -> None: ...

    assert app.tasks == {"mail": first}


def test_an_isolated_task_must_be_importable(app: Rota) -> None:
    assert "is isolated, but" in (message := refused(app, isolated=True))
    assert message.endswith("define it at the top of a module")


def test_a_generator_function_is_refused(app: Rota) -> None:
    def plain() -> Iterator[int]:
        yield 1

    async def coroutine() -> AsyncIterator[int]:
        yield 1

    for function in (plain, coroutine):
        with pytest.raises(ConfigError, match="is a generator function, so its code would never run"):
            app.task(function)
    assert app.tasks == {}


def test_a_name_passed_instead_of_the_function_is_pointed_out(app: Rota) -> None:
    with pytest.raises(ConfigError, match=r"'mail' is not a function: .* set a name with @app.task\(name=…\)"):
        app.task("mail")  # type: ignore[call-overload]


def test_a_callable_without_a_name_needs_an_explicit_one(app: Rota) -> None:
    add = functools.partial(int.__add__, 1)
    with pytest.raises(ConfigError, match="has no name: give it one"):
        app.task(add)
    task = app.task(name="add")(add)
    assert app.tasks == {"add": task}


def test_a_task_is_named_after_its_module_and_function(app: Rota) -> None:
    @app.task
    def ship() -> None:
        """Ship it."""

    name = "test_declaration.test_a_task_is_named_after_its_module_and_function.<locals>.ship"
    assert (ship.name, repr(ship), ship.__doc__, ship.__name__) == (name, f"<Task {name}>", "Ship it.", "ship")


def test_a_direct_call_runs_the_function_at_once(app: Rota) -> None:
    @app.task
    def add(a: int, b: int) -> int:
        return a + b

    @app.task
    async def aadd(a: int, b: int) -> int:
        return a + b

    assert add(1, b=2) == 3
    assert asyncio.run(aadd(1, 2)) == 3


@pytest.mark.parametrize("name", [word for word in WORDS if word != "*"])
def test_unusual_names_are_accepted(app: Rota, name: str) -> None:
    @app.task(name=name, queue=name)
    def anything() -> None: ...

    assert app.tasks[name].options.queue == name


@pytest.mark.parametrize(
    ("retry", "meant"),
    [
        (None, never),
        (False, never),
        (30, Fixed(30)),
        (timedelta(hours=1), Fixed(timedelta(hours=1))),
        ([1, 2], Waits((1, 2))),
    ],
)
def test_a_retry_policy_has_short_forms(app: Rota, retry: Any, meant: object) -> None:
    @app.task(retry=retry)
    def anything() -> None: ...

    assert anything.policy == meant


@pytest.mark.parametrize("setting", ["keep_succeeded", "keep_failed", "keep_cancelled"])
@pytest.mark.parametrize("age", [-1, float("nan"), "a week", True, timedelta(days=-1)])
def test_a_retention_that_is_not_a_duration_is_refused(setting: str, age: Any) -> None:
    options: dict[str, Any] = {setting: age}
    with pytest.raises(ConfigError, match=f"^{setting}="):
        Rota("memory://", **options)


@pytest.mark.parametrize("limit", [0, -1, True, 1.5, "16 MB", None])
def test_a_payload_limit_that_is_not_a_number_of_bytes_is_refused(limit: Any) -> None:
    with pytest.raises(ConfigError, match=r"^max_payload=.*: pass a number of bytes"):
        Rota("memory://", max_payload=limit)


def test_a_clock_that_is_not_callable_is_refused() -> None:
    with pytest.raises(ConfigError, match=r"^clock=5: pass a function that returns an aware datetime"):
        Rota("memory://", clock=5)  # type: ignore[arg-type]


def test_eager_is_a_boolean_option() -> None:
    with pytest.raises(ConfigError, match=r"^eager='no': pass True or False"):
        Rota("memory://", eager="no")  # type: ignore[arg-type]


@pytest.mark.parametrize("lease", [0, 0.4, timedelta(milliseconds=499)])
def test_a_lease_too_short_for_its_heartbeats_is_refused(app: Rota, lease: Any) -> None:
    with pytest.raises(ConfigError, match=r"^lease=.* is too short: a worker sends three heartbeats per lease"):
        Worker(app, lease=lease)


@pytest.mark.parametrize("lease", [-1, float("nan"), "long", True])
def test_a_lease_that_is_not_a_duration_is_refused(app: Rota, lease: Any) -> None:
    with pytest.raises(ConfigError, match=r"^lease="):
        Worker(app, lease=lease)


def test_a_worker_serves_a_list_of_queues(app: Rota) -> None:
    with pytest.raises(ConfigError, match=r"^queues='mail': pass a list of names"):
        Worker(app, queues="mail")
