"""Finds the class of a saved error among the loaded classes. It imports nothing."""

from __future__ import annotations

import inspect
import sys
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import reduce
from importlib.util import find_spec
from itertools import accumulate
from typing import Any, NamedTuple

STAND_IN = "_rota_stand_in"
"""Marks a class that a replay has derived. It has the name of the original."""


class Watched(NamedTuple):
    """The name of a saved error's class that was not found by its path, and the classes that had that name then."""

    module: str
    name: str
    known: tuple[type, ...]

    @classmethod
    def now(cls, module: str, name: str) -> Watched:
        return cls(module, name, cls(module, name, ())._classes())

    def _classes(self) -> tuple[type, ...]:
        at = at_path(self.module, self.name)
        return (*_with_name(self.module, self.name, BaseException).values(), *([] if at is None else [at]))

    def has_appeared(self) -> bool:
        return any(kind not in self.known for kind in self._classes())


def path_of(kind: type) -> tuple[str, str]:
    """Return the module and name of a class. One that a factory made is named by the module's variable for it, if any."""
    module = str(kind.__module__)
    name = kind.__qualname__
    if at_path(module, name) is not kind:
        variables = list(getattr(sys.modules.get(module), "__dict__", {}).items())
        name = next((variable for variable, value in variables if value is kind), name)
    return module, name


def at_path(module: str, name: str) -> Any:
    """Return the class that an imported module has under this name, or `None`."""
    with suppress(KeyError, TypeError):
        found = reduce(lambda owner, part: vars(owner)[part], name.split("."), sys.modules[module])
        return found if isinstance(found, type) else None
    return None


def lazy_at_path(module: str, name: str) -> Any:
    """Return the class that an imported module's `__getattr__` provides under this name, or `None`."""
    with suppress(Exception):  # it may raise anything
        found = vars(sys.modules[module])["__getattr__"](name)
        return found if isinstance(found, type) else None
    return None


def namesakes(module: str, name: str, base: type, function: Callable[..., Any] | None = None) -> list[Any]:
    """Return the classes with this name, for one without a path. Of several, prefer those that the running code holds."""
    found = _with_name(module, name, base)
    held = {id(value): value for value in _variables(function) if id(value) in found} if len(found) > 1 else {}
    return list((held or found).values())


def _with_name(module: str, name: str, base: type) -> dict[int, type]:
    found: dict[int, type] = {}
    left = [base]
    while left:
        kind = left.pop()
        with suppress(Exception):  # a metaclass may raise anything
            if (kind.__module__, kind.__qualname__) == (module, name) and STAND_IN not in vars(kind):
                found[id(kind)] = kind
        left += type.__subclasses__(kind)
    return found


def is_defined_in(function: Callable[..., Any] | None, module: str, name: str) -> bool:
    """Return whether each call of the function defines the class with this name."""
    inner = function and inspect.unwrap(function)
    owner = (getattr(inner, "__module__", None), getattr(inner, "__qualname__", None))
    return owner == (module, name.rpartition(".<locals>.")[0])


def can_be_imported(module: str) -> bool:
    """Return whether a module that is not imported seems to exist. Its packages are not imported to find out."""
    names = accumulate(module.split("."), lambda package, part: f"{package}.{part}")
    with suppress(ImportError, ValueError, AttributeError):
        return find_spec(next(name for name in names if sys.modules.get(name) is None)) is not None
    return False


def _variables(function: Callable[..., Any] | None) -> Iterator[object]:
    frame = inspect.currentframe()
    while frame is not None:
        if not str(frame.f_globals.get("__name__")).startswith("rota."):
            yield from list(frame.f_locals.values())
        frame = frame.f_back
    for cell in getattr(function and inspect.unwrap(function), "__closure__", None) or ():
        with suppress(ValueError):  # not assigned yet
            yield cell.cell_contents
