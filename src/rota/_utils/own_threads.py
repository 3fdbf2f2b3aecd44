"""Tells the threads that Rota runs for jobs from the application's threads."""

import os
import threading

from rota._utils.modules import imported_module

_current = threading.local()


def mark_own_thread() -> None:
    """Mark the current thread as one that Rota started to run jobs or their writes."""
    _current.pid = os.getpid()  # in a forked child, this thread is the main thread


def is_own_thread() -> bool:
    """Return whether this thread is marked, so that no signal handler or timeout of the application can interrupt it.

    Under gevent that holds for no thread.
    """
    if getattr(_current, "pid", None) != os.getpid():
        return False
    monkey = imported_module("gevent.monkey", "is_anything_patched")
    return monkey is None or not monkey.is_anything_patched()
