"""Rota names a common mistake when it is made, and says nothing to a correct program that resembles it."""

from __future__ import annotations

import asyncio
import functools
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import date, datetime, timedelta
from decimal import Decimal
from typing import Any, TypedDict

import pytest

from rota import ArgumentsError, Blueprint, Rota


@pytest.fixture
def app() -> Iterator[Rota]:
    with Rota("memory://") as app:
        yield app


def note(number: int) -> None: ...


async def run(code: str, **names: Any) -> None:
    exec(f"async def view():\n    {code}", names)
    await names["view"]()


@pytest.mark.parametrize(
    ("call", "remedy"),
    [
        ("task.enqueue(1)", "aenqueue"),
        ("task.enqueue(*[1], **{})", "aenqueue"),
        ("task.enqueue(number=1 if task.name else app.max_payload)", "aenqueue"),
        ("(task\n.using(delay=5)\n.enqueue(\n1))", "aenqueue"),
        ("task.enqueue_many((n,) for n in range(3))", "aenqueue_many"),
        ("task.using(key='a').post('line', args=(1,))", "apost"),
        ("app.named('note').enqueue(1)", "aenqueue"),
        ("app.send('note', 1)", "asend"),
    ],
)
def test_an_awaited_sync_call_stores_nothing(app: Rota, call: str, remedy: str) -> None:
    task = app.task(name="note")(note)
    with pytest.raises(TypeError, match=rf"nothing was stored: write `await ….{remedy}\("):
        # The loop makes the interpreter specialize the call.
        asyncio.run(
            run(
                f"for _ in range(99):\n     try: await {call}\n     except TypeError: pass\n    await {call}",
                task=task,
                app=app,
            )
        )
    assert app.jobs() == []


def test_an_awaited_post_to_a_job_adds_no_message(app: Rota) -> None:
    job = app.send("note")
    with pytest.raises(TypeError, match="apost"):
        asyncio.run(run("await job.post('line', id='a')", job=job))
    assert job.post("line", id="a")


@pytest.mark.parametrize(
    "code",
    [
        "task.enqueue(1)",
        "await show(task.enqueue(1))",
        "await show(*map(task.enqueue, [1]))",
        "await task.enqueue(1).arefresh()",
        "await asyncio.to_thread(task.enqueue, 1)",
        "await outbox.enqueue(1)",
    ],
)
def test_a_coroutine_may_enqueue_without_awaiting_the_job(app: Rota, code: str) -> None:
    task = app.task(name="note")(note)

    async def show(*jobs: object) -> None: ...

    class Outbox:
        def enqueue(self, number: int) -> Any:
            return show(task.enqueue(number))

    asyncio.run(run(code, task=task, show=show, outbox=Outbox(), asyncio=asyncio))
    assert len(app.jobs()) == 1


@pytest.mark.parametrize(("retry", "count"), [(3, "max_attempts=4 for 3 retries"), (0, "max_attempts=1 for no retries")])
def test_a_retry_that_looks_like_a_count_is_explained(
    app: Rota, caplog: pytest.LogCaptureFixture, retry: int, count: str
) -> None:
    task = app.task(name="note", retry=retry)(note)
    [message] = caplog.messages
    assert message == (
        f"note: retry={retry} is a delay of {retry} s between 5 attempts, not a number of retries: "
        f'write retry="{retry}s" to confirm that, or {count}'
    )
    assert task.policy.wait(1, ValueError(), 0.5) == retry * 1_000_000
    assert app.task(name="other", retry=f"{retry}s")(note).policy.wait(1, ValueError(), 0.5) == retry * 1_000_000


@pytest.mark.parametrize("retry", ["3s", timedelta(seconds=3), 0.5, [3], True, False, None, {OSError: 3}])
def test_other_spellings_of_retry_get_no_warning(app: Rota, caplog: pytest.LogCaptureFixture, retry: object) -> None:
    app.task(retry=retry)(note)
    assert caplog.messages == []


def test_max_attempts_from_anywhere_makes_retry_clear(caplog: pytest.LogCaptureFixture) -> None:
    Rota("memory://").task(retry=3, max_attempts=5)(note)
    Rota("memory://", defaults={"max_attempts": 2}).task(retry=3)(note)
    Rota("memory://", defaults={"retry": 3}).task(max_attempts=2)(note)
    tasks = Blueprint()
    tasks.task(retry=3)(note)
    Rota("memory://", defaults={"max_attempts": 2}).include(tasks)
    assert caplog.messages == []
    Rota("memory://").include(tasks)
    assert len(caplog.messages) == 1


def test_a_default_retry_is_explained_once(caplog: pytest.LogCaptureFixture) -> None:
    app = Rota("memory://", defaults={"retry": 3})
    app.task(name="one")(note)
    app.task(name="two")(note)
    assert [message[:18] for message in caplog.messages] == ["defaults: retry=3 "]


@dataclass
class Line:
    count: int


class Totals(TypedDict):
    net: float


def bill(
    unit_prices: list[float] | None = None,
    line: Line | None = None,
    totals: Totals | None = None,
    stock: dict[int, int] | None = None,
    days: list[date] | None = None,
) -> None: ...


@pytest.mark.parametrize(
    ("row", "message"),
    [
        ({"unit_prices": [1.0, Decimal("1.5")]}, "unit_prices[1]: expected `float`, got Decimal('1.5')"),
        ({"Unit Prices": [Decimal("1.5")]}, "Unit Prices[0]: expected `float`, got Decimal('1.5')"),
        ({"unit_prices": ["1.5"]}, "unit_prices[0]: expected `float`, got `str`"),
        ({"line": {"count": Decimal(2)}}, "line.count: expected `int`, got Decimal('2')"),
        ({"totals": {"net": Decimal(2)}}, "totals.net: expected `float`, got Decimal('2')"),
        ({"stock": {7: Decimal(2)}}, "expected `int`, got Decimal('2')"),
        ({"days": [datetime(2030, 1, 1, 9)]}, "days[0]: expected a date, got datetime.datetime(2030, 1, 1, 9, 0)"),  # noqa: DTZ001
    ],
)
def test_an_error_shows_the_nested_value_of_a_row(row: dict[str, Any], message: str) -> None:
    with Rota(eager=True) as app, pytest.raises(ArgumentsError) as raised:
        list(app.task(bill).map([row]))
    assert message in str(raised.value)


def test_an_unresolved_dependency_of_fastapi_is_reported_once(app: Rota, caplog: pytest.LogCaptureFixture) -> None:
    dependency = pytest.importorskip("fastapi").Depends(lambda: 7)

    def export(user: int = dependency) -> int:
        return user

    def export_all(*shops: int, user: int = dependency) -> None: ...

    task = app.task(keep_result=True)(export)
    job = task.enqueue(1)
    app.drain()
    assert job.refresh().result() == 1
    app.task(name="injected")(functools.wraps(export)(lambda *args, **kwargs: export(7))).enqueue()
    assert caplog.messages == []
    task.enqueue_many([(), ()])
    app.task(export_all).enqueue(1, 2)
    assert [message.partition(",")[0] for message in caplog.messages] == [
        "export gets the Depends object itself as user",
        "export_all gets the Depends object itself as user",
    ]
