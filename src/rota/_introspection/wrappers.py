"""Reads from a decorator's wrapper function which arguments it takes, and how it passes them on.

`functools.wraps` makes a wrapper claim the signature of the function inside, whatever it really accepts. Without the wrapper's
source code, only its own parameter list is used.
"""

from __future__ import annotations

import ast
import inspect
import re
import sys
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from inspect import CO_COROUTINE, Parameter, Signature
from types import FunctionType
from typing import Any

from rota._introspection.source import nodes_of

_ALL = sys.maxsize
_VARIADIC = (Parameter.VAR_POSITIONAL, Parameter.VAR_KEYWORD)


@dataclass
class Wrapper:
    """What one wrapper does with its arguments."""

    own: list[Parameter]
    """The wrapper's real parameters."""
    passed: int | None = None
    """How many arguments it puts before `*args` when it calls the function, if that is known."""
    supplied: set[str] = field(default_factory=set)
    """The keyword arguments that it adds to that call."""
    defaulted: set[str] = field(default_factory=set)
    """The keys that it sets in `kwargs`."""
    indexed: int = 0
    """How many items of `args` it reads by index."""
    reads_args: bool = False
    """Whether it reads `args` in some other way than it reads `kwargs`."""
    only_forwards: bool = False
    """Whether its source shows that it does nothing with `args` but pass them on."""
    reads_kwargs: bool = False
    """Whether it does more with `kwargs` than pass them on."""
    keywords: set[str] = field(default_factory=set)
    """The names that it may look up in `kwargs`."""

    def signature(self, inner: Signature) -> Signature:
        """Return the signature that the wrapper offers, given that of the function inside."""
        try:
            return inner.replace(parameters=self._in_own_order(self._parameters(inner)))
        except ValueError:  # no valid signature describes it
            return inner

    def positionals(self, signature: Signature, inner: int) -> int:
        """Return how many arguments the wrapper needs by position, if the function inside needs `inner`."""
        names = [name for name, each in signature.parameters.items() if each.kind <= Parameter.POSITIONAL_OR_KEYWORD]
        leading = self._leading()
        if not self._has(Parameter.VAR_POSITIONAL):
            inner = 0
        elif not self._has(Parameter.VAR_KEYWORD):
            return _ALL
        elif inner and self.passed is not None:
            inner = len(leading) + inner - self.passed if inner > self.passed else 0
        renamed = any(each.kind is Parameter.POSITIONAL_ONLY or each.name not in names for each in leading)
        unnamed = next((index for index, name in enumerate(names) if name in self.keywords), _ALL)
        return max(
            inner,
            len(leading) if renamed else 0,
            len(leading) + self.indexed if self.indexed else 0,
            unnamed if self.reads_args else 0,
        )

    def _parameters(self, inner: Signature) -> list[Parameter]:
        known = inner.parameters
        leading = self._leading()
        named = {each.name for each in self.own if each.kind not in _VARIADIC}
        if not self._has(Parameter.VAR_POSITIONAL) and not self._has(Parameter.VAR_KEYWORD):
            if named == set(known):
                return list(known.values())
            return [_annotated(each, known.get(each.name)) for each in self.own]
        parameters = list(known.values())
        if self.passed is not None and self.passed != len(leading):
            positional = sum(each.kind <= Parameter.POSITIONAL_OR_KEYWORD for each in parameters)
            parameters = [_annotated(each, known.get(each.name)) for each in leading] + parameters[
                min(self.passed, positional) :
            ]
        parameters = _without(parameters, self.supplied - named)
        for index in reversed(range(len(parameters))):
            each = parameters[index]
            later = (other for other in parameters[index + 1 :] if other.kind <= Parameter.POSITIONAL_OR_KEYWORD)
            if each.name in self.defaulted and each.default is each.empty and all(o.default is not o.empty for o in later):
                parameters[index] = each.replace(default=None)
        added = [each for each in self.own if each.kind is Parameter.KEYWORD_ONLY and each.name not in known]
        return sorted(parameters + added, key=lambda each: each.kind)

    def _in_own_order(self, parameters: list[Parameter]) -> list[Parameter]:
        """Put the parameters that the wrapper names first, as a direct call binds them."""
        by_name = {each.name: each for each in parameters}
        leading = self._leading()
        names = [each.name for each in leading]
        in_order = len(by_name) == len(parameters) and names == list(by_name)[: len(names)]
        if in_order or not by_name.keys() >= set(names):
            return parameters
        return [_annotated(each, by_name.pop(each.name)) for each in leading] + list(by_name.values())

    def _leading(self) -> list[Parameter]:
        return [each for each in self.own if each.kind <= Parameter.POSITIONAL_OR_KEYWORD]

    def _has(self, kind: object) -> bool:
        return any(each.kind is kind for each in self.own)


def read_wrapper(layer: Callable[..., Any], inner: Callable[..., Any]) -> Wrapper | None:
    """Describe a wrapper: a function, a bound method or a callable object. Return `None` if it is not written in Python."""
    bound = type(layer) is not FunctionType
    function = (layer.__func__ if inspect.ismethod(layer) else type(layer).__call__) if bound else layer
    if type(function) is not FunctionType:
        return None
    # A copy has none of the attributes that `functools.wraps` set.
    bare = FunctionType(function.__code__, function.__globals__, None, function.__defaults__, function.__closure__)
    bare.__kwdefaults__ = function.__kwdefaults__
    own = list(inspect.signature(bare).parameters.values())
    wrapper = Wrapper(own[1:] if bound and own and own[0].kind not in _VARIADIC else own)
    values = _closure(function) | ({f"self.{k}": v for k, v in getattr(layer, "__dict__", {}).items()} if bound else {})
    args, kwargs = (next((each.name for each in own if each.kind is kind), "") for kind in _VARIADIC)
    nodes = nodes_of(function.__code__)
    _read_call(wrapper, nodes, {name for name, value in values.items() if value is inner}, args)
    _read_uses(wrapper, nodes, args, kwargs)
    wrapper.reads_args = _uses(nodes, args) > _uses(nodes, kwargs)
    unpacked = _uses(tuple(node.value for node in nodes if isinstance(node, ast.Starred)), args)
    wrapper.only_forwards = bool(nodes) and _uses(nodes, args) == unpacked <= 1
    forwarded = _uses(tuple(node.value for node in nodes if isinstance(node, ast.keyword) and node.arg is None), kwargs)
    wrapper.reads_kwargs = _uses(nodes, kwargs) > forwarded
    wrapper.keywords.update(value for value in values.values() if issubclass(type(value), str))
    if _uses(nodes, args) > 1:  # it may hand them to a helper, such as a key function, or to a format string
        helpers: list[Any] = [*values.values(), *(function.__globals__.get(name) for name in function.__code__.co_names)]
        for helper in helpers:
            if issubclass(type(helper), str):  # `isinstance` would evaluate a lazy object
                _read_text(wrapper, helper)
            elif type(helper) is FunctionType and helper is not inner:
                _read_uses(wrapper, nodes_of(helper.__code__), "args", "")
    return wrapper


def drops_coroutine(wrapper: Callable[..., Any]) -> bool:
    """Return whether a wrapper's source shows that it calls the coroutine function inside, but never uses the coroutine."""
    if type(wrapper) is not FunctionType or inspect.iscoroutinefunction(wrapper):
        return False
    code = wrapper.__code__
    held = {name: each for name, each in _closure(wrapper).items() if callable(each)}
    names = [name for name, each in held.items() if getattr(wrapper, "__wrapped__", each) is each]
    # A function that is only marked as a coroutine function may do its work when it is called.
    if len(names) != 1 or type(inner := held[names[0]]) is not FunctionType or not inner.__code__.co_flags & CO_COROUTINE:
        return False
    body = next((node.body for node in nodes_of(code) if isinstance(node, ast.FunctionDef) and node.name == code.co_name), [])
    nodes = tuple(node for statement in body for node in ast.walk(statement))
    dropped = labels = 0
    for node in nodes:
        match node:
            case ast.Expr(ast.Call(ast.Name(name))):
                dropped += name in names
            case ast.Assign([ast.Name(result)], ast.Call(ast.Name(name))) if result in code.co_varnames:
                dropped += name in names and _uses(nodes, result) == 1
            case ast.If() | ast.Match() if not _is_after_use(node, nodes, names[0]):
                return False  # another branch may run the function, as in a decorator for both sync and async functions
            case ast.Attribute(ast.Name(name), "__name__" | "__qualname__" | "__module__"):
                labels += name in names
    return 0 < dropped == _uses(nodes, names[0]) - labels


def _is_after_use(statement: ast.stmt, nodes: tuple[ast.AST, ...], name: str) -> bool:
    return all(node.lineno < statement.lineno for node in nodes if isinstance(node, ast.Call) and _uses((node.func,), name))


def _read_call(wrapper: Wrapper, nodes: tuple[ast.AST, ...], inner: set[str], args: str) -> None:
    """Note what the wrapper adds to its calls of the function inside, where they all agree."""
    calls = [node for node in nodes if isinstance(node, ast.Call) and ast.unparse(node.func) in inner]
    if not calls:
        return
    wrapper.supplied = set.intersection(*({each.arg for each in call.keywords if each.arg} for call in calls))
    shapes = {tuple(ast.unparse(each) if isinstance(each, ast.Starred) else "" for each in call.args) for call in calls}
    rebound = any(isinstance(node, ast.Name) and node.id == args and isinstance(node.ctx, ast.Store) for node in nodes)
    if len(shapes) == 1 and not rebound and (shape := shapes.pop())[-1:] == (f"*{args}",) and not any(shape[:-1]):
        wrapper.passed = len(shape) - 1


def _read_uses(wrapper: Wrapper, nodes: tuple[ast.AST, ...], args: str, kwargs: str) -> None:
    for node in nodes:
        match node:
            case ast.Subscript(ast.Name(name), ast.Constant(int(index))) if name == args:
                wrapper.indexed = max(wrapper.indexed, index + 1)
            case ast.Assign([ast.Tuple(targets)], ast.Name(name)) if name == args:
                wrapper.indexed = max(wrapper.indexed, sum(not isinstance(each, ast.Starred) for each in targets))
            case ast.Subscript(ast.Name(name), ast.Constant(str(key)), ast.Store()) if name == kwargs:
                wrapper.defaulted.add(key)
            case ast.Call(ast.Attribute(ast.Name(name), "setdefault"), [ast.Constant(str(key)), _]) if name == kwargs:
                wrapper.defaulted.add(key)
            case ast.Constant(str(text)):
                wrapper.keywords.add(text)
            case ast.keyword(str(key)):
                wrapper.keywords.add(key)


def _read_text(wrapper: Wrapper, text: str) -> None:
    """Note the arguments that a decorator's option refers to: `"user_id"`, `"lock:{user_id}"` or `"lock:{0}"`."""
    fields = re.findall(r"\{(\w*)[^{}]*\}", text)
    wrapper.keywords.update(fields, [text])
    wrapper.indexed = max(wrapper.indexed, fields.count(""), *(int(each) + 1 for each in fields if each.isdecimal()))


def _uses(nodes: tuple[ast.AST, ...], name: str) -> int:
    return sum(isinstance(node, ast.Name) and node.id == name for node in nodes)


def _closure(function: FunctionType) -> dict[str, Any]:
    values = {}
    for name, cell in zip(function.__code__.co_freevars, function.__closure__ or (), strict=True):
        with suppress(ValueError):  # the variable has no value yet
            values[name] = cell.cell_contents
    return values


def _annotated(own: Parameter, inner: Parameter | None) -> Parameter:
    return own if inner is None else own.replace(annotation=inner.annotation)


def _without(parameters: list[Parameter], supplied: set[str]) -> list[Parameter]:
    """Remove the parameters that are supplied by keyword. Callers can then pass the later ones only by keyword."""
    kept: list[Parameter] = []
    removed = False
    for each in parameters:
        if each.name in supplied and each.kind not in _VARIADIC:
            removed = True
        else:
            kept.append(
                each.replace(kind=Parameter.KEYWORD_ONLY) if removed and each.kind is each.POSITIONAL_OR_KEYWORD else each
            )
    return kept
