"""`BatchTask`: a task whose jobs are single items, and whose function takes a list of them."""

from __future__ import annotations

import dataclasses
import inspect
import typing
from collections.abc import Callable, Coroutine, Sequence
from datetime import timedelta
from functools import reduce
from operator import or_
from types import FunctionType, NoneType, UnionType
from typing import Any, Generic, Protocol, TypeVar, get_args, get_origin, overload

from msgspec.structs import replace

from rota._utils.clock import to_duration
from rota._utils.signatures import read_signature
from rota.codec.converters.annotations import unwrap
from rota.codec.converters.arrays import is_array_class
from rota.codec.values import brief
from rota.errors import ArgumentsError, ConfigError
from rota.model import NewJob
from rota.model.batches import Batching, Group, group_id, with_group
from rota.rules.batches import MAX_SIZE
from rota.rules.limits import Limit, takes_arguments
from rota.rules.limits.partitions import batch_key, partitions_of
from rota.rules.options import Options
from rota.tasks.declaration.decorators import as_called, entry_point, is_coroutine_function
from rota.tasks.declaration.names import name_of, named_function
from rota.tasks.dependencies.outputs import Output
from rota.tasks.soft_timeout import with_soft_timeout
from rota.tasks.task import CallDefaults, CommonOptions, Task, check_function

T = TypeVar("T")
R = TypeVar("R")
C_co = TypeVar("C_co", covariant=True)

REFUSED_OPTIONS = {
    "at_most_once": "a batch finds a bad item by running the others again; pass max_attempts=1 for no retries",
    **dict.fromkeys(("strict_steps", "pausable", "version"), "a batch has no steps"),
    **dict.fromkeys(("sequence", "halt"), "its items run together, not one after another"),
}


class BatchOptions(CommonOptions, CallDefaults, total=False):
    """The options of `Rota.task` that `Rota.batch` takes."""

    name: str | None
    fair: Callable[[Any], object] | None


class BatchTask(Task[[T], R, C_co], Generic[T, R, C_co]):
    """A task declared with `Rota.batch`. `enqueue` takes one item, and a direct call takes a list.

    `T` is the type of an item, and `R` that of its result.
    """

    batching: Batching

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self.batching = vars(self.function)["batching"]
        self.__wrapped__ = function = self.batching.function
        self.entry_point = entry_point(function) or function
        if self.soft_timeout is not None:
            self.entry_point = with_soft_timeout(self.entry_point, self.soft_timeout, self.timeout)

    def __call__(self, items: list[T], /) -> C_co:  # type: ignore[override]
        result: C_co = self.batching.function(items)
        return result

    @property
    def reads_items(self) -> bool:
        """Whether `keys_of` depends on the item."""
        return self.batching.by is not None or any(limit.key is not None for limit in self.limits)

    def keys_of(self, item: object) -> list[object]:
        """Return the values of `by` and of the limits' keys, which the items of a call share. Raises `ArgumentsError`."""
        by, arguments = self.batching.by, {self.batching.parameter: item}
        own = None if by is None else batch_key(by, self.name, arguments)
        return [own, *(partition.key for partition in partitions_of(self.limits, arguments))]

    def _with_derived_fields(self, job: NewJob, args: tuple[Any, ...], kwargs: dict[str, Any], options: Options) -> NewJob:
        if job.sequence is not None:
            raise ConfigError(f"the items of {self.name} run together, not one after another: omit `sequence`")
        job = super()._with_derived_fields(job, args, kwargs, options)
        [item] = [*args, *kwargs.values()]
        if isinstance(item, Output) and self.batching.by is not None:
            raise ArgumentsError(f"{self.name}: an item cannot be a job's output, because `by` reads it: pass a value")
        wait = self.batching.wait  # part of the group, because the stores count a group's items by their due times
        shared = [job.task, job.queue, job.priority, job.max_attempts, job.fair, job.context, wait, *self.keys_of(item)]
        group = Group(group_id(shared), self.batching.size, wait)
        return replace(
            job,
            context=with_group(job.context, group),
            delay=job.delay + wait if job.run_at is None else job.delay,
            run_at=None if job.run_at is None else job.run_at + wait,
            max_delay=None if job.max_delay is None else job.max_delay + wait,
        )


class BatchDecorator(Protocol):
    """The decorator that `@app.batch(…)` returns."""

    @overload
    def __call__(
        self, function: Callable[[list[T]], Coroutine[Any, Any, None]], /
    ) -> BatchTask[T, None, Coroutine[Any, Any, None]]: ...
    @overload
    def __call__(
        self, function: Callable[[list[T]], Coroutine[Any, Any, Sequence[R | Exception]]], /
    ) -> BatchTask[T, R, Coroutine[Any, Any, Sequence[R | Exception]]]: ...
    @overload
    def __call__(self, function: Callable[[list[T]], None], /) -> BatchTask[T, None, None]: ...
    @overload
    def __call__(
        self, function: Callable[[list[T]], Sequence[R | Exception]], /
    ) -> BatchTask[T, R, Sequence[R | Exception]]: ...


def batch_decorator(
    task: Callable[..., Any], size: int, wait: float | timedelta | str, by: Callable[[Any], object] | None, given: BatchOptions
) -> Any:
    """Validate the options of `Rota.batch`, and return its decorator. `task` is `Rota.task`."""
    if isinstance(size, bool) or not isinstance(size, int) or not 1 <= size <= MAX_SIZE:
        raise ConfigError(f"size={brief(size)}: a batch has from 1 to {MAX_SIZE:,} items")
    span = to_duration(wait, "wait")
    for name, reason in REFUSED_OPTIONS.items():
        if name in given:
            raise ConfigError(f"{name} is not an option of a batch: {reason}")
    if unknown := sorted(given.keys() - BatchOptions.__annotations__.keys()):
        known = ", ".join(BatchOptions.__annotations__)
        raise ConfigError(f"{unknown[0]} is not an option of a batch, which takes size, wait, by, {known}")

    def declare(function: Callable[..., Any]) -> Any:
        check_function(function)
        parameter = _list_parameter(function)
        options: dict[str, Any] = {**given, "name": given.get("name") or name_of(function)}
        if "fair" in given:
            options["fair"] = _by_name("fair", given["fair"], parameter)
        if callable(key := given.get("key")):
            options["key"] = _by_name("key", key, parameter)
        for kind in options.keys() & {"concurrency", "rate"}:
            options[kind] = _limits_by_name(options[kind], parameter)
        return task(**options)(_item_function(Batching(function, parameter, size, span, _by_name("by", by, parameter))))

    return declare


def is_item_function(function: object) -> bool:
    """Return whether `batch_decorator` made this function."""
    return isinstance(function, FunctionType) and isinstance(vars(function).get("batching"), Batching)


def _list_parameter(function: Callable[..., Any]) -> str:
    first, *others = [*read_signature(as_called(function)).parameters.values(), None]
    named = (inspect.Parameter.POSITIONAL_ONLY, inspect.Parameter.POSITIONAL_OR_KEYWORD, inspect.Parameter.KEYWORD_ONLY)
    required = [each for each in others if each and each.default is each.empty and each.kind in named]
    if (
        first is None
        or first.kind not in (first.POSITIONAL_ONLY, first.POSITIONAL_OR_KEYWORD)
        or (required and not hasattr(function, "__wrapped__"))  # a decorator may supply them
    ):
        raise ConfigError(
            f"{brief(function)} must take one argument, the list of items: put all that a job needs in its item, "
            "for example a dataclass; if a decorator wraps it, use functools.wraps"
        )
    return first.name


def _by_name(option: str, function: Any, parameter: str) -> Any:
    """Adapt a function of one item to one of a job's arguments, which are passed by name."""
    if function is None:
        return None
    try:
        if inspect.iscoroutinefunction(function):
            raise TypeError("it is a coroutine function")
        read_signature(function).bind(None)
    except ValueError:  # a built-in function
        pass
    except TypeError as error:
        raise ConfigError(f"{option}={brief(function)}: pass a synchronous function of one item ({error})") from None

    def call(**arguments: Any) -> Any:
        return function(arguments[parameter])

    vars(call)["__signature__"] = inspect.Signature([inspect.Parameter(parameter, inspect.Parameter.KEYWORD_ONLY)])
    return call


def _limits_by_name(given: Any, parameter: str) -> Any:
    if isinstance(given, list | tuple):
        return [_limits_by_name(each, parameter) for each in given]
    if not isinstance(given, Limit):
        return given
    if given.cost is not None and given.burst is None:
        raise ConfigError(f"Limit({given.size!r}, cost=…) needs a burst for a batch: pass the most that one call may cost")
    cost = _by_name("cost", given.cost, parameter) if takes_arguments(given.cost) else given.cost
    return dataclasses.replace(given, key=_by_name("key", given.key, parameter), cost=cost)


def _item_function(batching: Batching) -> FunctionType:
    """Return a function with the signature of one job: it takes an item, and returns that item's result. It is never called.

    Its annotations are evaluated on first use, like those of any task, so they may name types that are defined later.
    """
    function, parameter = batching.function, batching.parameter
    named = named_function(function)
    own = getattr(inspect.unwrap(function), "__code__", _item.__code__)
    template = _async_item if is_coroutine_function(function) else _item
    code = template.__code__.replace(co_varnames=(parameter,), co_filename=own.co_filename, co_firstlineno=own.co_firstlineno)
    signature = read_signature(as_called(function))

    def resolved(annotation: object) -> Any:
        holder = type("Holder", (), {"__annotations__": {"hint": annotation}})
        return typing.get_type_hints(holder, getattr(inspect.unwrap(named), "__globals__", {}), include_extras=True)["hint"]

    given, returned = signature.parameters[parameter].annotation, signature.return_annotation
    try:
        hint = Any if given is signature.empty else resolved(given)
    except Exception:  # noqa: BLE001  # it is evaluated again on first use
        hint = Any
    try:
        _element(hint)
    except TypeError as error:
        raise ConfigError(f"the annotation of {parameter} in {brief(function)} is wrong: {error}") from None
    types = {"item": lambda: _element(resolved(given)), "result": lambda: _result(resolved(returned))}
    item = FunctionType(code, types)
    item.__annotations__ = {} if given is signature.empty else {parameter: "item()"}
    if returned is not signature.empty:
        item.__annotations__["return"] = None if returned in (None, "None") else "result()"
    for attribute in ("__module__", "__name__", "__qualname__", "__doc__"):
        setattr(item, attribute, getattr(named, attribute, None) or getattr(type(named), attribute))
    vars(item)["batching"] = batching
    return item


def _item(item: object) -> None: ...


async def _async_item(item: object) -> None: ...


def _element(hint: Any) -> Any:
    """Return `T` for a type such as `list[T]`."""
    hint = getattr(hint, "__value__", hint)
    kind = get_origin(hint) or hint
    if hint is not Any and not (isinstance(kind, type) and issubclass(list, kind)):
        raise TypeError(f"a batch function takes and returns a list, such as list[int], not {hint!r}")
    return next(iter(get_args(hint)), Any)


def _result(hint: Any) -> Any:
    """Return `R` for a type such as `list[R | Exception] | None`."""
    if is_array_class(get_origin(array := unwrap(hint)) or array):  # its rows are arrays, or numbers if it has one dimension
        return hint | bool | int | float | str
    elements = [each for part in _union(hint) for each in ([NoneType] if part is NoneType else _union(_element(part)))]
    values = [each for each in elements if not (isinstance(each, type) and issubclass(each, BaseException))]
    return reduce(or_, values) if values else None


def _union(hint: Any) -> tuple[Any, ...]:
    return get_args(hint) if get_origin(hint) in (typing.Union, UnionType) else (hint,)
