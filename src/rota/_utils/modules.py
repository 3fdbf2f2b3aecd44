"""The module name of a source file."""

from __future__ import annotations

from pathlib import Path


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
