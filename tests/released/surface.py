"""Describe Python objects as JSON, and compare a description with a recorded one."""

from __future__ import annotations

import dataclasses
import inspect
import json
from enum import Enum
from importlib import import_module
from inspect import Parameter
from typing import Any

import msgspec

from released import differences

SPECIAL_METHODS = {"__call__", "__enter__", "__exit__", "__aenter__", "__aexit__", "__await__", "__iter__", "__len__"}

RELEASED_NAMES = {"JobControl": "Signal"}
"""Base classes that were renamed; the old names are aliases."""


def describe(value: object) -> dict[str, Any]:
    """Describe what callers can rely on. Annotations are left out: private types may be renamed."""
    if inspect.isfunction(value) or inspect.ismethod(value):
        return {"async": inspect.iscoroutinefunction(value), "parameters": _parameters(value)}
    if not inspect.isclass(value) or not _is_ours(value):
        return {}
    if issubclass(value, Enum):
        return {"values": {name: json.loads(json.dumps(member.value)) for name, member in value.__members__.items()}}
    if value.__name__ == "StoreContract":
        return {"members": {name: {} for name in dir(value) if name.startswith("test_")}}
    names = {name for base in value.__mro__ if _is_ours(base) for name in vars(base)}
    if names.isdisjoint({"__exit__", "__aexit__"}):
        names -= {"__enter__", "__aenter__"}  # alone, they only word an error, and depend on Python's version
    public = sorted(name for name in names if not name.startswith("_") or name in SPECIAL_METHODS)
    description: dict[str, Any] = {"members": {name: _member(value, name) for name in public}}
    if fields := fields_of(value):
        description["fields"] = fields
    if fields or (inspect.isfunction(value.__init__) and not getattr(value, "_is_protocol", False)):
        description["parameters"] = _parameters(value)
    if issubclass(value, BaseException):
        description["bases"] = {RELEASED_NAMES.get(base.__name__, base.__name__): True for base in value.__mro__[1:-2]}
    return description


def fields_of(cls: type) -> list[str]:
    """Return the field names of a struct, dataclass or named tuple, in order."""
    if dataclasses.is_dataclass(cls):
        return [field.name for field in dataclasses.fields(cls)]
    return list(getattr(cls, "__struct_fields__", getattr(cls, "_fields", ())))


def surface_breaks(surface: dict[str, Any]) -> list[str]:
    """List how the imported Rota would break a caller of these names, which are described by module."""
    found = []
    for path, names in surface.items():
        module = import_module(path)
        for name, old in names.items():
            if hasattr(module, name):
                found += breaks(old, describe(getattr(module, name)), f"{path}.{name}")
            else:
                found.append(f"{path}.{name} is missing")
    return found


def extras_breaks(old: dict[str, Any], new: dict[str, Any]) -> list[str]:
    """List what output `new` of `extras.py` has lost or changed since `old`."""
    found = differences({part: old[part] for part in old if part != "django"}, new)
    for path, description in old["django"].items():
        found += breaks(description, new["django"][path], path)
    return found


def breaks(old: dict[str, Any], new: dict[str, Any], path: str) -> list[str]:
    """List how description `new` would break a caller written against `old`."""
    found = []
    for key, value in old.items():
        if key not in new:
            found.append(f"{path} has no {key} any more")
        elif key == "members":
            for name, member in value.items():
                found += breaks(member, new[key][name], f"{path}.{name}") if name in new[key] else [f"{path}.{name} is missing"]
        elif key == "parameters":
            found += [f"{path}: {line}" for line in _signature_breaks(value, new[key])]
        else:
            found += differences(value, new[key][: len(value)] if key == "fields" else new[key], f"{path}.{key}")
    return found


def _is_ours(cls: type) -> bool:
    return cls.__module__.partition(".")[0] == "rota"


def _member(cls: type, name: str) -> dict[str, Any]:
    member = getattr(cls, name, None)
    return {} if inspect.isclass(member) else describe(member)


def _parameters(function: Any) -> dict[str, str]:
    """Map each name to its kind and, after `=`, its default: `...` stands for one that is no plain literal."""
    described = {}
    for name, parameter in _signature(function).parameters.items():
        described[name] = parameter.kind.name.lower()
        if parameter.default is not parameter.empty:
            literal = type(parameter.default) in (type(None), bool, int, float, str)
            described[name] += f"={parameter.default!r}" if literal else "=..."
    return described


def _signature(function: Any) -> inspect.Signature:
    if not (inspect.isclass(function) and issubclass(function, msgspec.Struct)):
        return inspect.signature(function)
    # A struct's own signature evaluates its annotations, some of which only type checkers can resolve.
    defaults = dict(zip(reversed(function.__struct_fields__), reversed(function.__struct_defaults__), strict=False))
    parameters = []
    for name in function.__struct_fields__:
        kind = Parameter.POSITIONAL_OR_KEYWORD if name in function.__match_args__ else Parameter.KEYWORD_ONLY
        default = defaults.get(name, msgspec.NODEFAULT)
        parameters.append(Parameter(name, kind, default=Parameter.empty if default is msgspec.NODEFAULT else default))
    return inspect.Signature(parameters)


def _signature_breaks(old: dict[str, str], new: dict[str, str]) -> list[str]:
    found = []
    positions = [name for name, kind in new.items() if kind.startswith("positional")]
    for position, (name, described) in enumerate(old.items()):
        kind, _, default = described.partition("=")
        new_kind, _, new_default = new.get(name, "").partition("=")
        if kind.startswith("var_"):
            if kind not in new.values():
                found.append(f"the variadic parameter {name} is missing")
        elif new_kind not in (kind, "positional_or_keyword"):
            found.append(f"{name} was {kind} and is {new_kind or 'missing'}")
        elif kind.startswith("positional") and positions.index(name) != position:
            found.append(f"{name} is no longer at position {position}")
        elif default and default != new_default:
            found.append(f"the default of {name} was {default} and is {new_default or 'missing'}")
    required = [name for name, kind in new.items() if name not in old and "=" not in kind and not kind.startswith("var_")]
    return found + [f"{name} is new and required" for name in required]
