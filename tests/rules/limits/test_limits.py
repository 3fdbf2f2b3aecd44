"""What users declare for limits, how limits are named, and what is refused."""

from __future__ import annotations

from functools import cache, partial
from inspect import signature
from operator import itemgetter
from typing import Any

import pytest

from rota._utils.clock import SECOND
from rota.errors import ConfigError
from rota.rules.limits import Declared, Limit, check_consistent, effective_sizes, key_arguments, limits_of
from rota.rules.limits.sizes import Concurrency, Rate, Size

MINUTE, HOUR, DAY = 60 * SECOND, 3_600 * SECOND, 86_400 * SECOND


def tenant(tenant_id: int) -> int:
    return tenant_id


def declared(concurrency: Any = None, rate: Any = None) -> list[tuple[str, str]]:
    return [(limit.name, f"{limit.size}") for limit in limits_of("shop.mail", concurrency, rate)]


@pytest.mark.parametrize(
    ("concurrency", "rate", "expected"),
    [
        (None, None, []),
        (2, None, [("concurrency of shop.mail", "2")]),
        (None, "10/m", [("rate of shop.mail", "10/m")]),
        (2, "10/m", [("concurrency of shop.mail", "2"), ("rate of shop.mail", "10/m")]),
        (Limit(2), Limit("10/m"), [("concurrency of shop.mail", "2"), ("rate of shop.mail", "10/m")]),
        (None, ["10/s", "1000/day"], [("rate of shop.mail", "10/s"), ("rate of shop.mail (2)", "1000/d")]),
        (None, ("10/s",), [("rate of shop.mail", "10/s")]),
        (
            [Limit(2, key=tenant), 20],
            Limit("10/s", name="partner"),
            [("concurrency of shop.mail by tenant_id", "2"), ("concurrency of shop.mail", "20"), ("partner", "10/s")],
        ),
        (
            [Limit(2, key=tenant), Limit(3, key=tenant), Limit(4, key=tenant, name="tenants")],
            None,
            [
                ("concurrency of shop.mail by tenant_id", "2"),
                ("concurrency of shop.mail by tenant_id (2)", "3"),
                ("tenants", "4"),
            ],
        ),
    ],
)
def test_a_limit_is_named_after_its_task_unless_it_has_a_name(concurrency: Any, rate: Any, expected: Any) -> None:
    assert declared(concurrency, rate) == expected


def whole(**arguments: object) -> object:
    return arguments["tenant_id"]


@pytest.mark.parametrize(
    ("key", "name"),
    [
        (tenant, "by tenant_id"),
        (lambda tenant_id, **_: tenant_id, "by tenant_id"),
        (lambda tenant_id, *, region="eu": (tenant_id, region), "by tenant_id, region"),
        (lambda **arguments: arguments["tenant_id"], "by key"),
        (whole, "by whole"),
        (partial(tenant), "by tenant_id"),
        (itemgetter("tenant_id"), "by key"),
    ],
)
def test_a_limit_with_a_key_is_named_after_its_key(key: Any, name: str) -> None:
    if isinstance(key, itemgetter):
        try:
            limits_of("t", Limit(2, key=key))
        except ConfigError:
            return  # from Python 3.13 on its signature can be read, and it takes no name
    assert [limit.name for limit in limits_of("t", Limit(2, key=key))] == [f"concurrency of t {name}"]


@pytest.mark.parametrize(
    ("options", "words"),
    [
        ({"concurrency": 0}, r"^concurrency=0: from 1"),
        ({"concurrency": -2}, r"^concurrency=-2: from 1"),
        ({"concurrency": 2.0}, r"^concurrency=2.0: a concurrency limit must"),
        ({"concurrency": True}, r"^concurrency=True: a concurrency limit must"),
        ({"concurrency": "10/m"}, r"pass rate='10/m'"),
        ({"concurrency": Limit("10/m")}, r"pass rate='10/m'"),
        ({"concurrency": [2, "3"]}, r"^concurrency='3': a concurrency limit must"),
        ({"concurrency": [[2]]}, r"^concurrency=\[2\]: a concurrency limit must"),
        ({"concurrency": Limit}, r"a concurrency limit must be a whole number"),
        ({"concurrency": []}, r"the list of limits is empty; leave it out for no limit"),
        ({"rate": ()}, r"the list of limits is empty"),
        ({"rate": 10}, r"has no period"),
        ({"rate": Limit(10)}, r"^rate=10 has no period"),
        ({"rate": ["10/s", "often"]}, r"^rate='often' is not a valid rate"),
        ({"rate": {"10/s": None}}, r"is not a valid rate"),
        ({"rate": [Limit("1/s", name="x"), Limit("2/s", name="x")]}, r"task t has two limits named 'x': keep one of them"),
        ({"rate": Limit("1/s", name="x"), "concurrency": Limit(2, name="x")}, r"task t has two limits named 'x'"),
    ],
)
def test_an_invalid_limit_is_refused_when_it_is_declared(options: Any, words: str) -> None:
    with pytest.raises(ConfigError, match=words):
        limits_of("t", **options)


async def coroutine(tenant_id: int) -> int:
    return tenant_id


@pytest.mark.parametrize(
    ("make", "words"),
    [
        (lambda: Limit(0), r"^Limit\(0\): from 1"),
        (lambda: Limit(2.5), r"^Limit\(2.5\): a concurrency limit must"),  # type: ignore[arg-type]
        (lambda: Limit(True), r"^Limit\(True\): a concurrency limit must"),
        (lambda: Limit("0/s"), r"^Limit\('0/s'\): both numbers"),
        (lambda: Limit("often"), r"^Limit\('often'\) is not a valid rate"),
        (lambda: Limit(Limit(2)), r"a concurrency limit must be a whole number"),  # type: ignore[arg-type]
        (lambda: Limit(2, key="tenant_id"), r"key='tenant_id' is not callable.*key=lambda tenant_id: tenant_id"),  # type: ignore[arg-type]
        (lambda: Limit(2, key=coroutine), r"is a coroutine function: pass a synchronous function"),
        (lambda: Limit(2, key=lambda: 1), r"names no argument, so all jobs would have the same key"),
        (lambda: Limit(2, key=lambda *args: args[0]), r"names no argument"),
        (
            lambda: Limit(2, key=lambda tenant_id, /: tenant_id),
            r"takes 'tenant_id' by position, but arguments are passed by name",
        ),
        (lambda: Limit(2, name=""), r"limit='': a limit must be a string of 1 to 200 characters"),
        (lambda: Limit(2, name="x" * 201), r"a limit must be a string of 1 to 200 characters"),
        (lambda: Limit(2, name="a\nb"), r"must not contain control characters"),
        (lambda: Limit(2, name=7), r"a limit must be a string"),  # type: ignore[arg-type]
    ],
)
def test_an_invalid_limit_is_refused_when_it_is_created(make: Any, words: str) -> None:
    with pytest.raises(ConfigError, match=words):
        make()


class Joiner:
    def __call__(self, *parts: object, **_: object) -> str:
        return ":".join(str(parts[index]) for index in range(len(parts)))


def sync_pages(account: str, *pages: int, full: bool = False) -> None: ...


@pytest.mark.parametrize(
    "key",
    [
        lambda account, *rest: (account, *rest),
        lambda *args, **kwargs: args,
        cache(lambda account, *pages: pages),
        partial(lambda prefix, account, *pages: pages, "sync"),
        Joiner(),
        Joiner().__call__,
    ],
)
def test_a_key_function_that_reads_its_star_args_is_refused(key: Any) -> None:
    with pytest.raises(ConfigError, match=r"reads \*\w+, which stays empty.* of (account, )?pages$"):
        limits_of("t", Limit(2, key=key), signature=signature(sync_pages))


@pytest.mark.parametrize(
    "key",
    [
        lambda account, *pages: account,
        lambda account, *_: (_ := account.lower(), _),
        lambda account, pages, *more: (account, pages, *more),
        lambda *args, **kwargs: (args, sorted(kwargs.items())),
        partial(lambda *prefix, account: (*prefix, account), "sync"),
    ],
)
def test_a_key_function_that_misses_nothing_in_its_star_args_is_accepted(key: Any) -> None:
    assert limits_of("t", Limit(2, key=key), signature=signature(sync_pages))


def test_a_key_function_that_names_an_unknown_argument_is_refused() -> None:
    def mail(order_id: int, note: str = "") -> None: ...

    words = r"its key asks for 'tenant_id', which is not an argument of task t: it has order_id, note"
    with pytest.raises(ConfigError, match=f"limit 'concurrency of t by tenant_id': {words}"):
        limits_of("t", Limit(2, key=tenant), signature=signature(mail))
    assert limits_of("t", Limit(2, key=lambda note, more=1, **_: note), signature=signature(mail))
    assert limits_of("t", Limit(2, key=tenant), signature=signature(lambda **anything: None))


def shared(task: str, concurrency: Any = None, rate: Any = None) -> Declared:
    (limit,) = limits_of(task, concurrency, rate)
    return limit


@pytest.mark.parametrize(
    ("one", "other"),
    [
        ({"concurrency": Limit(2, name="x")}, {"concurrency": Limit(2, name="x")}),
        ({"rate": Limit("10/m", name="x")}, {"rate": Limit("1/6s", name="x")}),
        ({"rate": Limit("1/s", name="x", key=tenant)}, {"rate": Limit("1/s", name="x", key=lambda customer: customer)}),
        ({"concurrency": 2}, {"concurrency": 3}),
    ],
)
def test_tasks_may_share_a_limit_of_one_size(one: Any, other: Any) -> None:
    check_consistent([shared("a", **one), shared("b", **other)])


@pytest.mark.parametrize(
    ("one", "other", "words"),
    [
        (
            {"concurrency": Limit(2, name="x")},
            {"concurrency": Limit(3, name="x")},
            "2 at once for task a and 3 at once for task b",
        ),
        ({"rate": Limit("1/s", name="x")}, {"rate": Limit("2/s", name="x")}, "1/s for task a and 2/s for task b"),
        ({"concurrency": Limit(2, name="x")}, {"rate": Limit("2/s", name="x")}, "2 at once for task a and 2/s for task b"),
        (
            {"concurrency": Limit(2, name="x")},
            {"concurrency": Limit(2, name="x", key=tenant)},
            "2 at once for task a and 2 at once for each key for task b",
        ),
    ],
)
def test_tasks_that_disagree_on_a_limit_are_refused(one: Any, other: Any, words: str) -> None:
    with pytest.raises(ConfigError, match=f"limit 'x' is {words}: make one Limit and pass it to both"):
        check_consistent([shared("a", **one), shared("b", **other)])


def test_an_override_applies_only_to_a_limit_of_the_same_kind() -> None:
    limits = limits_of("t", 2, ["10/s", "1000/day"])
    overrides: dict[str, Size] = {"concurrency of t": Concurrency(7), "rate of t": Concurrency(1), "gone": Concurrency(1)}
    assert effective_sizes(limits, overrides) == {
        "concurrency of t": Concurrency(7),
        "rate of t": Rate(10, SECOND),
        "rate of t (2)": Rate(1_000, DAY),
    }


@pytest.mark.parametrize(
    ("key", "names"),
    [(lambda a, **_: a, None), (dict, None), (lambda a=0, /, *, b: b, {"b"})],
    ids=["any keyword", "no signature", "optional by position"],
)
def test_a_key_gets_all_arguments_unless_it_names_those_that_it_takes(key: Any, names: set[str] | None) -> None:
    assert key_arguments("its key", key, task="t", signature=None) == names
