"""Reads the signatures of users' functions."""

from __future__ import annotations

import inspect
import sys
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import lru_cache, partial
from types import CodeType, FunctionType, MethodType
from typing import Annotated, Any, ForwardRef, Literal, get_args, get_origin

_MAX_WRAPPERS = 20


def read_signature(function: Callable[..., Any], *, follow_wrapped: bool = True) -> inspect.Signature:
    """Like `inspect.signature`, but an annotation may name what is imported only under `TYPE_CHECKING`, or defined later.

    Since Python 3.14, reading a signature evaluates its annotations. Those that fail become forward references here.
    """
    if sys.version_info >= (3, 14):
        from annotationlib import Format

        return inspect.signature(function, follow_wrapped=follow_wrapped, annotation_format=Format.FORWARDREF)
    return inspect.signature(function, follow_wrapped=follow_wrapped)


def plain_function(function: object) -> FunctionType | None:
    """Return the function from whose code and annotations `read_signature` would take the return annotation, if that is plain.

    It may be behind a bound method, a `partial` or `functools.wraps`.
    """
    for _ in range(_MAX_WRAPPERS):
        if type(function) is MethodType:
            function = function.__func__
        elif type(function) is partial and not vars(function):
            function = function.func
        elif type(function) is not FunctionType or "__signature__" in function.__dict__:
            return None
        elif "__wrapped__" in function.__dict__:
            function = function.__dict__["__wrapped__"]
        else:
            return function
    return None


def return_annotation(function: FunctionType) -> object:
    """Return the annotation, or `Signature.empty`. A string is evaluated, which may raise anything."""
    annotations = read_annotations(function) if sys.version_info >= (3, 14) else function.__annotations__
    annotation = annotations.get("return", inspect.Signature.empty)
    return eval(_compiled(annotation), function.__globals__) if type(annotation) is str else annotation  # noqa: S307


def has_forward_reference(annotation: object) -> bool:
    """Return whether a part of the annotation is a name that is still to be looked up, as in `list["Order"]`."""
    if isinstance(annotation, str | ForwardRef):
        return True
    origin, parts = get_origin(annotation), get_args(annotation)
    return origin is not Literal and any(map(has_forward_reference, parts[:1] if origin is Annotated else parts))


@lru_cache(maxsize=1_000)
def _compiled(annotation: str) -> CodeType:
    return compile(annotation, "<annotation>", "eval")


def positional_names(function: Callable[..., Any], *, follow_wrapped: bool) -> Sequence[str]:
    """Return the names of the parameters that a call can fill by position, or none if they are unknown."""
    is_bound = type(function) is MethodType
    unbound = function.__func__ if type(function) is MethodType else function
    if type(unbound) is FunctionType and "__signature__" not in unbound.__dict__ and not follow_wrapped:
        return unbound.__code__.co_varnames[is_bound : unbound.__code__.co_argcount]
    with suppress(Exception):  # some built-in functions have no signature, and a proxy may raise anything
        parameters = read_signature(function, follow_wrapped=follow_wrapped).parameters.values()
        return [each.name for each in parameters if each.kind in (each.POSITIONAL_ONLY, each.POSITIONAL_OR_KEYWORD)]
    return []


def read_annotations(owner: Any) -> dict[str, Any]:
    """Return the annotations of a function or a class as they are written, with forward references as in `read_signature`."""
    if sys.version_info >= (3, 14):
        from annotationlib import Format, get_annotations

        with suppress(TypeError):  # the object has no annotations
            return get_annotations(owner, format=Format.FORWARDREF)
    return getattr(owner, "__annotations__", {})
