"""Observes the calls of one object of a database library, such as a connection's `close`, which no event reports."""

from __future__ import annotations

from contextlib import suppress
from functools import cache
from typing import Any, cast


def observe(target: object, overrides: type) -> None:
    """Give one object the methods of `overrides`, by making it an instance of a subclass of its class."""
    if not hasattr(type(target), "_rota_class") and type(target) is target.__class__:  # a proxy would pass the assignment on
        with suppress(TypeError):  # a class that cannot be extended
            target.__class__ = _subclass(cast(type, type(target)), overrides)


def original(target: Any) -> Any:
    """Return what `super()` would in a method that `observe` has given to the object."""
    return super(target._rota_class, target)


@cache
def _subclass(base: type, overrides: type) -> type:
    """The methods are copied, because a second base class would change the layout of instances."""
    namespace = {name: getattr(overrides, name) for name in dir(overrides) if not name.startswith("__")}
    namespace |= {"__slots__": (), "__module__": base.__module__, "__qualname__": base.__qualname__}
    subclass: Any = type(base.__name__, (base,), namespace)
    subclass._rota_class = subclass
    return cast(type, subclass)
