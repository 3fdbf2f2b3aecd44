"""The limit partitions of a job: one for each limit of its task, selected by the limit's key function."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from inspect import Parameter, Signature
from typing import Any, TypeVar

from msgspec import Struct

from rota.codec import clean, failure_of
from rota.codec.values import brief, describe_type
from rota.errors import ArgumentsError
from rota.rules.limits import Declared, Key, is_units
from rota.rules.limits.key_text import KEY_TYPES, fair_text, key_text
from rota.rules.options import MAX_INT32

_T = TypeVar("_T")

Binder = Callable[[Sequence[Any], Mapping[str, Any]], dict[str, Any]]
"""Maps a call's positional and keyword arguments to parameter names."""


class Partition(Struct, frozen=True, order=True, cache_hash=True):
    """The unit in which a limit is enforced: the limit's name, and a partition key if the limit has a key function.

    Partitions are sortable, so that several can be locked in a consistent order.

    >>> print(Partition("partner"), Partition("reports", "42"))
    partner reports [42]
    """

    limit: str
    key: str = ""
    """The key as JSON, so it is never empty if the limit has a key function."""

    def __str__(self) -> str:
        return f"{self.limit} [{self.key}]" if self.key else self.limit


class BadKey(ArgumentsError):
    """A key or cost function produced no valid value for these arguments."""


def partitions_of(limits: Iterable[Declared], arguments: Mapping[str, object]) -> tuple[Partition, ...]:
    """Return the partitions of a job with these arguments, in the order of the limits.

    `arguments` come from `bind_arguments`, and are ignored if no limit has a key function. Raises `BadKey`.

    >>> from rota.rules.limits import Limit, limits_of
    >>> limits = limits_of("app.build", [Limit(2, key=lambda tenant: tenant), 20])
    >>> print(*partitions_of(limits, {"tenant": "acme", "report": 7}), sep=", ")
    concurrency of app.build by tenant ["acme"], concurrency of app.build
    """
    return tuple(
        Partition(limit.name) if limit.key is None else Partition(limit.name, _key(limit, arguments)) for limit in limits
    )


def costs_of(limits: Iterable[Declared], arguments: Mapping[str, object]) -> dict[str, int]:
    """Return the units that a job uses under each limit that has a cost, by name. Raises `BadKey`."""
    costs = {}
    for limit in limits:
        if isinstance(limit.cost, int):
            costs[limit.name] = int(limit.cost)
        elif limit.cost is not None:
            label = f"the cost of limit {limit.name!r}"
            if not is_units(cost := _call(limit.cost, limit.cost_arguments, arguments, label, "cost")):
                raise BadKey(f"{label} returned {brief(cost)}: return a whole number from 0 to {MAX_INT32}")
            costs[limit.name] = int(cost)
    return costs


def bind_arguments(signature: Signature, args: Sequence[Any], kwargs: Mapping[str, Any]) -> dict[str, Any]:
    """Return a call's arguments as a key function receives them: by parameter name, including defaults.

    `*args` is one tuple under its name, and each item of `**kwargs` has its own entry. Raises `BadKey` if the arguments do not
    match the signature.

    >>> from inspect import signature
    >>> bind_arguments(signature(lambda tenant, report=1, *more, **rest: ...), ("acme",), {"lang": "de"})
    {'tenant': 'acme', 'report': 1, 'more': (), 'lang': 'de'}
    """
    try:
        bound = signature.bind(*args, **kwargs)
    except TypeError as error:
        raise BadKey(f"the arguments do not fit the task, so its limits have no key for them: {error}") from None
    bound.apply_defaults()
    rest = next((name for name, parameter in signature.parameters.items() if parameter.kind is Parameter.VAR_KEYWORD), None)
    named = {name: value for name, value in bound.arguments.items() if name != rest}
    more = bound.arguments[rest] if rest else {}
    return named | {name: value for name, value in more.items() if name not in named}


def argument_binder(signature: Signature) -> Binder:
    """Return `bind_arguments` for this signature, with a shortcut for ordinary calls: a claim binds every job that it examines.

    >>> from inspect import signature
    >>> argument_binder(signature(lambda tenant, report=1, *, lang="en": ...))(("acme",), {"lang": "de"})
    {'tenant': 'acme', 'report': 1, 'lang': 'de'}
    """
    parameters = signature.parameters.values()
    if any(parameter.kind not in (Parameter.POSITIONAL_OR_KEYWORD, Parameter.KEYWORD_ONLY) for parameter in parameters):
        return partial(bind_arguments, signature)
    positional = [parameter.name for parameter in parameters if parameter.kind is Parameter.POSITIONAL_OR_KEYWORD]
    defaults = {parameter.name: parameter.default for parameter in parameters}
    required = {parameter.name for parameter in parameters if parameter.default is Parameter.empty}

    def bind(args: Sequence[Any], kwargs: Mapping[str, Any]) -> dict[str, Any]:
        given = dict(zip(positional, args, strict=False), **kwargs)
        if len(given) == len(args) + len(kwargs) and required <= given.keys() <= defaults.keys():
            return defaults | given
        return bind_arguments(signature, args, kwargs)

    return bind


def fair_key(key: Key, names: frozenset[str] | None, task: str, arguments: Mapping[str, object]) -> str | None:
    """Return a job's fairness key. `names` are the arguments that the function takes. Raises `BadKey`."""
    label = f"the fairness key of task {task}"
    return _text(fair_text, _call(key, names, arguments, label, "key"), label)


def computed_name(key: Key, names: frozenset[str] | None, label: str, arguments: Mapping[str, object]) -> str | None:
    """Return a job's unique key or sequence. A string stays as it is, so that it equals that of `using`. Raises `BadKey`."""
    value = _call(key, names, arguments, label, "key")
    return value if isinstance(value, str) else _text(fair_text, value, label)


def batch_key(by: Key, task: str, arguments: Mapping[str, object]) -> str:
    """Return the value of a batch's `by` for an item. Raises `BadKey`."""
    label = f"`by` of task {task}"
    return _text(key_text, _call(by, None, arguments, label, "key"), label)


def _key(limit: Declared, arguments: Mapping[str, object]) -> str:
    assert limit.key is not None
    label = f"the key of limit {limit.name!r}"
    return _text(key_text, _call(limit.key, limit.key_arguments, arguments, label, "key"), label)


def _call(function: Key, wanted: frozenset[str] | None, arguments: Mapping[str, object], label: str, kind: str) -> object:
    names = arguments if wanted is None else wanted & arguments.keys()
    try:
        return function(**{name: arguments[name] for name in names})
    except KeyboardInterrupt:
        raise  # it is meant for the caller
    except BaseException as error:  # a key function may even call sys.exit
        failure = failure_of(error)
        remedy = f"fix the {kind} function, or pass arguments that it accepts"
        raise BadKey(f"{label} raised {failure.type}: {clean(failure.message, 300)}; {remedy}") from error


def _text(convert: Callable[[object], _T], value: object, label: str) -> _T:
    try:
        return convert(value)
    except (ValueError, RecursionError) as error:
        found = error if isinstance(error, ValueError) else f"{describe_type(value)} that is nested too deeply"
        raise BadKey(f"{label} returned {found}: return {KEY_TYPES}, for example str(…)") from None
