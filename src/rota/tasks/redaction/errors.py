"""Masks an exception for a log record, whose handlers may print it with its variables, or test its class."""

from __future__ import annotations

import linecache
from collections.abc import Callable
from functools import lru_cache, partial
from traceback import walk_tb
from types import TracebackType
from typing import Any, cast

from rota._utils.text import safe_repr
from rota.codec.failures import message_of, reporting
from rota.codec.remote_errors import describe_frames, rebuild_traceback

_MAX_ERRORS = 50
"""The most causes and members that are searched. The others are left out."""
_NEARBY_LINES = 5
"""Formatters and error trackers quote up to so many lines on each side of a frame's line."""

Mask = Callable[[str], str]


def masked_error(error: BaseException, mask: Mask, source_mask: Mask, *, hide_variables: bool) -> BaseException:
    """Return the exception, or a stand-in if its variables must be hidden or it, a note, a cause or a member quotes a secret.

    The stand-in has the exception's name, masked attributes and frames without variables, and `isinstance` takes it for one.
    It hides the source of a frame that `source_mask` would change.
    Never raises, whatever the exception's own code does.
    """
    try:
        with reporting():
            return _masked(error, mask, source_mask, hide_variables)
    except BaseException:  # noqa: BLE001  # the exception may override standard attributes
        return Exception(mask(message_of(error)))


def original_of(error: BaseException) -> BaseException:
    """Return the exception behind a stand-in, for a reporter that masks variables itself."""
    return error._original if isinstance(error, _StandIn) else error


def _masked(error: BaseException, mask: Mask, source_mask: Mask, hide_variables: bool) -> BaseException:
    found = {id(error): error}
    pending = [error]
    while pending and len(found) < _MAX_ERRORS:
        new = {id(each): each for each in _related(pending.pop()) if id(each) not in found}
        found |= new
        pending += new.values()
    texts = [text for each in found.values() for text in (message_of(each), *_notes(each))]
    if not hide_variables and all(mask(text) == text for text in texts):
        return error
    stand_ins = {key: _stand_in_class(cast(type, type(each)))(each, mask) for key, each in found.items()}
    for key, original in found.items():
        stand_in = stand_ins[key]
        stand_in.__traceback__ = _without_variables(original.__traceback__, source_mask)
        stand_in.__cause__ = stand_ins.get(id(original.__cause__))
        stand_in.__context__ = stand_ins.get(id(original.__context__))
        stand_in.__suppress_context__ = original.__suppress_context__
        if isinstance(original, BaseExceptionGroup):
            vars(stand_in)["exceptions"] = tuple(stand_ins[id(each)] for each in original.exceptions if id(each) in found)
    return stand_ins[id(error)]


class _StandIn(Exception):
    __slots__ = ("_mask", "_original")  # a formatter may print `vars`

    def __init__(self, original: BaseException, mask: Mask) -> None:
        super().__init__(*(_masked_text(each, mask) for each in original.args))
        self._original = original
        self._mask = mask
        self.__notes__ = [mask(each) for each in _notes(original)]

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)
        value = getattr(self._original, name)
        return _masked_value(value, self._mask) if isinstance(value, str | bytes | list | tuple | dict) else value

    @property
    def _handled_by_sentry(self) -> bool:
        """Sentry sets this on an exception, so that it reports the exception only once."""
        return getattr(self._original, "_handled_by_sentry", False)

    @_handled_by_sentry.setter
    def _handled_by_sentry(self, is_handled: bool) -> None:
        vars(self._original)["_handled_by_sentry"] = is_handled

    def __str__(self) -> str:
        return self._mask(message_of(self._original))

    def __reduce__(self) -> tuple[Any, ...]:
        return Exception, (str(self),)


def _without_variables(trace: TracebackType | None, mask: Mask) -> TracebackType | None:
    """Copy a traceback. Where the source quotes a secret, the file's name is put in angle brackets, so that nobody reads it."""
    frames = []
    for module, file, function, line in describe_frames(walk_tb(trace)):
        source = "".join(linecache.getlines(file)[max(0, line - 1 - _NEARBY_LINES) : line + _NEARBY_LINES])
        frames.append((module, file if mask(source) == source else f"<{file}>", function, line))
    return rebuild_traceback(tuple(frames))


def _masked_text(value: object, mask: Mask) -> object:
    """Return the value, or its masked text if it quotes a secret."""
    texts = [value] if isinstance(value, str) else [safe_repr(value), str(value)]
    return next((masked for text in texts if (masked := mask(text)) != text), value)


def _masked_value(value: object, mask: Mask, outer: tuple[int, ...] = ()) -> object:
    """Like `_masked_text`, but bytes and containers keep their built-in type. `outer` has the ids of the enclosing ones."""
    if (shown := _masked_text(value, mask)) is value or id(value) in outer:
        return shown
    member = partial(_masked_value, mask=mask, outer=(*outer, id(value)))
    match value:
        case bytes():
            masked_bytes = mask(value.decode(errors="surrogateescape")).encode(errors="surrogateescape")
            return masked_bytes if mask(repr(masked_bytes)) == repr(masked_bytes) else str(shown).encode()
        case dict():
            return {member(key): member(item) for key, item in value.items()}
        case list():
            return list(map(member, value))
        case tuple():
            return tuple(map(member, value))
        case _:
            return shown


@lru_cache(256)
def _stand_in_class(kind: type) -> type[_StandIn]:
    """A subclass of `kind` would run that class's own code, and some classes allow none."""
    members = {"__module__": kind.__module__, "__qualname__": kind.__qualname__, "__class__": property(lambda _: kind)}
    return type(kind.__name__, (_StandIn,), members)


def _related(error: BaseException) -> list[BaseException]:
    members = error.exceptions if isinstance(error, BaseExceptionGroup) else ()
    return [each for each in (error.__cause__, error.__context__, *members) if each is not None]


def _notes(error: BaseException) -> list[str]:
    notes = vars(error).get("__notes__")
    return [str(each) for each in notes] if isinstance(notes, list | tuple) else []
