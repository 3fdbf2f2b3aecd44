"""Lets a rehearsal, or a replay that has diverged, refuse what task code asks Rota to write or send, through any app."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar

Refuse = Callable[[str], None]
"""Takes what the code tried, such as "enqueues a job"."""

refusal: ContextVar[Refuse | None] = ContextVar("rota_refusal", default=None)
"""Set in the context of a rehearsed job. The refusal outlasts the rehearsal in a task that hangs."""
_process_wide: list[Refuse] = []


def check_may_write(action: str) -> None:
    """Raise during a rehearsal."""
    if (refuse := refusal.get()) is not None:
        refuse(action)
    for refuse in _process_wide:
        refuse(action)


@contextmanager
def refusing_in_all_threads(refuse: Refuse) -> Iterator[None]:
    """Also refuse writes outside the job's context, which a thread that the task starts does not inherit."""
    _process_wide.append(refuse)
    try:
        yield
    finally:
        _process_wide.remove(refuse)
