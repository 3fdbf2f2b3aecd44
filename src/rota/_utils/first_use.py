"""An attribute that is built when it is first read."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Generic, TypeVar

T = TypeVar("T")


class at_first_use(Generic[T]):  # noqa: N801  # a decorator
    """Like `functools.cached_property`, but threads that read it at the same time all get the same value."""

    def __init__(self, build: Callable[[Any], T]) -> None:
        self._build = build
        self.__doc__ = build.__doc__

    def __get__(self, instance: object, owner: type | None = None) -> T:
        value: T = vars(instance).setdefault(self._build.__name__, self._build(instance))
        return value
