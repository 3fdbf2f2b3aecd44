"""Modules that are imported on first use, so that a process that only enqueues jobs starts quickly.

Type checkers are shown the real module:

    if TYPE_CHECKING:
        from rota import admin
    else:
        admin = LazyModule("rota.admin")

Unlike an import inside a function, this keeps `typing.get_type_hints` working for an annotation such as `admin.Stats`, and
lets a worker import everything at startup.
"""

from __future__ import annotations

from importlib import import_module
from types import ModuleType
from typing import Any

_declared: list[LazyModule] = []


class LazyModule:
    """Stands in for a module, and imports it when one of its attributes is first read.

    >>> LazyModule("json").dumps([1])
    '[1]'
    """

    __slots__ = ("_module", "_name")

    def __init__(self, name: str) -> None:
        self._name = name
        self._module: ModuleType | None = None
        _declared.append(self)

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):  # tools such as doctest probe every global of a module
            raise AttributeError(name)
        return getattr(self._module or self._load(), name)

    def _load(self) -> ModuleType:
        self._module = import_module(self._name)
        return self._module


def load_lazy_modules() -> None:
    """Import every lazy module now.

    A process that runs jobs does this at startup. A deploy may replace the files later, and an import would then mix two
    versions.
    """
    for module in _declared:  # an import may append to the list
        module._load()
