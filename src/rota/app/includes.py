"""What an app includes: blueprints, and packages by name, which are imported when its declarations are first read."""

from __future__ import annotations

import threading
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from importlib import import_module
from operator import attrgetter
from typing import TYPE_CHECKING, Any
from weakref import WeakKeyDictionary

from rota.codec.values import brief
from rota.errors import ConfigError

if TYPE_CHECKING:
    from importlib.resources.abc import Traversable


_blueprints: WeakKeyDictionary[Includable, None] = WeakKeyDictionary()
"""Oldest first, so that the tasks of a reloaded module replace their earlier versions."""
_packages: WeakKeyDictionary[Any, set[str]] = WeakKeyDictionary()
"""The packages that each app includes by name, the latest app last."""
preferred_apps: list[Any] = []
"""The apps that get the jobs of a blueprint which several apps include; see `preferring`."""


@contextmanager
def preferring(app: Any) -> Iterator[None]:
    """Send the jobs of the app's blueprints to it during the block, even if another app includes them later."""
    preferred_apps.append(app)
    try:
        yield
    finally:
        preferred_apps.remove(app)


class Includable(ABC):
    """A `Blueprint`, as an app sees it."""

    def __init__(self) -> None:
        self._modules: set[str] = set()
        """The modules that declare the blueprint's tasks."""
        _blueprints[self] = None

    @abstractmethod
    def _include_in(self, app: Any) -> None: ...


def include_package(app: object, package: str) -> None:
    """Include the blueprints of a package's task modules: now for those that are imported, and later for the others."""
    _packages[app] = _packages.pop(app, set()) | {package}
    for blueprint in list(_blueprints):
        if any(is_task_module(module, package) for module in blueprint._modules):
            blueprint._include_in(app)


def including_apps(module: str) -> list[Any]:
    """Return the apps that include this task module by its package's name."""
    return [app for app, packages in list(_packages.items()) if any(is_task_module(module, each) for each in packages)]


class Packages:
    """The packages that an app has yet to import. Thread-safe without a lock, which could deadlock with Python's imports."""

    def __init__(self) -> None:
        self.pending: tuple[str | Callable[[], bool], ...] = ()
        """The names of packages, and a framework's functions that import modules and return whether they are done."""
        self._thread = threading.local()

    def add(self, name: object) -> None:
        if not isinstance(name, str) or not all(part.isidentifier() for part in name.split(".")):
            raise ConfigError(f"include({brief(name)}): pass a Blueprint, or the import name of a package, such as 'shop'")
        self.pending += (name,)

    def load(self) -> None:
        """Import the pending packages and their task modules. After an error, the next call tries again."""
        if not self.pending or getattr(self._thread, "deferred", False):
            return
        with self.deferred():
            unfinished: list[object] = []
            while name := next((each for each in self.pending if each not in unfinished), None):
                if isinstance(name, str):
                    _import_package(name)
                    is_done = True
                else:
                    is_done = name()
                if is_done:
                    self.pending = tuple(other for other in self.pending if other != name)
                else:
                    unfinished.append(name)

    @contextmanager
    def deferred(self) -> Iterator[None]:
        """Import nothing in this thread during the block. A module that declares something may be only half imported."""
        before = getattr(self._thread, "deferred", False)
        self._thread.deferred = True
        try:
            yield
        finally:
            self._thread.deferred = before


def after_imports(packages: str) -> Any:
    """Return a class attribute that imports the pending packages before it is read. `packages` is the path to `Packages`."""
    return _AfterImports(attrgetter(packages))


class _AfterImports:
    def __init__(self, packages_of: Callable[[object], Packages]) -> None:
        self._packages_of = packages_of

    def __set_name__(self, owner: type, name: str) -> None:
        self._name = name

    def __get__(self, instance: object, owner: type) -> Any:
        if instance is None:
            return self
        if self._packages_of(instance).pending:
            self._packages_of(instance).load()
        return instance.__dict__[self._name]

    def __set__(self, instance: object, value: object) -> None:
        instance.__dict__[self._name] = value


def is_task_module(module: str, package: str) -> bool:
    """Return whether the module is the package itself, or is in one of the package's `tasks` modules."""
    return module == package or (module.startswith(f"{package}.") and "tasks" in module.split(".")[package.count(".") :])


def _import_package(name: str) -> None:
    from importlib.resources import files  # slow to import, and few apps need it

    if hasattr(package := import_module(name), "__path__"):
        for module in _task_modules(name, files(package)):
            import_module(module)


def _task_modules(package: str, folder: Traversable) -> Iterator[str]:
    """Yield the modules and packages named `tasks` at any depth, without importing the others."""
    for entry in sorted(folder.iterdir(), key=lambda entry: entry.name):
        if entry.name == "tasks.py" or (entry.name == "tasks" and entry.joinpath("__init__.py").is_file()):
            yield f"{package}.tasks"
        if entry.name.isidentifier() and entry.name not in ("__pycache__", "node_modules") and entry.is_dir():
            yield from _task_modules(f"{package}.{entry.name}", entry)
