"""Names a type as JSON, and finds it again among the modules that a process has loaded. Nothing is imported."""

from __future__ import annotations

import sys
from contextlib import suppress
from functools import reduce
from inspect import getattr_static
from operator import or_
from types import NoneType, UnionType
from typing import Annotated, Any, Literal, Union, get_args, get_origin

_UNION, _LITERAL = "|", "="
_CONSTANTS: dict[str, object] = {"None": NoneType, "...": Ellipsis}


def reference_to(kind: object) -> Any:
    """Return `module:name`, or a list of a generic type's origin and arguments. Raises `LookupError` if it has no such name.

    >>> reference_to(tuple[int | None, ...])
    ['builtins:tuple', ['|', 'builtins:int', 'None'], '...']
    """
    origin, arguments = get_origin(kind), get_args(kind)
    if origin is Literal and all(type(each) in (str, int, bool, NoneType) for each in arguments):
        return [_LITERAL, *arguments]
    if origin is Annotated and all(isinstance(each, str) for each in arguments[1:]):  # these change no rule
        return reference_to(arguments[0])
    if origin is not None:
        return [_UNION if origin in (Union, UnionType) else reference_to(origin), *map(reference_to, arguments)]
    for name, constant in _CONSTANTS.items():
        if kind is constant:
            return name
    name = f"{getattr(kind, '__module__', '')}:{getattr(kind, '__qualname__', None) or getattr(kind, '__name__', '')}"
    if loaded_type(name) is not kind:
        raise LookupError(name)
    return name


def loaded_type(reference: Any) -> Any:
    """Return what a reference names, or `None` if this process has not loaded all its parts."""
    with suppress(Exception):  # a stored reference may have any form
        return _find(reference)
    return None


def _find(reference: Any) -> Any:
    if isinstance(reference, list):
        origin, *arguments = reference
        if origin == _LITERAL:
            return Literal[tuple(arguments)]
        found = tuple(map(_find, arguments))
        return reduce(or_, found) if origin == _UNION else _find(origin)[found]
    if reference in _CONSTANTS:
        return _CONSTANTS[reference]
    module, _, path = reference.partition(":")
    return reduce(getattr_static, path.split("."), sys.modules[module])  # a module's `__getattr__` may import
