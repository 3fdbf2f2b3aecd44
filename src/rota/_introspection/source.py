"""Reads the source code of a user's function."""

from __future__ import annotations

import ast
import inspect
from functools import lru_cache
from types import CodeType


@lru_cache(256)
def nodes_of(code: CodeType) -> tuple[ast.AST, ...]:
    """Return a function's nodes, outermost first and with the line numbers of its file, or none if it has no source code."""
    try:
        lines, first = inspect.getsourcelines(code)
        opening = ["if 1:\n"] if lines[0][:1].isspace() else []
        tree = ast.parse("".join(opening + lines))
        return tuple(ast.walk(ast.increment_lineno(tree, first - 1 - len(opening))))
    except Exception:  # noqa: BLE001  # reading source code runs third-party loaders
        return ()
