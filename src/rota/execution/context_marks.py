"""Shows whether an async job has started other asyncio tasks, without a look at the tasks of its loop.

Each asyncio task and callback has a copy of the context in which it was created. The job's context holds a mark. If the job
replaces the mark and the old one is freed, then no copy of its context is alive.
"""

from __future__ import annotations

from contextvars import Context, ContextVar, Token
from itertools import count
from weakref import ref


class Mark:
    number = 0
    """Rises with each replacement. A copy of a context keeps the number that the context had."""


current_mark: ContextVar[Mark] = ContextVar("rota_context_mark")
_numbers = count(1)


class Copies:
    """Follows the copies of the context of one task function."""

    def __init__(self) -> None:
        self._replaced: list[ref[Mark]] = []
        self.number = 0
        """The number of the present mark."""

    def are_gone(self) -> bool:
        """Return whether no copy is alive, except those that were made in steps. Call this in the task function's context."""
        if current_mark.get(None) is None:
            return False
        self._replaced.append(ref(current_mark.get()))
        mark = Mark()
        mark.number = self.number = next(_numbers)
        current_mark.set(mark)
        self._replaced = [each for each in self._replaced if each() is not None]
        return not self._replaced


def mark_step() -> Token[Mark] | None:
    """Give a step a mark of its own, because what it leaves behind, such as a client's timer, is no branch of the job."""
    if (mark := current_mark.get(None)) is None:
        return None
    own = Mark()
    own.number = mark.number
    return current_mark.set(own)


def number_in(context: Context | None) -> int:
    mark = None if context is None else context.get(current_mark)
    return 0 if mark is None else mark.number
