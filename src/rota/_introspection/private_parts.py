"""Refuses a feature whose result depends on a private part that the installed version of another library lacks."""

from __future__ import annotations

import sys
from types import ModuleType

from rota.errors import ConfigError

_DISTRIBUTIONS = {"redis-py": "redis"}


def require(owner: object, *names: str, library: str, purpose: str) -> None:
    """Raise `ConfigError` unless the object, class or module has these attributes. Call it before the feature's first effect.

    `library` is "Python" or a package's name on PyPI, and `purpose` completes "which Rota needs to".
    """
    for name in names:
        if not hasattr(owner, name):
            label = owner.__name__ if isinstance(owner, type | ModuleType) else type(owner).__name__
            raise missing(f"{label}.{name}", library=library, purpose=purpose)


def missing(part: str, *, library: str, purpose: str) -> ConfigError:
    """Return the error for a part whose absence `require` cannot see."""
    return ConfigError(
        f"{with_version(library)} lacks {part}, which Rota needs to {purpose}: install a newer Rota, or an older version of "
        f"{_DISTRIBUTIONS.get(library, library)}"
    )


def with_version(library: str) -> str:
    from importlib.metadata import PackageNotFoundError, version

    if library == "Python":
        return f"Python {sys.version.split()[0]}"
    try:
        return f"{library} {version(_DISTRIBUTIONS.get(library, library))}"
    except PackageNotFoundError:  # a frozen program has no metadata
        return f"this version of {library}"
