"""The description of a signal's type refuses clear mismatches, and accepts everything that the type accepts."""

from __future__ import annotations

import enum
from collections.abc import Sequence
from dataclasses import dataclass, make_dataclass
from datetime import datetime
from decimal import Decimal
from pathlib import Path
from typing import Annotated, Any, Literal, NamedTuple, NotRequired, TypedDict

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
]
EXACT += [list[int], Sequence[int], tuple[int, str], dict[str, bool], Approval, Tree, Yes, Model, list[Model]]
OTHERS: list[Any] = [
    int | None,
    Entries,
    Yes | No,
    Pair,
    AnyColour,
    Path,
    Aliased,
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


def test_a_description_outlines_the_json_and_locates_a_mismatch() -> None:
    described = read_type(describe_type(Approval))
    assert described is not None
    assert str(described) == 'Approval as {"ok": bool, "note"?: null | str}'
    assert described.mismatch('{"ok": "yes"}') == "value.ok: expected `bool`, got `str`"
    assert described.mismatch('{"ok": true, "note": 1}') == "value.note: expected `str`, got `int`"


def test_a_description_is_bounded_and_never_raises() -> None:
    wide = make_dataclass("Wide", [(f"field_{number}", int) for number in range(1_000)])
    assert len(describe_type(wide) or "") in range(1, 4_001)
    assert describe_type(Annotated[int, []]) == describe_type(int)
    assert describe_type(Any) is None
    assert read_type("[]") is None
