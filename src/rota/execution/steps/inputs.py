"""What a step's function is called with, and whether a failed call may have changed or consumed those inputs."""

from __future__ import annotations

import itertools
from collections import deque
from collections.abc import AsyncIterator, Callable, Hashable, Iterator, Mapping, Sized
from contextlib import suppress
from functools import partial
from io import IOBase
from types import FunctionType, MethodType
from typing import Any

from rota.codec.steps.arguments import StepArguments
from rota.execution.steps.snapshot import Lasting, Snapshot, closure_values, instance_dict, is_constant, plain_function

_CONTAINERS = (dict, list, tuple, set, deque)
_MAX_VALUES = 5_000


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
        self._reached: list[Any] = []
        self._lengths: list[tuple[Sized, int]] = []
        self._before: Snapshot | None = None

    def note_state(self, lasting: Lasting, *, has_retries: bool = True) -> None:
        """Take the snapshot. With retries, also remember the members of lasting objects. Call this before the function."""
        self._before = self._snapshot(lasting, ends_at_opaque=not has_retries)
        if has_retries:
            self._reached = list(self._reachable())
            self._lengths = [(each, len(each)) for each in self._reached if type(each) in _CONTAINERS]

    def own_objects(self) -> list[object]:
        """Return the function, and the object, variables and defaults that it holds itself."""
        function = self._function
        if type(function) is MethodType:
            return [function.__self__]
        if type(function) is not FunctionType:
            return [function]
        return [function, *closure_values(function), *(function.__defaults__ or ()), *(function.__kwdefaults__ or {}).values()]

    def objects(self) -> Iterator[object]:
        """Yield the arguments, and what the function is bound to or closes over."""
        yield from self._args
        yield from self._kwargs.values()
        yield getattr(self._function, "__self__", None)
        yield from closure_values(self._function)

    def doubt(self, lasting: Lasting) -> str | None:
        """Return why a second call might get other inputs than a new run of the task would give it, or `None`."""
        if self._before is None:
            return "its transaction was not declared at import, so Rota cannot judge its input"
        if self._before.incomplete:
            return f"Rota cannot tell whether it has changed an input of the class {self._before.incomplete[0].__name__}"
        if (changed := self._before.first_change(self._snapshot(lasting))) is not None:
            return f"an input of the class {changed.__name__} has changed"
        if self.are_used():  # the snapshot skips lasting objects, which the task may fill or rewind before the step
            classes = " or ".join(type(each).__name__ for each in self.objects() if not is_constant(each))
            return f"it may have used up an input of the class {classes or type(self._function).__name__}"
        return None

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
        if self._before.first_change(self._snapshot(lasting)) is not None:
            return False
        return list(map(id, self._reachable())) == list(map(id, self._reached))

    def _are_consumed(self) -> bool:
        has_shrunk = any(len(container) < length for container, length in self._lengths)
        return has_shrunk or any(map(_is_consumable, self._reachable()))

    def _snapshot(self, lasting: Lasting, *, ends_at_opaque: bool = False) -> Snapshot:
        return Snapshot([self._function, *self._args, *self._kwargs.values()], lasting, ends_at_opaque=ends_at_opaque)

    def _reachable(self) -> Iterator[Any]:
        """Yield the function, its objects and its defaults, and their members and attributes."""
        function = plain_function(self._function)
        defaults = None if function is None else function.__defaults__
        for each in (self._function, *self.objects(), *(defaults or ())):
            yield each
            yield from _members(each)

    def _have_changed(self) -> bool:
        return StepArguments(self._function, self._args, self._kwargs).digest != self.arguments.digest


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
    if issubclass(type(value), tuple):  # a named tuple
        return list(tuple.__iter__(value))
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
