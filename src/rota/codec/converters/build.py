"""Builds the converter for an annotation."""

from __future__ import annotations

import dataclasses
import os
from collections import Counter, OrderedDict, abc, defaultdict, deque
from collections.abc import Callable
from enum import Enum
from pathlib import Path
from typing import Any, Literal, get_args, get_origin

import msgspec
from msgspec import Raw

from rota._utils.signatures import read_signature
from rota.codec.converters.annotations import (
    field_types,
    form_name,
    is_native,
    is_plain,
    is_protocol,
    is_union,
    members_of,
    name_of,
    tuple_items,
    unwrap,
)
from rota.codec.converters.arrays import NumpyArray, is_array_class
from rota.codec.converters.base import ANY, Choice, Native, Reference, Registered, Subclass, Unsupported
from rota.codec.converters.containers import Array, Field, Map, Record, Tuple, WholeMap
from rota.codec.converters.converter import Converter
from rota.codec.converters.pydantic import is_pydantic, model_keys, pydantic_converter
from rota.codec.converters.unions import Member, Union
from rota.codec.registry import REGISTERED
from rota.codec.subclasses import builtin_base, imported_numpy
from rota.codec.values import fields_of, is_model
from rota.errors import ArgumentsError

_ARRAYS: dict[Any, Callable[[list[Any]], Any]] = {
    **dict.fromkeys((list, abc.Iterable, abc.Collection, abc.Reversible, abc.Sequence, abc.MutableSequence), list),
    **dict.fromkeys((set, abc.Set, abc.MutableSet), set),
    frozenset: frozenset,
    tuple: tuple,
    deque: deque,
}
_MAPS: dict[Any, Callable[[dict[Any, Any]], Any]] = {
    **dict.fromkeys((dict, abc.Mapping, abc.MutableMapping), dict),
    OrderedDict: OrderedDict,
    Counter: Counter,
}
_ABSTRACT = (abc.Collection, abc.Sequence, abc.MutableSequence, abc.Set, abc.MutableSet, abc.Mapping, abc.MutableMapping)
"""msgspec decodes these, but encodes only the built-in containers among their instances."""


def converter_for(kind: Any, where: str, *, optional: bool = False) -> Converter | None:
    """Return the converter for an annotation, or `None` if msgspec needs none.

    Raises `ArgumentsError`, starting with `where`, if no value but `None` could be stored. If the value is `optional`, the
    converter raises that error instead, once it is given such a value.
    """
    if is_native(kind) and (get_origin(kind) or kind) not in _ABSTRACT:
        return None
    try:
        return _Builder(where, optional).compose(kind)
    except ArgumentsError as error:
        if optional:
            return Unsupported(str(error))
        raise


class _Builder:
    def __init__(self, where: str, optional: bool) -> None:
        self._where = where
        self._optional = optional
        self._building: list[tuple[Any, Reference]] = []

    def build(self, kind: Any) -> Converter:
        if is_native(kind):
            return Native(Any if kind is object else kind)
        for known, reference in self._building:
            if known == kind:
                return reference
        self._building.append((kind, reference := Reference()))
        try:
            reference.target = self.compose(kind)
        finally:
            self._building.pop()
        return reference.target

    def compose(self, kind: Any) -> Converter:
        try:
            return self._compose(unwrap(kind))
        except ArgumentsError:
            raise
        except Exception as error:
            raise ArgumentsError(f"{self._where} is annotated {kind!r}, which is not JSON serializable: {error}") from error

    def _compose(self, kind: Any) -> Converter:
        cls = get_origin(kind) or kind
        arguments = get_args(kind)
        if is_union(kind):
            return self._union(members_of(kind))
        if cls in REGISTERED:
            return Registered(cls, REGISTERED[cls])
        if is_array_class(cls):
            return NumpyArray(kind)
        if cls is tuple and arguments and arguments[-1] is not ...:
            items = tuple_items(arguments)
            repeated = items.index(...) - 1 if ... in items else None
            return Tuple(tuple, [self.build(each) for each in items if each is not ...], repeated=repeated)
        if cls is Literal and not is_native(kind):
            return Choice(kind)
        if cls in _ARRAYS:
            item: Any = arguments[0] if arguments else Any
            return Array(cls, _ARRAYS[cls], self.build(item), Native(list[item]) if is_native(item) else None)
        if cls in _MAPS:
            return self._map(cls, *(*arguments, Any, Any)[:2])
        if is_native(kind):
            return Native(kind)
        if cls is os.PathLike:
            return Native(Path)
        if not isinstance(cls, type):
            raise TypeError("it is not a class")
        if is_pydantic(cls):
            return pydantic_converter(cls)
        if issubclass(cls, tuple) and hasattr(cls, "_fields"):
            types = field_types(kind)
            fields = [self.build(types.get(name, Any)) for name in cls._fields]  # pyright: ignore[reportAttributeAccessIssue]
            return Tuple(cls, fields, len(getattr(cls, "_field_defaults", ())))
        if fields_of(cls) or _is_typed_dict(cls):
            return Record(cls, self._fields(kind, cls))
        return self._subclass(cls)

    def _map(self, cls: type, key: Any, item: Any) -> Converter:
        if is_native(dict[key, item]):
            return WholeMap(_MAPS[cls], Native(dict[key, item]))
        return Map(_MAPS[cls], self.build(key), Native(dict[key, Raw]) if is_native(key) else None, self.build(item))

    def _union(self, kinds: list[Any]) -> Converter:
        names = [name_of(kind) for kind in kinds]
        members, errors = [], []
        for kind, name in zip(kinds, names, strict=True):
            inner = unwrap(kind)
            cls = get_origin(inner) or inner
            if cls in (Any, object):
                return ANY
            try:
                converter = self.compose(kind) if cls in _ABSTRACT else self.build(kind)
            except ArgumentsError as error:
                errors.append(error)
                converter = Unsupported(str(error))
            if names.count(name) > 1 and isinstance(inner, type):
                name = f"{inner.__module__}.{inner.__qualname__}"
            members.append(Member(name, _instance_class(cls), is_plain(inner), _keys(cls), converter))
        if errors and not self._optional and len(errors) + names.count("None") == len(members):
            raise errors[0]
        return Union(members)

    def _fields(self, kind: Any, cls: Any) -> list[Field]:
        types = field_types(kind)
        if _is_typed_dict(cls):
            return [Field(name, name, name, _is_required(cls, name, hint), self.build(hint)) for name, hint in types.items()]
        parameters = read_signature(cls).parameters
        keys = dict(zip(fields_of(cls), getattr(cls, "__struct_encode_fields__", fields_of(cls)), strict=True))
        aliases = {field.name: getattr(field, "alias", field.name) for field in getattr(cls, "__attrs_attrs__", ())}
        fields = []
        for name, key in keys.items():
            parameter = parameters.get(aliases.get(name, name))
            required = parameter is not None and parameter.default is parameter.empty
            argument = None if parameter is None else parameter.name
            fields.append(Field(name, key, argument, required, self.build(types.get(name, Any))))
        return fields

    def _subclass(self, cls: type) -> Converter:
        base = builtin_base(cls)
        if issubclass(cls, defaultdict):
            raise TypeError("its default_factory cannot be stored; annotate it as a dict, which accepts a defaultdict")
        if base is None or issubclass(cls, Enum):
            raise ArgumentsError(
                f"{self._where} is annotated with {cls.__qualname__}, which is not JSON serializable: "
                "use an identifier (an id, a name, a URL) and look it up, or pass the class to rota.register_type"
            )
        numpy = imported_numpy()
        if numpy is not None and cls in (numpy.integer, numpy.signedinteger, numpy.unsignedinteger, numpy.floating):
            return Native(base)  # an abstract class has no constructor
        generic = next((each for each in getattr(cls, "__orig_bases__", ()) if get_origin(each) is base), base)
        return Subclass(cls, self.build(generic))


def _is_typed_dict(cls: type) -> bool:
    return issubclass(cls, dict) and hasattr(cls, "__required_keys__")


def _is_required(cls: Any, name: str, hint: Any) -> bool:
    # `__required_keys__` misses the qualifiers in annotations that are strings.
    qualifier = form_name(get_origin(hint))
    return qualifier == "Required" or (qualifier != "NotRequired" and name in cls.__required_keys__)


def _instance_class(cls: Any) -> type | None:
    if not isinstance(cls, type) or is_protocol(cls):
        return None
    return dict if _is_typed_dict(cls) else cls


def _keys(cls: Any) -> frozenset[str] | None:
    if not isinstance(cls, type):
        return None
    if is_model(cls):
        return model_keys(cls)
    if _is_typed_dict(cls):
        return frozenset(cls.__required_keys__ | cls.__optional_keys__)  # type: ignore[attr-defined]
    if issubclass(cls, msgspec.Struct):
        return frozenset(cls.__struct_encode_fields__)
    return frozenset(fields_of(cls)) if fields_of(cls) or dataclasses.is_dataclass(cls) else None
