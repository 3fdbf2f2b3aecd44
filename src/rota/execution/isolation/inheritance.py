"""What a forked isolated process does with the random state, buffers and exit handlers that it inherits."""

from __future__ import annotations

import atexit
import gc
import logging
import os
import sys
import weakref
from collections.abc import Callable
from contextlib import suppress
from multiprocessing import util
from operator import attrgetter
from typing import Any

from rota._introspection.private_parts import require
from rota._utils.modules import imported_module
from rota.execution.isolation.main import this_process

log = logging.getLogger("rota")

_SEEDERS = {"numpy.random": "seed", "torch": "default_generator.seed"}
"""By module, the function that seeds its global generator from the system. Python's `random` does that itself."""
_PROVIDERS = (
    ("opentelemetry.sdk.trace", "TracerProvider"),
    ("opentelemetry.sdk.metrics", "MeterProvider"),
    ("opentelemetry.sdk.logs", "LoggerProvider"),
    ("opentelemetry.sdk._logs", "LoggerProvider"),
)


class Inheritance:
    """Create it before the fork, and before `gc.freeze` hides the objects that it looks for."""

    def __init__(self) -> None:
        self._providers = _instances(*_PROVIDERS)
        self._log_buffers = _instances(("logging.handlers", "BufferingHandler"))

    def run(self, main: Callable[[], object]) -> None:
        """Call the main function of a forked process, then its own exit handlers, and exit.

        Inherited `atexit` handlers do not run: one may delete a file or stop a program that the parent still uses.
        Sentry, OpenTelemetry and `logging`, which rely on theirs, are flushed instead.
        """
        status = 1

        @atexit.register  # handlers run in reverse order, so no older one is reached
        def leave() -> None:
            try:
                self._flush()
                logging.shutdown()
                flush_streams()
            finally:
                os._exit(status)

        _disown_finalizers()
        _reseed()
        for handler in self._log_buffers:
            handler.buffer.clear()  # the parent writes these records
        this_process.before_exit.append(self._flush)  # a thread that never ends keeps the process from its exit handlers
        main()
        status = 0
        util._exit_function()  # type: ignore[attr-defined]
        atexit._run_exitfuncs()

    def _flush(self) -> None:
        flushes = [each.force_flush for each in self._providers]
        if (sentry := imported_module("sentry_sdk", "flush")) is not None:
            flushes.insert(0, sentry.flush)
        for flush in flushes:
            try:
                flush()
            except Exception:
                log.exception("an isolated process cannot flush its telemetry")


def flush_streams() -> None:
    for stream in (sys.stdout, sys.stderr):
        with suppress(AttributeError, OSError, ValueError):
            stream.flush()


def _instances(*classes: tuple[str, str]) -> list[Any]:
    """Return the objects of those of these classes, given by module and name, that have been imported."""
    loaded = tuple(found for module, name in classes if (found := getattr(sys.modules.get(module), name, None)))
    # `isinstance` would evaluate lazy proxies.
    return [each for each in gc.get_objects() if issubclass(type(each), loaded)] if loaded else []


def _disown_finalizers() -> None:
    """Have only this process's own `weakref.finalize` objects run at exit. One deletes a `TemporaryDirectory`."""
    finalize: Any = weakref.finalize
    require(finalize, "_registry", library="Python", purpose="keep a forked process from running its parent's finalizers")
    for each in list(finalize._registry):
        each.atexit = False
    finalize._registered_with_atexit = False


def _reseed() -> None:
    for module, function in _SEEDERS.items():
        with suppress(KeyError, AttributeError):  # not imported, or another package of that name
            attrgetter(function)(sys.modules[module])()
