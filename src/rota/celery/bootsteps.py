"""Starts and stops the bootsteps of an application. Celery's own stay unstarted, because Rota replaces them."""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from typing import Any

from celery.utils.imports import symbol_by_name

log = logging.getLogger("rota")

_TIMER = "celery.worker.components.Timer"


def unmet(step: Any) -> str | None:
    """Return a part of Celery's own worker that a bootstep requires, other than the timer."""
    for each in map(symbol_by_name, getattr(symbol_by_name(step), "requires", ())):
        if name := each.name if _is_celerys(each) and each.name != _TIMER else unmet(each):
            return str(name)
    return None


@contextmanager
def running(controller: Any, is_cold: Callable[[], bool]) -> Iterator[None]:
    """Start the steps in Celery's order, and stop them in the opposite order after the block."""
    with ExitStack() as stack:
        stack.callback(controller.timer.stop)
        for parent, last in ((controller, ()), (controller.consumer, ("shutdown",))):
            for step in (each for each in parent.steps if not _is_celerys(type(each))):
                step.start(parent)
                stack.callback(_stop, step, parent, is_cold, last)
        yield


def _stop(step: Any, parent: Any, is_cold: Callable[[], bool], last: tuple[str, ...]) -> None:
    # Celery's default `terminate` never calls a step's own `stop`, so neither does a cold shutdown here.
    for name in ("close", "terminate" if is_cold() and not last else "stop", *last):
        try:
            getattr(step, name, lambda _: None)(parent)
        except Exception:
            log.exception("the bootstep %s failed in %s", step.alias, name)


def _is_celerys(kind: type) -> bool:
    return kind.__module__.startswith("celery.")
