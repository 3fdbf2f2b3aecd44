"""Tasks that are declared as methods. A direct call gets its instance, but a job has none."""

from __future__ import annotations

import inspect
from collections.abc import Callable
from typing import Any

from rota.errors import ArgumentsError

_ENQUEUES = frozenset({"using", "enqueue", "aenqueue", "enqueue_many", "aenqueue_many", "schedule"})


def is_unbound_method(function: Callable[..., Any]) -> bool:
    """Return whether the function is defined in a class and still needs its `self` or `cls`."""
    inner = inspect.unwrap(function)
    if inspect.ismethod(function) or not inspect.isfunction(inner):
        return False
    owner = inner.__qualname__.rpartition(".")[0]
    code = inner.__code__
    return bool(owner and not owner.endswith("<locals>") and code.co_argcount and code.co_varnames[0] in ("self", "cls"))


def is_instance_of_owner(value: object, function: Callable[..., Any]) -> bool:
    """Return whether the value is an instance of the class that defines this method."""
    owner = inspect.unwrap(function).__qualname__.rpartition(".")[0]
    return any(each.__qualname__ == owner for each in type(value).__mro__)


def method_error(task: str) -> ArgumentsError:
    return ArgumentsError(
        f"task {task} is a method, and a job gets no instance or class: declare a function that takes an id and "
        "loads the object, or declare the method of one instance with app.task(instance.method)"
    )


class Method:
    """Replaces a task in its class, and binds it like a function."""

    def __init__(self, task: Any) -> None:
        self._task = task

    def __get__(self, instance: object, owner: type) -> Any:
        return self._task if instance is None else _BoundMethod(self._task, instance)


class _BoundMethod:
    def __init__(self, task: Any, instance: object) -> None:
        self._task = task
        self._instance = instance

    def __call__(self, /, *args: Any, **kwargs: Any) -> Any:
        return self._task(self._instance, *args, **kwargs)

    def __getattr__(self, name: str) -> Any:
        if name in _ENQUEUES:
            raise method_error(self._task.name)
        if name.startswith("_"):
            raise AttributeError(name)
        return getattr(self._task, name)
