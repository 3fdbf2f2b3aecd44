"""Reads where a running task function is, from another thread. Local variables are never read into the text."""

from __future__ import annotations

import gc
import sys
import threading
from collections.abc import Iterator
from contextlib import ContextDecorator
from types import FrameType
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol

from rota._utils.clock import monotonic
from rota._utils.fork import in_child
from rota._utils.lazy_modules import LazyModule
from rota.codec.failures import format_stack
from rota.codec.remote_errors import Frames, describe_frames
from rota.model import Claimed
from rota.tasks.current_job import entered

if TYPE_CHECKING:
    from rota._introspection import blocking
else:
    blocking = LazyModule("rota._introspection.blocking")

_MAX_DEPTH = 10_000
_STALE_STACK = 2.0
"""Seconds after which the last stack of an isolated process is marked as old."""


class Stack(NamedTuple):
    """Where a task function is: as text for people, and as frames for error trackers."""

    text: str
    frames: Frames


class StackSample(NamedTuple):
    stack: Stack
    taken_at: float
    """From `monotonic`."""


class SampledAttempt(Protocol):
    """What reading a stack needs of `rota.execution.attempt.Attempt`."""

    job: Claimed
    ended: int | None
    thread_or_task: object
    stack_sample: StackSample | None


def current_stack(attempt: SampledAttempt) -> str | None:
    """Return where the attempt's task function is, or `None` if that is unknown."""
    if attempt.thread_or_task is not None:
        stack = stack_of(attempt.job.id, attempt.thread_or_task)
        return None if stack is None else stack.text
    sample = attempt.stack_sample
    if sample is None:
        return None
    until = monotonic() if attempt.ended is None else attempt.ended / 1e9
    age = until - sample.taken_at
    if age < _STALE_STACK:
        return sample.stack.text
    return f"{sample.stack.text}\n  (as of {age:.0f} s earlier: its process has not replied since)"


def keep_stack(attempt: SampledAttempt) -> None:
    """Save where a task function of this process is, for the traceback of a timeout. The first sample is kept."""
    if attempt.thread_or_task is None or attempt.stack_sample is not None:
        return
    if (stack := stack_of(attempt.job.id, attempt.thread_or_task)) is not None:
        note_stack(attempt, stack)


def note_stack(attempt: SampledAttempt, stack: Stack) -> None:
    """Save this stack as where the attempt's task function is now."""
    attempt.stack_sample = StackSample(stack, monotonic())


class _GcPause(ContextDecorator):
    """Keeps the garbage collector off while any thread is inside.

    Python 3.11 may collect while it creates the object for a frame. If that is another thread's frame, the process can
    deadlock in `sys._current_frames` (CPython's gh-106883) or crash in `f_back`.
    """

    def __init__(self) -> None:
        self._was_enabled = False
        self._reset()
        in_child(self._reset)

    def __enter__(self) -> None:
        with self._lock:
            self._entered += 1
            self._was_enabled |= gc.isenabled()
            gc.disable()

    def __exit__(self, *_: object) -> None:
        with self._lock:
            self._entered -= 1
            if not self._entered:
                self._resume()

    def _reset(self) -> None:
        self._lock = threading.RLock()
        self._entered = 0
        self._resume()

    def _resume(self) -> None:
        if self._was_enabled:
            gc.enable()
            self._was_enabled = False


gc_paused = _GcPause()
"""Decorates every function that reads the frames of another thread."""


@gc_paused
def stack_of(job: str, thread_or_task: object) -> Stack | None:
    """Return the stack of the thread or asyncio task that runs a job, outermost call first, or `None` if it has ended."""
    threads = {ident: outermost_first(frame) for ident, frame in sys._current_frames().items()}
    if isinstance(thread_or_task, threading.Thread):
        frames = threads.get(thread_or_task.ident or 0, [])
        # The thread may belong to the application, as in `drain`.
        entry = [at for at, frame in enumerate(frames) if frame.f_globals.get("__name__") == "rota.execution.perform"]
        return _described(frames[entry[-1] :]) if entry else None
    if not (frames := list(_awaiting(thread_or_task))):
        return None
    for calls in threads.values():
        if frames[-1] in calls:  # the coroutine is not suspended, and may be blocking its loop
            return _described(frames + calls[calls.index(frames[-1]) + 1 :])
    stack = _described(frames)
    parts = [stack.text]
    for calls in threads.values():
        for at, frame in enumerate(calls):
            if job_in_executor(frame) == job and calls[at + 1 :]:
                parts.append(f"In a thread that it started:\n{format_stack(calls[at + 1 :])}")
    return Stack("\n".join(parts), stack.frames)


def _described(frames: list[FrameType]) -> Stack:
    return Stack(format_stack(frames), describe_frames((frame, frame.f_lineno) for frame in frames))


def job_in_executor(frame: FrameType) -> str | None:
    """Return the id of the job for whose coroutine this frame runs a blocking call."""
    context = blocking.served_context(frame)
    job = None if context is None else entered(context)
    return None if job is None else job.id


@gc_paused
def jobs_in_executors() -> set[str]:
    """Return the ids of the jobs for whose coroutines a thread runs a blocking call, which cancellation does not stop."""
    frames = (frame for last in sys._current_frames().values() for frame in outermost_first(last))
    return {job for frame in frames if (job := job_in_executor(frame)) is not None}


def outermost_first(frame: FrameType | None) -> list[FrameType]:
    frames = []
    while frame is not None:
        frames.append(frame)
        frame = frame.f_back
    return frames[::-1]


def _awaiting(task: Any) -> Iterator[FrameType]:
    """Yield the frames of a task's coroutines, and then those of a task that it awaits. `Task.get_stack` has only the first."""
    for _ in range(_MAX_DEPTH):
        if not hasattr(task, "get_coro"):
            return
        coroutine = task.get_coro()
        while (frame := getattr(coroutine, "cr_frame", None) or getattr(coroutine, "gi_frame", None)) is not None:
            yield frame
            coroutine = getattr(coroutine, "cr_await", None) or getattr(coroutine, "gi_yieldfrom", None)
        # asyncio has no public names for these before Python 3.14. Without them, the stack ends here.
        task = getattr(task, "_fut_waiter", None)
        task = next((child for child in getattr(task, "_children", ()) if not child.done()), task)
