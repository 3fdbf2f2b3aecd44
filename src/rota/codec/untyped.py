"""Encoding of arguments for a task that is known only by name, without its code or annotations."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

import msgspec

from rota._utils.lazy_modules import LazyModule
from rota.codec.json_values import check_repeats, check_size, encode_bounded, encoding_error, user_cause
from rota.codec.registry import REGISTERED, registration_of
from rota.codec.roundtrip import check_finite
from rota.codec.typed_json import check_typed
from rota.errors import ArgumentsError, PayloadTooLarge

if TYPE_CHECKING:
    from rota.codec import orm_rows
else:
    orm_rows = LazyModule("rota.codec.orm_rows")


def encode_untyped(args: tuple[Any, ...], kwargs: Mapping[str, Any], limit: int) -> str:
    """Encode a call without the task's code: positional arguments under `*`, keyword arguments by name.

    Dates, UUIDs, Decimals, enums, sets, dataclasses and other types with a standard JSON form are encoded in that form. The
    worker decodes and validates them against the task's annotations. Any other value raises `ArgumentsError`, naming its path.

    >>> encode_untyped((1, 2), {"lang": "de"}, limit=1_000)
    '{"*":[1,2],"lang":"de"}'
    """
    if "*" in kwargs:
        raise ArgumentsError("the argument name '*' is reserved for positional arguments: rename it")
    call = {"*": args, **kwargs} if args else kwargs
    try:
        payload = _encode(call, limit, "the payload of this job")
    except PayloadTooLarge:
        raise
    except Exception as error:  # noqa: BLE001  # a value's own code may raise anything
        for path, value in _labelled(args, kwargs):
            try:
                _encode(value, limit, path)
            except Exception as inner:  # noqa: BLE001  # a value's own code may raise anything
                raise encoding_error(value, path, inner) from user_cause(inner)
        raise ArgumentsError(f"the arguments cannot be stored: {error}") from user_cause(error)
    check_size(payload, limit, "the payload of this job")
    _check_decodable(payload)
    if any(marker in payload for marker in _NON_FINITE_MARKERS):
        for path, value in _labelled(args, kwargs):
            check_finite(value, path)
    if payload.rfind(b"{") > 0:  # a row is a JSON object
        for path, value in _labelled(args, kwargs):
            orm_rows.warn_of_rows(value, path)
    return payload.decode()


def encode_value(value: object, path: str, limit: int) -> str:
    """Encode one value in the same way. `path` names it in errors."""
    try:
        payload = _encode(value, limit, path)
    except Exception as error:  # noqa: BLE001  # a value's own code may raise anything
        raise encoding_error(value, path, error) from user_cause(error)
    check_size(payload, limit, path)
    _check_decodable(b'{"":%b}' % payload)
    if any(marker in payload for marker in _NON_FINITE_MARKERS):
        check_finite(value, path)
    if b"{" in payload:
        orm_rows.warn_of_rows(value, path)
    return payload.decode()


def raw_json(text: str) -> msgspec.Raw:
    """Return JSON that a person typed as a value that is stored unchanged, so that its numbers keep their digits."""
    check_typed(text)
    try:
        msgspec.json.decode(text)
    except (msgspec.DecodeError, UnicodeEncodeError, RecursionError) as error:
        raise ArgumentsError(f'the value is not JSON ({error}): a string needs double quotes, as in "yes"') from None
    return msgspec.Raw(text.strip().encode())


def _encode(value: object, limit: int, subject: str) -> bytes:
    if REGISTERED:
        check_repeats(value, limit, subject)
        value = _apply_registrations(value)
    return encode_bounded(value, limit, subject)


def _apply_registrations(value: object) -> object:
    """Encode registered types first: msgspec would write a dataclass or an enum in its own way, without calling the hook."""
    if registration := registration_of(value):
        return registration.encode(value)
    if type(value) is dict:
        return {key: _apply_registrations(item) for key, item in value.items()}
    if type(value) is list or type(value) is tuple:
        return [_apply_registrations(item) for item in value]
    return value


_NON_FINITE_MARKERS = (b"null", b'nan":', b'inf":')
"""What msgspec writes for a NaN or an infinity, as a value or a key. A payload without these needs no search."""


def _check_decodable(payload: bytes) -> None:
    try:
        _decode_shallow(payload)
    except (msgspec.DecodeError, RecursionError) as error:
        raise ArgumentsError(f"the arguments cannot be stored, because they could not be decoded again: {error}") from None


_decode_shallow = msgspec.json.Decoder(dict[str, msgspec.Raw]).decode


def _labelled(args: tuple[Any, ...], kwargs: Mapping[str, Any]) -> list[tuple[str, Any]]:
    return [(f"argument {index}", value) for index, value in enumerate(args, 1)] + list(kwargs.items())
