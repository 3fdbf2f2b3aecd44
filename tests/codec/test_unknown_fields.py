"""Input from a person or an HTTP client may have no field that its class would drop."""

import json
from collections import deque
from collections.abc import Sequence
from dataclasses import dataclass, field
from fractions import Fraction
from typing import Annotated, Any, Literal, NamedTuple, TypedDict, Unpack

import attrs
import msgspec
import pydantic
import pytest
from pydantic import AliasChoices, AliasPath, BaseModel, Field

from rota.codec import Signature
from rota.codec.registry import REGISTERED, Registration
from rota.codec.signal_types import describe_type, read_type
from rota.errors import ArgumentsError
from support.cells import cell_reader


@dataclass
class Address:
    floor: int = 0
    label: str = field(init=False, default="")


@attrs.define
class Parcel:
    weight: int = 0


class Entries(TypedDict, total=False):
    floor: int


class Pair(NamedTuple):
    to: Address
    copies: int = 1


class Cat(msgspec.Struct, tag=True, rename="camel"):
    full_name: str = ""


class Dog(msgspec.Struct, tag=True):
    queue: deque[Address] = msgspec.field(default_factory=deque)


class Aliased(BaseModel, defer_build=True):
    home_address: Address | None = Field(None, alias="homeAddress")
    count: int = Field(0, validation_alias=AliasChoices("n", AliasPath("counts", 0)))

    @pydantic.computed_field
    def double(self) -> int:
        return 2 * self.count


class Open(BaseModel, extra="allow"):
    inner: Aliased | None = None


class Ignoring(BaseModel, extra="ignore"):
    floor: int = 0


class Renaming(BaseModel):
    floor: int = 0

    @pydantic.model_validator(mode="before")
    @classmethod
    def rename(cls, value: Any) -> Any:
        return {"floor": value.get("storey", 0)}


class Sum(BaseModel):
    term: Annotated["Sum | Product", Field(discriminator="kind")] | None = None
    kind: Literal["sum"]


class Product(Sum):
    kind: Literal["product"]


@dataclass
class Tree:
    children: list["Tree"]


def signature_for(kind):
    def ship(to): ...

    ship.__annotations__ = {"to": kind}
    return Signature(ship)


CASES = [
    (Address, '{"floor":1,"label":"a"%s}', ""),
    (dict[str, list[Parcel | None]], '{"a":[null,{"weight":1%s}]}', "['a'][1]"),
    (tuple[int, Entries], '[1,{"floor":1%s}]', "[1]"),
    (Pair, '[{"floor":1%s}]', "[0]"),
    (Cat, '{"type":"Cat","fullName":"a"%s}', ""),
    (Cat | Dog, '{"type":"Dog","queue":[{"floor":1%s}]}', ".queue[0]"),
    (Address | Parcel, '{"weight":1%s}', ""),
    (Address | Parcel, '{"$type":"Parcel","value":{"weight":1%s}}', ""),
    (Aliased, '{"home_address":null,"counts":[1],"n":1,"double":2%s}', ""),
    (Open, '{"other":1,"inner":{"homeAddress":{"floor":1%s}}}', ".inner.homeAddress"),
    (pydantic.RootModel[dict[str, Sequence[tuple[Aliased]]]], '{"a":[[{"n":1%s}]]}', "['a'][0][0]"),
    (Sum, '{"kind":"sum","term":{"kind":"product"%s}}', ".term"),
]


@pytest.mark.parametrize(("kind", "text", "place"), CASES)
def test_an_unknown_field_is_refused_in_arguments_cells_and_signals_but_not_in_a_stored_job(kind, text, place):
    signature = signature_for(kind)
    signal = read_type(describe_type(kind))
    right, wrong = text % "", text % ',"flor":3'
    assert signature.validate(f'{{"to":{right}}}') == signature.decode(f'{{"to":{wrong}}}')
    assert signal.mismatch(right) is None
    assert signal.mismatch(wrong).startswith(f"value{place}: ")
    with pytest.raises(ArgumentsError, match="has no field 'flor'") as raised:
        signature.validate(f'{{"to":{wrong}}}')
    assert str(raised.value).startswith(f"ship: to{place}: ")
    with pytest.raises(ArgumentsError):
        cell_reader(signature, "to")(wrong)


@pytest.mark.parametrize("kind", [Ignoring, Renaming, Address | dict[str, int], Fraction])
def test_a_type_that_accepts_unknown_fields_is_not_refused(kind, monkeypatch):
    monkeypatch.setitem(REGISTERED, Fraction, Registration(str, lambda value: Fraction(value["storey"])))
    signature_for(kind).validate('{"to":{"storey":3}}')
    assert read_type(describe_type(kind)).mismatch('{"storey":3}') is None


@pytest.mark.parametrize(("kind", "level"), [(Tree, '{"children":[%s]}'), (Sum, '{"term":%s,"kind":"sum"}')])
def test_a_recursive_type_is_checked_at_any_depth(kind, level):
    text = json.dumps({"children": [], "kind": "sum"})
    for _ in range(90):
        text = level % text
    with pytest.raises(ArgumentsError, match="has no field"):
        signature_for(kind).validate(f'{{"to":{text}}}')


def test_an_edit_is_checked_only_in_its_changed_arguments():
    def ship(*to: Address, back: Address, **more: Unpack[Entries]): ...

    stored = '{"*":[{"gone":1}],"back":{"gone":1},"old":1}'
    Signature(ship).validate('{"*":[{"gone":1}],"back":{"gone":1},"old":1,"floor":1}', stored)
    with pytest.raises(ArgumentsError, match=r"ship: back: Address\(floor, label\) has no field 'gone': correct or remove it"):
        Signature(ship).validate('{"*":[{"gone":1}],"back":{"gone":2}}', stored)


@pydantic.dataclasses.dataclass(config={"extra": "ignore"})
class Lenient:
    price: int


class Priced(BaseModel):
    price: int

    @pydantic.computed_field(alias="totalPrice")
    def total_price(self) -> int:
        return self.price


@pytest.mark.parametrize("cls", [Lenient, Priced])
def test_an_ignored_or_computed_pydantic_field_is_accepted(cls):
    def order(item: cls): ...

    Signature(order).validate('{"item": {"price": 1, "totalPrice": 1}}')
