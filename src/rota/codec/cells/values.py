"""Turns a cell of a file or a DataFrame into the value of a parameter, by its annotation. What is ambiguous is refused."""

from __future__ import annotations

import logging
import re
from collections.abc import Callable, Iterable
from contextlib import suppress
from datetime import date, datetime, time, timedelta, tzinfo
from decimal import Decimal
from enum import Enum
from functools import cached_property, lru_cache
from typing import Annotated, Any, Final, Literal, get_args, get_origin
from uuid import UUID

import msgspec
from msgspec import Raw, Struct

from rota._utils.durations import parse_duration
from rota._utils.text import parse_bool
from rota.codec.cells.numbers import Numbers
from rota.codec.cells.objects import cell_text, plain_cell
from rota.codec.cells.row_fields import Field
from rota.codec.cells.times import Times, read_time
from rota.codec.converters.annotations import members_of, name_of, unwrap
from rota.codec.converters.base import Native
from rota.codec.converters.build import converter_for
from rota.codec.converters.converter import Converter
from rota.codec.registry import REGISTERED
from rota.codec.shapes import field_check
from rota.codec.subclasses import as_builtin
from rota.codec.typed_json import RefusedJson, check_typed
from rota.codec.values import brief, describe_type
from rota.errors import ArgumentsError

log = logging.getLogger("rota")

Read = Callable[[str], Any]


class _Omit(Enum):
    OMIT = "omit"


OMIT: Final = _Omit.OMIT
"""Stands for an argument that is left out, so that the parameter's default applies."""

_TEXT = (str, Any, object)
_PRECEDENCE = (int, Decimal, float, bool, date, datetime, time, timedelta, UUID)
_DATES = (date, datetime)
_NUMBERS = (int, Decimal, float)
_NULLS = frozenset({"null", "none", "na", "n/a", "\\n"})
_LETTERS = {"t": True, "y": True, "f": False, "n": False}
_AWARE = {"AwareDatetime": True, "NaiveDatetime": False}
_PYDANTIC = dict.fromkeys((*_AWARE, "PastDatetime", "FutureDatetime"), datetime) | {"PastDate": date, "FutureDate": date}


class Spelling(Struct, frozen=True):
    """What the user declares about the way that a file writes its values."""

    decimal_mark: str | None = None
    """`.` or `,`."""
    date_format: str | None = None
    """`dmy`, `mdy` or a `strptime` format."""
    zone: tzinfo | None = None
    """The time zone of a `datetime` that has no offset."""
    duration_unit: str | None = None
    """`seconds` or `milliseconds`, for a `timedelta` that is a bare number."""


class CellType:
    """Reads the cells of one column. The columns of a file share `numbers`. The methods raise `ArgumentsError`."""

    def __init__(self, field: Field, spelling: Spelling, numbers: Numbers) -> None:
        kind, self._has_default, self._unannotated = field
        members = sorted((each for each in members_of(kind) if unwrap(each) is not type(None)), key=_rank)
        self._kind = kind
        self._members = [unwrap(each) for each in members]
        self._unit = spelling.duration_unit
        self._optional = len(members) < len(members_of(kind))
        self._text = any(unwrap(each) in _TEXT for each in members)
        self._readers = [] if self._text else [_reader(each, spelling, numbers) for each in members or [kind]]
        self._registered = any(isinstance(cls := unwrap(each), type) and cls in REGISTERED for each in members)
        if not self._text and {date, datetime} <= {unwrap(each) for each in members if _rank(each) < len(_PRECEDENCE)}:
            index = [unwrap(each) for each in members].index(date)
            self._readers[index] = _without_time(self._readers[index])
        self._load: Callable[[bytes | Raw], Any] | None = None

    def read(self, text: str) -> Any:
        """Return the value for a cell of a CSV file.

        An empty cell gives `OMIT` if the parameter has a default, else `None` if it is optional, else `""` if it takes text.
        """
        plain = text.strip()
        if not plain:
            return self._empty(text)
        if self._text:
            return text
        if self._unannotated:
            return self._read_unannotated(text)
        reason = None
        for read in self._readers:
            try:
                return read(plain)
            except ValueError as error:
                reason = str(error) if reason is None or "ambiguous" in str(error) else reason
        if self._optional and plain.lower() in _NULLS:
            return None
        raise ArgumentsError(f"{brief(text)} {reason}")

    def read_json(self, raw: Raw, value: Any) -> Any:
        """Return the value for a cell of a JSON Lines file, given as it is written and as plain data."""
        if type(value) is str and not self._registered:
            return value if self._text else self.read(value)
        if self._unannotated:
            return value
        self._load = self._load or _loader(self._kind)
        try:
            return self._load(raw)
        except ValueError as error:
            if value is None and self._has_default:
                return OMIT
            text = bytes(raw).decode()
            if type(value) in (int, float) and self._text:
                return text
            if type(value) in (int, float) and self._members == [timedelta]:
                if value and self._unit is None:
                    raise ArgumentsError(
                        f"{text} could be seconds, or milliseconds as pandas writes them: pass --duration-unit seconds or "
                        "--duration-unit milliseconds"
                    ) from None
                return self.read(text)
            if not self._registered and (whole := re.fullmatch(r"(-?\d+)(?:\.0+)?", text)):  # pandas writes 42.0
                return self.read(whole[1])
            if type(value) is float and self.takes_dates and not self._registered:  # the reader of dates names the cause
                return self.read(text)
            raise ArgumentsError(f"{brief(text)} {error}") from None

    def read_value(self, value: Any) -> Any:
        """Return the value for a cell that is already a Python object. Text is parsed if the parameter takes none."""
        if isinstance(value, str):
            return value if self._takes_strings else self.read(value)
        if value is None and self._has_default and not (self._unannotated or self._takes_none):
            return OMIT
        return self._read_number(value)

    def _read_number(self, value: Any) -> Any:
        """Restore the integers that pandas has made floats beside missing values, and the booleans that SQLite stores."""
        number = as_builtin(value)
        if self._members == [int] and type(number) is float and number.is_integer() and abs(number) < 2**53:
            return int(number)
        is_flag = self._members == [bool] and not self._unannotated
        return bool(number) if is_flag and type(number) is int and number in (0, 1) else value

    def convert(self, value: Any) -> Any:
        """Return a Python object as the annotated type. A number or a date of another type is read as its text in a file is.

        A value that fits is returned as it is, and so is any value for a type other than a scalar or a choice.
        """
        value = self._read_number(value)
        if value is OMIT or not self._is_scalar or self._fits(value):
            return value
        if value is None:
            return self.missing()
        if self._fits(plain := plain_cell(value)):
            return plain
        reason = f"is {describe_type(value)}, but the annotation is {name_of(self._kind)}: convert it, or change the annotation"
        if type(plain) in _NUMBERS and self._text:
            reason = "is a number, which may have lost leading zeros, but the annotation is str: load the column as text"
        for member, read in self._exact_readers:
            if isinstance(plain, date) if member in _DATES else type(plain) in _NUMBERS:
                try:
                    return read(cell_text(plain))
                except ValueError as error:
                    reason = str(error)
        raise ArgumentsError(f"{brief(value)} {reason}")

    def check(self, value: Any, column: str) -> None:
        """Raise an error that names the column and the part of the value that does not fit, if there is one."""
        if value is not OMIT:
            self._converter.dump(value, column)

    def missing(self) -> Any:
        """Return the value for a cell that is marked as missing, as by `\\N` or NaN."""
        if self._optional or (self._takes_none and not self._has_default):
            return None
        if self._has_default:
            return OMIT
        raise ArgumentsError("the value is missing: fill it in, make the type optional, or give the parameter a default")

    @property
    def takes_text(self) -> bool:
        """Whether `read` returns a cell as it is."""
        return self._text

    @property
    def takes_dates(self) -> bool:
        """Whether `read` depends on the order of day and month."""
        return not self._text and any(_standard(each) in _DATES for each in self._members)

    @property
    def takes_numbers(self) -> bool:
        """Whether the annotation makes `read` depend on the decimal mark."""
        return not (self._text or self._unannotated) and any(each in (*_NUMBERS, timedelta) for each in self._members)

    def _fits(self, value: Any) -> bool:
        with suppress(ArgumentsError):
            self._converter.dump(value, "value")
            return True
        return False

    @cached_property
    def _converter(self) -> Converter:
        return converter_for(self._kind, "the parameter", optional=True) or Native(self._kind)

    @cached_property
    def _is_scalar(self) -> bool:
        """Whether the annotation has only scalars and choices. With constraints, the codec's error names them."""
        is_constrained = any(get_origin(each) is Annotated for each in (self._kind, *get_args(self._kind)))
        is_plain = all(each is str or _rank(each) < len(_PRECEDENCE) for each in self._members)
        return is_plain and not (self._unannotated or self._registered or is_constrained)

    @cached_property
    def _exact_readers(self) -> list[tuple[Any, Read]]:
        """The readers for the text of a number or a date. A number is no `timedelta`, because its unit is unknown."""
        members = [each for each in self._members if each not in (str, time, timedelta, UUID)]
        return [(each, _reader(each, Spelling(), Numbers("."))) for each in members]

    @cached_property
    def _takes_none(self) -> bool:
        with suppress(ValueError):
            return _loader(self._kind)(b"null") is None
        return self._optional

    @cached_property
    def _takes_strings(self) -> bool:
        with suppress(ValueError):
            return type(_loader(self._kind)(b'""')) is str
        return False

    def _read_unannotated(self, text: str) -> Any:
        """A default only suggests the type, so a cell that does not fit it is passed as text."""
        name = self._unannotated
        kind = "a boolean" if self._kind is bool else "a number"
        for read in self._readers:
            with suppress(ValueError):
                value = read(text.strip())
                warn_once(f"{name} has no annotation, so its text is read as {kind}, like its default: annotate it")
                return value
        warn_once(f"{name} has no annotation, and gets as text the cells that are not {kind} like its default: annotate it")
        return text

    def _empty(self, text: str) -> Any:
        if self._has_default:
            return OMIT
        if self._optional:
            return None
        if self._text:
            return text
        raise ArgumentsError("the cell is empty: fill it in, or give the parameter a default")


@lru_cache(256)
def warn_once(message: str) -> None:
    """Log a warning about a column only once, however many rows and passes have its cause."""
    log.warning("%s", message)


def _rank(member: Any) -> int:
    """Order the members of a union: choices, then scalars from narrow to wide, then the rest."""
    kind = unwrap(member)
    if get_origin(kind) is Literal or (isinstance(kind, type) and issubclass(kind, Enum)):
        return -1
    return _PRECEDENCE.index(kind) if kind in _PRECEDENCE else len(_PRECEDENCE)


def _standard(kind: Any) -> Any:
    """Return `date` or `datetime` for Pydantic's variants of them, and any other type as it is."""
    if isinstance(kind, type) and kind.__module__ == "pydantic.types":
        return _PYDANTIC.get(kind.__name__, kind)
    return kind


def _reader(member: Any, spelling: Spelling, numbers: Numbers) -> Read:
    """Return a function that raises `ValueError` with the rest of a sentence about the value."""
    kind = unwrap(member)
    if get_origin(kind) is Literal:
        return _choice(((str(each.value if isinstance(each, Enum) else each), each) for each in get_args(kind)), ())
    if not isinstance(kind, type):
        return _json(member)
    if kind in REGISTERED:
        return _registered(member)
    if issubclass(kind, Enum):
        return _choice(((str(each.value), each) for each in kind), kind.__members__.items(), _json(member))
    aware = None
    if kind.__module__ == "pydantic.types":
        aware = _AWARE.get(kind.__name__)
        kind = _standard(kind)
    elif get_origin(member) is Annotated:
        aware = next((each.tz for each in member.__metadata__ if isinstance(each, msgspec.Meta)), None)
    times = Times(spelling.date_format, spelling.zone, aware)
    scalars: dict[type, Read] = {
        int: numbers.integer,
        float: numbers.real,
        Decimal: numbers.decimal,
        bool: _boolean,
        date: times.day,
        datetime: times.moment,
        time: read_time,
        timedelta: lambda text: _duration(text, numbers, spelling.duration_unit),
        UUID: _uuid,
    }
    if kind.__module__.startswith("pydantic") and kind.__name__ in ("EmailStr", "AnyUrl", "HttpUrl", "AnyHttpUrl"):
        return str  # the model that has the field validates it
    return scalars.get(kind) or _json(member)


def _without_time(read_day: Read) -> Read:
    """Leave midnight to the `datetime` of a union."""

    def read(text: str) -> Any:
        if ":" in text:
            raise ValueError("is not a valid time: write it like 2030-01-31 14:30")
        return read_day(text)

    return read


def _boolean(text: str) -> bool:
    value = _LETTERS.get(text.lower(), parse_bool(text))
    if value is None:
        raise ValueError("is not a boolean: write true or false, yes or no, 1 or 0")
    return value


def _uuid(text: str) -> UUID:
    try:
        return UUID(text)
    except ValueError:
        raise ValueError("is not a UUID: write its 32 hexadecimal digits") from None


def _duration(text: str, numbers: Numbers, unit: str | None) -> timedelta:
    try:
        if re.fullmatch(r"-?[\d.,]+", text):
            return timedelta(**{unit or "seconds": numbers.real(text)})
        try:
            return timedelta(seconds=parse_duration(text))
        except ValueError as error:
            raise ValueError(str(error).removeprefix(f"{text!r} ")) from None
    except OverflowError:
        raise ValueError("is too long for a duration: correct it") from None


def _choice(values: Iterable[tuple[str, Any]], names: Iterable[tuple[str, Any]], otherwise: Read | None = None) -> Read:
    """Match a value exactly, or else a value or a name in any case if only one choice fits."""
    pairs = list(values)
    exact = dict(pairs)
    loose: dict[str, list[Any]] = {}
    for text, value in (*pairs, *names):
        if value not in (fits := loose.setdefault(text.casefold(), [])):
            fits.append(value)

    def read(text: str) -> Any:
        if text in exact:
            return exact[text]
        if len(fits := loose.get(text.casefold(), [])) == 1:
            return fits[0]
        if otherwise is not None and not fits:
            with suppress(ValueError):  # a combination of flags, or what the enum's `_missing_` accepts
                return otherwise(text)
        raise ValueError(f"is not a choice: write one of {', '.join(list(exact)[:20])}{', …' * (len(exact) > 20)}")

    return read


def _json(kind: Any) -> Read:
    """Read a type whose stored form is a string, such as a path, from the text itself, and any other type from JSON."""
    load = _loader(kind)

    def read(text: str) -> Any:
        if text[0] in "[{":
            with suppress(ValueError, RefusedJson):  # the rest of this function finds the cause
                check_typed(text)
                return load(text.encode())
        try:
            return load(msgspec.json.encode(text))
        except ValueError as error:
            as_text = error
        try:
            check_typed(text)
            msgspec.json.decode(text, type=Raw)
        except RefusedJson as error:
            raise ValueError(f"is refused, because {error}") from None
        except msgspec.DecodeError:
            if "got `str`" in str(as_text):
                raise ValueError(f'is not JSON: write the {name_of(kind)} as JSON, such as ["a", 1] or {{"a": 1}}') from None
            raise as_text from None
        return load(text.encode())

    return read


def _registered(kind: Any) -> Read:
    """Read a type whose stored form only its own functions know: `42` may be text or a number."""
    load = _loader(kind)
    as_either = _json(kind)

    def read(text: str) -> Any:
        value = as_either(text)
        try:
            as_json = load(text.encode())
        except ValueError:
            return value
        if text[0] not in '"[{' and (as_json == value) is not True:
            raise ValueError(f"is ambiguous, because {name_of(kind)} reads it both as text and as JSON: use JSON Lines")
        return as_json

    return read


def _loader(kind: Any) -> Callable[[bytes | Raw], Any]:
    converter = converter_for(kind, "the parameter", optional=True) or Native(kind)
    check_fields = field_check(converter)

    def load(raw: bytes | Raw) -> Any:
        try:
            value = converter.load(Raw(raw), "value")
            check_fields(raw, "value")
        except ArgumentsError as error:
            raise ValueError(f"does not fit {name_of(kind)}: {error}") from None
        return value

    return load
