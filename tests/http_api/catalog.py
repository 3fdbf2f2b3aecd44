"""Tasks with every kind of annotation, for the tests of the OpenAPI document."""

import dataclasses
import enum
from collections import deque
from datetime import date, datetime, timedelta
from decimal import Decimal
from fractions import Fraction
from pathlib import Path
from typing import Annotated, Literal, NamedTuple, TypedDict, Unpack
from uuid import UUID

import attrs
import msgspec
import numpy
import pydantic

import rota


class Size(enum.Enum):
    SMALL = "small"
    LARGE = "large"


class Crop(msgspec.Struct, rename="camel"):
    left_edge: Annotated[int, msgspec.Meta(ge=0)]


@attrs.define
class Login:
    user: str
    password: str = "hunter2"


class Customer(pydantic.BaseModel):
    name: str = pydantic.Field(alias="fullName")
    pin_secret: int = 987654
    referrer: "Customer | None" = None

    @pydantic.computed_field
    def initial(self) -> str:
        return self.name[:1]


@dataclasses.dataclass
class Tree:
    """Recursive, with a field that msgspec cannot decode."""

    weight: numpy.float64
    children: "list[Tree]"


class Point(NamedTuple):
    x: numpy.int32
    y: int = 0


class Flags(TypedDict):
    loud: bool


@dataclasses.dataclass
class Export:
    pages: int
    folder: Path = Path("exports")


class Share(Fraction):
    pass


rota.register_type(Share, encode=str, decode=Share)


def order_of(kind):
    """The classes of two calls have the same names, and only the inner ones differ."""
    return dataclasses.make_dataclass("Order", [("line", dataclasses.make_dataclass("Line", [("sku", kind)]))])


def declare(app):
    def named(name):
        return app.task(name=name, keep_result=True)

    @named("resize")
    def resize(path: Path, size: Size, crop: Crop | None = None, *, api_key: str = "hunter2") -> Crop:
        return crop or Crop(0)

    @named("scalars")
    def scalars(price: Decimal, data: bytes, at: datetime, day: date, took: timedelta, id: UUID, ratio: float) -> Decimal:
        return price

    @named("greet")
    def greet(customer: Customer, login: Login | None = None) -> Customer:
        return customer

    @named("weigh")
    def weigh(tree: Tree, points: deque[Point], share: Share | None = None) -> Tree:
        return tree

    @named("either")
    def either(value: Login | Crop) -> Login | Crop:
        return value

    @named("spread")
    def spread(first: int, /, second: str = "", *more: float, **counts: int) -> dict[str, int]:
        return counts

    @named("flags")
    def flags(anything, **flags: Unpack[Flags]):
        return anything

    @named("export")
    def export(export: Export) -> Export:
        return export

    @named("rows")
    def rows(rows: list, corner: tuple[int, str], width: Literal["auto", 1, 2] = 1) -> tuple[int, str]:
        return corner

    @named("a.b")
    def by_number(order: order_of(int)) -> None: ...

    @named("a/b")
    def by_text(order: order_of(str)) -> None: ...

    @app.task(name="{ü}?#%<b>")
    def odd() -> int:
        return 1

    @app.batch(name="index", size=10, wait=0)
    def index(crops: list[Crop]) -> None: ...
