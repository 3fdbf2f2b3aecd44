"""A cell's text is converted to the parameter's annotated type, or is refused with a remedy."""

from dataclasses import dataclass
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from enum import Enum
from pathlib import Path
from typing import Annotated, Any, Literal
from uuid import UUID
from zoneinfo import ZoneInfo

import pytest
from msgspec import Meta

from rota.codec import Signature
from rota.codec.cells.values import OMIT
from rota.codec.registry import REGISTERED, register_type
from rota.errors import ArgumentsError
from support.cells import cell_reader

BERLIN = ZoneInfo("Europe/Berlin")


class Size(Enum):
    SMALL = "s"
    LARGE = "l"


def read(kind: Any, text: str, **spelling: Any) -> Any:
    def task(value: Any) -> None: ...

    task.__annotations__["value"] = kind
    return cell_reader(Signature(task), "value", **spelling)(text)


@pytest.mark.parametrize(
    ("kind", "text", "value"),
    [
        (str, " 01234", " 01234"),
        (Any, "42", "42"),
        (int | str, "007", "007"),
        (int, " \u221242.0 ", -42),
        (int, "1,234,567", 1234567),
        (Decimal, "19.90", Decimal("19.90")),
        (Decimal, "1.234,50", Decimal("1234.50")),
        (Decimal, "1\u00a0234,5", Decimal("1234.5")),
        (float, "0,125", 0.125),
        (int | float, "2.5", 2.5),
        (bool, "FALSE", False),
        (date, "31/01/2030", date(2030, 1, 31)),
        (date, "April 3, 2030", date(2030, 4, 3)),
        (datetime, "1/31/2030 12:05 AM UTC", datetime(2030, 1, 31, 0, 5, tzinfo=UTC)),
        (date | datetime, "2030-01-31T00:00Z", datetime(2030, 1, 31, tzinfo=UTC)),
        (time, "2:30 pm", time(14, 30)),
        (timedelta, "1:30:00", timedelta(minutes=90)),
        (UUID, "0" * 32, UUID(int=0)),
        (Size, "Large", Size.LARGE),
        (Literal[1, "auto"], "1", 1),
        (Path, "123", Path("123")),
        (list[Decimal], "[19.90]", [Decimal("19.90")]),
        (int | None, "NULL", None),
        (str | None, "NULL", "NULL"),
        (str | None, "", None),
        (str, "", ""),
    ],
)
def test_a_cell_is_converted_to_the_annotated_type(kind: Any, text: str, value: object) -> None:
    assert repr(read(kind, text)) == repr(value)


@pytest.mark.parametrize(
    ("kind", "text", "advice"),
    [
        (float, "1,234", "--decimal-mark"),
        (Decimal, "1.234", "--decimal-mark"),
        (int, "1.000", "--decimal-mark"),
        (int, "1.23E+11", "drop digits"),
        (Decimal, "1.23E+11", "drop digits"),
        (int, "2.5", "whole number"),
        (float, "1,23,4", "not a number"),
        (float, "nan", "not a number"),
        (int, "", "empty"),
        (date, "03/04/2030", "--date-format dmy"),
        (date, "13/04/30", "four digits"),
        (date, "2030-01-31 09:00", "time of day"),
        (Annotated[datetime, Meta(tz=True)], "2030-01-31 09:00", "--zone"),
        (timedelta, "1:30", "hours and minutes"),
        (Size, "m", "one of s, l"),
        (list[str], "a, b", "as JSON"),
        (dict[str, int], '{"a": 1, "a": 2}', "more than once"),
    ],
)
def test_an_ambiguous_or_lossy_cell_is_refused(kind: Any, text: str, advice: str) -> None:
    with pytest.raises(ArgumentsError, match=advice):
        read(kind, text)


def test_a_declared_decimal_mark_date_format_or_zone_resolves_an_ambiguous_cell() -> None:
    assert [read(Decimal, "1.234", decimal_mark=mark) for mark in ".,"] == [Decimal("1.234"), 1234]
    assert [read(date, "03/04/2030", date_format=order).month for order in ("dmy", "mdy")] == [4, 3]
    assert read(date, "030430", date_format="%d%m%y") == date(2030, 4, 3)
    assert read(datetime, "2030-07-01 09:00", zone=BERLIN) == datetime(2030, 7, 1, 7, tzinfo=UTC)
    with pytest.raises(ArgumentsError, match="decimal mark ','"):
        read(Decimal, "19.90", decimal_mark=",")
    with pytest.raises(ArgumentsError, match="clocks change"):
        read(datetime, "2030-10-27 02:30", zone=BERLIN)


def test_an_empty_cell_leaves_the_default() -> None:
    def task(note: str | None = "none") -> None: ...

    assert cell_reader(Signature(task), "note")(" ") is OMIT


def test_a_registered_type_is_not_given_text_in_place_of_a_number() -> None:
    @dataclass
    class Money:
        cents: int

    register_type(Money, encode=lambda money: money.cents, decode=Money)
    try:
        with pytest.raises(ArgumentsError, match="both as text and as JSON"):
            read(Money, "42")
    finally:
        del REGISTERED[Money]
