"""Tells the threads that Rota runs for jobs from the application's threads."""

import threading

_current = threading.local()


def mark_own_thread() -> None:
    """Mark the current thread as one that Rota started to run jobs or their writes."""
    _current.is_own = True


def is_own_thread() -> bool:
    return getattr(_current, "is_own", False)
