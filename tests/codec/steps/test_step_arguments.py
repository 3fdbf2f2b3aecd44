"""The digest of a step's arguments: what changes it, what does not, and how those of 0.2.0 are compared."""

import math
import sys
from dataclasses import dataclass, field, make_dataclass
from datetime import UTC, date, datetime, timedelta, timezone
from decimal import Decimal
from enum import Enum
from functools import partial, wraps
from typing import NamedTuple
from uuid import UUID

import attrs
import msgspec
import pydantic
import pytest
from pydantic import Field

from rota.codec.previews import TruncatedJson, cut
from rota.codec.steps.arguments import Digest, KnownOutlines, StepArguments, split_digest, with_digest

NOON = datetime(2030, 1, 1, 12, tzinfo=UTC)
Color = Enum("Color", ["RED", "BLUE"])


@dataclass
class Order:
    amount: int
    trace: str = field(default="", compare=False)


class Packed(msgspec.Struct):
    amount: int


class Model(pydantic.BaseModel):
    amount: int


@attrs.define
class Slotted:
    amount: int


def digest(*args, **kwargs):
    return StepArguments(print, args, kwargs).digest


def test_the_stored_digest_of_known_arguments_never_changes():
    values = [None, True, -7, 0.1, Decimal("1.50"), "é\ud800", b"x", UUID(int=5), NOON, NOON.date(), timedelta(1), Color.RED]
    arguments = StepArguments(print, [values, {"a", "b", "c", "d"}, {"z": Order(1), 2: object()}], {"to": "ann"})
    assert arguments.digest.short == "2360fb1202688760378828b7f22ee25e"
    assert [arguments.match(old) for old in (13518698, 13518699)] == [True, False]


@pytest.mark.parametrize(
    ("one", "other"),
    [
        (100, 900),
        (1, "1"),
        (1, 240),
        (Decimal("19.99"), Decimal("22.38")),
        (0.1, Decimal("0.1")),
        (2, 5),
        (10, 0.5),
        (Decimal("1e999999999999999999"), Decimal("1e999999999999999761")),
        pytest.param(10**5000, 10**5000 + 239, id="long"),
        ("a", "\0a"),
        ("a", b"a"),
        (["a,b"], ["a", "b"]),
        (timedelta.max, timedelta.max - timedelta.resolution),
        (Decimal("0.10"), Decimal("-0.10")),
        (math.inf, math.nan),
        (["ann", "bob"], ["bob", "ann"]),
        ({"a": 1, "b": 2}, {"a": 2, "b": 1}),
        ([object(), 1], [object(), 2]),
        (date(2030, 1, 1), date(2030, 1, 2)),
        (Color.RED, Color.BLUE),
        *((kind(amount=1), kind(amount=9)) for kind in (Order, Packed, Model, Slotted)),
    ],
)
def test_different_values_have_different_digests(one, other):
    assert digest(one) != digest(other)
    assert digest(x=one) != digest(x=other)
    assert StepArguments(partial(print, one), (), {}).digest != StepArguments(partial(print, other), (), {}).digest


@pytest.mark.parametrize(
    ("one", "other"),
    [
        (2.5, Decimal("2.50")),
        (-0.0, Decimal("0e999999999999999999")),
        (-1250, Decimal("-1.25e3")),
        (2.0**-20, Decimal("9.5367431640625e-7")),
        (-math.inf, Decimal("-inf")),
        pytest.param(10**5000, Decimal("1e5000"), id="long"),
        (UUID(int=5), str(UUID(int=5))),
        ((1, 2), [1, 2]),
        ({"a": 1, "b": 2}, {"b": 2, "a": 1}),
        (NOON, NOON.astimezone(timezone(timedelta(hours=2)))),
        (Order(1, "a"), Order(1, "b")),
        (pydantic.SecretStr("1234"), pydantic.SecretStr("9999")),
        ({"pin": pydantic.SecretBytes(b"1234")}, {"pin": pydantic.SecretBytes(b"9999")}),
    ],
)
def test_equal_or_opaque_values_have_the_same_digest(one, other):
    assert digest(one) == digest(other)


def test_the_digest_does_not_read_arguments_that_cannot_be_compared():
    class Lazy:
        def __getattribute__(self, name):
            pytest.fail(f"{name} was read")

    class Row(Order):
        amount = property(lambda self: pytest.fail("a query ran"), lambda self, value: None)

    numbers = iter([1, 2])
    loop = []
    loop += [loop, loop]
    assert digest(numbers, Lazy(), Row(1), loop, list(range(20_000))) == digest(*[object()] * 5)
    assert list(numbers) == [1, 2]


def test_no_two_amounts_share_a_digest():
    amounts = [Decimal(cents).scaleb(-2) for cents in range(-2_000, 2_000)]
    assert len(set(map(digest, amounts))) == len(amounts)


def test_a_crafted_keyword_name_does_not_collide_with_two_keywords():
    assert digest(a=None, b=None) != digest(**{"a=None,b": None})
    assert digest(a=None, b=None) != digest(**{"61=None,62": None})


def test_a_legacy_digest_is_not_compared_if_the_argument_was_mutated_after_the_call():
    values = [1]
    arguments = StepArguments(print, [values], {})
    assert not arguments.match(0)
    values.append(2)
    assert arguments.match(0)
    assert not arguments.match(digest(values))


@pytest.mark.parametrize(
    "saved", [Digest("00" * 16), Digest("ff" * 16, "00"), Digest("0f" * 16, "01" * 16, "00" * 16, "00" * 4)]
)
def test_a_value_with_an_appended_digest_decodes_as_the_same_json(saved):
    text = with_digest("[1]", saved)
    assert (msgspec.json.decode(text), split_digest(text)) == ([1], ("[1]", saved))
    assert "\n" not in text  # 0.2.0 would take what follows for a digest of its own
    assert text.endswith(with_digest("", Digest(saved.short)))  # where releases up to 0.11.0 look for it


def test_a_preview_that_ends_in_the_digest_has_the_whole_value():
    text = with_digest("[1,2]", Digest("0f" * 16, "ab"))
    previews = [split_digest(cut(text, length))[0] for length in (3, 6, 100)]
    assert [(each, isinstance(each, TruncatedJson)) for each in previews] == [("[1,", True), ("[1,2]", False), ("[1,2]", False)]


def test_a_value_of_0_2_0_keeps_its_digest():
    assert split_digest("[1]\n" + " " * 21 + "\t \t") == ("[1]", 5)


@pytest.mark.parametrize(
    "define",
    [
        lambda fields: make_dataclass("Order", [(name, kind, field(default_factory=kind)) for name, kind in fields]),
        lambda fields: msgspec.defstruct("Order", [(name, kind, kind()) for name, kind in fields]),
        lambda fields: attrs.make_class("Order", {name: attrs.field(factory=kind) for name, kind in fields}),
        lambda fields: pydantic.create_model("Order", **{name: (kind, Field(default_factory=kind)) for name, kind in fields}),
    ],
)
def test_a_deploy_may_add_fields_that_are_empty_by_default(define):
    old, new = define([("ids", list), ("notes", list)]), define([("tags", set), ("ids", list), ("notes", list), ("more", dict)])
    saved = digest(old(ids=[1]))
    orders = new(ids=[1]), new(ids=[1], tags={"gift"}), new(ids=[])
    assert [StepArguments(print, [each], {}).match(saved) for each in orders] == [True, False, False]


def test_a_new_field_that_is_emptied_after_the_call_does_not_make_the_digest_match():
    old = make_dataclass("Order", [("id", int)])
    new = make_dataclass("Order", [("id", int), ("tags", list, field(default_factory=list))])
    changed = new(id=1, tags=["gift"])
    arguments = StepArguments(print, [changed], {})
    changed.tags.clear()
    assert not arguments.match(digest(old(id=1)))


def order(vat=..., **more):
    """Return a record class with an `id`, a `vat` and more fields, given their defaults."""
    fields = [(name, object) if each is ... else (name, object, each) for name, each in {"id": ..., "vat": vat, **more}.items()]
    return make_dataclass("Order", fields, kw_only=True)


@pytest.mark.parametrize(
    ("before", "after", "matches", "matches_short"),
    [
        pytest.param(order()(id=1, vat=19), order(19)(id=1), True, True, id="gained"),
        pytest.param(order(19)(id=1, vat=20), order(20)(id=1), True, True, id="changed to the value"),
        pytest.param(order(19)(id=1), order(20)(id=1, vat=19), True, False, id="changed from the value"),
        pytest.param(order(19)(id=1), order()(id=1, vat=19), True, False, id="removed"),
        pytest.param(order(19)(id=1), order(19, note="")(id=1), True, True, id="new field"),
        pytest.param(order(19, note="")(id=1), order(19)(id=1), True, True, id="dropped field"),
        pytest.param(order()(id=1, vat=19), order(19, note="")(id=1), True, True, id="gained, with a new field"),
        pytest.param(order(19)(id=1), order(20, note="")(id=1, vat=19), True, False, id="changed, with a new field"),
        pytest.param(order(19)(id=1), order(19)(id=1, vat=20), False, False, id="other value"),
        pytest.param(order(19)(id=1, vat=20), order(19)(id=1), False, False, id="other value, the default"),
        pytest.param(order(19)(id=1), order(20)(id=1), False, True, id="other value, through the default"),
        pytest.param(order(19)(id=1), order(19, note="")(id=1, note="x"), False, False, id="new field with a value"),
    ],
)
def test_only_the_values_of_fields_count_and_not_their_defaults(before, after, matches, matches_short):
    """Releases up to 0.11.0 saved only the short digest, which lacks the values that were defaults."""
    saved = digest({"orders": [before]})
    arguments = StepArguments(print, [{"orders": [after]}], {})
    assert (arguments.match(saved), arguments.match(saved.short)) == (matches, matches_short)


def test_fields_at_their_defaults_do_not_crowd_out_the_search_for_new_empty_ones():
    defaults = {f"option{number}": 0 for number in range(30)}
    new = order(19, **{name: field(default_factory=list) for name in "abc"}, **defaults)
    assert StepArguments(print, [new(id=1)], {}).match(digest(order(19, **defaults)(id=1)).short)


def test_the_changed_arguments_are_named():
    def pay(order, amount, *more, to): ...

    saved = StepArguments(pay, [order()(id=1, vat=19), 100, "a"], {"to": "ann"}).digest
    arguments = StepArguments(partial(pay, order(note="")(id=1, vat=19)), [900, "b"], {"to": "ann"})
    assert arguments.changed(saved) == ["'amount'", "argument 3"]
    assert StepArguments(pay, [order(20)(id=1, vat=19), 100, "a"], {"to": "bob"}).changed(saved) == ["'to'"]
    assert arguments.changed(saved.short) == []


def test_a_digest_confirms_no_guess_of_one_argument_without_the_others():
    hint = digest("unknown key", 1234).hints[2:]
    assert sum(digest("guess", pin).hints[2:] == hint for pin in range(2_000)) > 3


def test_a_list_of_models_costs_about_as_many_calls_as_one_of_dicts():
    def calls(rows):
        events = []
        sys.setprofile(lambda _frame, event, _argument: events.append(event))
        try:
            digest(rows)
        finally:
            sys.setprofile(None)
        return events.count("call") + events.count("c_call")

    row = pydantic.create_model("Row", id=(int, ...), name=(str, ...), price=(float, ...))
    dicts = [{"id": number, "name": "ann", "price": 1.5} for number in range(100)]
    assert calls([row(**each) for each in dicts]) < 1.5 * calls(dicts)


def test_the_default_of_every_record_counts_towards_the_largest_argument():
    row = make_dataclass("Row", [("sizes", tuple, (0,) * 97)])
    # The list is 1 value, and a row is 100: itself, an empty tuple, and the default with its members.
    assert [digest([row(())] * rows) == digest(object()) for rows in (99, 100)] == [False, True]


@dataclass
class Settings:
    stripe_api_key: str | None = None
    region: str = "eu"


class Login(NamedTuple):
    password: str
    user: str


def charge(api_key, customer): ...


@pytest.mark.parametrize(
    "call",
    [
        lambda key, work: StepArguments(charge, [key, work], {}),
        lambda key, work: StepArguments(partial(charge, api_key=key), [], {"customer": work}),
        lambda key, work: StepArguments(print, [[Settings(key, work)]], {}),
        lambda key, work: StepArguments(print, [Login(key, work)], {}),
        lambda key, work: StepArguments(print, [], {"headers": {"X-Api-Key": key, "To": work}}),
    ],
)
def test_a_credential_may_change_and_nothing_else(call):
    _, saved = split_digest(with_digest("1", call("old", "ann").digest))
    assert [call(*each).match(saved) for each in (("new", "ann"), ("old", "bob"), ("new", "bob"))] == [True, False, False]
    assert len(call("new", "bob").changed(saved)) == 1


def test_values_that_may_identify_the_work_are_no_credentials():
    names = "idempotency_key page_token session_id token token_count secret authorization api_key_id password_hash new_password"
    assert [name for name in names.split() if StepArguments(print, [], {name: "a"}).match(digest(**{name: "b"}))] == []
    assert not StepArguments(print, [], {"reset_password": True}).match(digest(reset_password=False))

    supplies_the_key = wraps(charge)(lambda *args: charge("key", *args))
    assert not StepArguments(supplies_the_key, ["bob"], {}).match(StepArguments(supplies_the_key, ["ann"], {}).digest)


def test_known_outlines_change_no_digest_of_a_history_that_is_changed_in_place():
    known = KnownOutlines()
    message, lines = {"role": "user", "content": "hi"}, ["a", "b"]
    history = [message, lines, {"api_key": "k"}]
    changes = [
        lambda: None,
        lambda: message.update(content="ho"),
        lines.reverse,
        lambda: message.update(content=1),
        lambda: message.update(content=True),
        lambda: history.extend([{"role": "user"}] * 3_329),  # just within the limit on values
        lambda: lines.extend("ab"),
    ]
    digests = []
    for change in changes:
        change()
        digests.append(StepArguments(print, [history], {}, known).digest)
        assert digests[-1] == StepArguments(print, [history], {}).digest
    assert len(set(digests)) == len(changes)
    assert digests[-1].short == digest(object()).short
