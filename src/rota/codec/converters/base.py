"""The converters for single values."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any, get_args

from msgspec import Raw
from msgspec.json import Decoder

from rota.codec.converters.annotations import members_of, name_of, unwrap
from rota.codec.converters.converter import Converter, check_instance
from rota.codec.json_values import SCALARS, SIZE_LIMIT, decode_hook, encode_bounded, encode_json, encoding_error, user_cause
from rota.codec.mismatch import describe_mismatch, is_stored_as_text
from rota.codec.registry import Registration
from rota.codec.roundtrip import check_finite, find_loss, roundtrip_error
from rota.codec.subclasses import as_builtin
from rota.codec.values import brief, describe_type
from rota.errors import ArgumentsError

if TYPE_CHECKING:
    from rota.codec.json_schema import Schema, Schemas


class Native(Converter):
    """An annotation that msgspec supports. `advice` ends the message about a value of another type."""

    def __init__(self, kind: Any, advice: str = "pass a value of the annotated type") -> None:
        self._decoder: Decoder[Any] = Decoder(kind, dec_hook=decode_hook)
        self.kind = kind
        self._annotated = kind is not Any
        self._advice = advice

    def dump(self, value: Any, path: str) -> Raw:
        raw = to_raw(value, path)
        try:
            decoded = self.load(raw, path, value)
        except ArgumentsError:
            check_finite(value, path)
            if is_stored_as_text(value) and not self._is_annotated_with(type(as_builtin(value))):
                problem = f"{brief(value)} is {describe_type(value)}, but the annotation is {name_of(self.kind)}"
                raise ArgumentsError(f"{path}: {problem}; {self._advice}") from None
            raise
        if loss := find_loss(value, decoded, path, annotated=self._annotated):
            raise roundtrip_error(loss)
        return raw

    def load(self, raw: Raw, path: str, given: object = None) -> Any:
        try:
            return self._decoder.decode(raw)
        except Exception as error:  # noqa: BLE001  # a type's own code may raise anything
            mismatch = describe_mismatch(error, bytes(raw), self._decoder, path, {}, given)
            raise ArgumentsError(f"{mismatch}; {self._advice}") from user_cause(error)

    def json_schema(self, schemas: Schemas) -> Schema:
        return schemas.native(self.kind)

    def _is_annotated_with(self, cls: type) -> bool:
        return any(unwrap(each) is cls for each in members_of(self.kind))


class Choice(Converter):
    """A `Literal` of values that msgspec does not take in one, such as the members of an enum."""

    def __init__(self, kind: Any) -> None:
        self._name = name_of(kind)
        self._values = {encode_json(value): value for value in get_args(kind)}
        if len(self._values) < len(get_args(kind)):
            raise TypeError("two of its values have the same JSON form")

    def dump(self, value: Any, path: str) -> Raw:
        for text, each in self._values.items():
            if type(each) is type(value) and each == value:
                return Raw(text)
        raise ArgumentsError(f"{path}: expected `{self._name}`, got {brief(value)}; pass a value of the annotated type")

    def load(self, raw: Raw, path: str) -> Any:
        if (text := encode_json(plain := ANY.load(raw, path))) not in self._values:
            raise ArgumentsError(f"{path}: expected `{self._name}`, got {brief(plain)}; pass a value of the annotated type")
        return self._values[text]

    def json_schema(self, schemas: Schemas) -> Schema:
        return {"enum": [ANY.load(Raw(text), "") for text in self._values]}


class Unsupported(Converter):
    """An annotation without a JSON form, on a parameter that callers may omit. Only a value for it is an error."""

    def __init__(self, message: str) -> None:
        self._message = message

    def dump(self, value: Any, path: str) -> Any:
        raise ArgumentsError(self._message)

    def load(self, raw: Raw, path: str) -> Any:
        raise ArgumentsError(self._message)


class Reference(Converter):
    """Stands for a converter that is still being built, in a recursive type."""

    target: Converter

    def dump(self, value: Any, path: str) -> Any:
        return self.target.dump(value, path)

    def load(self, raw: Raw, path: str) -> Any:
        return self.target.load(raw, path)

    def json_schema(self, schemas: Schemas) -> Schema:
        return schemas.recursive(self.target)


class Registered(Converter):
    """A class that was passed to `register_type`."""

    def __init__(self, cls: type, registration: Registration) -> None:
        self.cls = cls
        self._registration = registration

    def dump(self, value: Any, path: str) -> Raw:
        check_instance(value, self.cls, path)
        raw = self._encode(value, path)
        decoded = self.load(raw, path)
        with user_code(path, f"comparing {self.cls.__qualname__} values"):
            # Only a plain `__eq__` shows a loss. The JSON of equal values may differ, as in the order of a set.
            is_changed = value.__class__.__eq__ is not object.__eq__ and (value == decoded) is False
        if is_changed:
            raise ArgumentsError(
                f"{path} is {brief(value)} and would come back as {brief(decoded)}: "
                f"the functions registered for {self.cls.__qualname__} must restore an equal value"
            )
        return raw

    def load(self, raw: Raw, path: str) -> Any:
        plain = ANY.load(raw, path)
        source = f"the decode function of {self.cls.__qualname__}"
        with user_code(path, source):
            value = self._registration.decode(plain)
        if not isinstance(value, self.cls):
            raise ArgumentsError(f"{path}: {source} returned {describe_type(value)}; return an instance of the class")
        return value

    def _encode(self, value: object, path: str) -> Raw:
        source = f"the encode function of {self.cls.__qualname__}"
        with user_code(path, source):
            plain = self._registration.encode(value)
        raw = to_raw(plain, f"{path}: the result of {source}")
        check_finite(plain, path)
        return raw


class Subclass(Converter):
    """A subclass of a built-in type, or a numpy scalar type: stored as the built-in value, and constructed from it."""

    def __init__(self, cls: type, base: Converter) -> None:
        self.cls = cls
        self.base = base

    def dump(self, value: Any, path: str) -> Raw:
        check_instance(value, self.cls, path)
        raw = to_raw(self.base.dump(as_builtin(value), path), path)
        decoded = self.load(raw, path)
        if loss := find_loss(value, decoded, path):
            raise roundtrip_error(loss)
        if getattr(value, "__dict__", None) != getattr(decoded, "__dict__", None):
            raise ArgumentsError(f"{path} has attributes that would be lost: pass {self.cls.__qualname__} to register_type")
        return raw

    def load(self, raw: Raw, path: str) -> Any:
        plain = self.base.load(raw, path)
        with user_code(path, f"{self.cls.__qualname__}({brief(plain)})"):
            return self.cls(plain)

    def json_schema(self, schemas: Schemas) -> Schema:
        return self.base.json_schema(schemas)


ANY = Native(Any)


def to_raw(value: object, path: str) -> Raw:
    """Encode a value, or what a converter's `dump` returned. Raises `ArgumentsError`."""
    try:
        if type(value) in SCALARS:
            return Raw(encode_json(value))
        return value if isinstance(value, Raw) else Raw(encode_bounded(value, SIZE_LIMIT.get(), path))
    except Exception as error:  # noqa: BLE001  # a type's own code may raise anything
        raise encoding_error(value, path, error) from user_cause(error)


def check_exact_class(value: object, cls: type, path: str) -> None:
    """Reject an instance of a subclass too, because it would be restored as `cls`."""
    check_instance(value, cls, path)
    if type(value) is not cls:
        raise ArgumentsError(
            f"{path} is {describe_type(value)} and would come back as its base class {cls.__name__}: "
            f"annotate it with {type(value).__name__}, or with a union that includes it"
        )


@contextmanager
def user_code(path: str, source: str) -> Iterator[None]:
    """Turn an exception from the application's own code into an `ArgumentsError`."""
    try:
        yield
    except Exception as error:
        raise ArgumentsError(f"{path}: {source} raised {brief(error)}") from error
