"""Resolves `--app` to an app: an attribute or factory function in a module, given by dotted name or file path.

A missing app is reported in one line that says what was searched, with exit status 2. An exception in the app's own code is
reported with its traceback and exit status 1.
"""

from __future__ import annotations

import inspect
import sys
from pathlib import Path
from types import ModuleType
from typing import Any

from rota._utils.redaction import has_password_setting
from rota._utils.signatures import read_signature
from rota.app import Rota
from rota.cli.loader.errors import AppNotFound, raise_app_error
from rota.cli.loader.imports import import_by_name, import_by_path, prepend_sys_path
from rota.tasks.task import Task


def find_app(spec: str, folder: Path) -> Rota:
    """Return the app that `spec` names, searching `folder` first. Raises `AppNotFound` or `AppLoadError`."""
    if "://" in spec or has_password_setting(spec):
        raise AppNotFound("--app names a store, not an app: write module:attribute, or pass the store's URL with --url")
    spec = spec.strip()
    if not spec:
        raise AppNotFound("--app is empty: name your app as module:attribute, for example --app shop.tasks:app")
    prepend_sys_path(folder)
    location, attribute = _split(spec)
    if _is_path(location):
        module = import_by_path(location, folder, spec)
    else:
        module, attribute = import_by_name(location, attribute, folder, spec)
    app = _resolve_attribute(module, attribute or "app", spec)
    if (host := vars(app._core).get("host")) is not None:  # only a framework's app has one yet
        host.load()
    return app


def second_import_warning(spec: str, app: Rota) -> str | None:
    """Report that `src.shop.jobs` is also imported as `shop.jobs`, if tasks went to the app of that second module."""
    name, attribute = _split(spec.strip())
    file = getattr(sys.modules.get(name), "__file__", None)
    tasks = app.tasks
    other = name
    while file and (other := other.partition(".")[2]):
        module = sys.modules.get(other)
        twin = getattr(module, attribute or "app", None) if getattr(module, "__file__", None) == file else None
        if isinstance(twin, Rota) and (missing := twin.tasks.keys() - tasks.keys()):
            return (
                f"{file} is imported both as {name} and as {other}, so this worker's app lacks the task {min(missing)}: "
                f"pass --app {other}:{attribute or 'app'}"
            )
    return None


def _split(spec: str) -> tuple[str, str | None]:
    head, colon, tail = spec.rpartition(":")
    if not colon or "/" in tail.rstrip("/") or "\\" in tail:  # a colon before a path follows a Windows drive letter
        return spec, None
    if not head:
        raise AppNotFound(f"--app {spec!r} names no module before the colon: write module:attribute, such as shop.tasks:app")
    return head, tail.rstrip("/") or None


def _is_path(location: str) -> bool:
    return "/" in location or "\\" in location or location.endswith(".py") or location in {".", ".."}


def _resolve_attribute(module: ModuleType, attribute: str, spec: str) -> Rota:
    found: Any = module
    for part in attribute.split("."):
        try:
            found = getattr(found, part)
        except AttributeError:
            raise AppNotFound(
                f"--app {spec}: {module.__name__} has no attribute {attribute!r}; {_describe_apps(module)}"
            ) from None
    if isinstance(found, Rota):
        return found
    if callable(found) and not isinstance(found, type | Task):
        return _call_factory(found, module, attribute, spec)
    description = f"the class {found.__name__}" if isinstance(found, type) else f"of type {type(found).__name__}"
    raise AppNotFound(f"--app {spec}: {attribute!r} is {description}, not a Rota app; {_describe_apps(module)}")


def _call_factory(factory: Any, module: ModuleType, attribute: str, spec: str) -> Rota:
    try:
        read_signature(factory).bind()
    except TypeError as error:
        raise AppNotFound(
            f"--app {spec}: {attribute}() cannot be called without arguments ({error}), so it cannot be an app factory; "
            f"{_describe_apps(module)}"
        ) from None
    except ValueError:
        pass  # the callable has no signature to inspect
    try:
        app = factory()
    except Exception as error:  # noqa: BLE001  # user code: shown with its own traceback
        raise_app_error(f"{module.__name__}.{attribute}() failed", error)
    if isinstance(app, Rota):
        return app
    if inspect.iscoroutine(app):
        app.close()
    raise AppNotFound(
        f"--app {spec}: {attribute}() returned an object of type {type(app).__name__}, not a Rota app; {_describe_apps(module)}"
    )


def _describe_apps(module: ModuleType) -> str:
    names = [name for name, value in vars(module).items() if issubclass(type(value), Rota)]  # evaluates no lazy object
    if not names:
        import pkgutil

        submodules = [each.name for each in pkgutil.iter_modules(getattr(module, "__path__", []))]
        modules = f"; its modules: {', '.join(f'{module.__name__}.{name}' for name in submodules[:8])}" if submodules else ""
        return f"{module.__name__} has no top-level Rota app{modules}"
    return f"the Rota apps in {module.__name__}: {', '.join(f'{module.__name__}:{name}' for name in names)}"
