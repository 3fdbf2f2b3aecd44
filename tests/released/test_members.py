"""Renamed methods and attributes still work under their released names."""

from __future__ import annotations

import asyncio
from contextlib import closing
from importlib import import_module
from typing import Any

from rota import Rota
from rota._utils.ids import new_id
from rota.model import NewJob


def test_the_old_bell_class_still_ends_a_wait() -> None:
    with closing(import_module("rota.bell").Bell()) as wakeup:
        assert not wakeup.wait(0)
        wakeup.ring()
        assert wakeup.wait(0)


def test_the_old_desk_attribute_of_a_task_still_enqueues_jobs() -> None:
    with Rota("memory://") as app:
        task: Any = app.task(name="noop")(lambda: None)
        first, second, third = jobs = [NewJob(new_id(), "noop", "default", "{}") for _ in range(3)]
        task.desk.take([first])
        asyncio.run(task.desk.atake(second))
        asyncio.run(task.desk.atake_many([third]))
        assert {event.id for event in app.drain()} == {job.id for job in jobs}


def test_the_old_attributes_of_an_app_and_a_worker_are_the_new_ones() -> None:
    with Rota("memory://") as app:
        old: Any = app
        app.task(name="noop", concurrency=1)(lambda: None).schedule("0 * * * *")
        new = (app.lazy_store, app.limit_registry, app.schedule_registry, app.propagator)
        assert (old.holding, old.limiting, old.timetable, old.carried) == new
        worker: Any = import_module("rota.worker").Worker(app)
        worker.signs = signs = import_module("rota.worker.signs").Unwatched()
        assert worker.liveness is signs
