"""The description of a signal's type refuses clear mismatches, and accepts everything that the type accepts."""

from __future__ import annotations

import enum
from collections.abc import Sequence
from dataclasses import dataclass, make_dataclass
from datetime import datetime
from decimal import Decimal
from pathlib import Path
from typing import Annotated, Any, Literal, NamedTuple, NotRequired, TypedDict
from uuid import UUID

import msgspec
import pydantic
import pytest

from rota.codec.signal_types import describe_type, read_type
from rota.codec.typed import value_decoder
from rota.errors import ArgumentsError


@dataclass
class Approval:
    ok: bool
    note: str | None = None


@dataclass
class Tree:
    ok: list[Tree]


class Yes(msgspec.Struct, tag=True, forbid_unknown_fields=True):
    ok: bool = True


class No(msgspec.Struct, tag=True):
    note: str


class Entries(TypedDict):
    ok: int
    note: NotRequired[str]


class Pair(NamedTuple):
    first: int
    second: int = 0


class Colour(enum.Enum):
    RED = "yes"


class AnyColour(enum.Enum):
    RED = "red"

    @classmethod
    def _missing_(cls, value: object) -> AnyColour:
        return cls.RED


class Model(pydantic.BaseModel):
    ok: bool
    note: str | None = None


class Aliased(pydantic.BaseModel):
    approved: bool = pydantic.Field(alias="ok")


class Wrapping(pydantic.BaseModel):
    ok: Any

    @pydantic.model_validator(mode="before")
    @classmethod
    def wrap(cls, value: Any) -> Any:
        return {"ok": value}


class Coercing(pydantic.BaseModel, coerce_numbers_to_str=True):
    ok: str
    note: Annotated[int, pydantic.BeforeValidator(lambda _: 1)] = 0


EXACT: list[Any] = [
    None,
    bool,
    int,
    float,
    str,
    Decimal,
    datetime,
    Literal["yes", 2],
    Colour,
    Annotated[int, msgspec.Meta(gt=1)],
    Annotated[str, msgspec.Meta(pattern="^y")],
    Annotated[list[int], msgspec.Meta(min_length=1)],
    Path,
    Aliased,
]
EXACT += [list[int], Sequence[int], tuple[int, str], dict[str, bool], Approval, Tree, Yes, Model, list[Model]]
OTHERS: list[Any] = [
    int | None,
    Entries,
    Yes | No,
    Pair,
    AnyColour,
    Wrapping,
    Coercing,
    Approval | Model,
    Model | None,
]
VALUES = ["null", "true", "1", "2", "1.5", '"1"', '"yes"', '"2030-01-31T09:00:00Z"', "[]", "[1]", '[1,"a"]', '[{"ok":1}]', "{}"]
VALUES += ['{"ok":true}', '{"ok":1}', '{"ok":"yes"}', '{"ok":"maybe"}', '{"ok":true,"x":1}', '{"ok":1,"note":"a"}']
VALUES += ['{"ok":[{"ok":[]}]}', '{"type":"No","note":"a"}', '{"$type":"Model","value":{"ok":true}}']


@pytest.mark.parametrize("kind", EXACT + OTHERS, ids=str)
def test_a_type_description_accepts_every_value_that_the_decoder_accepts(kind: Any) -> None:
    described = read_type(describe_type(kind))
    decode = value_decoder(kind, "it")
    assert described is not None
    for value in VALUES:
        try:
            decode(value)
        except ArgumentsError:
            assert kind not in EXACT or described.mismatch(value), value
        else:
            assert described.mismatch(value, is_strict=False) is None, value


class Stars(enum.IntEnum):
    ONE = 1


@pytest.mark.parametrize(
    ("kind", "rule", "config", "right", "wrong"),
    [
        (int, {"le": 5}, {}, '"5"', "6"),
        (str, {}, {}, '"7"', "7"),
        (str, {"max_length": 1}, {}, '"7"', "7"),
        (int, {}, {"strict": True}, "5", '"5"'),
        (str, {"pattern": "^a$", "max_length": 1}, {"str_strip_whitespace": True}, '" a "', '"b"'),
        (str, {"pattern": "(?!a)b"}, {"regex_engine": "python-re", "str_max_length": 1}, '"b"', '"bb"'),
        (Decimal, {"gt": Decimal("0.5"), "decimal_places": 1}, {}, "0.6", '"0.5"'),
        (datetime, {"gt": datetime.fromisoformat("2030-01-01")}, {}, '"2030-01-02"', '"2029-01-01"'),
        (pydantic.AwareDatetime, {}, {}, '"2030-01-02T00:00Z"', '"2030-01-02T00:00"'),
        (UUID, {}, {}, f'"{UUID(int=1)}"', '"1"'),
        (list[int], {"min_length": 1}, {}, "[1]", "[]"),
        (Colour, {}, {}, '"yes"', '"no"'),
        (Stars, {}, {}, '"1"', "2"),
        (Literal[1, "a"], {}, {}, "1", "2"),
    ],
    ids=str,
)
def test_a_description_has_the_rules_of_a_model(kind: Any, rule: Any, config: Any, right: str, wrong: str) -> None:
    model = pydantic.create_model("Ruled", __config__=config, field=(kind, pydantic.Field(alias="ok", **rule)))
    described = read_type(describe_type(model))
    assert described is not None
    for value in (f'{{"ok":{right}}}', f'{{"field":{right}}}'):
        value_decoder(model, "it")(value)
        assert described.mismatch(value) is None
    for value in (f'{{"ok":{wrong}}}', "{}"):
        assert described.mismatch(value), value


class AnyStars(enum.IntEnum):
    ONE = 1

    @staticmethod
    def _missing_(value: object) -> AnyStars:
        return AnyStars.ONE


@pytest.mark.parametrize(
    ("kind", "value"),
    [(AnyStars, '"many"'), (Annotated[list[pydantic.OnErrorOmit[int]], pydantic.Field(max_length=1)], '[1, "x"]')],
)
def test_a_description_accepts_what_a_model_repairs(kind: Any, value: str) -> None:
    model = pydantic.create_model("Repairing", field=(kind, ...))
    value_decoder(model, "it")(text := f'{{"field":{value}}}')
    assert read_type(describe_type(model)).mismatch(text) is None


def test_a_description_outlines_the_json_and_locates_a_mismatch() -> None:
    described = read_type(describe_type(Approval))
    assert described is not None
    assert str(described) == 'Approval as {"ok": bool, "note"?: null | str}'
    assert described.mismatch('{"ok": "yes"}') == "value.ok: expected `bool`, got `str`"
    assert described.mismatch('{"ok": true, "note": 1}') == "value.note: expected `str`, got `int`"


def test_a_description_is_bounded_and_never_raises() -> None:
    wide = make_dataclass("Wide", [(f"field_{number}", int) for number in range(1_000)])
    assert len(describe_type(wide) or "") in range(1, 4_001)
    assert read_type(describe_type(Annotated[int, []])).shape == read_type(describe_type(int)).shape
    assert describe_type(Any) is None
    assert read_type("[]") is None
