"""Looks through the decorators of a task function, so that a job calls it the way a direct call would."""

from __future__ import annotations

import inspect
import logging
from collections.abc import Callable
from contextlib import suppress
from functools import cached_property, partial
from typing import TYPE_CHECKING, Any

import msgspec
from msgspec.structs import replace

from rota._utils.lazy_modules import LazyModule
from rota._utils.signatures import read_signature
from rota.model import NewJob
from rota.model.context_facts import POSITIONAL
from rota.tasks.current_job import running_job

if TYPE_CHECKING:
    from rota._introspection import wrappers as reading
else:
    reading = LazyModule("rota._introspection.wrappers")

Function = Callable[..., Any]

log = logging.getLogger("rota")

_MAX_LAYERS = 50
_RUNS_A_LOOP = frozenset({"run", "run_until_complete", "run_coroutine_threadsafe", "async_to_sync", "AsyncToSync"})
_NEEDS_A_LOOP = frozenset({"create_task", "current_task", "ensure_future", "gather", "get_running_loop", "shield"})


class Decorated:
    """A decorated function that takes a job's arguments, which are stored by name, and passes them as the caller did.

    Its signature is the one that callers see: without the parameters that a wrapper supplies, and with those that it adds.
    The wrappers are read on first use.
    """

    def __init__(self, function: Function) -> None:
        self._function = function
        self._warned = False
        self.__wrapped__ = _inside(function)
        self.__qualname__ = getattr(function, "__qualname__", type(function).__qualname__)

    def __call__(self, /, *args: Any, **kwargs: Any) -> Any:
        names, needed, most = self._positions
        passed = min(_passed_by_position(), most) if most > needed else 0
        for name in names[len(args) : max(needed, passed)]:
            if name not in kwargs:
                break
            args += (kwargs.pop(name),)
        return self._function(*args, **kwargs)

    @property
    def __signature__(self) -> inspect.Signature:
        return self._outside[0]

    @property
    def decorator_names(self) -> list[str]:
        """For messages. `functools.wraps` replaces a wrapper's name, but not that of its code."""
        names = (getattr(_code(layer), "co_qualname", type(layer).__qualname__) for layer in _layers(self._function)[:-1])
        return [name.rpartition(".<locals>")[0] or name for name in names]

    def recorded(self, job: NewJob, args: tuple[Any, ...]) -> NewJob:
        """Add to a new job how many arguments were passed by position, if a wrapper could tell the difference."""
        names, needed, most = self._positions
        if not self._warned and (as_keywords := names[max(needed, most) : len(args)]):
            self._warn(job.task, as_keywords)
        return replace(job, context=POSITIONAL.add(job.context, len(args))) if min(len(args), most) > needed else job

    def _warn(self, task: str, as_keywords: list[str]) -> None:
        """Warn once if a wrapper that reads only `kwargs` will find more there than in a direct call.

        Programs rely on finding them, so a job cannot do as the direct call does.
        """
        self._warned = True
        if any(each is not None and each.only_forwards and each.reads_kwargs for each in self._outside[2]):
            log.warning(
                "a decorator of %s reads only keyword arguments, so a job passes %s to it by keyword, unlike a direct call with"
                " the same arguments. Pass them by keyword, so that both behave alike",
                task,
                ", ".join(as_keywords),
            )

    @cached_property
    def _positions(self) -> tuple[list[str], int, int]:
        """The positional parameters, how many are always passed by position, and how many at most.

        In between, it follows the caller. An argument that a wrapper looks up by name stays a keyword.
        """
        signature, needed, wrappers = self._outside
        names = [name for name, each in signature.parameters.items() if each.kind <= each.POSITIONAL_OR_KEYWORD]
        if all(each is not None and each.only_forwards for each in wrappers):
            return names, needed, 0
        named = {name for each in wrappers if each is not None for name in each.keywords | each.defaulted}
        return names, needed, next((index for index, name in enumerate(names) if name in named), len(names))

    @cached_property
    def _outside(self) -> tuple[inspect.Signature, int, list[reading.Wrapper | None]]:
        """The signature of the outermost wrapper, how many arguments it needs by position, and all wrappers."""
        wrappers: list[tuple[Function, reading.Wrapper | None]] = []
        layer = self._function
        while (inner := _inside(layer)) is not None and len(wrappers) < _MAX_LAYERS:
            wrappers.append((layer, reading.read_wrapper(layer, inner)))
            layer = inner
        # An explicit `__signature__` is trusted. The `self` of a bound method is not in its function's.
        stated = any(inspect.ismethod(each) or hasattr(each, "__signature__") for each, _ in wrappers)
        signature = read_signature(self._function if stated else layer)
        count = 0
        for _, wrapper in reversed(wrappers):
            if wrapper is not None:
                signature = signature if stated else wrapper.signature(signature)
                count = wrapper.positionals(signature, count)
        return signature, count, [wrapper for _, wrapper in wrappers]


def _passed_by_position() -> int:
    """Return how many arguments of the running job were passed by position. A job sent by name lists them in its payload."""
    if (job := running_job()) is None:
        return 0
    claimed = job._claimed
    return POSITIONAL.read(claimed.context) or len(_decode_payload(claimed.args).positional)


class _Payload(msgspec.Struct):
    positional: list[msgspec.Raw] = msgspec.field(default_factory=list, name="*")


_decode_payload = msgspec.json.Decoder(_Payload).decode


def as_called(function: Function) -> Function:
    """Return the function as a job calls it. One without decorators is returned as it is."""
    return function if _inside(function) is None else Decorated(function)


def entry_point(function: Function) -> Function | None:
    """Return what a job calls in place of the function, or `None` if it calls the function itself."""
    if _is_async(function) or not is_coroutine_function(function):
        return None if (called := as_called(function)) is function else called
    from rota.tasks.declaration.sync_wrappers import SyncWrapper  # imports asyncio

    names = {name for layer in _layers(function) if not _is_async(layer) for name in _names(layer)}
    drives_loop = "run_until_complete" in names
    if dropping := next(filter(reading.drops_coroutine, _layers(function)), None):
        return partial(_refuse_to_drop, dropping.__code__.co_qualname)
    return SyncWrapper(as_called(function), on_loop=bool(names & _NEEDS_A_LOOP) and not drives_loop, needs_own_loop=drives_loop)


async def _refuse_to_drop(wrapper: str, /, *_args: Any, **_kwargs: Any) -> None:
    raise TypeError(
        f"the decorator's wrapper {wrapper} calls an async task function without awaiting it, so the task would never run: "
        "declare the wrapper with `async def`, and write `return await …`"
    )


def is_coroutine_function(function: Function) -> bool:
    """Return whether a function's jobs run on an event loop: it, or a function that it wraps, is an `async def`."""
    layers = _layers(function)
    if any(map(_is_async, layers)):
        return True
    inner = layers[-1]  # possibly a wrapper without `functools.wraps`
    code = _code(inner)
    if code is None or not code.co_flags & inspect.CO_VARARGS or hasattr(inner, "__signature__"):
        return False
    return _RUNS_A_LOOP.isdisjoint(code.co_names) and any(_is_async(each) for held in _held(inner) for each in _layers(held))


def held_functions(wrapper: Function) -> list[Function]:
    """Return the functions in a wrapper's closure or, if it is an object, among its attributes."""
    if inspect.isclass(wrapper) or inspect.ismethod(wrapper):
        return []
    values = []
    if inspect.isfunction(wrapper):
        for cell in wrapper.__closure__ or ():
            with suppress(ValueError):  # the variable has no value yet
                values.append(cell.cell_contents)
    else:
        values.extend(getattr(wrapper, "__dict__", {}).values())
    return [value for value in values if inspect.isfunction(value) or inspect.ismethod(value)]


def _inside(wrapper: Function) -> Function | None:
    """Return the function that a wrapper stands for, or `None` if it is no wrapper."""
    inner: Function | None = getattr(wrapper, "__wrapped__", None)
    # `inspect` finds no signature for an object with `__get__`, such as asgiref's `async_to_sync` returns.
    if inner is None and not isinstance(wrapper, partial) and inspect.ismethoddescriptor(wrapper):
        held = held_functions(wrapper)
        return held[0] if len(held) == 1 else None
    return inner


def _held(wrapper: Function, depth: int = 3) -> list[Function]:
    """Return the functions that a stack of wrappers holds."""
    found = held_functions(wrapper)
    return found if depth == 0 else found + [inner for each in found for inner in _held(each, depth - 1)]


def _layers(function: Function) -> list[Function]:
    """Return the function and those that it wraps, outermost first."""
    layers = [function]
    while len(layers) < _MAX_LAYERS:
        last = layers[-1]
        inner = last.func if isinstance(last, partial) else getattr(last, "__wrapped__", None)
        if inner is None:
            break
        layers.append(inner)
    return layers


def _is_async(function: Function) -> bool:
    return inspect.iscoroutinefunction(function) or inspect.iscoroutinefunction(getattr(function, "__call__", None))  # noqa: B004


def _code(function: Function) -> Any:
    return getattr(function, "__code__", None) or getattr(type(function).__call__, "__code__", None)


def _names(function: Function) -> tuple[str, ...]:
    return getattr(_code(function), "co_names", ())
