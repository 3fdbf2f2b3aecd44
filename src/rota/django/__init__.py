"""The Django integration: a backend for Django's tasks framework, `manage.py rota`, and a `Rota` app on the project's database.

Add `"rota.django"` to `INSTALLED_APPS`, and set `TASKS = {"default": {"BACKEND": "rota.django.RotaBackend"}}`.
"""

from __future__ import annotations

from importlib import import_module
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from rota.app import Rota
    from rota.django.aliases import get_app
    from rota.django.backend import RotaBackend
    from rota.django.discovery import load_app
    from rota.django.local_backends import DummyBackend, ImmediateBackend
    from rota.django.results import RotaTaskResult
    from rota.django.task_class import RotaTask, task

    app: Rota
    """The app of the `default` alias, for plain Rota tasks."""

__all__ = ["DummyBackend", "ImmediateBackend", "RotaBackend", "RotaTask", "RotaTaskResult", "get_app", "load_app", "task"]

_MODULES = {
    "DummyBackend": "local_backends",
    "ImmediateBackend": "local_backends",
    "RotaBackend": "backend",
    "RotaTask": "task_class",
    "RotaTaskResult": "results",
    "task": "task_class",
    "get_app": "aliases",
    "load_app": "discovery",
}


def __getattr__(name: str) -> Any:
    # Django imports this package before its settings and models are ready.
    if name == "app":
        return __getattr__("get_app")()
    if name in _MODULES:
        return getattr(import_module(f"{__name__}.{_MODULES[name]}"), name)
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
