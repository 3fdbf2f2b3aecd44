"""Observes the calls of one object of a database library, such as a connection's `close`, which no event reports."""

from __future__ import annotations

from contextlib import suppress
from functools import lru_cache
from typing import Any, cast

from rota._introspection.private_parts import with_version
from rota.errors import ConfigError


def observe(target: object, overrides: type) -> None:
    """Give one object the methods of `overrides`, by making it an instance of a subclass of its class.

    It may have no effect. Where more than a warning depends on the overrides, call `require_observed` afterwards.
    """
    if _needs_swap(target):
        with suppress(TypeError):  # a class that cannot be extended
            target.__class__ = _subclass(cast(type, type(target)), overrides)


def require_observed(target: object, library: str) -> None:
    """Raise `ConfigError` if `observe` could not change the object's class."""
    if _needs_swap(target):
        name = type(target).__name__
        raise ConfigError(
            f"with {with_version(library)}, Rota cannot use a subclass of {name}, which it needs to see whether an "
            f"@app.transaction commits: if the class is yours, allow subclasses; otherwise install a newer Rota, or an older "
            f"version of {library}"
        )


def original(target: Any) -> Any:
    """Return what `super()` would in a method that `observe` has given to the object."""
    return super(target._rota_class, target)


def _needs_swap(target: object) -> bool:
    """A proxy would pass the assignment on."""
    return not hasattr(type(target), "_rota_class") and type(target) is target.__class__


class _NoSubclassHook:
    """Hides the `__init_subclass__` of the classes that follow it in the method resolution order."""

    __slots__ = ()

    def __init_subclass__(cls) -> None:
        pass


@lru_cache(256)  # each `sessionmaker` creates a class, and a program may call it for each request
def _subclass(base: type, overrides: type) -> type:
    """The methods are copied, because a second base class would change the layout of instances."""
    namespace = {name: getattr(overrides, name) for name in dir(overrides) if not name.startswith("__")}
    namespace |= {"__slots__": (), "__module__": base.__module__, "__qualname__": base.__qualname__}
    subclass: Any
    try:
        subclass = type(base.__name__, (base,), namespace)
    except TypeError:  # its `__init_subclass__` forbids subclasses, or requires arguments
        metaclass = type("Unchecked", (type(base),), {"mro": lambda cls: [cls, _NoSubclassHook, *base.__mro__]})
        subclass = metaclass(base.__name__, (base,), namespace)
    subclass._rota_class = subclass
    return cast(type, subclass)
