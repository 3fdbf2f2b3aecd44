"""`map` over the DataFrames of pandas and Polars."""

import io
from dataclasses import dataclass
from datetime import date, datetime
from decimal import Decimal

import pandas as pd
import polars as pl
import pytest

from rota import ArgumentsError, ConfigError, Rota

pytestmark = pytest.mark.slow

CSV = "Order ID,count,due,price,paid\n1,2,2031-05-06,19.9,true\n2,,,5,\n"
TABLES = {
    "pandas": lambda: pd.read_csv(io.StringIO(CSV), parse_dates=["due"]),
    "nullable": lambda: TABLES["pandas"]().convert_dtypes(),
    "itertuples": lambda: list(TABLES["pandas"]().rename(columns={"Order ID": "order_id"}).itertuples()),
    "records": lambda: TABLES["pandas"]().to_dict("records"),
    "polars": lambda: pl.read_csv(io.StringIO(CSV), try_parse_dates=True),
    "polars cast": lambda: TABLES["polars"]().cast({"due": pl.Datetime, "count": pl.Decimal(10, 2)}),
}


@dataclass
class Order:
    order_id: int
    count: int | None
    due: date | None
    price: Decimal
    paid: bool = False


@pytest.fixture
def app():
    with Rota("memory://", eager=True) as app:
        yield app


@pytest.mark.parametrize("table", TABLES.values(), ids=TABLES)
def test_rows_fill_parameters_and_the_item_of_a_batch(app, table):
    @app.task(keep_result=True)
    def single(order_id: int, count: int | None, due: date | None, price: Decimal, paid: bool = False) -> str:
        return str(Order(order_id, count, due, price, paid))

    @app.batch(size=10, wait=0, keep_result=True)
    def together(orders: list[Order]) -> list[str]:
        return [str(order) for order in orders]

    expected = [str(Order(1, 2, date(2031, 5, 6), Decimal("19.9"), True)), str(Order(2, None, None, Decimal(5)))]
    assert [list(single.map(table())), list(together.map(table()))] == [expected] * 2


def test_a_column_of_timestamps_is_converted_to_dates(app):
    @app.task(keep_result=True)
    def remind(due: date | None) -> str:
        return str(due)

    column = TABLES["pandas"]()["due"]
    for each in (column, column.to_numpy(), column.dt.tz_localize("Europe/Berlin"), TABLES["polars cast"]()["due"]):
        assert list(remind.map(each)) == ["2031-05-06", "None"]


def test_a_refusal_names_the_column_and_the_value(app):
    @app.task
    def remind(due_on: date) -> None: ...

    with pytest.raises(ArgumentsError, match=r"Due On: Timestamp\('2031-05-06 09:00:00'\) has a time of day"):
        next(remind.map(pd.DataFrame({"Due On": [datetime.fromisoformat("2031-05-06 09:00")]})))
    with pytest.raises(ArgumentsError, match=r"Due On: Decimal\('19.90'\) is a Decimal"):
        next(remind.map(pl.DataFrame({"Due On": [Decimal("19.90")]})))
    with pytest.raises(ConfigError, match="several columns"):
        remind.map(pd.DataFrame(columns=["due_on", "due_on"]))


def test_a_timestamp_with_nanoseconds_is_refused(app):
    @app.task
    def remind(at: datetime) -> None: ...

    with pytest.raises(ArgumentsError, match="has nanoseconds"):
        next(remind.map([pd.Timestamp("2030-01-01 00:00:00.000000789")]))


def test_the_named_levels_of_an_index_are_columns(app):
    @app.task(keep_result=True)
    def bill(order_id: int, currency: str = "EUR") -> str:
        return f"{order_id} {currency}"

    index = pd.MultiIndex.from_arrays([[7, 8], ["USD", "CHF"], [1, 2]], names=[None, "currency", "order_id"])
    assert list(bill.map(pd.DataFrame({"order_id": [1, 2]}, index=index))) == ["1 USD", "2 CHF"]


def test_columns_fill_parameters_without_annotations(app):
    whole = app.task(name="whole", keep_result=True)(lambda row, scale=1: row)
    others = app.task(name="others", keep_result=True)(lambda a, b, **more: more)
    bill = app.task(name="bill", keep_result=True)(lambda order_id, currency="EUR": [order_id, currency])
    assert list(whole.map(pd.DataFrame({"a": [1, None], "b": [2, 2]}))) == [{"a": 1, "b": 2}, {"a": None, "b": 2}]
    assert list(others.map(pd.DataFrame({"a": [1], "b": [2], "A": [float("nan")]}))) == [{"A": None}]
    assert list(bill.map(pd.DataFrame({"Order ID": [1], "Currency": ["USD"]}))) == [[1, "USD"]]
    with pytest.raises(ArgumentsError, match="'id'"):
        next(bill.map(pd.DataFrame({"order_id": [1], "id": [1]})))
