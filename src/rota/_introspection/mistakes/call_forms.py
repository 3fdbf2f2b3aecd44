"""Finds a `map` whose results are discarded, and a `within` around the `yield` of a sync FastAPI dependency."""

from __future__ import annotations

import ast
import dis
import inspect
import linecache
from types import FrameType

from rota._introspection.call_sites import CallSite, call_sites
from rota._introspection.mistakes.functions import evaluated, method_name
from rota._introspection.source import nodes_of

_MAPS = ("map", "amap")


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
    """Return whether the `with` block that this frame enters stays open after a `__enter__` that AnyIO runs in a thread.

    FastAPI runs a sync dependency that way. The thread has a copy of the context, which the route never sees.
    """
    generators: list[CallSite] = []
    is_entering = False
    for site in call_sites(frame):
        if site.package == "anyio":
            return is_entering and bool(generators) and all(map(_yields_inside, generators))
        is_entering = site.package == "contextlib" and site.code.co_name == "__enter__"
        if site.code.co_flags & inspect.CO_GENERATOR:
            generators.append(site)
        elif not is_entering:
            break
    return False


def _yields_inside(site: CallSite) -> bool:
    """Return whether a generator yields inside what it is entering: a `with` block, or another generator."""
    for node in nodes_of(site.code):
        if isinstance(node, ast.YieldFrom) and node.lineno <= site.line <= (node.end_lineno or 0):
            return True
        if isinstance(node, ast.With) and node.lineno <= site.line <= (node.items[-1].context_expr.end_lineno or 0):
            return any(isinstance(each, ast.Yield | ast.YieldFrom) for each in evaluated(node))
    return False
