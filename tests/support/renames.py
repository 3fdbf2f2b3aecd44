"""Renames an attribute throughout loaded modules, as a later version of their library might. The library still works."""

from __future__ import annotations

from collections.abc import Iterator
from importlib import import_module
from types import CodeType, FunctionType

import pytest


def rename(patch: pytest.MonkeyPatch, name: str, *modules: str) -> None:
    """Rename it in the modules, their classes and the code of their functions."""
    new, is_found = f"{name}_renamed", False
    for module in map(import_module, modules):
        classes = [each for each in vars(module).values() if isinstance(each, type) and each.__module__ == module.__name__]
        for owner in (module, *classes):
            for function in [each for value in vars(owner).values() for each in _functions(value)]:
                if (code := _renamed(function.__code__, name, new)) != function.__code__:
                    patch.setattr(function, "__code__", code)
                    is_found = True
            if name in vars(owner):
                patch.setattr(owner, new, vars(owner)[name], raising=False)
                patch.delattr(owner, name)
                is_found = True
    assert is_found, f"{modules} have no {name}"


def _functions(value: object) -> Iterator[FunctionType]:
    if type(value) is FunctionType:
        yield value
        yield from _functions(getattr(value, "__wrapped__", None))
    elif type(value) in (classmethod, staticmethod):
        yield from _functions(value.__func__)
    elif type(value) is property:
        yield from _functions(value.fget)


def _renamed(code: CodeType, name: str, new: str) -> CodeType:
    return code.replace(
        co_names=tuple(new if each == name else each for each in code.co_names),
        co_consts=tuple(_renamed(each, name, new) if isinstance(each, CodeType) else each for each in code.co_consts),
    )
