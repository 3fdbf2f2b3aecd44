"""Payloads in which some arguments are the results of jobs that have not finished.

Such an argument is stored as `null`. The first key of the payload, `$outputs`, says which of the job's links supply it.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any, NoReturn

import msgspec
from msgspec import Raw, Struct

from rota.codec.json_values import check_size, encode_json
from rota.errors import ArgumentsError

_KEY = "$outputs"
PENDING_PREFIX = f'{{"{_KEY}":[{{"argument":'
"""How a payload with pending arguments starts."""
_NULL = Raw(b"null")


class Pending:
    """A stand-in for a result that does not exist yet. Using it as a value raises `ArgumentsError`."""

    __slots__ = ()

    def __repr__(self) -> str:
        return "<output of another job>"

    def __getattr__(self, name: str) -> NoReturn:
        raise AttributeError(
            f"a job's output has no value yet, so it has no attribute {name!r}: pass it unchanged as a whole argument of "
            "another job, and read the attribute in that job's task"
        )

    def _refuse(self, *_: object) -> NoReturn:
        raise ArgumentsError(
            "a job's output has no value yet: pass it unchanged as a whole argument of another job, or call "
            "job.wait().result() for the value"
        )

    __bool__ = __str__ = __format__ = __iter__ = __len__ = __getitem__ = __int__ = __float__ = __add__ = __radd__ = _refuse


class Slot(Struct, frozen=True, omit_defaults=True, forbid_unknown_fields=True):
    """A pending argument, and the links that supply it."""

    argument: str | int
    """Its name, or its index among the positional arguments."""
    link: int
    """The number of the first link."""
    count: int | None = None
    """The number of links whose results make up a list. `None` means one result, not in a list."""


_decode_object = msgspec.json.Decoder(dict[str, Raw]).decode
_decode_list = msgspec.json.Decoder(list[Raw]).decode
_decode_slots = msgspec.json.Decoder(list[Slot]).decode


def encode_pending(args: Sequence[object], kwargs: Mapping[str, object], slots: Sequence[Slot], limit: int) -> str:
    """Return the payload for arguments that are each either `Raw` JSON or `Pending`."""
    call: dict[str, object] = {_KEY: slots}
    if _KEY in kwargs or "*" in kwargs:
        raise ArgumentsError(f"the argument names '*' and '{_KEY}' are reserved: rename the argument")
    if args:
        call["*"] = [_NULL if isinstance(value, Pending) else value for value in args]
    call |= {name: _NULL if isinstance(value, Pending) else value for name, value in kwargs.items()}
    payload = encode_json(call)
    check_size(payload, limit, "the payload of this job")
    return payload.decode()


def slots_of(text: str) -> list[Slot]:
    """Return the pending arguments of a payload."""
    try:
        return _decode_slots(_decode_object(text)[_KEY]) if text.startswith(PENDING_PREFIX) else []
    except (msgspec.MsgspecError, RecursionError):  # an ordinary argument that happens to have the name
        return []


def split_payload(text: str, value_for: Callable[[Slot], Any]) -> tuple[list[Any], dict[str, Any]]:
    """Return a payload's positional and keyword arguments as `Raw` JSON, with `value_for(slot)` for each pending one."""
    kwargs: dict[str, Any] = _decode_object(text)
    args: list[Any] = _decode_list(kwargs.pop("*", b"[]"))
    if slots := slots_of(text):
        del kwargs[_KEY]
    for slot in slots:
        if isinstance(slot.argument, str):
            kwargs[slot.argument] = value_for(slot)
        elif 0 <= slot.argument < len(args):
            args[slot.argument] = value_for(slot)
    return args, kwargs


def readable_payload(text: str) -> str:
    """Return the payload with a description in place of each pending argument.

    >>> readable_payload('{"$outputs":[{"argument":"parts","link":1,"count":2}],"parts":null,"n":7}')
    '{"parts":"<outputs of 2 jobs>","n":7}'
    """
    if not slots_of(text):
        return text
    try:
        args, kwargs = split_payload(text, describe_slot)
    except msgspec.MsgspecError:
        return text
    return encode_json({"*": args, **kwargs} if args else kwargs).decode()


def describe_slot(slot: Slot) -> str:
    if slot.count is None:
        return repr(Pending())
    return "<outputs of 1 job>" if slot.count == 1 else f"<outputs of {slot.count:,} jobs>"


def fill_payload(text: str, results: Mapping[int, str]) -> str:
    """Return the payload with its pending arguments replaced by these JSON results, which are by link number.

    >>> fill_payload('{"$outputs":[{"argument":"parts","link":1,"count":2}],"parts":null,"n":7}', {1: '"a"', 2: '"b"'})
    '{"parts":["a","b"],"n":7}'
    """

    def value_for(slot: Slot) -> Raw | list[Raw]:
        if slot.count is None:
            return Raw(results[slot.link])
        return [Raw(results[n]) for n in range(slot.link, slot.link + slot.count)]

    args, kwargs = split_payload(text, value_for)
    return encode_json({"*": args, **kwargs} if args else kwargs).decode()
