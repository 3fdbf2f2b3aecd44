"""JSON encoding of payload values within a size limit, and error messages for values that cannot be encoded."""

from __future__ import annotations

import sys
from collections import deque
from collections.abc import Callable, Iterable, Mapping
from contextvars import ContextVar
from datetime import date, timedelta
from functools import cache
from importlib.util import find_spec
from inspect import getattr_static, ismemberdescriptor
from pathlib import PurePath
from typing import Any

import msgspec

from rota._utils.type_cache import once_per_type
from rota.codec.converters.pydantic import pydantic_converter
from rota.codec.dates import unfaked
from rota.codec.registry import REGISTERED, registration_of
from rota.codec.subclasses import as_builtin
from rota.codec.values import brief, children, describe_type, fields_of, is_model
from rota.errors import ArgumentsError, PayloadTooLarge

SIZE_LIMIT = ContextVar("rota_size_limit", default=sys.maxsize)
"""The limit of the value that is being encoded, for the converters of its parts."""
SCALARS = frozenset({str, int, float, bool, type(None)})
_COLLECTIONS = (list, tuple, set, frozenset, deque)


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
        raise _too_large(subject, f"{len(payload):,}", limit)


def encoding_error(value: object, path: str, error: BaseException) -> ArgumentsError:
    """Explain why `encode_json` raised `error` for the value at `path`, naming the part that cannot be encoded."""
    if isinstance(error, PayloadTooLarge):
        return error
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
        check_repeats(value, SIZE_LIMIT.get(), type(value).__name__)
        return pydantic_converter(type(value)).encode(value, type(value).__name__)
    raise NotSerializable(f"{type(value).__qualname__} is not JSON serializable")


class NotSerializable(TypeError):
    """A value cannot be serialized as JSON."""


_encoder = msgspec.json.Encoder(enc_hook=encode_hook)
encode_json = _encoder.encode
"""Encode a value as JSON. Errors of the encoder and of the value's own code propagate; `encoding_error` explains them."""
_MAX_BUFFERED_LIMIT = 64 * 2**20
_free_buffer = [bytearray()] if find_spec("_ctypes") else []
"""The process's only buffer, unless it is in use. It reserves twice the limit in address space."""


def encode_bounded(value: object, limit: int, subject: str) -> bytes:
    """Like `encode_json`, but give up with `PayloadTooLarge` at twice the limit. `check_size` names any smaller size.

    It takes a single pass, because the value's own code may use it up, as an encoder that reads a file does.
    """
    token = SIZE_LIMIT.set(limit)
    try:
        if (buffer := _take_buffer(limit)) is None:
            check_repeats(value, limit, subject)  # several times slower than the buffer
            return encode_json(value)
        try:
            _lazy_resize()(buffer, 2 * limit + 256)
            with memoryview(buffer):  # it keeps the encoder from growing the buffer
                _encoder.encode_into(value, buffer)
            return bytes(buffer)
        except BufferError:
            raise _too_large(subject, f"over {limit:,}", limit) from None
        finally:
            if len(buffer) > 2**20:  # it would keep the memory that it has touched
                buffer.clear()
            _free_buffer.append(buffer)
    finally:
        SIZE_LIMIT.reset(token)


def _take_buffer(limit: int) -> bytearray | None:
    try:
        return _free_buffer.pop() if limit <= _MAX_BUFFERED_LIMIT else None
    except IndexError:
        return None


@cache
def _lazy_resize() -> Callable[[bytearray, int], int]:
    """Return the C API's resize. Python's own ways fill the new bytes, which would take a millisecond and occupy them all."""
    import ctypes

    return ctypes.PYFUNCTYPE(ctypes.c_int, ctypes.py_object, ctypes.c_ssize_t)(("PyByteArray_Resize", ctypes.pythonapi))


def check_repeats(value: object, limit: int, subject: str) -> None:
    """Raise `PayloadTooLarge` if the repetitions in a value alone exceed the limit, as YAML's aliases can.

    Call it before code that walks the value in Python or Pydantic, which no buffer stops. Each part is read once.
    """
    repeats: list[int] = []
    try:
        _least_size(value, {}, repeats)
    except Exception:  # noqa: BLE001  # the encoder reports a value that is too deep, or whose own code raises
        return
    if sum(repeats) > limit:
        raise _too_large(subject, f"over {limit:,}", limit)


def _least_size(value: Any, known: dict[int, tuple[int, object]], repeats: list[int]) -> int:
    """Return a lower bound of the value's bytes in JSON, and add the size of each part that is `known` to `repeats`."""
    key = id(value)
    if key in known:
        repeats.append(known[key][0])
        return repeats[-1]
    known[key] = 0, value  # it may contain itself, and it keeps its id from being used again
    size = 1
    for part in _parts(value):
        if type(part) is str:
            size += len(part) + 2
        elif type(part) in SCALARS:
            size += 2
        else:
            size += _least_size(part, known, repeats) + 1
    known[key] = size, value
    return size


def _parts(value: Any) -> Iterable[Any]:
    """Return the parts that are certain to be stored."""
    if type(value) is list:
        return value
    if type(value) is dict:
        return *value, *value.values()
    if REGISTERED and registration_of(value):
        return ()
    if is_model(type(value)):
        if _may_omit_parts(value.__class__):
            return ()
        given = value.__pydantic_fields_set__  # a field that was left at its default is omitted
        if len(given) == len(value.__dict__) and not value.__pydantic_extra__:
            return value.__dict__.values()  # type: ignore[no-any-return]
        fields = value.__dict__ | (value.__pydantic_extra__ or {})
        return [part for name, part in fields.items() if name in given or (type(part) in (list, dict) and part)]
    if isinstance(value, _COLLECTIONS):
        return value
    if isinstance(value, Mapping):
        return *value, *value.values()
    return [getattr(value, name, None) for name in _plain_fields(type(value))]


@once_per_type
def _plain_fields(kind: type) -> tuple[str, ...]:
    """Return the fields that have no getter, which might use its value up."""
    found = {name: getattr_static(kind, name, None) for name in fields_of(kind)}
    return tuple(name for name, each in found.items() if ismemberdescriptor(each) or not hasattr(each, "__get__"))


@cache
def _may_omit_parts(model: Any) -> bool:
    """Return whether a Pydantic model has a serializer or an excluded field, at any depth."""
    left, seen = [model.__pydantic_core_schema__], set()
    while left:
        if isinstance(part := left.pop(), dict | list) and id(part) not in seen:
            seen.add(id(part))
            if isinstance(part, dict) and (part.get("serialization") or part.get("serialization_exclude")):
                return True
            left += part.values() if isinstance(part, dict) else part
    return False


def _too_large(subject: str, size: str, limit: int) -> PayloadTooLarge:
    return PayloadTooLarge(
        f"{subject} is {size} bytes and the limit is {limit:,}: "
        "store the data elsewhere and keep a reference to it (an id, a key, a path), or raise max_payload"
    )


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


_SELF_EXPLANATORY = (msgspec.MsgspecError, NotSerializable, PayloadTooLarge, UnicodeEncodeError, RecursionError)
"""Errors whose traceback adds nothing to their message."""
