"""Refuses `await task.enqueue(…)`, which would store the job and only then fail, so that a repeated request doubles it."""

from __future__ import annotations

import dis
import sys
from functools import lru_cache
from inspect import CO_ASYNC_GENERATOR, CO_COROUTINE
from types import CodeType

_LIBRARIES = ("rota.", "django.tasks.", "django_tasks.")
_METHODS = frozenset({"enqueue", "enqueue_many", "send", "post", "deliver_later"})
"""None of them returns an awaitable, and each has an async form."""


def refuse_await() -> None:
    """Raise `TypeError` if the code that called Rota awaits the result of that call."""
    entry = sys._getframe(1)
    while (caller := entry.f_back) is not None and str(caller.f_globals.get("__name__")).startswith(_LIBRARIES):
        entry = caller
    if caller is None or not caller.f_code.co_flags & (CO_COROUTINE | CO_ASYNC_GENERATOR):
        return
    if (name := entry.f_code.co_name) in _METHODS and _awaited_method(caller.f_code, caller.f_lasti) == name:
        raise TypeError(f"{name}() is not async and cannot be awaited, so nothing was stored: write `await ….a{name}(…)`")


@lru_cache(256)
def _awaited_method(code: CodeType, offset: int) -> str | None:
    """Return the method's name if the instruction at this offset is the call in `await something.method(…)`.

    The name matters because compiled code has no frames: `await log(*map(task.enqueue, ids))` is correct.
    """
    instructions = [each for each in dis.get_instructions(code) if each.opname != "EXTENDED_ARG"]
    *before, call = (each for each in instructions if each.offset <= offset)
    if instructions[len(before) + 1].opname != "GET_AWAITABLE" or (start := _start(call)) is None:
        return None
    callees = (each for each in reversed(before) if each.opname in ("LOAD_ATTR", "LOAD_METHOD") and _start(each) == start)
    return next((each.argval for each in callees), None)


def _start(instruction: dis.Instruction) -> tuple[int | None, int] | None:
    place = instruction.positions
    return None if place is None or place.col_offset is None else (place.lineno, place.col_offset)
