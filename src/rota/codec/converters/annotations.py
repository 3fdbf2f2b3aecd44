"""Questions about type annotations."""

from __future__ import annotations

import sys
import types
import typing
from collections.abc import Iterator
from pathlib import PurePath
from typing import Annotated, Any, Final, Literal, NotRequired, Required, TypeVar, get_args, get_origin

import msgspec
from msgspec.json import Decoder

from rota.codec.dates import Real, unfaked
from rota.codec.registry import REGISTERED

_STANDS_FOR = {"LiteralString": str, "TypeGuard": bool, "TypeIs": bool}
"""Special forms of `typing` and `typing_extensions`, by name."""


def is_native(kind: Any) -> bool:
    """Return whether msgspec decodes this annotation, with no more help than `decode_hook`."""
    try:
        Decoder(kind)
        parts = list(_parts(msgspec.inspect.type_info(kind)))
    except Exception:  # noqa: BLE001  # evaluating a class's annotations may raise anything
        return False
    for part in parts:
        cls: Any = getattr(part, "cls", None)
        cls = get_origin(cls) or cls
        if cls in REGISTERED:
            return False
        if isinstance(part, msgspec.inspect.CustomType) and not (
            unfaked(cls) in (object, Real.date, Real.datetime) or (isinstance(cls, type) and issubclass(cls, PurePath))
        ):
            return False
    return True


def _parts(kind: msgspec.inspect.Type) -> Iterator[msgspec.inspect.Type]:
    seen: set[int] = set()
    stack: list[object] = [kind]
    while stack:
        found = stack.pop()
        if id(found) in seen:
            continue
        seen.add(id(found))
        if isinstance(found, tuple):
            stack.extend(found)
        elif isinstance(found, msgspec.inspect.Field):
            stack.append(found.type)
        elif isinstance(found, msgspec.inspect.Type):
            yield found
            stack.extend(getattr(found, name) for name in found.__struct_fields__ if name not in ("cls", "values"))


def unwrap(kind: Any) -> Any:
    """Return the type behind `Annotated`, `NewType`, `type` aliases, qualifiers and type variables."""
    while True:
        origin = get_origin(kind)
        if origin in (Annotated, Final, Required, NotRequired) or form_name(origin) == "ReadOnly":
            kind = get_args(kind)[0]
        elif (name := form_name(origin or kind)) in _STANDS_FOR:
            return _STANDS_FOR[name]
        elif isinstance(kind, typing.ParamSpecArgs | typing.ParamSpecKwargs):
            return Any
        elif isinstance(kind, TypeVar):
            kind = union_of(kind.__constraints__) if kind.__constraints__ else kind.__bound__ or Any
        elif isinstance(kind, typing.NewType):
            kind = kind.__supertype__
        elif type(alias := origin or kind).__name__ == "TypeAliasType":
            kind = substitute(alias.__value__, dict(zip(alias.__type_params__, get_args(kind), strict=False)))
        else:
            return type(None) if kind is None else unfaked(kind)


def form_name(kind: Any) -> str:
    """Return the name of a special form of `typing` or `typing_extensions`, such as `Required`, or else an empty string."""
    return str(kind.__name__) if issubclass(type(kind), type(Final)) else ""


def is_protocol(cls: type) -> bool:
    if sys.version_info >= (3, 13):
        return typing.is_protocol(cls)
    return bool(getattr(cls, "_is_protocol", False))


def is_unpacked(kind: Any) -> bool:
    """Return whether this is a form such as `*tuple[int, str]`, `*Ts` or `Unpack[…]`."""
    return getattr(kind, "__unpacked__", False) is True or form_name(get_origin(kind)) == "Unpack"


def tuple_items(arguments: tuple[Any, ...]) -> list[Any]:
    """Return the annotations of a tuple's items without unpacked forms. `...` follows one that may repeat."""
    items: list[Any] = []
    for each in arguments:
        if is_unpacked(each):
            inner = each if get_origin(each) is tuple else unwrap(get_args(each)[0])
            items += tuple_items(get_args(inner)) if get_origin(inner) is tuple else [Any, ...]
        else:
            items.append(each)
    return items


def union_of(members: tuple[Any, ...]) -> Any:
    return typing.Union[members]  # noqa: UP007  # `|` does not take a tuple


def is_union(kind: Any) -> bool:
    return get_origin(kind) in (typing.Union, types.UnionType)


def members_of(kind: Any) -> list[Any]:
    """Return the members of a union, including those of unions inside it."""
    inner = unwrap(kind)
    return [member for each in get_args(inner) for member in members_of(each)] if is_union(inner) else [kind]


def field_types(kind: Any) -> dict[str, Any]:
    """Return the annotations of a class's fields, with the arguments of a generic class filled in."""
    cls = get_origin(kind) or kind
    variables = dict(zip(getattr(cls, "__parameters__", ()), get_args(kind), strict=False))
    for each in cls.__mro__:
        for base in each.__dict__.get("__orig_bases__", ()):
            for variable, argument in zip(getattr(get_origin(base), "__parameters__", ()), get_args(base), strict=False):
                variables.setdefault(variable, substitute(argument, variables))
    return {name: substitute(hint, variables) for name, hint in typing.get_type_hints(cls, include_extras=True).items()}


def substitute(kind: Any, variables: dict[Any, Any]) -> Any:
    if isinstance(kind, TypeVar):
        return variables.get(kind, kind)
    parameters = getattr(kind, "__parameters__", ()) if get_origin(kind) is not None else ()
    return kind[tuple(variables.get(each, each) for each in parameters)] if parameters and variables else kind


def is_plain(kind: Any, depth: int = 8) -> bool:
    """Return whether the annotation's values are what JSON decodes to without one. `depth` ends recursive aliases."""
    kind = unwrap(kind)
    if get_origin(kind) is Literal:
        return all(type(value) in _PLAIN for value in get_args(kind))
    if get_origin(kind) is dict and get_args(kind) and unwrap(get_args(kind)[0]) not in (str, Any):
        return False
    if is_union(kind) or get_origin(kind) in (list, dict):
        return depth == 0 or all(is_plain(each, depth - 1) for each in get_args(kind))
    return kind in _PLAIN


_PLAIN = (type(None), bool, int, float, str, list, dict, Any, object)


def name_of(kind: Any) -> str:
    """Return an annotation as it is written, without modules. It does not depend on the order of a union's members."""
    if type(kind).__name__ == "TypeAliasType":
        return str(kind.__name__)
    kind = unwrap(kind)
    origin = get_origin(kind)
    arguments = get_args(kind)
    if is_union(kind):
        return " | ".join(sorted(map(name_of, arguments)))
    if origin is Literal:
        return f"Literal[{', '.join(sorted(map(repr, arguments)))}]"
    if origin is not None and arguments:
        return f"{name_of(origin)}[{', '.join(map(name_of, arguments))}]"
    return "None" if kind is type(None) else "..." if kind is ... else str(getattr(origin or kind, "__name__", kind))
