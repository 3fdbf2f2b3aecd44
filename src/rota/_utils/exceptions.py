"""Walks an exception's causes, and frees the memory that they hold."""

from __future__ import annotations

import gc
from collections.abc import Iterator
from typing import cast


def causes(error: BaseException | None) -> Iterator[BaseException]:
    """Yield an exception, those that led to it, and the members of groups.

    Test them by their `type`. `isinstance` also reads `__class__`, which the stand-in for a replayed error's cause refuses.
    """
    seen: set[int] = set()
    left = [error]
    while left:
        if (each := left.pop()) is not None and id(each) not in seen:
            seen.add(id(each))
            yield each
            left += [each.__cause__, each.__context__]
            if issubclass(type(each), BaseExceptionGroup):
                left += cast("BaseExceptionGroup[BaseException]", each).exceptions


def clear_frames(error: BaseException) -> None:
    """Free the variables of the finished calls in the tracebacks of an exception, its causes and its group's members.

    Tracebacks are often part of reference cycles, which would keep those variables until the cycle collector runs.
    """
    for each in causes(error):
        trace = each.__traceback__
        while trace is not None:
            # Only finished frames are tracked. `traceback.clear_frames` would also close the suspended coroutine that
            # caught this exception and passed it to the task, such as a client's reader.
            if gc.is_tracked(frame := trace.tb_frame):
                frame.clear()
                _ = frame.f_locals  # before Python 3.13, this empties the copy that an error reporter has read
            trace = trace.tb_next
