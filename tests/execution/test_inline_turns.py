"""`drain` and `run_one` take turns between fairness keys, as a worker does."""

from __future__ import annotations

import asyncio
from typing import Any

import pytest

from rota import Rota, Task
from rota.testing import Clock, drain_through, fresh_store


def exporter(app: Rota, **options: Any) -> tuple[Task[..., None, Any], list[str]]:
    """Declare a task whose jobs have names such as `a1`, and return it with the names of the jobs that have run."""
    ran: list[str] = []

    @app.task(name="export", **options)
    def export(name: str) -> None:
        ran.append(name)

    return export, ran


def tenant(name: str) -> str | None:
    return None if name.isdigit() else name[0]


def enqueue(export: Task[..., None, Any], names: str) -> None:
    export.enqueue_many((name,) for name in names.split())


@pytest.mark.all_stores
@pytest.mark.parametrize("how", ["drain", "adrain", "run_one"])
def test_keys_take_turns(app: Rota, how: str) -> None:
    export, ran = exporter(app, fair=tenant)
    enqueue(export, "1 2 a1 a2 a3 b1 b2")
    if how == "drain":
        app.drain()
    elif how == "adrain":
        asyncio.run(app.adrain())
    else:
        while app.run_one():
            pass
    assert ran == ["1", "a1", "b1", "2", "a2", "b2", "a3"]


@pytest.mark.all_stores
@pytest.mark.parametrize("fair", [None, tenant])
def test_jobs_without_keys_keep_their_order(app: Rota, fair: Any) -> None:
    export, ran = exporter(app, fair=fair)
    for number, queue in enumerate("bbabaa"):
        export.using(queue=queue, priority=int(number == 4)).enqueue(str(number))
    app.drain()
    assert ran == ["4", "0", "1", "2", "3", "5"]


@pytest.mark.all_stores
@pytest.mark.parametrize("rate", [None, "1/m"])
def test_keys_that_only_the_calls_pass_take_turns(store_url: str, rate: str | None) -> None:
    with Rota(store_url, clock=Clock()) as app:
        export, ran = exporter(app, rate=rate)
        for name in ("a1", "a2", "a3", "b1", "b2"):
            export.using(fair=tenant(name)).enqueue(name)
        drain_through(app, minutes=5)
    assert ran.index("b1") < ran.index("a3")


def test_the_order_does_not_depend_on_earlier_tests(app: Rota) -> None:
    export, ran = exporter(app, fair=tenant)
    enqueue(export, "a1")
    app.drain()
    enqueue(export, "a2 b1")
    app.run_one()
    with fresh_store(app):
        enqueue(export, "a3 b2")
        app.drain()
    assert ran == ["a1", "a2", "a3", "b2"]
