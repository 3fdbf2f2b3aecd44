"""The source of a user's function, and the values of the names in it."""

from __future__ import annotations

import ast
import builtins
from collections.abc import Iterator
from contextlib import suppress
from functools import cached_property
from types import FunctionType, ModuleType
from typing import Any

from rota._introspection.source import nodes_of

LOCAL = object()
"""The value of a parameter or a local variable."""
UNDEFINED = object()
"""The value of a name that its module has not defined yet."""
_DEFERRED = (ast.FunctionDef, ast.AsyncFunctionDef, ast.Lambda, ast.GeneratorExp)


class Function:
    """Reads no attribute of a user's object, because that could run a lazy proxy."""

    def __init__(self, function: FunctionType) -> None:
        self.code = code = function.__code__
        self.names = frozenset((*code.co_names, *code.co_freevars))
        """The attributes and outer variables that the function names."""
        self._globals = function.__globals__
        self._variables = dict.fromkeys((*code.co_varnames, *code.co_cellvars), LOCAL)
        for name, cell in zip(code.co_freevars, function.__closure__ or (), strict=True):
            self._variables[name] = UNDEFINED
            with suppress(ValueError):  # the cell is empty
                self._variables[name] = cell.cell_contents

    @cached_property
    def definition(self) -> ast.FunctionDef | ast.AsyncFunctionDef | None:
        definitions = (node for node in nodes_of(self.code) if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef))
        return next((each for each in definitions if each.name == self.code.co_name), None)

    def named(self, name: str) -> object:
        if name in self._variables:
            return self._variables[name]
        return self._globals.get(name, vars(builtins).get(name, UNDEFINED))

    def named_values(self) -> list[object]:
        """Return all that the function's names may refer to, also in the modules that it names."""
        values = [self.named(name) for name in self.names]
        modules = [vars(each) for each in values if type(each) is ModuleType]
        return values + [module[name] for module in modules for name in self.names if name in module]

    def root(self, node: ast.AST) -> Any:
        """Return the value with which a chain such as `tasks.ship.using(…).enqueue` begins. It is `ship` there."""
        match node:
            case ast.Name(name):
                return self.named(name)
            case ast.Attribute(owner, name):
                value = self.root(owner)
                return vars(value).get(name, UNDEFINED) if type(value) is ModuleType else value
            case ast.Call(inner) | ast.Await(inner) | ast.Subscript(inner):
                return self.root(inner)
        return LOCAL


def evaluated(node: ast.AST) -> Iterator[ast.AST]:
    """Yield a node and those in it, except in nested functions and generators, which run at an unknown time."""
    if not isinstance(node, _DEFERRED):
        yield node
        for child in ast.iter_child_nodes(node):
            yield from evaluated(child)


def method_name(node: ast.AST) -> str | None:
    """Return the name of the method, if the node calls one."""
    return node.func.attr if isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute) else None
