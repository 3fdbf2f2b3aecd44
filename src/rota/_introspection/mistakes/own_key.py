"""Finds a task's enqueue of itself that has the running job's key, whatever the job's arguments are."""

from __future__ import annotations

import ast
import dis
import re
from collections.abc import Collection, Sequence
from types import FunctionType

from rota._introspection.mistakes.functions import Function, evaluated

_CHANGES_HOLDER = re.compile(r"within|release_key|tenant|schema")
"""Matches the names of calls after which the key may be free, or that of another tenant."""
_LOOKS_FURTHER = re.compile(r"JUMP|SUBSCR|ATTR|METHOD|IMPORT|FUNCTION")
"""Matches the instructions of a branch, of a read inside an object, and of other code."""
_KEEPS_KEY = frozenset({"queue", "priority", "delay", "run_at", "max_attempts", "expires", "timeout", "fair"})
"""The options of `using` that change neither the key nor who holds it."""
_IMMUTABLE = frozenset({"int", "str", "bool", "float", "UUID", "uuid.UUID"})


def enqueues_own_key(function: Function, parameters: Sequence[str], key_parameters: Collection[str]) -> int | None:
    """Return the line in which the task enqueues itself, and passes on each parameter that its key reads.

    `parameters` are those that an enqueue can fill by position.
    """
    name = function.code.co_name
    is_method = function.code.co_qualname.rpartition("<locals>.")[2] != name
    if name not in function.names or is_method or any(map(_CHANGES_HOLDER.search, function.names)):
        return None
    definition = function.definition
    # Only a lone decorator shows that the function's name stands for this task.
    if definition is None or len(definition.decorator_list) != 1:
        return None
    if not all(_is_unchanged(each, definition) for each in key_parameters):
        return None
    for node in evaluated(ast.Module(definition.body, [])):
        match node:
            case ast.Call(ast.Attribute(task, "enqueue" | "aenqueue"), args, keywords) if _is_task(task, name):
                passed = dict(zip(parameters, args, strict=False)) | {each.arg: each.value for each in keywords}
                is_unpacked = any(isinstance(each, ast.Starred) for each in args)
                if not is_unpacked and all(_is_name(passed.get(each), each) for each in key_parameters):
                    return node.lineno
    return None


def depends_only_on_arguments(key: object) -> bool:
    """Return whether a key's function only combines whole arguments and constants.

    Any other may read a clock, read a part of an argument that the task has changed, or return `None` for some jobs.
    """
    if type(key) is not FunctionType:
        return False
    function = Function(key)
    instructions = list(dis.get_instructions(key))
    if any(_LOOKS_FURTHER.search(each.opname) or each.argrepr == "[]" for each in instructions):
        return False
    names = {*(each.argval for each in instructions if each.opname == "LOAD_GLOBAL"), *function.code.co_freevars}
    return all(type(function.named(name)) in (str, int) for name in names - {"str", "int"})


def _is_task(node: ast.expr, name: str) -> bool:
    match node:
        case ast.Call(ast.Attribute(task, "using"), [], options):
            return _is_task(task, name) and all(each.arg in _KEEPS_KEY for each in options)
    return _is_name(node, name)


def _is_name(node: ast.AST | None, name: str) -> bool:
    return isinstance(node, ast.Name) and node.id == name


def _is_unchanged(name: str, definition: ast.FunctionDef | ast.AsyncFunctionDef) -> bool:
    """Return whether the function neither binds a parameter again, nor may change its value in place."""
    parameter = next((each for each in ast.walk(definition.args) if isinstance(each, ast.arg) and each.arg == name), None)
    if parameter is None or (parameter.annotation is not None and ast.unparse(parameter.annotation) not in _IMMUTABLE):
        return False
    for node in ast.walk(ast.Module(definition.body, [])):
        match node:
            case ast.Name(bound, ast.Store() | ast.Del()) | ast.MatchAs(_, bound) | ast.MatchStar(bound) if bound == name:
                return False
            case ast.Attribute(owner) | ast.Subscript(owner) if _is_name(owner, name) and parameter.annotation is None:
                return False
    return True
