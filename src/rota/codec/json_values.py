"""JSON encoding of payload values, and error messages for values that cannot be encoded."""

from __future__ import annotations

from datetime import date, timedelta
from pathlib import PurePath
from typing import Any

import msgspec

from rota.codec.converters.pydantic import pydantic_converter
from rota.codec.dates import unfaked
from rota.codec.registry import registration_of
from rota.codec.subclasses import as_builtin
from rota.codec.values import brief, children, describe_type, is_model
from rota.errors import ArgumentsError, PayloadTooLarge


def decode_hook(kind: type, value: object) -> object:
    """Decode a type that msgspec does not support: a path, which is stored as a string, `object` or a frozen date."""
    if kind is object:
        return value
    if isinstance(kind, type) and issubclass(kind, PurePath) and isinstance(value, str):
        return kind(value)
    if (real := unfaked(kind)) is not kind:
        return msgspec.convert(value, real)
    raise ValueError(f"{kind.__qualname__} cannot be decoded from JSON")


def check_size(payload: bytes, limit: int, subject: str) -> None:
    """Raise `PayloadTooLarge` if the payload is larger than `limit` bytes."""
    if len(payload) > limit:
        raise PayloadTooLarge(
            f"{subject} is {len(payload):,} bytes and the limit is {limit:,}: "
            "store the data elsewhere and keep a reference to it (an id, a key, a path), or raise max_payload"
        )


def encoding_error(value: object, path: str, error: BaseException) -> ArgumentsError:
    """Explain why `encode_json` raised `error` for the value at `path`, naming the part that cannot be encoded."""
    try:
        path, part, error = _find_unencodable(value, path, error)
    except RecursionError as deep:
        return ArgumentsError(f"{path} is nested too deeply or contains itself: {_reason(value, deep)}")
    return ArgumentsError(f"{path} cannot be stored: {_reason(part, error)}")


def user_cause(error: BaseException | None) -> BaseException | None:
    """Return the cause that is worth chaining: an exception from the user's own type, or `None`."""
    while isinstance(error, _SELF_EXPLANATORY):
        error = error.__cause__
    return error


def encode_hook(value: object) -> object:
    """Return the JSON form of a value that msgspec does not support. Raises `NotSerializable` if it has none."""
    if isinstance(value, PurePath):
        return str(value)
    if type(plain := as_builtin(value)) is not type(value):
        return plain
    if registration := registration_of(value):
        return registration.encode(value)
    if is_model(type(value)):
        return pydantic_converter(type(value)).encode(value, type(value).__name__)
    raise NotSerializable(f"{type(value).__qualname__} is not JSON serializable")


class NotSerializable(TypeError):
    """A value cannot be serialized as JSON."""


encode_json = msgspec.json.Encoder(enc_hook=encode_hook).encode
"""Encode a value as JSON. Errors of the encoder and of the value's own code propagate; `encoding_error` explains them."""


def _find_unencodable(value: object, path: str, error: BaseException) -> tuple[str, object, BaseException]:
    """Return the path, the value and the error of the innermost part that cannot be encoded."""
    if is_model(type(value)) or registration_of(value):
        return path, value, error  # encoded as a whole, so the fields need no JSON form of their own
    for step, part in children(value):
        try:
            encode_json({part: None} if step.startswith("[key ") else part)
        except RecursionError:
            raise
        except Exception as inner:  # noqa: BLE001  # a value's own code may raise anything
            return _find_unencodable(part, path + step, inner)
    return path, value, error


def _reason(value: Any, error: BaseException) -> str:
    if isinstance(error, RecursionError):
        return "pass flatter data"
    if isinstance(error, UnicodeEncodeError):
        return f"{brief(value)} has a lone surrogate, which UTF-8 cannot encode; pass bytes (os.fsencode for file names)"
    if isinstance(error, ArgumentsError):
        return str(error)
    if isinstance(value, date | timedelta) and any(getattr(value, name, 0) for name in ("nanosecond", "nanoseconds")):
        return 'it has nanoseconds, but times are stored in microseconds; round it, as with round("us") in pandas'
    if isinstance(error, TypeError):
        hint = "pass an identifier (an id, a name) or its data instead, or see rota.register_type"
        if (type(value).__module__, type(value).__name__) == ("rota.tasks.job", "Job"):  # a layer above this one
            hint = "use job.id to refer to it, or as an argument, job.output or rota.outputs(jobs) to receive results"
        return f"it is {describe_type(value)}, which is not JSON serializable; {hint}"
    return f"{type(error).__name__}: {brief(str(error))}"


_SELF_EXPLANATORY = (msgspec.MsgspecError, NotSerializable, UnicodeEncodeError, RecursionError)
"""Errors whose traceback adds nothing to their message."""
