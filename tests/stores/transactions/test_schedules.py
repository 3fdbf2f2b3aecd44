"""Changes to schedules in the caller's transaction, with every driver."""

from __future__ import annotations

import inspect
from datetime import UTC, datetime

import psycopg
import pytest

from rota import Cron, Every, Rota
from rota.stores.transactions import ConnectionAdapter, adapter_for
from rota.testing import Clock
from rota.testing.stores import empty_store
from support.stores import MAIN_DRIVERS, ready_database

pytestmark = MAIN_DRIVERS


class Undone(Exception):
    pass


@pytest.mark.slow
def test_a_change_commits_and_rolls_back_with_the_transaction(shop, on):
    app, task = shop.app, shop.send_receipt

    def listed():
        return [(each.name, each.status) for each in app.schedules()]

    async def call(own, target, method, *args, **options):
        is_async = not isinstance(adapter_for(own.connection), ConnectionAdapter)
        result = getattr(target, f"a{method}" if is_async else method)(*args, **options)
        return await result if inspect.isawaitable(result) else result

    async def change(own):
        await call(own, task.using(connection=own.connection), "save_schedule", Every("1h", name="new"), 7)
        assert await call(own, app, "delete_schedule", task, "old", connection=own.connection)
        with app.within(own.connection):
            assert await call(own, app, "pause_schedule", task, "in code")

    async def use(own):
        before = listed()
        with pytest.raises(Undone):
            async with own.transaction():
                await change(own)
                raise Undone
        assert listed() == before
        async with own.transaction():
            await change(own)
        assert listed() == [("in code", "paused"), ("new", "active")]

    task.schedule(Cron("@daily", name="in code"), 1)
    task.save_schedule(Cron("@daily", name="old"), 1)
    try:
        on(use)
    finally:
        empty_store(app.store)


@pytest.mark.slow
def test_an_open_transaction_delays_only_the_schedules_that_it_has_locked(request, tmp_path):
    clock = Clock(datetime(2030, 1, 1, tzinfo=UTC))
    with ready_database("postgres", request, tmp_path) as url, Rota(url, clock=clock) as app, psycopg.connect(url) as own:
        ran = []
        task = app.task(lambda name: ran.append(name), name="t")
        task.schedule(Every("1h", name="in code"), "in code")
        for name in ("edited", "keyed", "free"):
            task.using(key=name).save_schedule(Every("1h", name=name), name)
        app.drain()
        with app.within(own):
            task.save_schedule(Every("1h", name="edited"), "new arguments")
            task.using(key="keyed").enqueue("own")
            app.pause_schedule(task, "in code")
        clock.move(hours=1)
        app.drain()
        assert ran == ["free"]
        own.commit()
        app.drain()
        assert sorted(ran) == ["free", "new arguments", "own"]
