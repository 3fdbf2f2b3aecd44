"""Versions of tasks: which one a job has, and which workers may run it."""

from __future__ import annotations

from rota._utils.text import safe_repr
from rota.errors import ConfigError

_MAX_VERSION = 2**31 - 1


def check_version(version: int) -> int:
    """Validate and return a task's version. Raises `ConfigError`."""
    if type(version) is not int or not 1 <= version <= _MAX_VERSION:
        raise ConfigError(f"version={safe_repr(version)}: pass a whole number from 1 to {_MAX_VERSION}")
    return version
