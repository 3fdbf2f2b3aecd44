"""One interface to `django.tasks` (Django 6.0 and later) and its backport `django_tasks`.

The backend is built on Django's own classes where they exist. Tasks of the backport's decorator then use them too, and code
written for the backport still gets its signals and can catch its exceptions.
"""

from __future__ import annotations

import logging
import sys
from dataclasses import fields
from functools import cache
from importlib import import_module
from typing import Any

import django

from rota._utils.modules import imported_module
from rota.errors import DriverMissing

_BACKPORT = "django_tasks"
_NATIVE = django.VERSION >= (6, 0)
PACKAGE = "django.tasks" if _NATIVE else _BACKPORT
LOGGERS = ("django.tasks", _BACKPORT)

try:
    _base = import_module(f"{PACKAGE}.base")
except ModuleNotFoundError as error:
    raise DriverMissing(f"Django before 6.0 needs the package django-tasks ({error}): pip install 'rota[django]'") from error
_signals = import_module(f"{PACKAGE}.signals")

BaseTaskBackend: Any = import_module(f"{PACKAGE}.backends.base").BaseTaskBackend
Task: Any = _base.Task
TaskContext: Any = _base.TaskContext
TaskError: Any = _base.TaskError
TaskResult: Any = _base.TaskResult
TaskResultStatus: Any = _base.TaskResultStatus
normalize_json: Any = import_module("django.utils.json" if _NATIVE else f"{_BACKPORT}.utils").normalize_json
task_backends: Any = import_module(PACKAGE).task_backends


def is_task(value: object) -> bool:
    """Return whether the value is a task of either package."""
    backport = sys.modules.get(f"{_BACKPORT}.base")
    return issubclass(type(value), (Task, getattr(backport, "Task", Task)))  # `isinstance` would evaluate a lazy object


def unvalidated_copy(task: Any, **changes: Any) -> Any:
    """Copy a task with changes that Django might reject, such as a queue to which an operator has moved a job."""
    if all(getattr(task, name) == value for name, value in changes.items()):
        return task
    copy = object.__new__(type(task))
    for each in fields(task):
        object.__setattr__(copy, each.name, changes.get(each.name, getattr(task, each.name)))
    return copy


def signals(name: str) -> list[Any]:
    """Return the signal of this name from each package in use."""
    return [getattr(module, name) for module in _signal_modules()]


def has_routine_receivers(name: str) -> bool:
    """Return whether a signal has an effect unless it reports a failure. Django's own receivers only log it, at INFO."""
    for module in _signal_modules():
        logging_receiver = id(getattr(module, f"log_{name}", None))
        if hasattr(module, "logger") and module.logger.isEnabledFor(logging.INFO):  # an old backport has none
            return True
        if any(receiver != logging_receiver for (receiver, _), *_ in getattr(module, name).receivers):
            return True
    return False


def _signal_modules() -> tuple[Any, ...]:
    backport = imported_module(f"{_BACKPORT}.signals", "task_enqueued", "task_started", "task_finished") or _signals
    return (_signals,) if backport is _signals else (_signals, backport)


def exception(name: str) -> type[Exception]:
    """Return the exception class of this name, as a class that the `except` clauses of both packages catch."""
    packages = {PACKAGE, _BACKPORT} if imported_module(_BACKPORT, "task") else {PACKAGE}
    return _exception(name, tuple(sorted(packages)))


@cache
def _exception(name: str, packages: tuple[str, ...]) -> type[Exception]:
    modules = [import_module(f"{package}.exceptions") for package in packages]
    found = [getattr(each, name, None) or getattr(each, f"{name}Error", None) for each in modules]
    classes: tuple[type[Exception], ...] = tuple(filter(None, found))  # an old backport lacks some
    return classes[0] if len(classes) == 1 else type(name, classes, {"__module__": classes[0].__module__})
