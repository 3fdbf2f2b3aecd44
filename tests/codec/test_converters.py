"""Unions, iterables, subclasses, numpy scalars and registered types are restored, alone and inside other types."""

# ruff: noqa: DTZ001 - naive datetimes are what is tested

import functools
import itertools
import json
from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import date, datetime
from decimal import Decimal
from ipaddress import IPv4Address
from pathlib import Path
from types import MappingProxyType
from typing import Annotated, Any, Generic, Literal, NamedTuple, NewType, NotRequired, TypedDict, TypeVar, Unpack
from uuid import UUID

import attrs
import msgspec
import numpy as np
import pytest
from django.utils.datastructures import MultiValueDict
from fastapi import Depends
from markupsafe import Markup
from typing_extensions import TypeAliasType

from codec.test_arguments import LIMIT, Lang, Level, Plain, round_trip, taking
from rota.codec import Signature, encode_untyped, register_type
from rota.codec.converters import containers
from rota.codec.registry import REGISTERED
from rota.errors import ArgumentsError, ConfigError, PayloadTooLarge

T = TypeVar("T")
ONE = UUID(int=1)
Either = TypeAliasType("Either", T | str, type_params=(T,))
Location = NewType("Location", Path)


@dataclass
class Card:
    number: str


@dataclass
class Voucher:
    number: str


@dataclass
class GiftCard(Card):
    amount: int = 0


@dataclass
class Tree:
    name: str | Path
    children: "list[Tree]" = field(default_factory=list)
    depth: int = field(default=0, init=False)


@dataclass
class Box(Generic[T]):
    content: T


@attrs.define
class Upload:
    _source: str | Path


class Renamed(msgspec.Struct, rename="camel"):
    file_name: str | Path


class Span(NamedTuple):
    start: date | datetime
    days: int = 1


class Options(TypedDict):
    source: str | Path
    owner: NotRequired[UUID | str]


class Sku(str):
    __slots__ = ()


class Moment(datetime): ...


class Money:
    def __init__(self, cents: int) -> None:
        self.cents = cents


@pytest.fixture(autouse=True)
def _registrations() -> Iterator[None]:
    before = dict(REGISTERED)
    yield
    REGISTERED.clear()
    REGISTERED.update(before)


def numbered(cases: list[Any]) -> Any:
    return [pytest.param(*case, id=str(number)) for number, case in enumerate(cases)]


def stored(annotation: Any, value: Any) -> Any:
    return json.loads(taking(annotation).encode((value,), {}, LIMIT))["x"]


EXACT = [
    (str | Path, "a"),
    (str | Path, Path("a")),
    (UUID | str, str(ONE)),
    (UUID | str, ONE),
    (UUID | str | None, None),
    (date | datetime, date(2030, 1, 1)),
    (date | datetime, datetime(2030, 1, 1)),
    (Decimal | str | float, Decimal("1.10")),
    (bytes | str, b"abc"),
    (bytes | str, "YWJj"),
    (Lang | str, Lang.DE),
    (Level | int, Level.LOW),
    (Literal["auto"] | Path, Path("auto")),
    (Literal["auto"] | Path, "auto"),
    (Location | str, Path("a")),
    (Either[Path] | None, Path("a")),
    (Card | Voucher, Voucher("1")),
    (Card | GiftCard, GiftCard("1")),
    (Card | dict[str, Any], Card("1")),
    (Card | dict[str, Any], {"number": "1"}),
    (Card | dict[str, Any], {"$type": "Card", "value": {"number": "1"}}),
    (list[Path] | list[str], ["a"]),
    (list[str] | list[Path], [Path("a")]),
    (list[float] | list[int], [1]),
    (list[int] | tuple[int, ...] | set[int], (1,)),
    (str | Iterable[str], "ab"),
    (str | Plain, "a"),
    (list[str | Path], ["a", Path("a")]),
    (frozenset[UUID | str], frozenset({ONE})),
    (tuple[int, str | Path], (1, Path("a"))),
    (dict[int, Card | Voucher], {1: Card("1"), 2: Voucher("1")}),
    (Tree, Tree("a", [Tree(Path("b"))])),
    (Box[str | Path], Box(Path("a"))),
    (Upload, Upload(Path("a"))),
    (Renamed, Renamed(Path("a"))),
    (Span, Span(datetime(2030, 1, 1))),
    (Options, {"source": Path("a")}),
    (deque[int], deque([1])),
    (Counter[str], Counter("aab")),
    (OrderedDict[str, date], OrderedDict(b=date.min, a=date.max)),
    (Sku, Sku("a")),
    (dict[Sku, int], {Sku("a"): 1}),
    (Markup, Markup("<b>")),
    (np.float32, np.float32(0.1)),
    (list[np.int64], [np.int64(1)]),
    (np.bool_, np.True_),
]


@pytest.mark.parametrize(("annotation", "value"), numbered(EXACT))
def test_an_argument_and_a_result_are_restored_exactly(annotation: Any, value: Any) -> None:
    def task(): ...  # type: ignore[no-untyped-def]

    task.__annotations__["return"] = annotation
    signature = Signature(task)
    for back in (round_trip(annotation, value), signature.decode_result(signature.encode_result(value, 10**6))):
        assert (type(back), repr(back)) == (type(value), repr(value))


def reordered() -> OrderedDict[str, int]:
    ordered = OrderedDict(a=1, b=2)
    ordered.move_to_end("a")
    return ordered


AS_BUILTIN = [
    (str, Lang.DE, "de"),
    (int, Level.LOW, 1),
    (str, Markup("<b>"), "<b>"),
    (Any, {Sku("k"): [Lang.DE]}, {"k": ["de"]}),
    (str | Path, Sku("a"), "a"),
    (dict[str, int], defaultdict(int, a=1), {"a": 1}),
    (Any, Counter("aab"), {"a": 2, "b": 1}),
    (datetime, Moment(2030, 1, 1), datetime(2030, 1, 1)),
    (int, np.uint8(3), 3),
    (float, np.float64(0.1), 0.1),
    (float, np.int64(1), 1.0),
    (Any, {"a": np.float32(0.5), "b": np.True_, "c": np.str_("c")}, {"a": 0.5, "b": True, "c": "c"}),
    (dict[int, int], {np.int64(1): 1}, {1: 1}),
    (Iterable[int], {1}, [1]),
    (Iterable[int] | None, range(2), [0, 1]),
    (Iterable[str | Path], {"a": 1}.keys(), ["a"]),
    (Sequence[int], range(2), [0, 1]),
    (Mapping[str, int], MappingProxyType({"a": 1}), {"a": 1}),
]


@pytest.mark.parametrize(("annotation", "value", "expected"), numbered(AS_BUILTIN))
def test_a_subclass_arrives_as_the_builtin_type(annotation: Any, value: Any, expected: Any) -> None:
    assert repr(round_trip(annotation, value)) == repr(expected)


REFUSED = [
    (str | Path, 1, "x: expected `str | Path`, got an int"),
    (list[Card | Voucher], [Card(1)], r"x\[0\].number: expected `str`"),  # type: ignore[arg-type]
    (Card | Voucher, GiftCard("1"), "x is a GiftCard and would come back as a Card"),
    (str | Plain, Plain(), "annotated with Plain"),
    (Iterable[str], "ab", "x: expected `Iterable`, got a str"),
    (Iterable[int], ["a"], r"x\[0\]: expected `int`"),
    (Options, {}, "missing required field `source`"),
    (Options, {"source": "a", "other": 1}, "the key 'other'"),
    (Any, np.float32("nan"), "x is nan"),
    (Any, np.datetime64(1, "ns"), "x cannot be stored"),
    (Any, np.zeros(2), "register_type"),
    (dict[str, int], reordered(), "pass a plain dict"),
    (dict, MultiValueDict({"a": [1, 2]}), "pass a plain dict"),
]


@pytest.mark.parametrize(("annotation", "value", "words"), numbered(REFUSED))
def test_a_value_that_would_change_is_rejected(annotation: Any, value: Any, words: str) -> None:
    with pytest.raises(ArgumentsError, match=words):
        stored(annotation, value)


def test_a_cycle_is_rejected() -> None:
    tree = Tree("a")
    tree.children.append(tree)
    with pytest.raises(ArgumentsError, match=r"nested too deeply|recursion"):
        stored(Tree, tree)


def test_a_generator_is_read_once_and_an_endless_one_is_rejected(monkeypatch: pytest.MonkeyPatch) -> None:
    assert round_trip(Iterable[int] | Iterable[str], (letter for letter in "ab")) == ["a", "b"]
    monkeypatch.setattr(containers, "MAX_ITERATOR_ITEMS", 10)
    with pytest.raises(PayloadTooLarge, match="finite"):
        stored(Iterable[int], itertools.count())


def test_only_an_ambiguous_member_is_tagged() -> None:
    assert stored(str | Path, "a") == "a"
    assert stored(date | datetime, date(2030, 1, 1)) == "2030-01-01"
    assert stored(str | Path, Path("a")) == {"$type": "Path", "value": "a"}


def test_a_waiting_job_survives_a_wider_or_reordered_union() -> None:
    assert taking(Voucher | Card).decode(taking(Card | Voucher).encode((Card("1"),), {}, LIMIT))[1] == {"x": Card("1")}
    assert taking(Card | GiftCard).decode('{"x":{"number":"1","amount":5}}')[1] == {"x": GiftCard("1", 5)}
    with pytest.raises(ArgumentsError, match="stored as 'Cheque'"):
        taking(Card | Voucher).decode('{"x":{"$type":"Cheque","value":{}}}')
    with pytest.raises(ArgumentsError, match=r"x matches no member of `Card \| Voucher` \(as Card: expected `object`"):
        taking(Card | Voucher).decode('{"x":1}')


def test_variadic_parameters_are_converted() -> None:
    def task(first: str | Path, /, *more: str | Path, **options: Unpack[Options]) -> None: ...

    signature = Signature(task)
    call = ((Path("a"), "b", Path("c")), {"source": Path("d"), "owner": ONE})
    assert signature.decode(signature.encode(*call, LIMIT)) == call


def test_a_registered_type_works_wherever_it_is_annotated() -> None:
    register_type(Money, encode=lambda money: money.cents, decode=Money)
    register_type(IPv4Address, encode=str, decode=IPv4Address)
    register_type(np.ndarray, encode=np.ndarray.tolist, decode=np.array)
    assert stored(list[Money], [Money(5)]) == [5]
    assert round_trip(Box[Money | int], Box(Money(5))).content.cents == 5
    assert round_trip(dict[IPv4Address, int], {IPv4Address(1): 1}) == {IPv4Address(1): 1}
    assert round_trip(np.ndarray, np.arange(3)).tolist() == [0, 1, 2]
    with pytest.raises(ArgumentsError, match=r"annotate the parameter with its type \(Money\)"):
        stored(Any, Money(5))


def test_a_registered_type_without_eq_may_come_back_with_its_set_in_another_order() -> None:
    class Audience:
        def __init__(self, ids: Iterable[int]) -> None:
            self.ids = set(ids)

    register_type(Audience, encode=lambda audience: list(audience.ids), decode=Audience)
    audience = Audience([7, 15])  # they collide at the end of the set's table, so each rebuild swaps them
    for kind in (Audience, Audience | list[int]):
        assert list(round_trip(kind, audience).ids) == list(audience.ids)[::-1]


def test_a_registration_overrides_the_json_form_of_a_dataclass_also_in_an_untyped_call() -> None:
    register_type(Card, encode=lambda card: card.number, decode=Card)
    assert stored(Box[Card], Box(Card("1"))) == {"content": "1"}
    assert taking(list[Card]).decode(encode_untyped(([Card("1")],), {}, LIMIT))[1] == {"x": [Card("1")]}


@pytest.mark.parametrize(
    ("encode", "decode", "words"),
    numbered(
        [
            (lambda card: card.number[:1], Card, "must restore an equal value"),
            (lambda card: card.nothing, Card, "the encode function of Card raised AttributeError"),
            (lambda card: card.number, str, "the decode function of Card returned a str"),
            (lambda card: Plain(), Card, "the result of the encode function of Card cannot be stored"),
        ]
    ),
)
def test_a_faulty_registration_is_reported_at_enqueue(encode: Any, decode: Any, words: str) -> None:
    register_type(Card, encode=encode, decode=decode)
    with pytest.raises(ArgumentsError, match=words):
        stored(Card, Card("12"))


@pytest.mark.parametrize(("cls", "encode"), numbered([(datetime, str), (list[int], str), (Card, None)]))
def test_an_invalid_registration_is_rejected(cls: Any, encode: Any) -> None:
    with pytest.raises(ConfigError):
        register_type(cls, encode=encode, decode=str)


CLIENT = Plain()


def inject(function: Callable[..., Any]) -> Callable[..., Any]:
    return functools.wraps(function)(lambda **kwargs: function(client=CLIENT, **kwargs))


def by_default(to: str, client: Plain = CLIENT) -> None: ...
def unresolved(to: str, client: "Missing" = None) -> None: ...  # type: ignore[name-defined]  # noqa: F821
def optional(to: str, client: Plain | None = None) -> None: ...
def required(to: str, client: Plain) -> None: ...
def variadic(to: str, **clients: Plain) -> None: ...
def annotated(to: str, client: Annotated[Plain, Depends(Plain)]) -> None: ...


@pytest.mark.parametrize(
    "function",
    [by_default, unresolved, optional, variadic, functools.partial(required, client=CLIENT), inject(annotated)],
    ids=["default", "unresolved", "optional", "variadic", "partial", "injected"],
)
def test_a_parameter_is_not_checked_until_a_caller_passes_it(function: Any) -> None:
    signature = Signature(function)
    signature.check()
    assert signature.decode(signature.encode(("ada",), {}, LIMIT)) == ((), {"to": "ada"})
    with pytest.raises(ArgumentsError, match="'client"):
        signature.encode(("ada",), {"client": CLIENT}, LIMIT)
    with pytest.raises(ArgumentsError, match="'client"):
        signature.decode('{"to":"ada","client":{}}')


def test_none_can_be_passed_for_an_optional_client() -> None:
    assert Signature(optional).encode(("ada", None), {}, LIMIT) == '{"to":"ada","client":null}'


def test_an_injected_parameter_may_come_first_but_needs_a_decorator() -> None:
    def first(client: Annotated[str, Depends(str)], to: str) -> None: ...

    assert Signature(inject(first)).encode((), {"to": "ada"}, LIMIT) == '{"to":"ada"}'
    with pytest.raises(ConfigError, match="'client'"):
        Signature(annotated).check()
