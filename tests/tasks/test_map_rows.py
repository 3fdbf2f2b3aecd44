"""The items of `map` as tables give them, and its results as arrays."""

import math
import sqlite3
from collections import namedtuple
from contextlib import closing
from dataclasses import dataclass
from datetime import datetime
from types import SimpleNamespace
from typing import Literal

import numpy as np
import pytest
from numpy.typing import NDArray

from rota import ArgumentsError, ConfigError, ResultNotKept, Rota, current_job
from rota.codec.cells import warn_once


@dataclass
class Order:
    order_id: int
    count: int | None
    paid: bool = False


class Pandas:
    """The part of a DataFrame that `map` uses."""

    def __init__(self, columns, *rows, index=((None, ()),)):
        self.columns, self._rows = columns, rows
        self.index = SimpleNamespace(names=[name for name, _ in index], get_level_values=lambda level: index[level][1])

    def itertuples(self, *, index, name):
        return iter(self._rows)


class Polars:
    to_dict = None

    def __init__(self, columns, *rows):
        self.columns, self._rows = columns, rows

    def iter_rows(self):
        return iter(self._rows)


def query():
    with closing(sqlite3.connect(":memory:")) as connection:
        connection.row_factory = sqlite3.Row
        return connection.execute("select 2 as count, 1 as order_id, 1 as paid union all select null, 2, null").fetchall()


Row = namedtuple("Pandas", "Index count order_id paid")
TABLES = {
    "pandas": Pandas(["Order ID", "count", "paid"], (1, 2.0, True), (2, math.nan, np.float32("nan"))),
    "polars": Polars(["order_id", "count", "paid"], (1, 2, True), (2, None, None)),
    "itertuples": [Row(0, 2.0, 1, True), Row(1, math.nan, 2, None)],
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
    with pytest.raises(ConfigError, match="several columns"):
        ship.map(Pandas(["count", "count"]))


def test_columns_with_missing_values_and_whole_rows(app):
    @app.task(keep_result=True)
    def pair(count: int | None, size: Literal["s", None] = "s") -> str:
        return f"{count!r} {size}"

    @app.task(keep_result=True)
    def whole(row, scale=1):
        return row

    assert list(pair.map(np.array([1, math.nan]), ["s", None])) == ["1 s", "None None"]
    assert list(pair.map([{"count": 1, "size": None}])) == ["1 None"]
    assert list(whole.map(Pandas(["a", "b"], (1, 2), (math.nan, 2)))) == [{"a": 1, "b": 2}, {"a": None, "b": 2}]
    others = app.task(name="others", keep_result=True)(lambda a, b, **more: more)
    assert list(others.map(Pandas(["a", "b", "A"], (1, 2, math.nan)))) == [{"A": None}]
    assert list(whole.map([(1, 2), (1, math.nan)])) == [[1, 2], [1, None]]


def test_the_named_levels_of_an_index_are_columns(app):
    @app.task(keep_result=True)
    def bill(order_id: int, currency: str = "EUR") -> str:
        return f"{order_id} {currency}"

    index = [(None, [7, 8]), ("currency", ["USD", "CHF"]), ("order_id", [1, 2])]
    assert list(bill.map(Pandas(["order_id"], (1,), (2,), index=index))) == ["1 USD", "2 CHF"]


def test_columns_fill_unannotated_parameters_in_any_spelling(app, caplog):
    bill = app.task(name="bill", keep_result=True)(lambda order_id, currency="EUR": [order_id, currency])
    assert list(bill.map(Pandas(["Order ID", "Currency"], (1, "USD")))) == [[1, "USD"]]
    assert list(bill.map([{"Order ID": 1}])) == [[{"Order ID": 1}, "EUR"]]
    assert "whole as the argument order_id" in caplog.text


def test_a_time_with_nanoseconds_is_refused_for_them(app):
    class Timestamp(datetime):
        nanosecond = 789

    @app.task
    def remind(at: datetime) -> None: ...

    with pytest.raises(ArgumentsError, match="has nanoseconds"):
        next(remind.map([Timestamp(2030, 1, 1)]))


def test_results_name_their_items(app):
    add, row = app.task(name="add", keep_result=True)(lambda a, b: a + b), {"b": 1}
    assert list(add.map([1, 2], [3, 4]).with_items()) == [((1, 3), 4), ((2, 4), 6)]
    assert [(item["a"], result) for item, result in add.map(row for row["a"] in (1, 2)).with_items()] == [(1, 2), (2, 3)]


def test_a_default_types_an_unannotated_parameter_and_doubt_is_logged(app, caplog):
    @app.task(keep_result=True)
    def send(email, copies=1, urgent=False):
        return [email, copies, urgent]

    row = {"email": "007", "copies": "2", "urgent": "False"}
    assert list(send.map([row, row | {"copies": "all", "urgent": None}])) == [["007", 2, False], ["007", "all", None]]
    assert ("urgent has no annotation" in caplog.text, "whole" in caplog.text) == (True, False)
    assert [each[0] for each in send.map([row | {"id": 1}] * 2)] == [row | {"id": 1}] * 2
    assert caplog.text.count("whole as the argument email") == 1
    with pytest.raises(ArgumentsError, match="'id'"):
        next(send.map(Pandas(["email", "id"], ("a", 1))))
    assert (next(send.map([("a", 2)]))[0], caplog.text.count("whole as")) == (["a", 2], 2)


def test_arrays_are_results(app):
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
    assert (kept, type(dropped)) == ({"vector": [1, 2]}, ResultNotKept)
    for lossy in (np.array([0.1]), np.zeros((0, 3), np.float32), np.array([None]), np.ma.array([1], mask=True)):
        with pytest.raises(ArgumentsError):
            typed.enqueue(lossy)


def test_a_step_does_not_turn_an_array_into_a_list():
    with Rota("memory://") as app:
        job = app.task(name="steps", keep_result=True)(lambda: current_job().step("a", lambda: np.ones(2)) * 2).enqueue()
        app.drain()
        assert job.refresh().status == "failed"
