"""What people write after a move from another queue works, or the error names the cause."""

import dataclasses
import enum
import functools
import logging
import threading
from datetime import datetime, timedelta
from typing import Literal, LiteralString, TypeVarTuple

import pytest
import time_machine

from rota import ArgumentsError, ConfigError, Rota, current_job
from rota.testing import Clock, drain_through, fake_job

Ts = TypeVarTuple("Ts")


class Event(enum.Enum):
    CREATED = 1
    DELETED = 2


@pytest.fixture
def app():
    with Rota("memory://") as app:
        yield app


@pytest.mark.parametrize(
    ("kind", "value", "wrong"),
    [
        (Literal[Event.CREATED, b"a"], Event.CREATED, Event.DELETED),
        (list[Literal[Event.CREATED] | int], [Event.CREATED, 1], [Event.DELETED]),
        (Literal[Event.CREATED], Event.CREATED, 1),
        (LiteralString, "a", 1),
        (tuple[int, *tuple[str, ...], bool], (1, "a", "b", True), (1, "a")),
        (tuple[int, *tuple[str, Event]], (1, "a", Event.DELETED), (1, "a")),
        (tuple[int, *Ts], (1,), ()),
    ],
)
def test_standard_typing_forms_round_trip(app, kind, value, wrong):
    def echo(given):
        return given

    echo.__annotations__ = {"given": kind, "return": kind}
    task = app.task(name="echo", keep_result=True)(echo)
    job = task.enqueue(value)
    app.drain()
    assert repr(job.refresh().result()) == repr(value)
    with pytest.raises(ArgumentsError):
        task.enqueue(wrong)


def test_a_write_to_the_metadata_raises_and_a_copy_is_an_ordinary_value(app):
    @app.task(name="port", keep_result=True)
    def port(tags: dict[str, str] | None = None) -> dict[str, str]:
        if tags is None:
            port.enqueue(current_job().step("tags", lambda: current_job().metadata))
            with pytest.raises(TypeError, match=r"dict\(current_job\(\).metadata\)"):
                current_job().metadata["progress"] = "half"
            dataclasses.asdict(dataclasses.make_dataclass("Audit", ["tags"])(current_job().metadata))["tags"]["copy"] = "yes"
        return current_job().metadata

    job = port.using(metadata={"a": "b"}).enqueue()
    assert [str(each) for each in app.drain()] == ["ran port"] * 2
    assert job.refresh().result() == {"a": "b"}
    with fake_job(), pytest.raises(TypeError, match="pass a string"):
        current_job().progress(1, note={"rows": 5})


def with_db(function):
    @functools.wraps(function)
    def wrapper(*args, **kwargs):
        kwargs.update(db=threading.Lock())
        return function(*args, **kwargs)

    return wrapper


def test_the_error_for_a_decorator_that_may_supply_an_argument_names_the_remedy(app):
    def annotated(order: int, db: threading.Event) -> None: ...

    def with_default(order: int, db: threading.Event | None = None) -> None:
        assert db is not None

    with pytest.raises(ArgumentsError, match=r"its decorator \(with_db\) supplies that argument, give the parameter a default"):
        app.task(name="a")(with_db(lambda order, db: None)).enqueue(5)
    with pytest.raises(ConfigError, match=r"its decorator \(with_db\)"):
        app.task(name="b")(with_db(annotated)).signature.check()
    app.task(name="c")(with_db(with_default)).enqueue(5)
    assert [str(each) for each in app.drain()] == ["ran c"]


@pytest.mark.parametrize(("schedules", "runs", "warnings"), [(False, 0, 0), (True, 1, 0), (None, 1, 1)])
def test_a_test_moves_the_time_with_or_without_schedules(app, caplog, schedules, runs, warnings):
    app.task(name="sync")(lambda: None).schedule("0 * * * *")
    with time_machine.travel(datetime.now().astimezone() - timedelta(hours=1)):
        app.drain(schedules=schedules)
    assert len(app.drain(schedules=schedules)) == runs
    assert sum(each.levelno == logging.WARNING and "schedules=False" in each.message for each in caplog.records) == warnings


def test_drain_through_can_leave_the_schedules_alone():
    with Rota("memory://", clock=Clock()) as app:
        task = app.task(name="sync")(lambda: None)
        task.schedule("0 * * * *")
        task.using(delay="2h").enqueue()
        assert len(drain_through(app, hours=3, schedules=False)) == 1
