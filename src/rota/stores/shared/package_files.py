"""Finds the SQL and Lua files of the stores, which a tool that bundles only Python modules leaves out."""

from __future__ import annotations

from pathlib import Path

from rota.errors import ConfigError


def package_files(folder: Path, pattern: str) -> list[Path]:
    """Return the files that match the pattern, sorted. Raises `ConfigError` if there are none."""
    files = sorted(folder.glob(pattern))
    if not files:
        raise ConfigError(
            f"Rota's {Path(pattern).suffix} files are missing from {folder}: a bundled program must include the package's "
            "data files. With PyInstaller, pass `--collect-all rota`. Otherwise reinstall Rota"
        )
    return files
