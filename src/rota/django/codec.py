"""Django's JSON rules for arguments and results. Annotations are ignored, unlike for plain Rota tasks."""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping, Sequence
from typing import Any

import msgspec

from rota._utils.signatures import read_signature
from rota.codec import Signature, encode_untyped
from rota.codec.json_values import check_repeats
from rota.codec.pending import Pending, readable_payload
from rota.django.framework import normalize_json
from rota.django.parameters import Parameters
from rota.errors import ArgumentsError
from rota.tasks.current_job import current_job

_REMEDY = (
    "A Django task takes and returns only JSON values: use a model's pk, str(uuid) or date.isoformat(). For typed arguments, "
    "declare the task with rota.django.app.task"
)
_decode_object = msgspec.json.Decoder(dict[str, Any]).decode


def json_value(value: object, limit: int) -> Any:
    """Return the value as it is after a JSON round trip: sequences are lists, and keys and enum members are plain.

    Raises `TypeError` or `ValueError` if JSON cannot hold it, and `PayloadTooLarge` if it expands beyond `limit`.
    """
    check_repeats(value, limit, "the value")
    try:
        normalized = normalize_json(value)
    except TypeError as error:
        raise TypeError(f"{error}. {_REMEDY}") from None
    try:
        return json.loads(json.dumps(normalized, allow_nan=False))
    except ValueError as error:
        raise TypeError(f"Unsupported value: {error}") from None


def json_call(args: Sequence[Any], kwargs: Mapping[str, Any], limit: int) -> tuple[list[Any], dict[str, Any]]:
    """Like `json_value`, for the arguments of a call. The output of another job stays as it is."""
    if not any(isinstance(each, Pending) for each in (*args, *kwargs.values())):
        plain_args, plain_kwargs = json_value([args, kwargs], limit)
        return plain_args, plain_kwargs
    return _each(args, kwargs, lambda value: json_value(value, limit))


def shown_call(args: Sequence[Any], kwargs: Mapping[str, Any]) -> tuple[list[Any], dict[str, Any]]:
    """Return the arguments for a `TaskResult`, in which a description stands for each output."""
    return _each(args, kwargs, lambda value: value, repr)


def _each(
    args: Sequence[Any], kwargs: Mapping[str, Any], convert: Callable[[Any], Any], pending: Callable[[Any], Any] = lambda it: it
) -> tuple[list[Any], dict[str, Any]]:
    def one(value: object) -> Any:
        return pending(value) if isinstance(value, Pending) else convert(value)

    return list(map(one, args)), {name: one(value) for name, value in kwargs.items()}


def decode_call(text: str) -> tuple[tuple[Any, ...], dict[str, Any]]:
    """Return the positional and keyword arguments of a stored job. Raises `ArgumentsError` if it is malformed."""
    try:
        kwargs = _decode_object(readable_payload(text))
    except msgspec.MsgspecError as error:
        raise ArgumentsError(f"the payload is not a JSON object of arguments: {error}") from None
    args = kwargs.pop("*", [])
    if not isinstance(args, list):
        raise ArgumentsError("the payload's positional arguments, under '*', are not a list")
    return tuple(args), kwargs


class JsonSignature(Signature):
    """Stores a call as it was made. With `must_bind`, decoding rejects a call that does not fit the parameters."""

    __slots__ = ("_must_bind", "_names", "_parameters")

    def __init__(self, function: Callable[..., Any], names: Parameters, must_bind: bool) -> None:
        super().__init__(function)
        self._names = names
        self._parameters = read_signature(function)
        self._must_bind = must_bind

    def check(self) -> None:
        """Accept any annotations."""

    def encode(self, args: tuple[Any, ...], kwargs: Mapping[str, Any], limit: int) -> str:
        plain_args, plain_kwargs = json_value([args, kwargs], limit)
        return encode_untyped(plain_args, plain_kwargs, limit)

    def encode_continuation(self, args: tuple[Any, ...], kwargs: Mapping[str, Any], limit: int) -> str:
        """Pass the arguments by name if possible, because the job's context has the names of its first ones."""
        named = dict(zip(self._names.positional, args, strict=False))
        if len(named) == len(args) and named.keys() <= self._names.keywords - kwargs.keys():
            return self.encode((), named | dict(kwargs), limit)
        if not self._names.is_current(current_job()._claimed.context):
            raise ArgumentsError("the task's parameters have changed since its job was enqueued: pass the arguments by name")
        return self.encode(args, kwargs, limit)

    def encode_each(
        self, args: Sequence[Any], kwargs: Mapping[str, Any], limit: int
    ) -> tuple[tuple[Any, ...], dict[str, Any], frozenset[str]]:
        given = (*zip(self._names.positional, args, strict=False), *kwargs.items())
        raw_args, raw_kwargs = _each(args, kwargs, lambda value: msgspec.Raw(msgspec.json.encode(json_value(value, limit))))
        return tuple(raw_args), raw_kwargs, frozenset(name for name, value in given if isinstance(value, Pending))

    def has_parameter(self, name: str) -> bool:
        return name in self._names.keywords

    def check_job(self, text: str, context: str | None) -> str | None:
        call = self._names.aligned(context, *self.decode(text))
        self._bind_call(call.args, call.kwargs)
        return call.warning

    def decode(self, text: str) -> tuple[tuple[Any, ...], dict[str, Any]]:
        args, kwargs = decode_call(text)
        if self._must_bind:
            self._parameters.bind(*args, **kwargs)
        return args, kwargs

    def validate(self, text: str, stored: str = "{}") -> tuple[tuple[Any, ...], dict[str, Any]]:
        self.by_name(text)
        return decode_call(text)

    def by_name(self, text: str) -> dict[str, Any]:
        return self._bind_call(*decode_call(text))

    def _bind_call(self, args: Sequence[Any], kwargs: Mapping[str, Any]) -> dict[str, Any]:
        try:
            bound = self._parameters.bind(*args, **kwargs)
        except TypeError as error:
            raise ArgumentsError(f"{self._name} cannot be called like this: {error}; check the arguments") from None
        bound.apply_defaults()
        return bound.arguments

    def encode_result(self, value: object, limit: int) -> str:
        return "null" if value is None else msgspec.json.encode(json_value(value, limit)).decode()

    def decode_result(self, text: str) -> Any:
        return msgspec.json.decode(text)
