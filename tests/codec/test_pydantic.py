"""Pydantic models are stored as their own JSON and restored by validation."""

from dataclasses import dataclass
from datetime import UTC, datetime
from decimal import Decimal
from typing import Annotated, Any, Generic, Literal, TypeVar
from uuid import UUID, uuid4

import pydantic
import pytest
from pydantic import AfterValidator, BaseModel, ConfigDict, Field, HttpUrl, Json, RootModel, SecretStr, computed_field
from pydantic.alias_generators import to_camel

from codec.test_arguments import LIMIT, round_trip, taking
from codec.test_converters import numbered, stored
from rota.codec import encode_untyped
from rota.errors import ArgumentsError

T = TypeVar("T")


class Line(BaseModel):
    model_config = ConfigDict(alias_generator=to_camel, extra="forbid")
    unit_price: Decimal
    note: str | None = None

    @computed_field
    def double(self) -> Decimal:
        return self.unit_price * 2


class Order(BaseModel):
    id: UUID = Field(default_factory=uuid4)
    lines: list[Line] = Field(default_factory=list)


class Rush(Order): ...


class Strict(BaseModel, strict=True, extra="allow"):
    at: datetime = Field(serialization_alias="when")
    data: Json[list[int]]


class Cat(BaseModel):
    kind: Literal["cat"] = "cat"


class Dog(BaseModel):
    kind: Literal["dog"] = "dog"


class Home(BaseModel):
    pet: Annotated[Cat | Dog, Field(discriminator="kind")]


class Page(BaseModel, Generic[T]):
    items: list[T]


class Login(BaseModel):
    password: SecretStr


class Loose(BaseModel):
    value: Any = None
    hidden: int = Field(default=0, exclude=True)
    doubled: Annotated[int, AfterValidator(lambda number: number * 2)] = 0


@dataclass
class Shipment:
    order: Order


@pydantic.dataclasses.dataclass
class Link:
    url: HttpUrl


LINE = Line(unitPrice="19.90")  # type: ignore[call-arg]
ORDER = Order(lines=[LINE])

EXACT = [
    (Order, ORDER),
    (Order | None, None),
    (Order | Rush, Rush()),
    (dict[str, list[Order]], {"a": [ORDER]}),
    (Shipment, Shipment(ORDER)),
    (Strict, Strict(at=datetime(2030, 1, 1, tzinfo=UTC), data="[1]", more=1)),  # type: ignore[call-arg, arg-type]
    (Home, Home(pet=Dog())),
    (Annotated[Cat | Dog, Field(discriminator="kind")], Dog()),
    (Page[Line], Page[Line](items=[LINE])),
    (RootModel[list[Line]], RootModel[list[Line]]([LINE])),
    (HttpUrl, HttpUrl("https://example.com/a")),
    (Link, Link(HttpUrl("https://example.com/a"))),
]


@pytest.mark.parametrize(("annotation", "value"), numbered(EXACT))
def test_a_model_is_restored(annotation: Any, value: Any) -> None:
    back = round_trip(annotation, value)
    assert (type(back), back) == (type(value), value)


def test_a_generic_model_may_be_built_without_its_parameter() -> None:
    assert round_trip(Page[int], Page(items=[1])) == Page[int](items=[1])


def test_a_generated_default_is_stored_and_a_constant_one_stays_unset() -> None:
    assert stored(Order, ORDER) == {"id": str(ORDER.id), "lines": [{"unitPrice": "19.90"}]}
    assert round_trip(Order, ORDER).lines[0].model_fields_set == {"unit_price"}
    cleared = Line(unitPrice=1, note=None)  # type: ignore[call-arg]
    assert round_trip(Line, cleared).model_fields_set == {"unit_price", "note"}


def test_a_model_can_be_sent_without_the_task() -> None:
    assert taking(Order).decode(encode_untyped((ORDER,), {}, LIMIT))[1] == {"x": ORDER}
    with pytest.raises(ArgumentsError, match=r"Login\.password is a secret"):
        encode_untyped((Login(password=SecretStr("a")),), {}, LIMIT)


def test_a_json_number_keeps_its_digits_in_a_decimal_field() -> None:
    order = taking(Order).decode('{"x":{"lines":[{"unitPrice":12345678901234567.90}]}}')[1]["x"]
    assert str(order.lines[0].unit_price) == "12345678901234567.90"


REFUSED = [
    (Order, {"lines": []}, "x: expected `Order`, got a dict"),
    (Order, Rush(), "x is a Rush and would come back as an Order"),
    (Any, ORDER, r"annotate the parameter with its type \(Order\)"),
    (Login, Login(password=SecretStr("a")), r"x\.password is a secret"),
    (Loose, Loose(value=UUID(int=1)), r"x\.value is a UUID"),
    (Loose, Loose(value=float("nan")), r"x\.value is nan"),
    (Loose, Loose(value=object()), "x cannot be stored"),
    (Loose, Loose(hidden=1), r"x\.hidden is 1 and would come back as 0"),
    (Loose, Loose(doubled=1), r"x\.doubled is 2 and would come back as 4"),
]


@pytest.mark.parametrize(("annotation", "value", "words"), numbered(REFUSED))
def test_a_model_that_would_change_is_rejected(annotation: Any, value: Any, words: str) -> None:
    with pytest.raises(ArgumentsError, match=words):
        stored(annotation, value)


def test_an_invalid_payload_is_reported_with_its_path() -> None:
    with pytest.raises(ArgumentsError, match=r"task: x\[0\]\.lines\[0\]\.unitPrice: Field required"):
        taking(list[Order]).decode('{"x":[{"lines":[{}]}]}')


def test_a_value_that_would_change_is_named_by_its_whole_path() -> None:
    class Basket(BaseModel):
        logins: dict[str, list[Annotated[int, AfterValidator(lambda number: number and number + 1)]]]

    with pytest.raises(ArgumentsError, match=r"\.logins\['ada'\]\[1\] is 2 and would come back as 3"):
        round_trip(Basket, Basket(logins={"ada": [0, 1]}))
