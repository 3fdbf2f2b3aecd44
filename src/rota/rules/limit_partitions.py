"""The limit partitions of a job: one for each limit of its task, selected by the limit's key function."""

from __future__ import annotations

import json
import math
from collections.abc import Callable, Iterable, Mapping, Sequence
from enum import Enum
from functools import partial
from inspect import Parameter, Signature
from typing import Any
from uuid import UUID

from msgspec import Struct

from rota.codec import clean, failure_of
from rota.codec.text import escape
from rota.codec.values import describe_type
from rota.errors import ArgumentsError
from rota.rules.limits import Declared

KEY_LIMIT = 200
"""The maximum length of a partition key, because stores index it."""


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
    """A limit's key function produced no valid key for these arguments."""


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


def key_text(value: object) -> str:
    """Return a partition key as JSON that is the same for equal values, before and after a round trip through the store.

    A whole `float` is written as an `int`, a list like a tuple, a UUID as a string and an enum member as its value. A long key
    is truncated and ends in a digest. Raises `ValueError` for a value that cannot be a key.

    >>> key_text((7, "acme", 2.0)), key_text("7")
    ('[7,"acme",2]', '"7"')
    """
    text = _to_json(value)
    if len(text) <= KEY_LIMIT:
        return text
    from hashlib import sha256  # imported late: it loads megabytes of OpenSSL, and long keys are rare

    digest = sha256(text.encode()).hexdigest()[:32]
    return f"{text[: KEY_LIMIT - len(digest) - 1]}…{digest}"


def _key(limit: Declared, arguments: Mapping[str, object]) -> str:
    assert limit.key is not None
    names = arguments if limit.key_arguments is None else limit.key_arguments & arguments.keys()
    try:
        value = limit.key(**{name: arguments[name] for name in names})
    except KeyboardInterrupt:
        raise  # it is meant for the caller
    except BaseException as error:  # a key function may even call sys.exit
        failure = failure_of(error)
        detail = (
            f"raised {failure.type}: {clean(failure.message, 300)}; fix the key function, or pass arguments that it accepts"
        )
        raise BadKey(f"the key of limit {limit.name!r} {detail}") from error
    try:
        return key_text(value)
    except (ValueError, RecursionError) as error:
        found = error if isinstance(error, ValueError) else f"{describe_type(value)} that is nested too deeply"
        raise BadKey(
            f"the key of limit {limit.name!r} returned {found}: return a str, a finite number, a bool, None, a UUID, "
            "or a tuple of these, for example str(…)"
        ) from None


def _to_json(value: object) -> str:
    match value:
        case None:
            return "null"
        case Enum():
            return _to_json(value.value)
        case bool():
            return "true" if value else "false"
        case int() if abs(value) >= _MAX_INT:
            raise ValueError("a number of more than 1,000 digits")
        case int():
            return int.__repr__(value)
        case float() if not math.isfinite(value):
            raise ValueError(float.__repr__(value))
        case float():
            return int.__repr__(int(value)) if value.is_integer() else float.__repr__(value)
        case str():
            # Some stores reject control characters and lone surrogates, so these get escapes that JSON itself never writes.
            return escape(json.dumps(value, ensure_ascii=False))
        case UUID():
            return f'"{value}"'
        case tuple() | list():
            return f"[{','.join(map(_to_json, value))}]"
        case _:
            raise ValueError(describe_type(value))


_MAX_INT = 10**1_000
"""Integers from here on are rejected, well before Python's default limit on converting them to text."""
