"""Finds a `map` whose results are discarded, and a `within` around the `yield` of a sync FastAPI dependency."""

from __future__ import annotations

import ast
import dis
import inspect
import linecache
from collections.abc import Iterable, Sequence
from types import FrameType

from rota._introspection.call_sites import CallSite, call_sites
from rota._introspection.mistakes.functions import evaluated, method_name
from rota._introspection.source import nodes_of

_MAPS = ("map", "amap")
_ENTERS = ("__enter__", "enter_context")


def discards_map(frame: FrameType) -> bool:
    """Return whether the code that has called Rota is at a statement `task.map(…)`. A prompt, which keeps the value, is not."""
    while frame.f_back is not None and next(call_sites(frame)).package == "rota":
        frame = frame.f_back
    code = frame.f_code
    if not any(name in code.co_names for name in _MAPS):
        return False
    instructions = list(dis.get_instructions(code))
    index = sum(each.offset <= frame.f_lasti for each in instructions)
    place = instructions[index - 1].positions
    if index == len(instructions) or instructions[index].opname != "POP_TOP" or place is None:
        return False
    # The discarded value may be that of a built-in which calls `map` itself, as in `rows.extend(map(task.map, groups))`.
    try:
        module = ast.parse("".join(linecache.getlines(code.co_filename, frame.f_globals)))
    except SyntaxError:
        return False
    calls = (node.value for node in ast.walk(module) if isinstance(node, ast.Expr) and method_name(node.value) in _MAPS)
    return any((call.end_lineno, call.end_col_offset) == (place.end_lineno, place.end_col_offset) for call in calls)


def spans_sync_dependency(frame: FrameType) -> bool:
    """Return whether the block that this frame enters stays open at the `yield` of a generator that AnyIO enters in a thread.

    FastAPI runs a sync dependency that way. The thread has a copy of the context, which the route never sees.
    """
    callers: list[CallSite] = []
    is_entering = False
    for site in call_sites(frame):
        if site.package == "anyio":
            return is_entering and bool(callers) and all(map(_leaves_open, callers))
        is_entering = site.package == "contextlib" and site.code.co_name == "__enter__"
        if site.package == "contextlib" and site.code.co_name in _ENTERS:
            continue
        if not _is_generator(site) and site.code.co_name != "__enter__":
            break
        callers.append(site)
    return False


def _leaves_open(site: CallSite) -> bool:
    """Return whether what a function is entering is still open when it yields, or when its `__enter__` returns."""
    definition = next((each for each in nodes_of(site.code) if isinstance(each, ast.FunctionDef)), None)
    if definition is None:
        return False
    nodes = list(evaluated(ast.Module(definition.body, [])))
    for node in nodes:
        if isinstance(node, ast.YieldFrom) and _spans(node, site.line):
            return True
        if isinstance(node, ast.With) and node.lineno <= site.line <= (node.items[-1].context_expr.end_lineno or 0):
            return any(isinstance(each, ast.Yield | ast.YieldFrom) for each in evaluated(node))
    if not any(_spans(each, site.line) for each in _calls(nodes, _ENTERS)):
        return False
    if _is_generator(site):
        yields = [each.lineno for each in nodes if isinstance(each, ast.Yield | ast.YieldFrom) and each.lineno >= site.line]
        return bool(yields) and not _may_close(nodes, site.line, min(yields))
    return not _may_close(nodes, site.line, (definition.end_lineno or 0) + 1)


def _may_close(nodes: Sequence[ast.AST], start: int, end: int) -> bool:
    """Return whether what a call has entered in the line `start` may be closed before the line `end`, without an error."""
    for node in nodes:
        is_left = isinstance(node, ast.With) and _spans(node, start) and not _spans(node, end)
        if is_left and not _calls(evaluated(node), ("pop_all",)):
            return True
    in_handlers = {each for node in nodes if isinstance(node, ast.ExceptHandler) for each in evaluated(node)}
    return any(start <= each.lineno < end and each not in in_handlers for each in _calls(nodes, ("close", "__exit__")))


def _calls(nodes: Iterable[ast.AST], methods: Sequence[str]) -> list[ast.Call]:
    return [each for each in nodes if isinstance(each, ast.Call) and method_name(each) in methods]


def _spans(node: ast.stmt | ast.expr, line: int) -> bool:
    return node.lineno <= line <= (node.end_lineno or 0)


def _is_generator(site: CallSite) -> bool:
    return bool(site.code.co_flags & inspect.CO_GENERATOR)
