"""What a step's function is called with, and whether a failed call may have changed or consumed those inputs."""

from __future__ import annotations

import itertools
from collections import deque
from collections.abc import AsyncIterator, Callable, Hashable, Iterator, Mapping, Sized
from contextlib import suppress
from enum import Enum
from functools import partial
from io import IOBase
from pathlib import PurePath
from types import BuiltinMethodType, FunctionType, MethodType
from typing import Any

from rota.codec.steps.arguments import StepArguments
from rota.execution.steps.snapshot import (
    IMMUTABLE,
    Lasting,
    Snapshot,
    closure_values,
    instance_dict,
    is_constant,
    plain_function,
)

_CONTAINERS = (dict, list, tuple, set, deque)
_MAX_VALUES = 5_000
_MAX_DEPTH = 20
"""`_MAX_VALUES` and `_MAX_DEPTH` are below the bounds of `StepArguments`, whose digest ignores a larger argument."""


class StepInputs:
    """The function and the arguments of one call of a step."""

    def __init__(self, function: Callable[..., Any], args: tuple[Any, ...], kwargs: Mapping[str, Any]) -> None:
        while isinstance(function, partial):
            args = (*function.args, *args)
            kwargs = {**function.keywords, **kwargs}
            function = function.func
        self._function = function
        self._args = args
        self._kwargs = kwargs
        self.arguments = StepArguments(function, args, kwargs)
        """The arguments, with their digest from before the function could change them."""
        self._closure = closure_values(function)
        self._reached: list[Any] = []
        self._lengths: list[tuple[Sized, int]] = []
        self._before: Snapshot | None = None

    def note_state(self, lasting: Lasting) -> None:
        """Remember the objects that the function can reach, and the lengths of containers. Call this before the function."""
        self._reached = list(self._reachable())
        self._lengths = [(each, len(each)) for each in self._reached if type(each) in _CONTAINERS]
        self._before = self._snapshot(lasting)

    def objects(self) -> Iterator[object]:
        """Yield the arguments, and what the function is bound to or closes over."""
        yield from self._args
        yield from self._kwargs.values()
        yield getattr(self._function, "__self__", None)
        yield from closure_values(self._function)

    def class_names(self) -> list[str]:
        """Return the names of the classes of the inputs that a call could change."""
        inputs = [each for each in (*self.objects(), *_defaults(self._function)) if not is_constant(each)]
        if not inputs or type(self._function) not in (FunctionType, MethodType, BuiltinMethodType):
            inputs.append(self._function)
        return sorted({type(each).__name__ for each in inputs})

    def are_fresh(self, lasting: Lasting) -> bool:
        """Return whether a second call is known to get the same inputs as a new run of the task would give it.

        A lasting object counts as unchanged, although the task may rewind it before the step. So accepting more kinds of input
        here loses rows in those tasks that a new run now keeps right.
        """
        if self.are_used():
            return False
        if self._before is not None and self._before.is_complete:
            return self._before.matches(self._snapshot(lasting))
        # Without a snapshot, only the digest shows a change, and it covers only plain arguments.
        return self._has_no_state(lasting) and _are_plain([*self._args, *self._kwargs.values()])

    def are_used(self) -> bool:
        """Return whether the function has changed an argument, shrunk a container, or had an iterator such as a file."""
        return self._have_changed() or self._are_consumed()

    def have_only_grown(self) -> bool:
        """Return whether a container has got more items, while none has shrunk and the function has had no iterator."""
        return any(len(container) > length for container, length in self._lengths) and not self._are_consumed()

    def seem_untouched(self, lasting: Lasting) -> bool:
        """Return whether the inputs are unused, no container has grown, and no variable or attribute has been reassigned.

        A reassigned value may be a position in the input, such as the offset of a pager. The objects that the task has made
        are compared at any depth, as far as their state can be read.
        """
        if self.are_used() or any(len(container) != length for container, length in self._lengths):
            return False
        if self._before is None or any(map(_is_consumable, self._before.opaque)):
            return False
        if not self._before.matches(self._snapshot(lasting)):
            return False
        return list(map(id, self._reachable())) == list(map(id, self._reached))

    def _are_consumed(self) -> bool:
        has_shrunk = any(len(container) < length for container, length in self._lengths)
        return has_shrunk or any(map(_is_consumable, self._reachable()))

    def _has_no_state(self, lasting: Lasting) -> bool:
        """Return whether the function itself has nothing that a call could change and a new run would make again."""
        function = self._function
        if type(function) is MethodType:
            return function.__self__ in lasting
        if function in lasting:
            return True
        if type(function) is not FunctionType or list(map(id, closure_values(function))) != list(map(id, self._closure)):
            return False
        return all(is_constant(each) or each in lasting for each in (*self._closure, *_defaults(function)))

    def _snapshot(self, lasting: Lasting) -> Snapshot:
        return Snapshot([self._function, *self._args, *self._kwargs.values()], lasting)

    def _reachable(self) -> Iterator[Any]:
        """Yield the function, its objects and its defaults, and their members and attributes."""
        function = plain_function(self._function)
        defaults = None if function is None else function.__defaults__
        for each in (self._function, *self.objects(), *(defaults or ())):
            yield each
            yield from _members(each)

    def _have_changed(self) -> bool:
        return StepArguments(self._function, self._args, self._kwargs).digest != self.arguments.digest


def _defaults(function: object) -> list[object]:
    if (plain := plain_function(function)) is None:
        return []
    return [*(plain.__defaults__ or ()), *(plain.__kwdefaults__ or {}).values()]


def _members(value: Any) -> list[object]:
    """Return the items of a container or the attributes of an object, without running any of its code."""
    if type(value) in _CONTAINERS:
        items = value.values() if type(value) is dict else value
        try:
            return list(itertools.islice(items, _MAX_VALUES))
        except RuntimeError:  # another thread has changed the container, which it cannot do during a whole copy
            return list(items)[:_MAX_VALUES]
    if is_constant(value):
        return []
    return list((instance_dict(value) or {}).values())


def _is_consumable(value: Any) -> bool:
    kind = type(value)
    # `count` and `cycle` never run out. The checks below raise for a class that has no hash.
    if is_constant(value) or kind in (itertools.count, itertools.cycle) or not isinstance(kind, Hashable):
        return False
    if issubclass(kind, IOBase):
        with suppress(Exception):  # it is closed, or its class does not support the question
            return bool(value.readable())
    return issubclass(kind, Iterator | AsyncIterator)


def _are_plain(values: list[Any]) -> bool:
    """Return whether these values consist only of built-in containers and immutable values, within the bounds."""
    count = 0
    # Each pass checks one level of nesting.
    for _ in range(_MAX_DEPTH):
        members: list[Any] = []
        for value in values:
            kind = type(value)
            if kind is dict:
                members += [*value.keys(), *value.values()]
            elif kind in (list, tuple, set, frozenset):
                members += value
            elif kind not in IMMUTABLE and not issubclass(kind, Enum | PurePath):
                return False
            if count + len(members) > _MAX_VALUES:
                return False
        if not members:
            return True
        count += len(members)
        values = members
    return False
