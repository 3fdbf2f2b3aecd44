"""Conversion of any exception, however badly behaved, to a record that every store can hold."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from itertools import dropwhile, islice
from traceback import StackSummary
from types import FrameType, TracebackType
from typing import Any

from rota.codec.text import clean, escape
from rota.model import Failure
from rota.model.control import DEFAULT_RETRY_REASON, Retry

MAX_MESSAGE_LENGTH = 2_000
MAX_TRACE_LENGTH = 16_000
"""The most characters of a message and of a traceback that are stored."""

_MAX_TYPE_LENGTH = 200
_HEAD_FRAMES, _TAIL_FRAMES = 20, 40
_MAX_LINE_LENGTH = 500
_MAX_CHAIN, _MAX_MEMBERS, _MAX_DEPTH, _MAX_EXCEPTIONS = 10, 10, 4, 50

_STORED_NAMES = {
    "rota.codec.json_values.NotSerializable": "rota.codec.wire.Formless",
    "rota.execution.isolation.child.ChildDied": "rota.isolation.ChildDied",
    "rota.model.control.Abandon": "rota.signals.Abandon",
    "rota.model.control.JobControl": "rota.signals.Signal",
    "rota.model.control.Retry": "rota.signals.Retry",
    "rota.model.control.Snooze": "rota.signals.Snooze",
    "rota.rules.limits.partitions.BadKey": "rota.rules.instances.BadKey",
    "rota.stores.base.dialect.WrongDatabase": "rota.stores.foreign.Elsewhere",
}
"""The names under which Rota's own exceptions are stored. Hooks and alerts match on them, so they do not follow a rename."""

_reporting = ContextVar("rota.reporting", default=False)
is_reporting = _reporting.get


@contextmanager
def reporting() -> Iterator[None]:
    """Within the block, what a step's replayed error lacks is shown as missing, and does not fail the job."""
    token = _reporting.set(True)
    try:
        yield
    finally:
        _reporting.reset(token)


def failure_of(error: BaseException) -> Failure:
    """Return an exception's type, message and traceback, each escaped and truncated for storage.

    Never raises, whatever the exception's own code does. The traceback shows no local variables and omits Rota's own leading
    frames.

    >>> failure_of(ValueError("no such order")).message
    'no such order'
    """
    message = message_of(error)
    trace = _truncate_middle(_trace(error, message), MAX_TRACE_LENGTH)
    if message == DEFAULT_RETRY_REASON and issubclass(type(error), Retry) and error.__cause__ is not None:
        message += f" after {kind_and_message(error.__cause__)}"
    return Failure(type=_type_name(error), message=clean(message, MAX_MESSAGE_LENGTH), trace=trace)


def message_of(error: BaseException) -> str:
    """Return the exception's message. Never raises.

    >>> message_of(ValueError("no such order"))
    'no such order'
    """
    try:
        # Convert to a plain str: a subclass could override methods.
        with reporting():
            return str.__str__(str(error))
    except BaseException as odd:  # noqa: BLE001  # the exception's own code may raise anything
        return f"<its message cannot be shown: str() raised {type(odd).__name__}>"


def kind_and_message(error: BaseException) -> str:
    """Return the exception's type, without its module, and its message. Never raises.

    >>> kind_and_message(ValueError("no such order"))
    'ValueError: no such order'
    """
    return f"{_type_name(error).rpartition('.')[2]}: {message_of(error)}"


def task_traceback(error: BaseException) -> TracebackType | None:
    """Return the exception's traceback without Rota's own leading frames. Never raises."""
    try:
        return _skip_rota_frames(error.__traceback__)
    except BaseException:  # noqa: BLE001  # the exception may override standard attributes
        return None


def format_stack(frames: list[FrameType]) -> str:
    """Format running frames like a traceback, without Rota's own leading ones and the middle of a very deep stack."""
    calls = [(frame, frame.f_lineno or 0) for frame in list(dropwhile(_is_rota_frame, frames)) or frames]
    if (left_out := len(calls) - _HEAD_FRAMES - _TAIL_FRAMES) > 0:
        lines = [
            *_format_frames(calls[:_HEAD_FRAMES]),
            f"  … {left_out:,} frames left out …",
            *_format_frames(calls[-_TAIL_FRAMES:]),
        ]
    else:
        lines = _format_frames(calls)
    return _truncate_middle("\n".join(lines), MAX_TRACE_LENGTH)


def _trace(error: BaseException, message: str) -> str:
    try:
        with reporting():
            return "\n".join(_format_chain(error, message, set(), 0))
    except BaseException as odd:  # noqa: BLE001  # the exception may override standard attributes
        return f"{_type_name(error)}: {message[:MAX_MESSAGE_LENGTH]}\n(its traceback cannot be shown: {type(odd).__name__})"


def _format_chain(error: BaseException, message: str | None, seen: set[int], depth: int) -> Iterator[str]:
    """Yield the lines for an exception and its chain of causes, oldest first."""
    links: list[tuple[BaseException, str]] = []
    cause: BaseException | None = error
    separator = ""
    while cause is not None and id(cause) not in seen and len(links) < _MAX_CHAIN and len(seen) < _MAX_EXCEPTIONS:
        seen.add(id(cause))
        links.append((cause, separator))
        if cause.__cause__ is not None:
            cause, separator = cause.__cause__, "The above exception was the direct cause of the following exception:"
        elif cause.__suppress_context__:
            cause = None
        else:
            cause, separator = cause.__context__, "During handling of the above exception, another exception occurred:"
    if cause is not None:
        yield "(repeated or excess exceptions omitted)\n"
    for link, following_separator in reversed(links):
        yield from _format_exception(link, message if link is error else None, seen, depth)
        if following_separator:
            yield f"\n{following_separator}\n"


def _format_exception(error: BaseException, message: str | None, seen: set[int], depth: int) -> Iterator[str]:
    if error.__traceback__ is not None:
        yield "Traceback (most recent call last):"
        yield from _format_traceback(error.__traceback__)
    text = clean(message_of(error) if message is None else message, MAX_MESSAGE_LENGTH)
    yield f"{_type_name(error)}: {text}" if text else _type_name(error)
    yield from _notes(error)
    if isinstance(error, BaseExceptionGroup):
        members = error.exceptions
        for number, member in enumerate(members[:_MAX_MEMBERS], 1):
            yield f"  +---------------- {number} of {len(members)} ----------------"
            if depth >= _MAX_DEPTH:
                yield f"  | {_type_name(member)}"
                continue
            for line in "\n".join(_format_chain(member, None, seen, depth + 1)).split("\n"):
                yield f"  | {line}"
        if len(members) > _MAX_MEMBERS:
            yield f"  +---- {len(members) - _MAX_MEMBERS} more left out"


def _format_traceback(traceback: TracebackType) -> Iterator[str]:
    """Yield the lines for the frames, omitting Rota's own leading frames and the middle of a very deep stack."""
    frames = _task_frames(traceback)
    head = list(islice(frames, _HEAD_FRAMES))
    tail: deque[tuple[FrameType, int]] = deque(maxlen=_TAIL_FRAMES)
    total = len(head)
    for frame in frames:
        tail.append(frame)
        total += 1
    yield from _format_frames(head)
    if left_out := total - len(head) - len(tail):
        yield f"  … {left_out:,} frames left out …"
    yield from _format_frames(list(tail))


def _skip_rota_frames(traceback: TracebackType | None) -> TracebackType | None:
    first = traceback
    while first is not None and _is_rota_frame(first.tb_frame):
        first = first.tb_next
    return first or traceback  # if all frames are Rota's own, show them


def _task_frames(traceback: TracebackType) -> Iterator[tuple[FrameType, int]]:
    step = _skip_rota_frames(traceback)
    while step is not None:
        yield step.tb_frame, step.tb_lineno
        step = step.tb_next


def _is_rota_frame(frame: FrameType) -> bool:
    module = frame.f_globals.get("__name__")
    return isinstance(module, str) and (module == "rota" or module.startswith("rota."))


def _format_frames(frames: list[tuple[FrameType, int]]) -> list[str]:
    try:
        return [line.rstrip("\n")[:_MAX_LINE_LENGTH] for line in StackSummary.extract(iter(frames)).format()]
    except Exception:  # noqa: BLE001  # reading source lines runs third-party loaders
        return [f'  File "{frame.f_code.co_filename}", line {line}, in {frame.f_code.co_name}' for frame, line in frames]


def _notes(error: BaseException) -> Iterator[str]:
    try:
        notes: Any = error.__notes__
        if not isinstance(notes, list | tuple):
            notes = [notes]
        for note in islice(notes, _MAX_MEMBERS):
            yield clean(str(note), MAX_MESSAGE_LENGTH)
    except AttributeError:
        return
    except BaseException as odd:  # noqa: BLE001  # the note's own code may raise anything
        yield f"<a note that cannot be shown: {type(odd).__name__}>"


def _type_name(error: BaseException) -> str:
    kind = type(error)
    try:
        module, name = kind.__module__, kind.__qualname__
        path = name if module in ("builtins", "__main__") else f"{module}.{name}"
        return clean(_STORED_NAMES.get(path, path), _MAX_TYPE_LENGTH)
    except BaseException:  # noqa: BLE001  # a metaclass may raise anything
        return clean(type.__repr__(kind), _MAX_TYPE_LENGTH)


def _truncate_middle(text: str, limit: int) -> str:
    """Escape the text and truncate it to `limit` characters by cutting the middle: both ends of a traceback matter."""
    safe = escape(text)
    if len(safe) <= limit:
        return safe
    cut = len(safe) - limit + 60
    head = (limit - 60) // 3
    return f"{safe[:head]}\n… ({cut:,} characters cut) …\n{safe[head + cut :]}"
