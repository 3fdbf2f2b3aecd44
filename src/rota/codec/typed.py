"""Decoding of a value that was encoded without its type, by a type that the reader names."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from rota.codec.signature import Signature
from rota.codec.values import brief
from rota.errors import ArgumentsError

_MAX_SIGNATURES = 16


def value_decoder(kind: object, path: str, cache: dict[object, Signature] | None = None) -> Callable[[str], Any]:
    """Return a function that decodes JSON to this type, like a task's result. `path` names the value in errors.

    Both raise `ArgumentsError`: this for a type that cannot be stored, and the function for JSON that does not fit. Calls that
    share a `cache` analyze a type once.

    >>> value_decoder(tuple[int, str], "the signal")('[1,"a"]')
    (1, 'a')
    """
    try:
        signature = _signature(kind) if cache is None else _cached_signature(kind, cache)
    except ArgumentsError:
        raise ArgumentsError(f"{path} cannot be read as {brief(kind)}: pass a type that a task could return") from None

    def decode(text: str) -> Any:
        try:
            return signature.decode_result(text)
        except ArgumentsError as error:
            problem = str(error).partition("the return annotation: result")[2]
            without_advice = problem.rpartition("; ")[0] or problem  # which is for the author of a function
            raise ArgumentsError(f"{path} does not fit its type: value{without_advice}") from error.__cause__

    return decode


def _cached_signature(kind: object, cache: dict[object, Signature]) -> Signature:
    key = kind, repr(kind)  # `int | str` equals `str | int`
    try:
        signature = cache.get(key)
    except TypeError:  # an annotation's metadata may be unhashable
        return _signature(kind)
    if signature is None:
        if len(cache) >= _MAX_SIGNATURES:
            cache.clear()
        signature = cache[key] = _signature(kind)
    return signature


def _signature(kind: object) -> Signature:
    def returns() -> None: ...

    returns.__annotations__ = {"return": kind}
    returns.__name__ = returns.__qualname__ = "value"
    signature = Signature(returns)
    signature.check_result()
    return signature
