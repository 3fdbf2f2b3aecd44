"""The items of `map` as tables give them, and its results as arrays."""

import math
import sqlite3
from collections import namedtuple
from contextlib import closing
from dataclasses import dataclass
from datetime import date, datetime, timedelta
from decimal import Decimal
from typing import Literal

import numpy as np
import pytest
from numpy.typing import NDArray
from pydantic import BaseModel

from rota import ArgumentsError, JobFailed, Rota, current_job
from rota.codec.cells.values import warn_once


@dataclass
class Order:
    order_id: int
    count: int | None
    paid: bool = False


def query():
    with closing(sqlite3.connect(":memory:")) as connection:
        connection.row_factory = sqlite3.Row
        return connection.execute("select 2 as count, 1 as order_id, 1 as paid union all select null, 2, null").fetchall()


Row = namedtuple("Row", "count order_id paid")
TABLES = {
    "named tuples": [Row(2.0, 1, True), Row(math.nan, 2, np.float32("nan"))],
    "tuples": [(1, 2, True), (2, None)],
    "sqlite": query(),
    "text": [{"order_id": "1", "count": "2", "paid": "yes"}, {"order_id": "2", "count": "", "paid": ""}],
}


@pytest.fixture
def app():
    warn_once.cache_clear()
    with Rota("memory://", eager=True) as app:
        yield app


@pytest.mark.parametrize("table", TABLES.values(), ids=TABLES)
def test_rows_fill_parameters_and_the_item_of_a_batch(app, table):
    @app.task(keep_result=True)
    def single(order_id: int, count: int | None, paid: bool = False, *, shop: str) -> str:
        return f"{shop} {Order(order_id, count, paid)}"

    @app.batch(size=10, wait=0, keep_result=True)
    def together(orders: list[Order]) -> list[str]:
        return [f"north {order}" for order in orders]

    expected = [f"north {Order(1, 2, True)}", f"north {Order(2, None)}"]
    assert [list(single.map(table, kwargs={"shop": "north"})), list(together.map(table))] == [expected] * 2


def test_a_row_that_does_not_fit_is_an_error(app):
    @app.task
    def ship(order: Order, note: str = "") -> None: ...

    rows = [
        {"order_id": 1, "count": 1, "colour": "red"},
        {"order_id": math.nan, "count": 1},
        {"order_id": 1.5, "count": 1},
        {"order_id": 2.0**53, "count": 1},
        {"order_id": 1, "Order ID": 2, "count": 1},
        {"order_id": 1, "count": 1, "paid": 2},
        (1, 2, True, 4),
        {"order": Order(1, 1), "note": "a"},
    ]
    errors = list(ship.map(rows, kwargs={"note": "b"}, return_exceptions=True))
    assert {type(each) for each in errors} == {ArgumentsError}
    for index, words in {0: "column 'colour'", 1: "is missing", 4: "several columns", 7: "in the row and in kwargs"}.items():
        assert words in str(errors[index])


def test_missing_values_become_none_in_columns_and_in_whole_rows(app):
    @app.task(keep_result=True)
    def pair(count: int | None, size: Literal["s", None] = "s") -> str:
        return f"{count!r} {size}"

    @app.task(keep_result=True)
    def whole(row, scale=1):
        return row

    assert list(pair.map(np.array([1, math.nan]), ["s", None])) == ["1 s", "None None"]
    assert list(pair.map([{"count": 1, "size": None}])) == ["1 None"]
    assert list(whole.map([(1, 2), (1, math.nan)])) == [[1, 2], [1, None]]


def test_a_dict_in_another_spelling_is_passed_whole(app, caplog):
    bill = app.task(name="bill", keep_result=True)(lambda order_id, currency="EUR": [order_id, currency])
    assert list(bill.map([{"Order ID": 1}])) == [[{"Order ID": 1}, "EUR"]]
    assert "whole as the argument order_id" in caplog.text


def echo(app, kind):
    def show(due) -> str:
        return repr(due)

    show.__annotations__["due"] = kind
    return app.task(name="show", keep_result=True)(show)


@pytest.mark.parametrize(
    ("kind", "cell", "expected"),
    [
        (date, datetime.fromisoformat("2031-05-06"), date(2031, 5, 6)),
        (date | None, np.datetime64("2031-05-06", "ns"), date(2031, 5, 6)),
        (date | None, np.datetime64("NaT", "ns"), None),
        (datetime, date(2031, 5, 6), datetime.fromisoformat("2031-05-06")),
        (timedelta, np.timedelta64(90, "s"), timedelta(seconds=90)),
        (int, Decimal("2.000"), 2),
        (float, Decimal("1.234"), 1.234),
        (Decimal, 1.234, Decimal("1.234")),
        (Decimal, 5, Decimal(5)),
        (bool, 1.0, True),
        (Literal[1, 2], 2.0, 2),
    ],
)
def test_numbers_and_dates_are_converted_like_their_text(app, kind, cell, expected):
    assert list(echo(app, kind).map([cell, {"due": cell}])) == [repr(expected)] * 2


@pytest.mark.parametrize(
    ("kind", "cell", "words"),
    [
        (date, datetime.fromisoformat("2031-05-06 09:00"), "has a time of day"),
        (date, 20310506, "is an int, but the annotation is date"),
        (int, Decimal("19.90"), "is not a whole number"),
        (int, True, "is a bool"),
        (int, 2.0**53, "is a float whose last digits"),
        (Decimal, 0.1 + 0.2, "is a float whose last digits"),
        (Decimal, math.inf, "is not a finite number"),
        (str, 1234, "is a number, which may have lost leading zeros"),
        (timedelta, 5, "is an int"),
        (timedelta, np.timedelta64(1, "ns"), "is a timedelta64"),
    ],
)
def test_a_refusal_names_the_column_and_the_value(app, kind, cell, words):
    [error] = echo(app, kind).map([{"Due": cell}], return_exceptions=True)
    assert f"Due: {cell!r} {words}" in str(error)


def test_enqueue_converts_nothing_and_names_the_value(app):
    with pytest.raises(ArgumentsError, match=r"due: Decimal\('2'\) is a Decimal, but the annotation is int"):
        echo(app, int).enqueue(Decimal(2))


def test_a_model_keeps_its_own_conversions(app):
    class Visit(BaseModel):
        at: datetime
        room: Literal[1, 2]

    @app.task(keep_result=True)
    def note(visit: Visit) -> str:
        return f"{visit.at.year} {visit.room}"

    assert list(note.map([{"at": 0, "room": 1}, {"at": 0, "room": Decimal(2)}])) == ["1970 1", "1970 2"]


def test_results_name_their_items(app):
    add = app.task(name="add", keep_result=True)(lambda a, b: a + b)
    row = {"b": 1}
    assert list(add.map([1, 2], [3, 4]).with_items()) == [((1, 3), 4), ((2, 4), 6)]
    assert [(item["a"], result) for item, result in add.map(row for row["a"] in (1, 2)).with_items()] == [(1, 2), (2, 3)]


def test_a_default_types_an_unannotated_parameter_and_ambiguity_is_logged(app, caplog):
    @app.task(keep_result=True)
    def send(email, copies=1, urgent=False):
        return [email, copies, urgent]

    row = {"email": "007", "copies": "2", "urgent": "False"}
    assert list(send.map([row, row | {"copies": "all", "urgent": None}])) == [["007", 2, False], ["007", "all", None]]
    assert ("urgent has no annotation" in caplog.text, "whole" in caplog.text) == (True, False)
    assert [each[0] for each in send.map([row | {"id": 1}] * 2)] == [row | {"id": 1}] * 2
    assert caplog.text.count("whole as the argument email") == 1
    assert (next(send.map([("a", 2)]))[0], caplog.text.count("whole as")) == (["a", 2], 2)


def test_numpy_arrays_can_be_results(app):
    @app.task(keep_result=True)
    def typed(values: NDArray[np.float32]) -> NDArray[np.float32]:
        return values * 2

    @app.batch(size=10, wait=0, keep_result=True)
    def embed(numbers: list[int]) -> np.ndarray:
        return np.array([[number, 0.5] for number in numbers])

    plain = app.task(name="plain", keep_result=True)(lambda number: {"vector": np.array([1.0, float(number)])})
    [doubled] = typed.map([np.array([[0.1, 2]], np.float32)])
    assert (doubled.dtype, doubled.tolist()) == (np.float32, np.array([[0.2, 4]], np.float32).tolist())
    assert [each.tolist() for each in embed.map([1, 2])] == [[1, 0.5], [2, 0.5]]
    kept, dropped = plain.map(["2", "nan"], return_exceptions=True)
    assert (kept, type(dropped)) == ({"vector": [1, 2]}, JobFailed)
    for lossy in (np.array([0.1]), np.zeros((0, 3), np.float32), np.array([None]), np.ma.array([1], mask=True)):
        with pytest.raises(ArgumentsError):
            typed.enqueue(lossy)


def test_a_step_does_not_turn_an_array_into_a_list():
    with Rota("memory://") as app:
        job = app.task(name="steps", keep_result=True)(lambda: current_job().step("a", lambda: np.ones(2)) * 2).enqueue()
        app.drain()
        assert job.refresh().status == "failed"
