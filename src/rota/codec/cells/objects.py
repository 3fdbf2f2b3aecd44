"""Writes the Python objects in a table's cells as a file has them, so that the readers of text convert both."""

from __future__ import annotations

import math
import sys
from datetime import date, datetime, timedelta
from decimal import Decimal
from typing import Any

from rota._utils.modules import imported_module
from rota.codec.subclasses import as_builtin, imported_numpy


def is_missing(value: Any) -> bool:
    """Return whether this is one of pandas' or NumPy's marks for a missing value."""
    if type(value) is str or type(value) is int:
        return False
    if (pandas := imported_module("pandas", "NA", "NaT")) is not None and (value is pandas.NA or value is pandas.NaT):
        return True
    if _is_numpy_time(value):
        return bool(sys.modules["numpy"].isnat(value))
    return isinstance(number := as_builtin(value), float) and math.isnan(number)


def plain_cell(value: Any) -> Any:
    """Return the built-in value for a scalar of pandas or NumPy, if there is an equal one, or else the value itself."""
    if _is_numpy_time(value):
        rounded = value.astype(f"{value.dtype.kind}8[us]")
        has_unit = sys.modules["numpy"].datetime_data(value.dtype)[0] not in ("Y", "M", "generic")
        return rounded.item() if has_unit and rounded == value and isinstance(rounded.item(), datetime | timedelta) else value
    return as_builtin(value)


def cell_text(value: date | float | Decimal) -> str:
    """Return a date's or a number's exact text. Raises `ValueError` with the rest of a sentence about the value."""
    if isinstance(value, date):
        if getattr(value, "nanosecond", 0):
            raise ValueError("has nanoseconds, which would be lost: round the column")
        return value.isoformat()
    number = Decimal(repr(value)) if isinstance(value, float) else Decimal(value)
    if not number.is_finite():
        raise ValueError("is not a finite number: correct it")
    if isinstance(value, float) and (abs(value) >= 2**53 or (not value.is_integer() and len(number.as_tuple().digits) > 15)):
        raise ValueError("is a float whose last digits are uncertain: round the column, or load it as text")
    return f"{number.to_integral_value() if isinstance(value, float) and value.is_integer() else number:f}"


def _is_numpy_time(value: Any) -> bool:
    return (numpy := imported_numpy()) is not None and isinstance(value, numpy.datetime64 | numpy.timedelta64)
