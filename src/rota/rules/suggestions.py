"""Suggestions for a task name that is not known."""

from __future__ import annotations

from collections.abc import Iterable
from functools import lru_cache
from typing import TYPE_CHECKING

from rota._utils.lazy_modules import LazyModule

if TYPE_CHECKING:
    import difflib
else:
    difflib = LazyModule("difflib")


def did_you_mean(name: str, known: Iterable[str]) -> str:
    """Return a suffix for an error message that names the closest known task, or an empty string if none is close.

    The same function in another module ranks first. A shared module alone does not make two names close.

    >>> did_you_mean("app.greet", ["app.great", "shop.app.greet"])
    '; did you mean shop.app.greet?'
    >>> did_you_mean("shop.tasks.refund", ["shop.tasks.greet"])
    ''
    """
    match = _closest(name, tuple(known))
    return "" if match is None else f"; did you mean {match}?"


@lru_cache(256)  # a worker may meet thousands of jobs of one unknown task
def _closest(name: str, known: tuple[str, ...]) -> str | None:
    by_function: dict[str, list[str]] = {}
    for each in known:
        by_function.setdefault(_function(each), []).append(each)
    if functions := difflib.get_close_matches(_function(name), by_function, 1, 0.7):
        return difflib.get_close_matches(name, by_function[functions[0]], 1, 0)[0]
    return None


def _function(name: str) -> str:
    return name.replace(":", ".").rpartition(".")[2].lower()
