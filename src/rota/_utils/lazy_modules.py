"""Modules that are imported on first use, so that a process that only enqueues jobs starts quickly.

Type checkers are shown the real module:

    if TYPE_CHECKING:
        from rota import admin
    else:
        admin = LazyModule("rota.admin")

Unlike an import inside a function, this keeps `typing.get_type_hints` working for an annotation such as `admin.Stats`, and
lets a worker import what its jobs may need before a deploy replaces the files.
"""

from __future__ import annotations

import threading
from importlib import import_module
from types import ModuleType
from typing import Any

from rota._utils.fork import in_every_child

_FOR_OPERATORS = (
    "rota.admin",
    "rota.app.changes",
    "rota.app.writes",
    "rota.rules.explain",
    "rota.execution.inline",
    "rota.execution.eager",
)
"""The modules for inspecting and changing jobs, and for running jobs without a worker."""

_declared: list[LazyModule] = []
_importing = threading.RLock()
"""Two threads that enter a package through different modules can each see the other's module half imported."""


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
        if self._module is None:
            with _importing:
                self._module = import_module(self._name)
        return self._module


def load_lazy_modules() -> None:
    """Import the lazy modules now that a worker or its jobs may need.

    A process that runs jobs must do this early. A deploy may replace the files later, and an import would then mix two
    versions.
    """
    for module in _declared:  # an import may append to the list
        if not module._name.startswith(_FOR_OPERATORS):
            module._load()


def _reset_lock() -> None:
    global _importing
    _importing = threading.RLock()


in_every_child(_reset_lock)
