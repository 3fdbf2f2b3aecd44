"""The state that a step's function can reach, as far as a new run of its task would make that state again."""

from __future__ import annotations

import inspect
import logging
from collections import defaultdict, deque
from collections.abc import Callable, Hashable, Iterable
from contextlib import suppress
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from enum import Enum
from functools import cached_property
from pathlib import PurePath
from types import BuiltinMethodType, FunctionType, GetSetDescriptorType, MemberDescriptorType, MethodType, ModuleType, NoneType
from typing import Any
from uuid import UUID

from rota.tasks.current_job import CurrentJob
from rota.tasks.resources.kept import resource_values

_MAX_VALUES = 1_000
"""Bounds the cost of a snapshot, which every call of a step with retries pays."""
IMMUTABLE = (str, int, float, NoneType, bool, bytes, Decimal, UUID, date, datetime, time, timedelta)
_NOT_INPUTS = (Enum, PurePath, ModuleType, CurrentJob, logging.Logger)
_NOT_INPUT_MODULES = ("asyncio.locks", "unittest.mock")
"""Other branches change a semaphore during the call, and a `MagicMock` only looks like an iterator."""
_COLLECTIONS = (list, tuple, set, frozenset, deque)


class Lasting:
    """The objects that outlive a run of a task, such as a client in a global variable. A new run would get the same ones."""

    def __init__(self, task_function: Callable[..., Any]) -> None:
        self._task_function = task_function

    def __contains__(self, value: Any) -> bool:
        if issubclass(type(value), type):
            return "<locals>" not in value.__qualname__
        if type(value) is FunctionType and _is_declared_in_module(value):
            return True
        return id(value) in self._variables

    @cached_property
    def _variables(self) -> dict[int, object]:
        """By `id`: the task function's global and enclosing variables, and the values of the process's resources."""
        function = inspect.unwrap(self._task_function)
        values = [*getattr(function, "__globals__", {}).values(), *closure_values(function), *resource_values()]
        return {id(value): value for value in values}


class Snapshot:
    """All objects that some values refer to, directly or not. Taking a snapshot runs none of their code.

    It stops at `lasting` objects.
    """

    def __init__(self, roots: Iterable[object], lasting: Lasting) -> None:
        self._lasting = lasting
        self._objects = list(roots)
        self._member_counts: list[int] = []
        self.opaque: list[object] = []
        """The objects whose state cannot be read, such as iterators and those of C extensions."""
        self.is_complete = self._expand() and not self.opaque
        """Whether the snapshot has all the state."""

    def matches(self, other: Snapshot) -> bool:
        """Return whether both have the same objects in the same places."""
        return self._member_counts == other._member_counts and list(map(id, self._objects)) == list(map(id, other._objects))

    def _expand(self) -> bool:
        """Add the members of each object, and theirs in turn. Return false if there are too many."""
        seen: set[int] = set()
        for value in self._objects:  # the list grows meanwhile
            if is_constant(value) or id(value) in seen:
                continue
            seen.add(id(value))
            if value in self._lasting:
                continue
            if (members := _members(value)) is None:
                self.opaque.append(value)
                continue
            if len(self._objects) + len(members) > _MAX_VALUES:
                return False
            self._objects += members
            self._member_counts.append(len(members))
        return True


def is_constant(value: object) -> bool:
    """Return whether a call cannot use this value up."""
    kind = type(value)
    if kind in IMMUTABLE:
        return True
    if isinstance(kind, Hashable) and issubclass(kind, _NOT_INPUTS):  # `issubclass` may hash the class
        return True
    return any(base.__module__ in _NOT_INPUT_MODULES for base in kind.__mro__)


def closure_values(function: object) -> list[object]:
    if (plain := plain_function(function)) is None:
        return []
    values = []
    for cell in plain.__closure__ or ():
        with suppress(ValueError):  # the variable has no value yet
            values.append(cell.cell_contents)
    return values


def plain_function(function: object) -> FunctionType | None:
    """Return the Python function of a function or method. Another callable, such as an RPC proxy, may invent any attribute."""
    if type(function) is MethodType:
        function = function.__func__
    return function if type(function) is FunctionType else None


def instance_dict(value: object) -> dict[str, object] | None:
    """Return an object's `__dict__`, unless it has none or computes it, as a lazy proxy does."""
    descriptors = [vars(base)["__dict__"] for base in type(value).__mro__ if "__dict__" in vars(base)]
    if not descriptors or type(descriptors[0]) not in (GetSetDescriptorType, MemberDescriptorType):
        return None
    try:
        variables: dict[str, object] = object.__getattribute__(value, "__dict__")
    except Exception:  # noqa: BLE001  # a proxy of a C extension may raise anything
        return None
    return variables


def _is_declared_in_module(function: FunctionType) -> bool:
    """Return whether this is a module's function or a class's method, and not a wrapper that only has the name of one."""
    if "<locals>" in function.__qualname__:
        return False
    if all(issubclass(type(each), type) for each in closure_values(function)):  # `super()` makes a method close over its class
        return True
    variables = getattr(inspect.unwrap(function), "__globals__", {})
    return variables.get(function.__name__) is function


def _members(value: Any) -> list[object] | None:
    """Return the objects that make up the state of a value, or `None` if it may have state that cannot be read."""
    kind: Any = type(value)
    if kind is dict or kind is defaultdict:
        return [*value.keys(), *value.values()] if len(value) <= _MAX_VALUES else None
    if kind in _COLLECTIONS:
        return list(value) if len(value) <= _MAX_VALUES else None
    if kind is FunctionType:
        return [*closure_values(value), value.__defaults__, value.__kwdefaults__, vars(value)]
    if kind is MethodType:
        return [value.__self__, value.__func__]
    if kind is BuiltinMethodType:
        return [value.__self__]
    if kind.__new__ is not object.__new__:
        return None
    variables = instance_dict(value)
    slots = _slot_values(value)
    if variables is None and not slots:
        return None
    return [kind, variables, *slots]


def _slot_values(value: object) -> list[object]:
    values = []
    for base in type(value).__mro__:
        if "__slots__" not in vars(base):
            continue
        for descriptor in list(vars(base).values()):
            if type(descriptor) is MemberDescriptorType:
                with suppress(AttributeError):  # the slot has no value
                    values.append(descriptor.__get__(value))
    return values
