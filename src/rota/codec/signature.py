"""JSON encoding and decoding of a task's arguments and result, driven by the function's signature."""

from __future__ import annotations

import logging
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial
from inspect import Parameter
from typing import TYPE_CHECKING, Any

import msgspec
from msgspec import UNSET, Raw
from msgspec.json import Decoder
from msgspec.structs import asdict, astuple

from rota._utils.lazy_modules import LazyModule
from rota.codec.converters.arrays import arrays_as_lists
from rota.codec.converters.base import ANY, Native, to_raw
from rota.codec.converters.converter import Converter
from rota.codec.json_values import (
    SCALARS,
    SIZE_LIMIT,
    check_repeats,
    check_size,
    encode_bounded,
    encode_json,
    encoding_error,
    user_cause,
)
from rota.codec.mismatch import describe_mismatch, is_stored_as_text
from rota.codec.pending import Pending, slots_of, split_payload
from rota.codec.roundtrip import EXACT_TYPES, check_finite, find_loss, roundtrip_error
from rota.codec.schema import (
    KEYWORD_ONLY,
    NAMED,
    POSITIONAL_ONLY,
    VARARGS,
    VARKW,
    ArgumentSchema,
    decorator_hint,
    result_converter,
    returns_concrete_class,
    returns_set,
    schema_of,
    signature_of,
)
from rota.errors import ArgumentsError, ConfigError, PayloadTooLarge

if TYPE_CHECKING:
    from rota.codec import shapes
else:
    shapes = LazyModule("rota.codec.shapes")

log = logging.getLogger("rota")

_SAFE_LENGTH = sys.int_info.str_digits_check_threshold
"""A payload up to this length (640) cannot contain an integer too long to parse, however low Python's limit is set."""


class Signature:
    """Encodes and decodes the calls of one function.

    A payload is a JSON object of arguments by parameter name. Unnamed arguments are listed in order under `*`. Omitted
    arguments are not stored, so the defaults of the code that runs the job apply.

    Construction is cheap. Annotations are resolved on first use, so they may contain forward references. With
    `keep_result`, a return annotation that cannot be stored logs a warning then, and results are stored as plain JSON.

    >>> def send(order_id: int, lang: str = "en") -> None: ...
    >>> signature = Signature(send)
    >>> signature.encode((42,), {}, limit=1_000)
    '{"order_id":42}'
    >>> signature.decode('{"order_id":42,"lang":"de"}')
    ((), {'order_id': 42, 'lang': 'de'})
    """

    __slots__ = (
        "_field_checks",
        "_function",
        "_keep_result",
        "_name",
        "_result",
        "_result_impossible",
        "_returns_set",
        "_schema",
    )

    def __init__(self, function: Callable[..., Any], keep_result: bool = False) -> None:
        self._function = function
        self._keep_result = keep_result
        self._name: str = getattr(function, "__qualname__", type(function).__qualname__).rpartition("<locals>.")[2]
        self._schema: ArgumentSchema | None = None
        self._result: Converter | None = None
        self._result_impossible = False
        self._returns_set: bool | None = None
        self._field_checks: dict[str, Callable[[bytes, str], None]] = {}

    def check(self) -> None:
        """Resolve the annotations now. Raises `ConfigError`, naming the parameter, if one is not serializable."""
        try:
            self._resolve()
        except ArgumentsError as error:
            raise ConfigError(str(error)) from error

    def encode(self, args: tuple[Any, ...], kwargs: Mapping[str, Any], limit: int) -> str:
        """Encode the arguments of a call.

        Raises `ArgumentsError`, naming the argument, if one does not match its parameter or would not survive the round trip.
        Raises `PayloadTooLarge` if the payload is larger than `limit` bytes.
        """
        schema = self._schema or self._resolve()
        if not schema.plain or len(args) > schema.positionals:
            return self._encode_bound(schema, self._bind(schema, args, kwargs), limit)
        try:
            filled = schema.struct(*args, **kwargs)
        except TypeError:
            filled = None
        if filled is None:  # build the error outside the except block, so that the TypeError is not chained
            return self._encode_bound(schema, self._bind(schema, args, kwargs), limit)
        if schema.converters:
            self._dump_converted(schema, filled, limit)
        return self._encode_struct(schema, filled, limit).decode()

    def decode(self, text: str) -> tuple[tuple[Any, ...], dict[str, Any]]:
        """Decode a payload into positional and keyword arguments.

        Also accepts positional arguments enqueued without the function's code. An argument that another job's result will
        supply is decoded as `Pending`. Raises `ArgumentsError` on any mismatch.
        """
        schema = self._schema or self._resolve()
        if not schema.plain:
            return self._decode_bound(schema, text)
        try:
            found = asdict(schema.decoder.decode(text))
        except Exception:  # noqa: BLE001  # the slow path below produces a precise error
            found = None
        if found is None:
            return self._decode_bound(schema, text)
        if schema.converters:
            self._load_converted(schema, found)
        if schema.all_required:
            return (), found
        return (), {name: value for name, value in found.items() if value is not UNSET}

    def decode_to_run(self, text: str) -> tuple[tuple[Any, ...], dict[str, Any]]:
        """Like `decode`, but also raise `ArgumentsError` if the result must be kept and no return value could be stored."""
        call = self.decode(text)
        if self._result_impossible and (problem := self._result_problem()):
            raise ArgumentsError(f"the task did not run, because no result of it can be stored: {problem}")
        return call

    def encode_each(
        self, args: Sequence[Any], kwargs: Mapping[str, Any], limit: int
    ) -> tuple[tuple[Any, ...], dict[str, Any], frozenset[str]]:
        """Encode each argument that is not `Pending` to `Raw` JSON. Also return the names of the pending parameters."""
        schema = self._schema or self._resolve()
        return self._convert_each(schema, self._bind(schema, tuple(args), kwargs), partial(_dump, limit=limit), _UNPACK)

    def validate(self, text: str, stored: str = "{}") -> tuple[tuple[Any, ...], dict[str, Any]]:
        """Decode a payload that a person or an HTTP client has written. Unlike `decode`, also raise for an unknown field.

        An argument that is the same in the `stored` payload may have unknown fields, because a deploy may have removed them.
        """
        call = self.decode(text)
        schema = self._schema or self._resolve()
        if text.count("{") == 1 and not self._varkw(schema):  # it has no object that could have a field
            return call
        args, kwargs = split_payload(text, lambda slot: None)
        old_args, old_kwargs = split_payload(stored, lambda slot: None)
        args = [None if old_args[index : index + 1] == [raw] else raw for index, raw in enumerate(args)]
        kwargs = {name: raw for name, raw in kwargs.items() if old_kwargs.get(name) != raw}
        for name, value in schema.signature.bind_partial(*args, **kwargs).arguments.items():
            self.check_fields(name, encode_json(value))
        return call

    def check_fields(self, name: str, text: bytes) -> None:
        """Raise `ArgumentsError` if the JSON of one parameter has a field that its class would drop."""
        if name not in self._field_checks:
            schema = self._schema or self._resolve()
            self._field_checks[name] = shapes.field_check(schema.converters.get(name) or Native(schema.types[name]))
        self._field_checks[name](text, f"{self._name}: {name}")

    def check_job(self, text: str, context: str | None) -> str | None:
        """Raise unless the function can run this payload of a job. Return a warning if its meaning may have changed."""
        self.decode_to_run(text)
        return None

    def encode_continuation(self, args: tuple[Any, ...], kwargs: Mapping[str, Any], limit: int) -> str:
        """Like `encode`, for a job that keeps its context."""
        return self.encode(args, kwargs, limit)

    def by_name(self, text: str) -> dict[str, Any]:
        """Decode a payload into arguments by parameter name, including defaults. Raises like `decode`."""
        args, kwargs = self.decode(text)
        bound = (self._schema or self._resolve()).signature.bind(*args, **kwargs)
        bound.apply_defaults()
        return bound.arguments

    def decode_argument(self, name: str, text: bytes) -> Any:
        """Decode the JSON of one parameter. Raises `ArgumentsError` if it does not match the annotation."""
        schema = self._schema or self._resolve()
        return _load(schema.converters.get(name) or Native(schema.types[name]), text, f"{self._name}: {name}")

    def parameter_at(self, position: int) -> Parameter | None:
        """Return the parameter that receives the positional argument at this index, if there is one."""
        for index, parameter in enumerate((self._schema or self._resolve()).signature.parameters.values()):
            if parameter.kind is VARARGS or (index == position and parameter.kind in (POSITIONAL_ONLY, NAMED)):
                return parameter
        return None

    def has_parameter(self, name: str) -> bool:
        """Return whether the function has a parameter that can be passed by this name."""
        parameter = (self._schema or self._resolve()).signature.parameters.get(name)
        return parameter is not None and parameter.kind in (NAMED, KEYWORD_ONLY)

    def parameters(self) -> list[tuple[Parameter, Converter]]:
        """Return each parameter with its converter. That of `*args` converts a tuple, and that of `**kwargs` a dict."""
        schema = self._schema or self._resolve()
        parameters = schema.signature.parameters
        return [(each, schema.converters.get(name) or Native(schema.types[name])) for name, each in parameters.items()]

    def annotation(self, name: str) -> Any:
        """Return the resolved annotation of a parameter, or `Any`. That of `**kwargs` describes the whole dict."""
        return (self._schema or self._resolve()).types[name]

    def result(self) -> Converter:
        """Return the converter of the result. Raises `ArgumentsError` if there is none."""
        return self._result or self._result_or_plain()

    def check_result(self) -> None:
        """Raise `ArgumentsError` if the return annotation is not serializable."""
        self._resolve_result()

    def keep_only_result(self) -> None:
        """Resolve the return annotation, and let go of the function and so of its closure. Raises like `check_result`."""
        self.check_result()
        self.returns_set()
        self._function = object

    def returns_value(self) -> bool:
        """Return whether the function has a return annotation other than `None`."""
        return signature_of(self._function, self._name).return_annotation not in (Parameter.empty, None, "None", type(None))

    def returns_set(self) -> bool:
        """Return whether the return annotation is a set, or a union that has one."""
        if self._returns_set is None:
            self._returns_set = returns_set(self._function, self._name)
        return self._returns_set

    def returns_none(self) -> bool:
        """Return whether the function is annotated to return `None`."""
        return signature_of(self._function, self._name).return_annotation in (None, "None", type(None))

    def encode_result(self, value: object, limit: int) -> str:
        """Encode a return value. Raises `ArgumentsError` if it would not survive the round trip, or is far over `limit`.

        In a task's result, an array that is not annotated as one becomes a list. A step's value would return to the task.
        """
        converter = self._result or self._result_or_plain()
        path = f"{self._name}: the result"
        try:
            return bytes(_dump(converter, value, path, limit)).decode()
        except ArgumentsError:
            if not self._keep_result or "numpy" not in sys.modules:
                raise
            with suppress(ArgumentsError, RecursionError):
                check_repeats(value, limit, path)
                return bytes(_dump(converter, arrays_as_lists(value), path, limit)).decode()
            raise

    def decode_result(self, text: str) -> Any:
        """Decode a stored result. Raises `ArgumentsError` if it does not match the return annotation."""
        path = f"{self._name}: the stored result does not fit the return annotation: result"
        return _load(self._result or self._result_or_plain(), text.strip().encode(errors="surrogatepass"), path)

    def _resolve(self) -> ArgumentSchema:
        if self._schema is None:
            schema = schema_of(self._function, self._name)
            if self._keep_result and (problem := self._result_problem()):
                self._result_impossible = returns_concrete_class(self._function, self._name)
                effect = "its jobs fail without running" if self._result_impossible else "only plain JSON results are kept"
                log.warning("%s. Until then, %s", problem, effect)
            self._schema = schema
        return self._schema

    def _result_problem(self) -> str | None:
        try:
            self._resolve_result()
        except ArgumentsError as error:
            return f"{error}; or declare the task without keep_result=True"
        return None

    def _result_or_plain(self) -> Converter:
        """Return the result's converter, or the plain JSON converter if a kept result has an unusable annotation.

        The fallback is not cached: a forward reference may be defined, or a type registered, after the first use.
        """
        if self._keep_result and self._result_problem():
            return ANY
        return self._resolve_result()

    def _resolve_result(self) -> Converter:
        self._result = self._result or result_converter(self._function, self._name)
        return self._result

    def _bind(self, schema: ArgumentSchema, args: tuple[Any, ...], kwargs: Mapping[str, Any]) -> dict[str, Any]:
        try:
            return schema.signature.bind(*args, **kwargs).arguments
        except TypeError as error:
            parameters = ", ".join(
                f"{_STARS.get(parameter.kind, '')}{parameter.name}{'' if parameter.default is parameter.empty else '=…'}"
                for parameter in schema.signature.parameters.values()
            )
            hint = decorator_hint(self._function) if "missing" in str(error) else ""
            raise ArgumentsError(
                f"{self._name}({parameters}) cannot be called like this: {error}; check the arguments{hint}"
            ) from None

    def _encode_bound(self, schema: ArgumentSchema, arguments: dict[str, Any], limit: int) -> str:
        """Encode arguments that are bound to parameter names. This is the slow path of `encode`, for any signature."""
        if "*" in arguments.get(self._varkw(schema), {}):
            raise ArgumentsError(f"{self._name}: the argument name '*' is reserved for positional arguments: rename it")
        if schema.unfilled and (missing := schema.unfilled - arguments.keys()):
            raise self._unfilled(min(missing))
        for name in filter(arguments.__contains__, schema.converters):
            raw = _dump(schema.converters[name], arguments[name], f"{self._name}: {name}", limit)
            unpack = _UNPACK.get(schema.signature.parameters[name].kind)
            arguments[name] = raw if unpack is None else unpack.decode(raw)
        fields = dict(zip(schema.names, schema.struct.__struct_fields__, strict=True))
        filled = schema.struct(**{fields[name]: value for name, value in arguments.items()})
        self._encode_struct(schema, filled, limit)
        args, kwargs = self._split(schema, arguments)
        payload = encode_json({"*": args, **kwargs} if args else kwargs)
        check_size(payload, limit, f"the payload of {self._name}")
        return payload.decode()

    def _decode_bound(self, schema: ArgumentSchema, text: str) -> tuple[tuple[Any, ...], dict[str, Any]]:
        """Decode a payload by binding its arguments to the parameters. This is the slow path of `decode`."""
        if slots_of(text):
            raw_args, raw_kwargs = split_payload(text, lambda slot: Pending())
            return self._convert_each(schema, self._bind(schema, tuple(raw_args), raw_kwargs), _load_any, {})[:2]
        try:
            raw = _RAW.decode(text)
            args = _RAW_LIST.decode(raw.pop("*", b"[]"))
        except Exception as error:  # noqa: BLE001  # no user code has run yet, so the payload is at fault
            raise ArgumentsError(f"{self._name}: the payload is not a JSON object of arguments: {error}") from None
        arguments = self._bind(schema, tuple(args), raw)
        payload = encode_json({schema.labels[name]: value for name, value in arguments.items()})
        try:
            filled = schema.decoder.decode(payload)
        except Exception as error:  # noqa: BLE001  # a type's own code may raise anything
            raise self._mismatch_error(schema, payload, error) from user_cause(error)
        found = {name: value for name, value in _arguments(schema, filled) if value is not UNSET}
        self._load_converted(schema, found)
        return self._split(schema, found)

    def _convert_each(
        self,
        schema: ArgumentSchema,
        arguments: dict[str, Any],
        convert: Callable[[Converter, Any, str], Any],
        unpack: Mapping[object, Decoder[Any]],
    ) -> tuple[tuple[Any, ...], dict[str, Any], frozenset[str]]:
        """Convert the arguments one by one, leaving the pending ones in their places, also within `*args` and `**kwargs`."""

        def converted(name: str, value: object) -> Any:
            converter = schema.converters.get(name) or Native(schema.types[name])
            result = convert(converter, value, f"{self._name}: {name}")
            decoder = unpack.get(schema.signature.parameters[name].kind)
            return result if decoder is None else decoder.decode(result)

        pending = set()
        for name, value in arguments.items():
            kind = schema.signature.parameters[name].kind
            if kind is not VARARGS and kind is not VARKW:
                if isinstance(value, Pending):
                    pending.add(name)
                else:
                    arguments[name] = converted(name, value)
                continue
            items: dict[Any, Any] = dict(enumerate(value)) if kind is VARARGS else dict(value)
            known = {key: item for key, item in items.items() if not isinstance(item, Pending)}
            if len(known) < len(items):
                pending.add(name)
            if known and kind is VARARGS:
                items.update(zip(known, converted(name, tuple(known.values())), strict=True))
            elif known:
                items.update(converted(name, known))
            arguments[name] = tuple(items.values()) if kind is VARARGS else items
        return *self._split(schema, arguments), frozenset(pending)

    def _dump_converted(self, schema: ArgumentSchema, filled: msgspec.Struct, limit: int) -> None:
        for name, converter in schema.converters.items():
            if (value := getattr(filled, name)) is not UNSET:
                setattr(filled, name, _dump(converter, value, f"{self._name}: {name}", limit))
            elif name in schema.unfilled:
                raise self._unfilled(name)

    def _unfilled(self, name: str) -> ArgumentsError:
        return ArgumentsError(
            f"{self._name} would get the Depends object itself as {name}, because a job has no request that resolves it: "
            "pass the argument, or remove the parameter and get a session or a client from @app.resource"
        )

    def _load_converted(self, schema: ArgumentSchema, found: dict[str, Any]) -> None:
        for name, converter in schema.converters.items():
            if (raw := found.get(name, UNSET)) is not UNSET:
                found[name] = _load(converter, raw, f"{self._name}: {name}")

    def _split(self, schema: ArgumentSchema, arguments: dict[str, Any]) -> tuple[tuple[Any, ...], dict[str, Any]]:
        """Split arguments into positional and keyword. If *args is used, all parameters before it are positional."""
        kinds = {name: parameter.kind for name, parameter in schema.signature.parameters.items()}
        more = next((tuple(arguments[name]) for name in arguments if kinds[name] is VARARGS), ())
        by_position = (POSITIONAL_ONLY, NAMED) if more else (POSITIONAL_ONLY,)
        args = tuple(arguments[name] for name in kinds if name in arguments and kinds[name] in by_position)
        kwargs = {
            name: value
            for name, value in arguments.items()
            if kinds[name] in (NAMED, KEYWORD_ONLY) and kinds[name] not in by_position
        }
        return args + more, kwargs | arguments.get(self._varkw(schema), {})

    def _varkw(self, schema: ArgumentSchema) -> str:
        """Return the name of the `**kwargs` parameter, or an empty string."""
        return next((name for name, parameter in schema.signature.parameters.items() if parameter.kind is VARKW), "")

    def _encode_struct(self, schema: ArgumentSchema, filled: msgspec.Struct, limit: int) -> bytes:
        """Return the payload, after checking its size and its round trip."""
        given = astuple(filled)
        kinds = tuple(map(type, given))
        is_exact = kinds == schema.exact_types
        subject = f"the payload of {self._name}"
        try:
            payload = encode_json(filled) if is_exact or _FLAT.issuperset(kinds) else encode_bounded(filled, limit, subject)
        except PayloadTooLarge:
            raise
        except Exception as error:  # noqa: BLE001  # a type's own code may raise anything
            for name, value in _arguments(schema, filled):
                try:
                    encode_json(value)
                except Exception as inner:  # noqa: BLE001  # a value's own code may raise anything
                    raise encoding_error(value, f"{self._name}: {name}", inner) from user_cause(inner)
            raise ArgumentsError(f"{self._name}: the arguments cannot be stored: {error}") from user_cause(error)
        check_size(payload, limit, subject)
        if not is_exact or len(payload) > _SAFE_LENGTH:  # otherwise the types guarantee a match
            self._verify(schema, filled, payload, given, kinds)
        return payload

    def _verify(
        self, schema: ArgumentSchema, filled: msgspec.Struct, payload: bytes, given: tuple[Any, ...], kinds: tuple[type, ...]
    ) -> None:
        """Decode the payload and compare it with the `given` values of these `kinds`: the worker must see what was passed."""
        try:
            decoded = schema.decoder.decode(payload)
            decode_error = None
        except Exception as error:  # noqa: BLE001  # a type's own code may raise anything
            decoded, decode_error = None, error
        if decode_error is not None:
            for name, value in _arguments(schema, filled):
                check_finite(value, f"{self._name}: {name}")
                if is_stored_as_text(value) and name not in schema.converters:
                    Native(schema.types[name]).dump(value, f"{self._name}: {name}")
            raise self._mismatch_error(schema, payload, decode_error, filled) from user_cause(decode_error)
        assert decoded is not None
        got = astuple(decoded)
        if EXACT_TYPES.issuperset(kinds) and kinds == tuple(map(type, got)) and given == got:
            return
        for name, one, other in zip(schema.names, given, got, strict=True):
            if name in schema.converters:  # the converter has checked it
                continue
            if loss := find_loss(one, other, f"{self._name}: {name}", annotated=schema.types[name] is not Any):
                raise roundtrip_error(loss)

    def _mismatch_error(
        self, schema: ArgumentSchema, payload: bytes, error: Exception, filled: object = None
    ) -> ArgumentsError:
        names = {label: name for name, label in schema.labels.items()}
        mismatch = describe_mismatch(error, payload, schema.decoder, "arguments", names, filled)
        return ArgumentsError(f"{self._name}: {mismatch}; pass a value of the annotated type")


def _dump(converter: Converter, value: object, path: str, limit: int) -> Raw:
    # Only a converter that hands the whole value to msgspec is bounded by itself.
    if type(value) not in SCALARS and type(converter) is not Native and getattr(converter, "whole", None) is None:
        check_repeats(value, limit, path)
    token = SIZE_LIMIT.set(limit)
    try:
        return to_raw(converter.dump(value, path), path)
    except RecursionError:
        raise ArgumentsError(f"{path} is nested too deeply or contains itself: pass flatter data") from None
    finally:
        SIZE_LIMIT.reset(token)


def _load(converter: Converter, text: bytes | Raw, path: str) -> Any:
    try:
        return converter.load(Raw(text), path)
    except RecursionError:
        raise ArgumentsError(f"{path} is nested too deeply: pass flatter data") from None


def _load_any(converter: Converter, raw: object, path: str) -> Any:
    return _load(converter, encode_json(raw), path)


def _arguments(schema: ArgumentSchema, filled: msgspec.Struct) -> Iterator[tuple[str, Any]]:
    return zip(schema.names, astuple(filled), strict=True)


_FLAT = EXACT_TYPES | {Raw}
"""Types without parts, which cannot expand."""
_RAW = Decoder(dict[str, Raw])
_RAW_LIST = Decoder(list[Raw])
_UNPACK: dict[object, Decoder[Any]] = {VARARGS: _RAW_LIST, VARKW: _RAW}
_STARS: dict[object, str] = {VARARGS: "*", VARKW: "**"}
