"""Django's immediate and dummy backends, extended to accept Rota's options. Neither uses a store."""

from __future__ import annotations

from datetime import timedelta
from importlib import import_module
from typing import Any

from rota.django.aliases import declare
from rota.django.framework import PACKAGE, exception, unvalidated_copy
from rota.django.task_class import RotaTask
from rota.errors import ConfigError

_Immediate: Any = import_module(f"{PACKAGE}.backends.immediate").ImmediateBackend
_Dummy: Any = import_module(f"{PACKAGE}.backends.dummy").DummyBackend


class ImmediateBackend(_Immediate):  # type: ignore[misc]
    """Runs each task once, during `enqueue`. Rota's options are validated and have no effect."""

    task_class = RotaTask

    def validate_task(self, task: Any) -> None:
        super().validate_task(task)
        _check_options(task)


class DummyBackend(_Dummy):  # type: ignore[misc]
    """Records each task in `results` and runs none. Rota's options are validated and have no effect."""

    task_class = RotaTask

    def validate_task(self, task: Any) -> None:
        super().validate_task(unvalidated_copy(task, run_after=None) if isinstance(task.run_after, timedelta) else task)
        _check_options(task)


def _check_options(task: Any) -> None:
    try:
        declare(task)
    except ConfigError as error:
        raise exception("InvalidTask")(f"{task.module_path}: {error}") from None
