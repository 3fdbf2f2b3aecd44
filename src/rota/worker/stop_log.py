"""Logs the lines of a worker's stop. The stop must not depend on them, because the log may be what has failed."""

from __future__ import annotations

import logging
from contextlib import suppress
from contextvars import copy_context

from rota.worker import primitives

log = logging.getLogger("rota")

_TIMEOUT = 1.0


def log_or_go_on(level: int, message: str, *args: object) -> None:
    """Log a line. Ignore an error of the handlers, and wait at most a second for them."""

    def write() -> None:
        with suppress(BaseException):
            log.log(level, message, *args)

    thread = primitives.thread("rota-stop-log", copy_context().run, write)
    thread.daemon = False  # the program's exit waits for a slow handler
    try:
        thread.start()
    except RuntimeError:  # the interpreter is exiting, or the system is out of threads
        write()
    else:
        thread.join(_TIMEOUT)
