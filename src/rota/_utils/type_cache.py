"""Remembers what a function has found out about a class."""

from collections.abc import Callable
from functools import lru_cache
from typing import Any, TypeVar

T = TypeVar("T")


def once_per_type(function: Callable[[Any], T]) -> Callable[[type], T]:
    """The cache is bounded, because a program may create classes without end."""
    return lru_cache(maxsize=1024)(function)
