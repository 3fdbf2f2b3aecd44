"""Stores the error of a step as JSON, and rebuilds it so that a replay handles it in the same way.

Rebuilding imports nothing and calls no constructor of the application's. What could not be stored whole fails the job when it
is used.
"""

from __future__ import annotations

import re
import sys
from collections.abc import Callable, Mapping
from contextlib import suppress
from datetime import timedelta
from decimal import Decimal
from enum import Enum
from types import BuiltinFunctionType, MemberDescriptorType
from typing import Any, NoReturn
from uuid import UUID

import msgspec
from msgspec import Struct

from rota.codec.dates import Real
from rota.codec.failures import MAX_MESSAGE_LENGTH, message_of
from rota.codec.steps import http_errors
from rota.codec.steps.error_classes import (
    STAND_IN,
    Watched,
    at_path,
    can_be_imported,
    is_defined_in,
    lazy_at_path,
    namesakes,
    path_of,
)
from rota.codec.steps.unsaved import Part, unsaved
from rota.codec.text import clean
from rota.errors import StepFailed
from rota.model.control import Halt

TYPES: dict[str, type] = {"uuid": UUID, "datetime": Real.datetime, "date": Real.date, "decimal": Decimal}
"""The types that are stored without an annotation, by their tag."""
_SCALARS: dict[str, type] = {**TYPES, "bytes": bytes, "bytearray": bytearray, "timedelta": timedelta}
_SEQUENCES: dict[str, type] = {"list": list, "tuple": tuple, "set": set, "frozenset": frozenset}
_MAX_DEPTH = 20
_MAX_ITEMS = 1_000
_MAX_VALUE_BYTES = 64_000
_MAX_BYTES = 256_000
"""For all values of an error together. Each also counts as `_OVERHEAD`."""
_OVERHEAD = 16
_MAX_ERRORS = 2_000
"""Members and causes are saved beyond `_MAX_BYTES`, with their classes and `_SHORT_MESSAGE` characters."""
_SHORT_MESSAGE = 100
_OLD_MAX_ITEMS = 100
_OLD_CHANGES = r"characters cut\)$|^<its message cannot be shown|\\x(0[0-8b-f]|[189][0-9a-f]|7f)|\\ud[89a-f]"
"""What `clean` and `message_of` leave in a message that they have changed."""
_CHAIN = ("__cause__", "__context__")
_CATCH = "catch it inside the step's function, and "
_SOURCE = "_rota_saved_value"
"""On the class of a stand-in, the value that it was made from. An outer step saves that again."""
_PYDANTIC = ("pydantic_core._pydantic_core", "ValidationError")

Value = tuple[str, Any]
"""A tag, and the JSON that goes with it."""
_UNSAVED: Value = ("unsaved", None)
_SAME: Value = ("same", None)
"""For a text, that `message` is whole. For a context, that it is the cause."""


class SavedError(Struct, frozen=True, omit_defaults=True):
    """An exception as plain values."""

    classes: list[tuple[str, str]]
    """The module and name of its class, and of each base class below `Exception`."""
    message: str
    """Escaped and shortened, for display."""
    args: list[Value] = []
    attributes: dict[str, Value] = {}
    seconds: float = 0.0
    """How long the run had used steps when the error was raised."""
    cancelled: bool = False
    """Whether it is the task's own cancellation of an async step."""
    after: list[str] = []
    """Among concurrent steps: those that had returned by then."""
    inner_errors: dict[str, int] = msgspec.field(default_factory=dict, name="inner_tries")
    """How often each step inside this one had raised by then."""
    text: Value | None = None
    """Its `str`. A stored record may lack this and the following fields."""
    representation: Value | None = None
    """Its `repr`."""
    calls: dict[str, Value] = {}
    """What the methods of Pydantic's `ValidationError` returned."""
    pathless: list[int] = []
    """The positions in `classes` of those that no module had under their name."""
    defined: dict[str, int] = {}
    """The public methods and class attributes, each with the position in `classes` of the class that defines it."""
    partial: bool = False
    """Whether `args` and `attributes` are incomplete."""
    secrets: list[str] = []
    """The secrets that it quotes. A replay raises it whole, and masks these in its own texts."""
    masked: str | None = None
    """The summary without secrets, if it has any."""

    @property
    def shown(self) -> str:
        return self.masked or self.summary

    @property
    def summary(self) -> str:
        name = self.classes[0][1].rpartition(".")[2]
        return f"{name}: {self.message}" if self.message else name


encode_error = msgspec.json.Encoder().encode
decode_error = msgspec.json.Decoder(SavedError).decode


def save_error(error: BaseException) -> SavedError:
    """Return an exception's class, message, cause, arguments and attributes, without HTTP credentials. Never raises."""
    secrets = http_errors.Secrets()
    saved = _Saver(secrets).error(error, 0)
    # A message is saved before the request whose credentials it quotes is found.
    return _Saver(secrets).error(error, 0) if secrets.replacements else saved


def restore_error(
    saved: SavedError, step: str = "", function: Callable[..., Any] | None = None, watched: list[Watched] | None = None
) -> Exception:
    """Return an exception that matches the same `except` clauses as the saved one, or raise `Halt`.

    `function` is the task function. Without it, a class that it defines is found only from the function's own call stack.
    `watched` gets the classes for which the exception cannot vouch, because they may be created later.
    """
    if not saved.classes[0][0]:  # a cancellation, which has no class
        return StepFailed(saved.summary)
    error: Exception = _Restorer(function, [] if watched is None else watched).error(saved, Part(step))
    return error


class _Saver:
    def __init__(self, secrets: http_errors.Secrets) -> None:
        self._secrets = secrets
        self._bytes, self._errors = _MAX_BYTES, _MAX_ERRORS
        self._open: list[int] = []

    def error(self, error: BaseException, depth: int) -> SavedError:
        kinds = [kind for kind in type(error).__mro__ if issubclass(kind, BaseException) and STAND_IN not in vars(kind)]
        kinds = [kind for kind in kinds if kind not in (Exception, BaseException)] or kinds[:1]
        classes = [path_of(kind) for kind in kinds]
        pathless = [at for at, kind in enumerate(kinds) if at_path(*classes[at]) is not kind]
        own = [(at, kind) for at, kind in enumerate(kinds) if kind.__module__ != "builtins"]
        defined = {name: at for at, kind in reversed(own) for name in vars(kind) if not name.startswith("_")}
        if (original := vars(type(error)).get(STAND_IN)) is not None:  # the replayed error of an inner step
            classes, pathless, defined = original.classes, original.pathless, original.defined
        with suppress(Exception, Halt):
            self._secrets.add_error(error, message_of(error))
        message = clean(self._secrets.hide(message_of(error)), MAX_MESSAGE_LENGTH if self._bytes > 0 else _SHORT_MESSAGE)
        self._errors -= 1
        self._bytes -= len(message)
        text = _SAME if _text(str, error) == message else self._call(lambda: self._secrets.hide(str.__str__(str(error))))
        self._open.append(id(error))
        try:
            calls = self._pydantic_calls(error) if _PYDANTIC in classes else {}
            args, attributes = self._contents(error, depth + 1)
            shown = self._call(lambda: repr(error))
            return SavedError(
                classes,
                message,
                args,
                attributes,
                text=text,
                representation=shown,
                calls=calls,
                pathless=pathless,
                defined=defined,
            )
        except (Exception, Halt):  # noqa: BLE001  # the exception's own code may raise anything
            return SavedError(classes, message, text=text, pathless=pathless, defined=defined, partial=True)
        finally:
            self._open.pop()

    def _contents(self, error: BaseException, depth: int) -> tuple[list[Value], dict[str, Value]]:
        state = _state(error)
        if max(len(error.args), len(state)) > _MAX_ITEMS:
            raise OverflowError
        if _has_members_as_args(error):
            del state["exceptions"]
        args = [self.value(each, depth) for each in error.args]
        same = {"__context__": _SAME} if error.__cause__ is not None and error.__context__ is error.__cause__ else {}
        return args, {name: same.get(name) or self._member(name, each, depth) for name, each in state.items()}

    def _member(self, name: object, value: Any, depth: int) -> Value:
        """Save an attribute, or an entry of a `dict`."""
        if type(name) is str and name in http_errors.HEADER_DICTS and type(value) is dict:
            value = {key: unsaved(Part("")) if http_errors.is_credential(key) else each for key, each in value.items()}
        return self.value(value, depth)

    def _pydantic_calls(self, error: Any) -> dict[str, Value]:
        calls = {"title": lambda: error.title, "error_count": error.error_count, "errors": error.errors, "json": error.json}
        return {name: self._call(call) for name, call in calls.items()}

    def _call(self, function: Callable[[], object]) -> Value:
        with suppress(Exception, Halt):
            return self.value(function(), 0)
        return _UNSAVED

    def value(self, value: Any, depth: int, *, in_object: bool = False) -> Value:
        self._bytes -= _OVERHEAD
        if depth <= _MAX_DEPTH:
            with suppress(Exception, Halt):  # the value's own code may raise anything, and it may be a stand-in
                return self._value(value, depth + 1, in_object)
        return ("json", None) if value is None else _UNSAVED

    def _value(self, value: Any, depth: int, in_object: bool) -> Value:
        kind = type(value)
        if (source := vars(kind).get(_SOURCE)) is not None:
            self._bytes -= len(msgspec.json.encode(source))
            return source[0], source[1]
        if kind is str and value in self._secrets.urls:  # it can be printed, but is no longer the URL
            return "object", self._printed(value)
        if isinstance(value, Enum):
            return "enum", (*path_of(kind), value.name)
        if isinstance(value, BaseException):
            return ("error", self.error(value, depth - 1)) if self._errors > 0 and id(value) not in self._open else _UNSAVED
        if kind in (str, int, float, bool, type(None), *_SCALARS.values()):
            return self._scalar(value)
        if (found := self._http(value, depth)) is not None:
            return found
        if in_object:  # such as a client, with its credentials
            return _UNSAVED
        if kind in (list, tuple) and value and all(issubclass(type(each), BaseException) for each in value):
            return (kind.__name__, [self.value(each, depth) for each in value]) if len(value) <= self._errors else _UNSAVED
        if self._bytes <= 0:
            return _UNSAVED
        if kind is dict and len(value) <= _MAX_ITEMS:
            return "dict", [(self.value(key, depth), self._member(key, item, depth)) for key, item in value.items()]
        if kind in _SEQUENCES.values() and len(value) <= _MAX_ITEMS:
            return kind.__name__, [self.value(item, depth) for item in value]
        public = [(name, each) for name, each in vars(value).items() if not name.startswith("_")][:_MAX_ITEMS]
        return "object", {name: self.value(each, depth, in_object=True) for name, each in public}

    def _http(self, value: Any, depth: int) -> Value | None:
        """Save the headers, request, response or URL of an HTTP client. Return `None` for any other value."""
        if (headers := http_errors.public_headers(value)) is not None:
            self._secrets.add_object(value)
            items = [(name, _UNSAVED if text is None else self.value(text, depth)) for name, text in headers]
            return "headers", (items, isinstance(value, Mapping))
        if not (names := http_errors.attributes_of(value)):
            return None
        self._secrets.add_object(value)
        if has_body := http_errors.has_small_body(value):
            names += ["text", "content"]
        public = [name for name in getattr(value, "__dict__", ()) if not name.startswith("_") and name != "body"]
        saved = {}
        for name in dict.fromkeys([*names, *public]):
            with suppress(Exception):  # httpx raises for a property that is not set
                saved[name] = self.value(getattr(value, name), depth, in_object=True)
        if has_body:
            try:
                saved["json"] = "returns", self.value(value.json(), depth)
            except ValueError as error:
                saved["json"] = "raises", self.value(error, depth)
        return "object", saved | self._printed(value) | {"__bool__": ("json", bool(value))}

    def _printed(self, value: object) -> dict[str, Value]:
        texts = {"__str__": self._scalar(str(value)), "__repr__": self._scalar(repr(value))}
        return {name: text for name, text in texts.items() if text != _UNSAVED}

    def _scalar(self, value: Any) -> Value:
        if type(value) is str:
            value = self._secrets.hide(value)
        elif type(value) is bytes and self._secrets.replacements:
            value = self._secrets.hide(value.decode("latin-1")).encode("latin-1")
        tag = next((tag for tag, kind in _SCALARS.items() if type(value) is kind), "json")
        try:
            text = msgspec.json.encode(value)
        except UnicodeEncodeError:
            tag = "surrogates"
            value = value.encode(errors="surrogatepass").hex()
            text = msgspec.json.encode(value)
        max_bytes = min(_MAX_VALUE_BYTES, max(self._bytes, _SHORT_MESSAGE))
        if len(text) > max_bytes or msgspec.json.decode(text, type=_SCALARS.get(tag, Any)) != value:
            return _UNSAVED
        self._bytes -= len(text)
        return tag, value


def _state(error: BaseException) -> dict[str, object]:
    """Return an exception's attributes: its slots, such as `OSError.filename`, its `__dict__`, its notes and its cause."""
    found: dict[str, object] = {}
    for kind in type(error).__mro__:
        for name, each in vars(kind).items():
            if isinstance(each, MemberDescriptorType) or (kind, name) == (OSError, "characters_written"):
                with suppress(AttributeError):  # an empty slot of a built-in error reads as None, but prints differently
                    if (value := object.__getattribute__(error, name)) is not None or kind.__module__ != "builtins":
                        found[name] = value
    found |= vars(error)
    with suppress(Exception):  # a class may pickle a plainer form of its state, as psycopg's errors do
        found |= error.__reduce__()[2]  # type: ignore[arg-type]
    state = {name: value for name, value in found.items() if not name.startswith("__") or name == "__notes__"}
    state |= {name: value for name in _CHAIN if (value := getattr(error, name)) is not None}
    return state | ({"__suppress_context__": True} if error.__suppress_context__ and error.__cause__ is None else {})


def _has_members_as_args(error: BaseException) -> bool:
    if not isinstance(error, BaseExceptionGroup) or len(error.args) != 2 or type(error.args[1]) not in (list, tuple):
        return False
    return list(map(id, error.args[1])) == list(map(id, error.exceptions))


def _text(function: Callable[[object], str], error: BaseException) -> str | None:
    with suppress(Exception, Halt):  # it may need a value that was not saved
        return str.__str__(function(error))
    return None


class _Restorer:
    def __init__(self, function: Callable[..., Any] | None, watched: list[Watched]) -> None:
        self._function = function
        self._watched = watched

    def error(self, saved: SavedError, part: Part) -> Any:
        name = saved.classes[0][1].rpartition(".")[2]
        part = part if part.path else part.child(name)
        own, bases = self._classes(saved, part)
        args = tuple(self.value(each, part.child("args")) for each in saved.args)
        attributes = {name: self._attribute(name, each, part) for name, each in saved.attributes.items()}
        if saved.attributes.get("__context__", _UNSAVED)[0] == _SAME[0]:
            attributes["__context__"] = attributes["__cause__"]
        members = self._guards(saved, part, bases, is_loaded=bool(own)) | _differences(own, part)
        needed = self._group(saved, part, args, attributes) if issubclass(bases[0], BaseExceptionGroup) else ()
        if any(issubclass(base, UnicodeError) for base in bases) and type(attributes.get("object", "")) not in (str, bytes):
            members["object"] = _constant(attributes.pop("object"))  # the built-in `__str__` does not check its type
        try:
            kind = own[0] if len(own) == 1 and not members else _derived(saved, own, bases, members)
            error, refused = _instance(kind, needed, args, attributes)
            if more := refused | self._texts(saved, part, error):
                error, _ = _instance(_derived(saved, own, bases, members | more), needed, args, attributes)
        except Exception as problem:  # noqa: BLE001  # a class may refuse a subclass, or an instance without its constructor
            part.halt(f"cannot be replayed, because a {name} cannot be rebuilt ({message_of(problem)})", _CATCH)
        return error

    def _classes(self, saved: SavedError, part: Part) -> tuple[list[type], list[type]]:
        """Return the loaded classes that stand for the error's own, and the bases that an exception needs to match it."""
        found = self._find(saved, 0, part)
        if found:
            for module, name in saved.classes[1:]:
                if (base := at_path(module, name)) is not None and not issubclass(found[0], base):
                    part.halt(f"cannot be replayed, because {saved.classes[0][1]} is no longer a {name}", by_deploy=True)
            return found, found
        # No `except` clause can name a class that is not loaded, but it can name any of its bases.
        bases: list[type] = []
        for position in range(1, len(saved.classes)):
            if not any(saved.classes[position] == path_of(each) for base in bases for each in base.__mro__):
                bases += self._find(saved, position, part)
        return [], bases or [Exception]

    def _find(self, saved: SavedError, position: int, part: Part) -> list[type]:
        module, name = saved.classes[position]
        problem = f"cannot be replayed, because its class {module}.{name}"
        if position not in saved.pathless and (kind := at_path(module, name) or lazy_at_path(module, name)) is not None:
            if not issubclass(kind, BaseException):
                part.halt(f"{problem} is no longer an exception", by_deploy=True)
            return [kind]
        found = namesakes(module, name, BaseException, self._function)
        if len(found) > 1 and not is_defined_in(self._function, module, name):
            part.halt(f"{problem} is one of {len(found)} with that name", _CATCH)
        had_path = saved.text is not None and position not in saved.pathless
        if not found and (had_path if sys.modules.get(module) else _has_moved(saved, position)):
            part.halt(f"{problem} was renamed, moved or removed, and no alias has the old name", by_deploy=True)
        if "<locals>" not in name:  # every run of a function defines its own
            self._watched.append(Watched.now(module, name))
        return found  # if several, each run of the task has defined one, and can name only its own

    def _guards(self, saved: SavedError, part: Part, bases: list[type], *, is_loaded: bool) -> dict[str, Any]:
        """Return the class members that replace what the instance cannot hold."""
        loaded = {path_of(kind) for base in bases for kind in base.__mro__}
        lost = [] if is_loaded else [name for name, at in saved.defined.items() if saved.classes[at] not in loaded]
        members: dict[str, Any] = {name: property(part.child(name).fail) for name in lost}

        def missing(_: object, name: str) -> Any:
            if name.startswith("__"):
                raise AttributeError(name)
            part.child(name).fail()

        if saved.partial or (saved.text is None and len(saved.args) == _OLD_MAX_ITEMS):
            members["args"] = _constant(unsaved(part.child("args")))
            members["__repr__"] = lambda _: part.child("__repr__()").text(saved.summary)
        if saved.partial:
            slots = [
                name for kind in bases[0].__mro__ for name, each in vars(kind).items() if type(each) is MemberDescriptorType
            ]
            members |= {name: property(part.child(name).fail) for name in slots if not name.startswith("__")}
            members |= {name: _constant(unsaved(part.child(name), base=Exception)) for name in _CHAIN}
        if saved.partial or (saved.text is None and len(saved.attributes) >= _OLD_MAX_ITEMS):
            members["__getattr__"] = missing
        return members | (self._pydantic_members(saved, part) if _PYDANTIC in saved.classes else {})

    def _pydantic_members(self, saved: SavedError, part: Part) -> dict[str, Any]:
        """Pydantic keeps the details in native code, which cannot be filled with custom errors or with stand-ins."""

        def result(name: str) -> Any:
            value = saved.calls.get(name, _UNSAVED)
            return part.child(name).fail() if value[0] == _UNSAVED[0] else self.value(value, part.child(name))

        def selected(lines: Any, include_url: bool = True, include_context: bool = True, include_input: bool = True) -> Any:
            wanted = {"url": include_url, "ctx": include_context, "input": include_input}
            return [{key: value for key, value in line.items() if wanted.get(key, True)} for line in lines]

        def json(_: object, *, indent: int | None = None, **options: bool) -> Any:
            lines = selected(msgspec.json.decode(result("json"), type=list[dict[str, msgspec.Raw]]), **options)
            return msgspec.json.format(msgspec.json.encode(lines).decode(), indent=-1 if indent is None else indent)

        return {
            "title": property(lambda _: result("title")),
            "error_count": lambda _: result("error_count"),
            "errors": lambda _, **options: selected(result("errors"), **options),
            "json": json,
            "__repr__": lambda self: str(self),
        }

    def _group(self, saved: SavedError, part: Part, args: tuple[Any, ...], attributes: dict[str, Any]) -> tuple[Any, ...]:
        """Return the message and the members of a group. `except*` reads them without a chance to fail the job."""
        tag, items = saved.attributes.get("exceptions") or (saved.args[1] if len(args) == 2 else _UNSAVED)
        members = attributes.pop("exceptions", args[1] if len(args) == 2 else None)
        message = attributes.pop("message", None)
        if tag not in _SEQUENCES or any(each[0] != "error" for each in items) or type(message) is not str:
            part.halt("cannot be replayed, because its exception group was too large to save", _CATCH)
        for member, (_, data) in zip(members, items, strict=True):
            if not issubclass(type(member), BaseException):
                self.error(msgspec.convert(data, SavedError), Part(part.step))  # raises the reason
        return message, members

    def _texts(self, saved: SavedError, part: Part, error: BaseException) -> dict[str, Any]:
        """Return a `__str__` and a `__repr__`, where the class's own would not return what they did."""
        members: dict[str, Any] = {}
        rebuilt = _text(str, error)
        if saved.text is not None:
            text = saved.message if saved.text[0] == _SAME[0] else self.value(saved.text, part)
        elif rebuilt is not None and clean(rebuilt, MAX_MESSAGE_LENGTH) == saved.message:
            text = rebuilt
        else:
            text = None if re.search(_OLD_CHANGES, saved.message) else saved.message
        if type(text) is not str:
            members["__str__"] = lambda _: part.child("__str__()").text(saved.message)
        elif text != rebuilt:
            members["__str__"] = lambda _: text
        if saved.representation is not None:
            shown = self.value(saved.representation, part)
            if type(shown) is str and shown != _text(repr, error):
                members["__repr__"] = lambda _: shown
        return members

    def _attribute(self, name: str, value: Value, part: Part) -> Any:
        found = self.value(value, part.child(name))
        is_lost = name in _CHAIN and not issubclass(type(found), BaseException)
        return unsaved(part.child(name), base=Exception) if is_lost else found

    def value(self, value: Value, part: Part) -> Any:
        tag, data = value
        with suppress(Exception, Halt):  # its class has changed or is not imported, or a key was not saved
            match tag:
                case "json":
                    return data
                case "surrogates":
                    return bytes.fromhex(data).decode(errors="surrogatepass")
                case "enum":
                    [kind] = [found] if (found := at_path(*data[:2])) else namesakes(data[0], data[1], Enum, self._function)
                    return kind.__members__[data[2]]
                case "error":
                    return self.error(msgspec.convert(data, SavedError), part)
                case "dict":
                    return {self.value(key, part): self.value(item, part) for key, item in data}
                case "object":
                    found = unsaved(part, {name: self.value(each, part.child(name)) for name, each in data.items()})
                    setattr(type(found), _SOURCE, value)
                    return found
                case "headers":
                    items = [(name, self.value(each, Part(part.step, f"{part.path}[{name!r}]"))) for name, each in data[0]]
                    return type("Headers", (http_errors.SavedHeaders,), {_SOURCE: value})(part, items, data[1])
                case "returns":
                    return lambda **options: part.fail() if options else self.value(data, part)
                case "raises" if data[0] == "error":
                    return lambda **options: part.fail() if options else _raise(self.value(data, part))
                case _ if tag in _SEQUENCES:
                    return _SEQUENCES[tag](self.value(item, part) for item in data)
                case _ if tag in _SCALARS:
                    return msgspec.convert(data, _SCALARS[tag])
        return unsaved(part)


def _has_moved(saved: SavedError, position: int) -> bool:
    """Return whether a class whose module is not imported may be loaded under another name."""
    module, name = saved.classes[position]
    return at_path("__main__", name) is not None or (position not in saved.pathless and not can_be_imported(module))


def _raise(error: BaseException) -> NoReturn:
    raise error


def _constant(value: object) -> property:
    return property(lambda _: value)


def _differences(kinds: list[type], part: Part) -> dict[str, Any]:
    """Return guards for the members in which the classes of several runs may differ."""

    def is_shared(name: str, first: Any) -> bool:
        if (code := getattr(first, "__code__", None)) is not None:
            return set(code.co_freevars) <= {"__class__"}
        return all(vars(kind).get(name) is first for kind in kinds)

    members = vars(kinds[0]).items() if len(kinds) > 1 else ()
    return {name: property(part.child(name).fail) for name, each in members if name[:2] != "__" and not is_shared(name, each)}


def _derived(saved: SavedError, own: list[type], bases: list[type], members: dict[str, Any]) -> type:
    """Return a subclass that passes for the saved class. `isinstance` also finds a class that is imported later."""
    module, name = saved.classes[0]
    members = members | {STAND_IN: saved, "__module__": module, "__qualname__": name}
    members["__class__"] = property(lambda self: own[0] if len(own) == 1 else at_path(module, name) or type(self))
    return type(own[0].__name__ if own else name.rpartition(".")[2], tuple(bases), members)


def _instance(
    kind: Any, needed: tuple[Any, ...], args: tuple[Any, ...], attributes: dict[str, Any]
) -> tuple[BaseException, dict[str, Any]]:
    """Return an exception with this state, and class members for the attributes that it refuses."""
    if any((base.__module__, base.__qualname__) == _PYDANTIC for base in kind.__mro__):
        needed = ("", [])
    native = kind
    while not isinstance(vars(native).get("__new__"), BuiltinFunctionType):
        native = native.__base__
    error: BaseException = native.__new__(kind, *needed)
    vars(BaseException)["args"].__set__(error, args)
    refused = {}
    for name, value in attributes.items():
        try:
            BaseException.__setattr__(error, name, value)
        except (AttributeError, TypeError):
            refused[name] = _constant(value)
    return error, refused
