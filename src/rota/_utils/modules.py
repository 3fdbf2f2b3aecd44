"""Finds modules: the name of a source file, and the libraries that the program has imported."""

from __future__ import annotations

import sys
from pathlib import Path
from typing import Any


def imported_module(name: str, *attributes: str) -> Any:
    """Return the module if the program has imported it and it has all these attributes, or else `None`. Imports nothing.

    A module may lack them because it is an old version, another thread is still importing it, or it only shares the name.

    >>> imported_module("sys", "argv") is sys, imported_module("sys", "argv", "missing")
    (True, None)
    """
    module = sys.modules.get(name)
    if module is None:
        return None
    for attribute in attributes:
        if not hasattr(module, attribute):
            return None
    return module


def import_root(file: Path, folder: Path) -> tuple[Path, list[str]]:
    """Return the directory to import the file from and the parts of its module's name, for a program started in `folder`."""
    root = file.parent
    if (root / "__init__.py").is_file():
        while (root / "__init__.py").is_file() and root != root.parent:
            root = root.parent
    elif file.is_relative_to(folder) and all(part.isidentifier() for part in file.relative_to(folder).with_suffix("").parts):
        root = folder
    parts = list(file.relative_to(root).with_suffix("").parts)
    return root, parts[:-1] if parts[-1] == "__init__" else parts
