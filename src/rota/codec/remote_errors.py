"""Carries an exception out of an isolated process, for the `exc_info` of a log record.

The exception itself is not pickled: many cannot be, and unpickling runs their code. The receiver builds a stand-in with the
same type name, message, frames and cause, which is what error trackers read.
"""

from __future__ import annotations

import copyreg
from collections import deque
from collections.abc import Iterable
from functools import lru_cache
from traceback import walk_tb
from types import FrameType, FunctionType, TracebackType

from msgspec import Struct

from rota.codec.failures import MAX_MESSAGE_LENGTH, message_of, task_traceback
from rota.codec.text import clean

_MAX_FRAMES, _MAX_CHAIN = 100, 10

Frames = tuple[tuple[str, str, str, int], ...]
"""The module, file, function and line of each frame, outermost first."""


class RemoteError(Struct, frozen=True):
    """An exception as plain values."""

    module: str
    name: str
    message: str
    frames: Frames
    cause: RemoteError | None = None
    explicit_cause: bool = False
    """Whether the cause was set by `raise … from`."""
    classes: tuple[str, ...] = ()
    """The full names of its class and all base classes."""

    def is_instance_of(self, kind: type) -> bool:
        return _full_name(kind) in self.classes


def describe_error(error: BaseException, depth: int = 1) -> RemoteError | None:
    """Return the exception as plain values, or `None` if its own code prevents that."""
    try:
        explicit = error.__cause__ is not None
        cause = error.__cause__ if explicit or error.__suppress_context__ else error.__context__
        return RemoteError(
            str(type(error).__module__),
            type(error).__qualname__,
            clean(message_of(error), MAX_MESSAGE_LENGTH),
            describe_frames(walk_tb(task_traceback(error))),
            None if cause is None or depth == _MAX_CHAIN else describe_error(cause, depth + 1),
            explicit,
            tuple(map(_full_name, type(error).__mro__)),
        )
    except BaseException:  # noqa: BLE001  # the exception may override standard attributes
        return None


def rebuild_error(remote: RemoteError) -> BaseException:
    """Return a stand-in for the exception. It is no instance of the original class, and its frames have no variables."""
    error: BaseException = _stand_in_class(remote.module, remote.name)(remote.message)
    error.__traceback__ = rebuild_traceback(remote.frames)
    if remote.cause is not None:
        setattr(error, "__cause__" if remote.explicit_cause else "__context__", rebuild_error(remote.cause))
    return error


def describe_frames(calls: Iterable[tuple[FrameType, int | None]]) -> Frames:
    """Return the innermost of these frames, each given with its line, as plain values."""
    return tuple(
        (str(frame.f_globals.get("__name__")), frame.f_code.co_filename, frame.f_code.co_name, line or 0)
        for frame, line in deque(calls, _MAX_FRAMES)
    )


def rebuild_traceback(frames: Frames) -> TracebackType | None:
    traceback = None
    for module, file, function, line in reversed(frames):
        # A generator's first instruction is on its first line, and has no columns to draw markers under.
        traceback = TracebackType(traceback, _frame(module, file, function, line), 0, line)
    return traceback


def _full_name(kind: type) -> str:
    """The main module has another name in an isolated process."""
    module = "__main__" if kind.__module__ == "__mp_main__" else kind.__module__
    return f"{module}.{kind.__qualname__}"


class _StandInType(type):
    """Lets a log handler pickle a stand-in's class, whose name would lead `pickle` to the original class."""


@lru_cache(256)
def _stand_in_class(module: str, name: str) -> _StandInType:
    return _StandInType(name.rpartition(".")[2], (Exception,), {"__module__": module, "__qualname__": name})


copyreg.pickle(_StandInType, lambda kind: (_stand_in_class, (kind.__module__, kind.__qualname__)))


def _frame(module: str, file: str, function: str, line: int) -> FrameType:
    """Return the frame of a generator that never starts. A function's frame would keep its callers and their variables."""
    code = (lambda: (yield)).__code__.replace(  # its code object is the template
        co_filename=file, co_name=function, co_qualname=function, co_firstlineno=max(line, 0)
    )
    frame: FrameType = FunctionType(code, {"__name__": module})().gi_frame
    return frame
