"""The schema of a task's arguments: a msgspec Struct built from the function's parameters.

Annotations are resolved here, so the names in them must exist by then.
"""

from __future__ import annotations

import inspect
import typing
from collections import abc
from collections.abc import Awaitable, Callable, Coroutine
from inspect import Parameter
from types import UnionType
from typing import Annotated, Any, NamedTuple, get_args, get_origin

import msgspec
from msgspec.json import Decoder

from rota._utils.signatures import read_signature
from rota.codec.converters.annotations import is_unpacked
from rota.codec.converters.base import ANY, Native, Unsupported
from rota.codec.converters.build import converter_for
from rota.codec.converters.converter import Converter
from rota.codec.json_values import decode_hook
from rota.errors import ArgumentsError

POSITIONAL_ONLY, NAMED, VARARGS, KEYWORD_ONLY, VARKW = (
    Parameter.POSITIONAL_ONLY,
    Parameter.POSITIONAL_OR_KEYWORD,
    Parameter.VAR_POSITIONAL,
    Parameter.KEYWORD_ONLY,
    Parameter.VAR_KEYWORD,
)


class ArgumentSchema(NamedTuple):
    """A function's parameters, with their annotations resolved."""

    signature: inspect.Signature
    struct: type[msgspec.Struct]
    """One field per parameter. A field is `UNSET` if the call uses the default."""
    decoder: Decoder[Any]
    names: tuple[str, ...]
    """The parameter names, in field order."""
    labels: dict[str, str]
    """The JSON name of each parameter's field."""
    plain: bool
    """Whether every parameter can be passed by name and is a valid field name, so that the payload is the struct itself."""
    positionals: int
    """The most positional arguments that a plain function takes."""
    all_required: bool
    """Whether no parameter has a default, so that no field is ever `UNSET`."""
    exact_types: tuple[object, ...]
    """Each parameter's type if values of exactly that type need no round-trip check, otherwise `None`."""
    types: dict[str, Any]
    """Each parameter's annotation. That of `*args` is a tuple, and that of `**kwargs` a dict."""
    converters: dict[str, Converter]
    """The converters of the parameters that msgspec cannot decode by itself. Their fields hold `Raw` JSON."""
    unfilled: set[str]
    """The parameters with a default such as `Depends(…)` that no decorator resolves. A call must pass them."""


def schema_of(function: Callable[..., Any], name: str) -> ArgumentSchema:
    """Build the schema of a function's arguments.

    Raises `ArgumentsError`, naming the parameter, if one that every call must pass is not serializable.
    """
    signature = signature_of(function, name)
    signature = signature.replace(parameters=_with_injected_defaults(function, signature))
    parameters = tuple(signature.parameters.values())
    types: dict[str, Any] = {}
    converters: dict[str, Converter] = {}
    for parameter in parameters:
        types[parameter.name], converter = _parameter_type(function, parameter, name)
        if converter is not None:
            converters[parameter.name] = converter
    unfilled = {each.name for each in parameters if type(each.default).__name__ in ("Depends", "Security")}
    if hasattr(function, "__wrapped__"):
        unfilled.clear()
    for each in unfilled - converters.keys():  # only calls with converters look for them, so that others pay nothing
        converters[each] = Native(types[each])
    # Structs cannot have fields like `__x`, the legacy spelling of positional-only parameters.
    plain = all(each.kind in (NAMED, KEYWORD_ONLY) and each.name[:2] != "__" for each in parameters)
    labels = {parameter.name: _label(index, parameter) for index, parameter in enumerate(parameters)}
    struct = _struct(parameters, types | dict.fromkeys(converters, msgspec.Raw), labels, plain)
    return ArgumentSchema(
        signature=signature,
        struct=struct,
        decoder=Decoder(struct, dec_hook=decode_hook),
        names=tuple(labels),
        labels=labels,
        plain=plain,
        positionals=sum(parameter.kind is NAMED for parameter in parameters),
        all_required=all(parameter.default is Parameter.empty for parameter in parameters),
        exact_types=tuple(kind if kind in (int, str, bool) else None for kind in types.values()),
        types=types,
        converters=converters,
        unfilled=unfilled,
    )


def result_converter(function: Callable[..., Any], name: str) -> Converter:
    """Return the converter for the function's return value, or for the awaited value of a coroutine function."""
    if signature_of(function, name).return_annotation is Parameter.empty:
        return ANY
    kind = _result_type(function, name)
    return converter_for(kind, f"{name}: the result") or Native(kind, _RESULT_ADVICE)


def returns_concrete_class(function: Callable[..., Any], name: str) -> bool:
    """Return whether the return annotation is one class, and not an interface that plain JSON values may implement."""
    try:
        kind = _result_type(function, name)
    except ArgumentsError:
        return False
    return isinstance(kind, type) and not inspect.isabstract(kind) and typing.Protocol not in kind.__bases__


def returns_set(function: Callable[..., Any], name: str) -> bool:
    """Return whether the return annotation is a set, or a union that has one."""
    kind = _result_type(function, name)
    members = typing.get_args(kind) if get_origin(kind) in (typing.Union, UnionType) else (kind,)
    return any((get_origin(each) or each) in (set, frozenset, abc.Set, abc.MutableSet) for each in members)


def _result_type(function: Callable[..., Any], name: str) -> Any:
    annotation = signature_of(function, name).return_annotation
    if annotation is Parameter.empty:
        return Any
    kind = _resolve(function, "return", annotation, f"{name}: the return annotation")
    if get_origin(kind) in (Coroutine, Awaitable):
        kind = get_args(kind)[-1]
    return None if kind in (typing.NoReturn, typing.Never) else kind


_RESULT_ADVICE = "return a value of the annotated type, or change the annotation"


def signature_of(function: Callable[..., Any], name: str) -> inspect.Signature:
    """Return the function's signature with unresolved annotations. Raises `ArgumentsError` if it cannot be inspected."""
    try:
        return read_signature(function)
    except (TypeError, ValueError) as error:
        raise ArgumentsError(f"{name}: its signature cannot be read ({error}): declare a plain function as the task") from error


def _struct(
    parameters: tuple[Parameter, ...], types: dict[str, Any], labels: dict[str, str], plain: bool
) -> type[msgspec.Struct]:
    def field(index: int, parameter: Parameter) -> Any:
        name = parameter.name if plain else f"p{index}"
        required = parameter.default is Parameter.empty and parameter.kind not in (VARARGS, VARKW)
        return (name, types[parameter.name]) if required else (name, types[parameter.name], msgspec.UNSET)

    fields = [field(index, parameter) for index, parameter in enumerate(parameters)]
    # Give the struct the function's positional parameters, so that its constructor binds a plain call at C speed.
    by_position = sum(parameter.kind is NAMED for parameter in parameters) if plain else 0
    return msgspec.defstruct(
        "Arguments",
        fields[by_position:],
        bases=(msgspec.defstruct("Positional", fields[:by_position]),),
        kw_only=True,
        forbid_unknown_fields=True,
        rename=None if plain else {f"p{index}": label for index, label in enumerate(labels.values())},
    )


def _label(index: int, parameter: Parameter) -> str:
    # A positional-only parameter may share its name with a key of **kwargs, so it is labelled by position.
    if parameter.kind is POSITIONAL_ONLY:
        return f"{index}"
    if parameter.kind is VARARGS:
        return "*"
    return "**" if parameter.kind is VARKW else parameter.name


def _parameter_type(function: Callable[..., Any], parameter: Parameter, name: str) -> tuple[Any, Converter | None]:
    optional = parameter.default is not Parameter.empty or parameter.kind in (VARARGS, VARKW)
    try:
        kind = _field_type(function, parameter, name)
    except ArgumentsError as error:
        if not optional:
            raise
        return Any, Unsupported(str(error))
    try:
        return kind, converter_for(kind, f"{name}: the parameter {parameter.name!r}", optional=optional)
    except ArgumentsError as error:
        error.args = (f"{error}{decorator_hint(function)}",)
        raise


def decorator_hint(function: Callable[..., Any]) -> str:
    """Return a sentence for an error about a parameter, if the function has a decorator that might supply it."""
    if not hasattr(function, "__wrapped__"):
        return ""
    names = ", ".join(getattr(function, "decorator_names", ()))
    return (
        f". If its decorator{names and f' ({names})'} supplies that argument, give the parameter a default such as None, or "
        "set the wrapper's __signature__ to what callers pass"
    )


def _with_injected_defaults(function: Callable[..., Any], signature: inspect.Signature) -> list[Parameter]:
    """Make parameters such as `db: Annotated[Session, Depends(…)]` optional, if there is a decorator to supply them."""
    parameters = list(signature.parameters.values())
    if not hasattr(function, "__wrapped__"):
        return parameters
    by_name = False
    for index, parameter in enumerate(parameters):
        if parameter.kind not in (NAMED, KEYWORD_ONLY):
            if by_name and parameter.kind is VARARGS:  # it cannot follow a keyword-only parameter
                return list(signature.parameters.values())
        elif parameter.default is Parameter.empty and _is_injected(function, parameter):
            parameters[index] = parameter.replace(default=_INJECTED)
        elif parameter.default is Parameter.empty and (by_name or any(each.default is _INJECTED for each in parameters)):
            by_name = True  # a required positional parameter cannot follow an optional one
        if by_name and parameter.kind is NAMED:
            parameters[index] = parameters[index].replace(kind=KEYWORD_ONLY)
    return parameters


def _is_injected(function: Callable[..., Any], parameter: Parameter) -> bool:
    try:
        kind = _field_type(function, parameter, "")
    except ArgumentsError:
        return False
    if get_origin(kind) is not Annotated:
        return False
    if any(type(marker).__name__ in _INJECTION_MARKERS for marker in kind.__metadata__):
        return True
    try:
        converter_for(kind, "")
    except ArgumentsError:
        return True
    return False


_INJECTION_MARKERS = frozenset({"Depends", "Dependant", "Provide", "Closing", "Inject"})


class _Injected:
    def __repr__(self) -> str:
        return "<injected>"


_INJECTED = _Injected()


def _field_type(function: Callable[..., Any], parameter: Parameter, name: str) -> Any:
    where = f"{name}: the annotation of {parameter.name!r}"
    kind: Any = Any
    if parameter.annotation is not Parameter.empty:
        kind = _resolve(function, parameter.name, parameter.annotation, where)
    if parameter.kind is VARARGS:
        return tuple[kind] if is_unpacked(kind) else tuple[kind, ...]
    if parameter.kind is VARKW:
        return get_args(kind)[0] if get_origin(kind) is typing.Unpack else dict[str, kind]
    return kind


def _resolve(function: Callable[..., Any], key: str, annotation: object, where: str) -> Any:
    inner = inspect.unwrap(function)
    inner = getattr(inner, "func", inner)  # functools.partial
    globals_ = getattr(inner, "__globals__", None) or getattr(type(inner).__call__, "__globals__", {})
    holder = type("Holder", (), {"__annotations__": {key: annotation}})
    try:
        kind = typing.get_type_hints(holder, globalns=globals_, include_extras=True)[key]
    except Exception as error:
        raise ArgumentsError(
            f"{where} cannot be read ({type(error).__name__}: {error}): "
            "the names in it must exist in the task's module when the task is first used (not only under TYPE_CHECKING)"
        ) from error
    return Any if kind is object else kind
