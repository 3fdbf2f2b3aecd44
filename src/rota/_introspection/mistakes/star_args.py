"""Finds a function that needs its `*args`, which stay empty in a call by name."""

from __future__ import annotations

import dis
import inspect
import re
from collections.abc import Callable
from functools import partial
from types import CodeType, FunctionType, MethodType


def needs_star_args(function: Callable[..., object]) -> bool:
    """Return whether a function reads its `*args`, and not `**kwargs`, in which it would find the same values."""
    called = inspect.unwrap(function)
    supplied = 0
    if type(called) is partial:
        supplied = len(called.args)
        called = inspect.unwrap(called.func)
    if type(called) is not FunctionType:
        supplied += 1  # `self`
        called = inspect.unwrap(called.__func__ if type(called) is MethodType else type(called).__call__)
    if type(called) is not FunctionType or supplied > called.__code__.co_argcount:
        return False
    _, args, kwargs = inspect.getargs(called.__code__)
    return _reads(called.__code__, args) and not _reads(called.__code__, kwargs)


def _reads(code: CodeType, parameter: str | None) -> bool:
    """Return whether a function reads a parameter before it gives the name another value."""
    if parameter in code.co_cellvars:  # a nested function has it
        return True
    for each in dis.get_instructions(code):
        # Since Python 3.13, one instruction may access two variables.
        names = each.argval if isinstance(each.argval, tuple) else (each.argval,)
        for access, name in zip(re.findall(r"(LOAD|STORE)_FAST(?!_AND_CLEAR)", each.opname), names, strict=False):
            if name == parameter:
                return bool(access == "LOAD")
    return False
