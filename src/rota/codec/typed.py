"""Decoding of a value that was encoded without its type, by a type that the reader names."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from rota.codec.signature import Signature
from rota.codec.values import brief
from rota.errors import ArgumentsError


def value_decoder(kind: object, path: str) -> Callable[[str], Any]:
    """Return a function that decodes JSON to this type, like a task's result. `path` names the value in errors.

    Both raise `ArgumentsError`: this for a type that cannot be stored, and the function for JSON that does not fit.

    >>> value_decoder(tuple[int, str], "the signal")('[1,"a"]')
    (1, 'a')
    """

    def returns() -> None: ...

    returns.__annotations__ = {"return": kind}
    returns.__name__ = returns.__qualname__ = "value"
    signature = Signature(returns)
    try:
        signature.check_result()
    except ArgumentsError:
        raise ArgumentsError(f"{path} cannot be read as {brief(kind)}: pass a type that a task could return") from None

    def decode(text: str) -> Any:
        try:
            return signature.decode_result(text)
        except ArgumentsError as error:
            problem = str(error).partition("the return annotation: result")[2]
            without_advice = problem.rpartition("; ")[0] or problem  # which is for the author of a function
            raise ArgumentsError(f"{path} does not fit its type: value{without_advice}") from None

    return decode
