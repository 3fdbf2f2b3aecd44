"""Turns what callers pass for a task, such as one of Django's, into Rota's own."""

from __future__ import annotations

from typing import Any, Protocol

from rota._utils.text import safe_repr
from rota.errors import ConfigError
from rota.rules.options import check_name


class ForeignTask(Protocol):
    """A task of another API that a Rota task implements, such as `rota.django.RotaTask`."""

    def _as_rota_task(self) -> Any:
        """Return the Rota task with this one's options."""
        ...

    def _rota_name(self) -> str: ...


def as_task(value: Any) -> Any:
    """Return the Rota task behind a foreign one, and anything else unchanged."""
    return value._as_rota_task() if hasattr(type(value), "_as_rota_task") else value


def task_name(task: Any) -> str:
    """Return the name under which a task's jobs are stored. The task may be given by that name."""
    if hasattr(type(task), "_rota_name"):
        task = task._rota_name()
    # A Django task of another backend's class has the function's bare name as `name`.
    name = task if isinstance(task, str) else getattr(task, "module_path", None) or getattr(task, "name", None)
    if not isinstance(name, str):
        raise ConfigError(f"task={safe_repr(task)} is not a task: pass the task, without `using`, or its name")
    return check_name("task", name)


def optional_task_name(task: object) -> str | None:
    return None if task is None else task_name(task)
