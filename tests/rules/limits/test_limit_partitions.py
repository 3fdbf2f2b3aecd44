"""The partitions of a job: key functions, the arguments that they get, and the canonical text of a key."""

from __future__ import annotations

import math
from enum import Enum, IntEnum
from inspect import signature
from typing import Any
from uuid import UUID

import pytest
from hypothesis import given
from hypothesis import strategies as st

from rota.errors import ArgumentsError
from rota.rules.limits import Limit, limits_of
from rota.rules.limits.key_text import KEY_LIMIT, key_text
from rota.rules.limits.partitions import BadKey, Partition, argument_binder, bind_arguments, partitions_of


def tenant(tenant_id: int) -> int:
    return tenant_id


class Plan(Enum):
    FREE = "free"


class Tier(IntEnum):
    ONE = 1


class Named(str):
    def __str__(self) -> str:
        return "no"


@pytest.mark.parametrize(
    ("value", "text"),
    [
        (None, "null"),
        (True, "true"),
        (False, "false"),
        (0, "0"),
        (-7, "-7"),
        (10**30, f"{10**30}"),
        (1.0, "1"),
        (-0.0, "0"),
        (1.5, "1.5"),
        (1e300, f"{int(1e300)}"[: KEY_LIMIT - 33] + "…"),
        ("acme", '"acme"'),
        ("", '""'),
        ("Zoë 🦊", '"Zoë 🦊"'),
        ('a"b\\c', '"a\\"b\\\\c"'),
        ("a\0b\x7f\n", '"a\\u0000b\\x7f\\n"'),
        ("\ud800", '"\\ud800"'),
        (Named("yes"), '"yes"'),
        (Plan.FREE, '"free"'),
        (Tier.ONE, "1"),
        (UUID(int=1), '"00000000-0000-0000-0000-000000000001"'),
        ((), "[]"),
        ((1, "a", None), '[1,"a",null]'),
        ([1, [2.0]], "[1,[2]]"),
    ],
)
def test_a_key_has_one_canonical_text(value: object, text: str) -> None:
    assert key_text(value).startswith(text) if text.endswith("…") else key_text(value) == text


scalars = st.none() | st.booleans() | st.integers() | st.floats(allow_nan=False, allow_infinity=False) | st.text()
keys = st.recursive(scalars, lambda inner: st.lists(inner, max_size=3).map(tuple), max_leaves=6)


@pytest.mark.slow
@given(keys, keys)
def test_keys_have_the_same_text_if_and_only_if_they_are_equal(one: object, other: object) -> None:
    assert (key_text(one) == key_text(other)) == (_typed(one) == _typed(other))


def _typed(value: object) -> object:
    """The value, so that True is not equal to 1."""
    return tuple(map(_typed, value)) if isinstance(value, tuple) else (isinstance(value, bool), value)


@pytest.mark.slow
@given(st.text(min_size=150) | st.integers(10**190, 10**210))
def test_a_long_key_is_truncated_to_the_index_limit_and_stays_distinct(value: Any) -> None:
    assert len(key_text(value)) <= KEY_LIMIT
    assert key_text("x" * 1_000 + f"{value}") != key_text("x" * 1_000 + f"{value}y")


def test_a_key_function_gets_the_arguments_that_it_names() -> None:
    def mail(tenant_id: int, /, order_id: int, *more: int, lang: str = "en", **rest: int) -> None: ...

    arguments = bind_arguments(signature(mail), (7, 42, 1, 2), {"extra": 3, "tenant_id": 9})
    assert arguments == {"tenant_id": 7, "order_id": 42, "more": (1, 2), "lang": "en", "extra": 3}
    for key, text in [
        (lambda tenant_id: tenant_id, "7"),
        (lambda lang, **_: lang, '"en"'),
        (lambda more, absent=5: (*more, absent), "[1,2,5]"),
        (lambda **everything: sorted(everything), '["extra","lang","more","order_id","tenant_id"]'),
    ]:
        (limit,) = limits_of("t", Limit(2, key=key, name="x"), signature=signature(mail))
        assert partitions_of([limit], arguments) == (Partition("x", text),)


def test_arguments_that_do_not_fit_have_no_key() -> None:
    with pytest.raises(BadKey, match="the arguments do not fit the task"):
        bind_arguments(signature(tenant), (1, 2), {})


def test_a_limit_without_a_key_has_one_partition_whatever_the_arguments() -> None:
    limits = limits_of("t", [Limit(2, key=tenant), 20], Limit("1/s", name="partner"))
    assert [f"{instance}" for instance in partitions_of(limits, {"tenant_id": "acme"})] == [
        'concurrency of t by tenant_id ["acme"]',
        "concurrency of t",
        "partner",
    ]
    assert partitions_of(limits[1:], {}) == (Partition("concurrency of t"), Partition("partner"))


class Awkward(Exception):
    def __str__(self) -> str:
        raise RuntimeError


def raising(error: Exception) -> Any:
    def key(tenant_id: int) -> None:
        raise error

    return key


@pytest.mark.parametrize(
    ("key", "words"),
    [
        (raising(KeyError("plan")), r"the key of limit 'x' raised KeyError: 'plan'; fix the key function"),
        (raising(Awkward()), r"the key of limit 'x' raised .*Awkward"),
        (lambda tenant_id: {"a": 1}, r"the key of limit 'x' returned a dict: return a str, a finite number"),
        (lambda tenant_id: (1, {2}), r"returned a set: return"),
        (lambda tenant_id: b"x", r"returned a bytes: return"),
        (lambda tenant_id: object(), r"returned an object: return"),
        (lambda tenant_id: math.nan, r"returned nan: return"),
        (lambda tenant_id: -math.inf, r"returned -inf: return"),
        (lambda tenant_id: 10**10_000, r"returned a number of more than 1,000 digits: return"),
        (lambda tenant_id: loop, r"returned a list that is nested too deeply: return"),
        (lambda tenant_id, other: other, r"raised TypeError: .*other"),
        (str, r"raised TypeError"),
    ],
)
def test_a_key_function_that_raises_or_returns_an_invalid_key_is_an_error_that_names_the_limit(key: Any, words: str) -> None:
    limits = limits_of("t", Limit(2, key=key, name="x"))
    with pytest.raises(BadKey, match=words) as bad:
        partitions_of(limits, {"tenant_id": 7})
    assert isinstance(bad.value, ArgumentsError)


loop: list[object] = []
loop.append(loop)


def test_partitions_sort_so_that_locks_are_taken_in_one_order() -> None:
    ones = [Partition("b"), Partition("a", "2"), Partition("a"), Partition("a", "1")]
    assert [f"{instance}" for instance in sorted(ones)] == ["a", "a [1]", "a [2]", "b"]


@pytest.mark.parametrize(
    "function",
    [lambda: ..., lambda a, b: ..., lambda a, b=2, *, c=3: ..., lambda a, *, c: ..., lambda a, /, b=2, *more, **rest: ...],
    ids=["none", "required", "defaults", "keyword-only", "variadic"],
)
def test_argument_binder_binds_and_refuses_like_bind_arguments(function) -> None:
    def outcome(bind, *call):
        try:
            return list(bind(*call).items())
        except BadKey as error:
            return str(error)

    for count in range(4):
        for names in ("", "a", "b", "c", "x", "ba", "cb", "cba"):
            call = tuple(range(count)), {name: name.upper() for name in names}
            expected = outcome(bind_arguments, signature(function), *call)
            assert outcome(argument_binder(signature(function)), *call) == expected, call
