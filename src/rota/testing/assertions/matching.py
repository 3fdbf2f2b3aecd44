"""Compares an expected job with stored jobs, by options and by arguments keyed on parameter name."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from inspect import Parameter
from typing import Any

import msgspec
from msgspec import structs

from rota._utils.clock import SECOND, to_datetime
from rota.app import Rota
from rota.app.client import Client
from rota.codec import encode_untyped
from rota.codec.json_values import decode_hook
from rota.codec.pending import slots_of, split_payload
from rota.codec.values import brief
from rota.errors import ArgumentsError, ConfigError
from rota.model import NEVER, Dependency, JobRow, State
from rota.model.batches import group_in
from rota.model.context_facts import METADATA
from rota.rules.options import Options, apply, explicit_options, timeout_in
from rota.rules.tenants import named_tenant, scoped_name
from rota.tasks.declaration.conversion import ForeignTask, as_task
from rota.tasks.dependencies.calls import job_with_outputs
from rota.tasks.dependencies.outputs import Output
from rota.tasks.job_record import iso_timestamp
from rota.tasks.named_task import NamedTask
from rota.tasks.task import CALL_OPTIONS, BoundTask, Task
from rota.testing.assertions.dependencies import LinkedRow, OutputOf, after_option, output_for, parents_of, with_outputs
from rota.testing.assertions.values import diff_lines, encode_arguments, encode_value, equivalent, format_arguments, short_repr

_POSITIONAL = "argument "
"""With its number, the key of an argument whose name is not known."""
_REQUEUED = "no longer known, because the job was requeued"
_REPLACED = "no longer known, because a later call replaced the job"
_WAITED = "no longer known, because the job waited for other jobs"
_UNNAMED = "not known, because only the task's code relates positions to names"
_BATCHED = "no longer known, because the item has left its wait for a batch"
_CLAIMED = "no longer known, because the job was claimed"
_LEFT_OUT = Output(("",), frozenset(), many=False)
"""Stands for a required argument that a test leaves out. An output fits a parameter of any type."""


Target = BoundTask[..., Any] | NamedTask | ForeignTask
"""A task, with or without options, or a task referred to by name."""


@dataclass(frozen=True, slots=True)
class Difference:
    """An argument or option that differs from the expected value, or that may differ if `known` is false."""

    name: str
    actual: object
    expected: object
    known: bool = True
    argument: bool = False

    def lines(self) -> list[str]:
        """Describe the difference in one line, or as a diff for long arguments."""
        return diff_lines(self.name, self.expected, self.actual) if self.argument else self.summary()

    def summary(self) -> list[str]:
        """Describe the difference in one line."""
        if not self.known:
            return [f"{self.name}: {self.actual}, expected {self.expected!r}"]
        actual, expected = (
            (short_repr(self.actual), short_repr(self.expected)) if self.argument else (repr(self.actual), repr(self.expected))
        )
        return [
            f"{self.name}: {actual}, expected {expected}" if actual != expected else f"{self.name}: differs from {expected}"
        ]


@dataclass(frozen=True, slots=True)
class Expected:
    """The task, arguments and options that a test expects of a job."""

    app: Rota
    task: str
    payload: str | None
    """The encoded arguments. `None` matches any arguments."""
    arguments: Mapping[str, object]
    """Those that the test gave, keyed by parameter name. No others are compared."""
    options: Options
    given: frozenset[str]
    """The names of the options to compare."""
    connection: object
    encoded: Mapping[str, bytes | None]
    """Each argument as JSON."""

    @classmethod
    def of(cls, target: Target, args: tuple[Any, ...] = (), kwargs: Mapping[str, Any] | None = None) -> Expected:
        """Build the expectation for a call. Raises `ArgumentsError` if the task does not accept these arguments."""
        target = as_task(target)
        if isinstance(target, BoundTask):
            inner = target._task
            app = _app(inner.client)
            name = inner.name
            options = target._options
            given = target._given
        elif isinstance(target, NamedTask):
            app = _app(target._client)
            name = target.name
            options = Options()
            given = frozenset[str]()
            for changes in target._changes:
                options = apply(options, changes)
                given = explicit_options(given, changes)
        else:
            raise ConfigError(
                f"{brief(target)} is not a task: pass a task of your app, optionally with .using(…), or app.named(…)"
            )
        payload, parents = _payload(app, name, args, kwargs or {}) if args or kwargs else (None, ())
        arguments = {} if payload is None else _given_arguments(app, name, payload, parents)
        return cls(app, name, payload, arguments, options, given, target._connection, encode_arguments(arguments))

    def of_caller(self) -> Expected:
        """Return the expectation with its key and sequence as they are stored for the caller's tenant."""
        options = self.options
        if self.given.isdisjoint(("key", "sequence")):
            return self
        tenant = self.app._core.client.visible_tenant(named_tenant(options))
        key = options.key and scoped_name(tenant, "key", options.key)
        sequence = options.sequence and scoped_name(tenant, "sequence", options.sequence)
        return dataclasses.replace(self, options=structs.replace(options, key=key, sequence=sequence))

    async def aof_caller(self) -> Expected:
        client = self.app._core.client
        return await client.as_caller(self.of_caller) if client.may_have_tenants() else self

    @property
    def has_outputs(self) -> bool:
        return self.payload is not None and bool(slots_of(self.payload))

    @property
    def needs_parents(self) -> bool:
        """Whether the jobs must be read with their parents and lasting keys."""
        return self.has_outputs or not self.given.isdisjoint(("after", "when", "delay", "run_at", "key_until"))

    def __str__(self) -> str:
        inside = "…" if self.payload is None else format_arguments(self.arguments)
        options = [f"{name}={self._expected_option(name)!r}" for name in CALL_OPTIONS if name in self.given]
        return f"{self.task}({inside}){' with ' if options else ''}{', '.join(options)}"

    def differences(self, row: JobRow) -> list[Difference]:
        """Return how a job of this task differs from the expected one. Empty if it matches."""
        found = (
            []
            if self.payload in (None, row.args) and not self.has_outputs
            else self._argument_differences(arguments_by_name(self.app, self.task, row.args, parents_of(row)))
        )
        for name in CALL_OPTIONS:
            if name in self.given:
                known, actual = _enqueued_option(self._stored_as(name), row)
                expected = self._expected_option(name)
                if name == "metadata" and isinstance(actual, dict):  # hooks may have added more
                    actual = {key: actual[key] for key, _ in self.options.metadata if key in actual}
                if not known or actual != expected:
                    found.append(Difference(name, actual, expected, known))
        return found

    def is_whole_call_of(self, row: JobRow) -> bool:
        """Return whether a matching job also has the defaults for the arguments that the test left out."""
        if self.payload is None or self.payload == row.args or self.has_outputs:
            return True
        whole = arguments_by_name(self.app, self.task, self.payload)
        found = arguments_by_name(self.app, self.task, row.args, parents_of(row))
        encoded = encode_arguments(whole)
        return found.keys() == whole.keys() and all(equivalent(found[name], whole[name], encoded[name]) for name in whole)

    def _argument_differences(self, found: Mapping[str, object]) -> list[Difference]:
        differences = []
        for name, expected in self.arguments.items():
            if may_be_under_another_name(name, found):
                differences.append(Difference(name, _UNNAMED, expected, known=False))
            elif not equivalent(actual := found.get(name, MISSING), expected, self.encoded.get(name)):
                differences.append(Difference(name, actual, expected, argument=True))
        return differences

    def _stored_as(self, name: str) -> str:
        return "expires_at" if name == "expires" and self.options.expires_at is not None else name

    def _expected_option(self, name: str) -> object:
        match self._stored_as(name):
            case "expires_at":
                return iso_timestamp(self.options.expires_at)
            case "expires" | "max_delay" | "timeout":
                return _seconds(getattr(self.options, name))
            case "delay":
                return self.options.delay / SECOND
            case "run_at":
                return iso_timestamp(self.options.run_at)
            case "key_until":
                return _until(self.options.key_waiting or self.options.replace, self.options.key_for)
            case "after":
                return after_option(self.options.after or ())
            case "when":
                return _when(self.options.after or ())
            case "metadata":
                return dict(self.options.metadata)
            case _:
                return getattr(self.options, name)


class _Missing:
    def __repr__(self) -> str:
        return "missing"


MISSING = _Missing()
"""Stands for an argument that a call did not pass."""


def _enqueued_option(name: str, row: JobRow) -> tuple[bool, object]:
    """Return whether the option's value at enqueue time is still known, and that value or the reason why not."""
    wait = 0 if (group := group_in(row.context)) is None else group.wait  # an item is due that much later
    match name:
        case "delay" | "run_at" if wait and row.state is not State.SCHEDULED:
            return False, _BATCHED
        case "delay" | "run_at" if row.claim > 0 and not _in_first_claim(row):
            return False, _REQUEUED
        case "delay" | "run_at" | "expires" if _was_released(row):
            return False, _WAITED
        case "after":
            return True, after_option(parents_of(row))
        case "when":
            return True, _when(parents_of(row))
        case "key" if row.debounce_key is not None:
            return True, row.debounce_key
        case "key" if row.key is None and row.key_waiting and row.claim > 0:
            return False, _CLAIMED
        case "expires" | "expires_at" | "replace" | "max_delay" if row.claim > 0 or row.state.final:
            return False, _CLAIMED if row.claim else "no longer known, because the job was cancelled"
        case "delay" if row.replaced:
            return False, _REPLACED
        case "expires":
            return True, _seconds(row.expires_at, row.earliest)
        case "expires_at":
            return True, iso_timestamp(row.expires_at)
        case "replace":
            return True, row.replaced is not None
        case "timeout":
            return True, _seconds(timeout_in(row.context))
        case "metadata":
            return True, METADATA.read(row.context) or {}
        case "max_delay":
            return True, _seconds(row.max_due, row.created_at + wait)
        case "delay":
            return True, (row.earliest - wait - row.created_at) / SECOND
        case "run_at":
            return True, to_datetime(row.earliest - wait).isoformat()
        case "key_until":
            return True, _until(row.key_waiting, row.key_for if isinstance(row, LinkedRow) else None)
        case _:
            return True, getattr(row, name)


def _seconds(micros: int | None, since: int = 0) -> float | None:
    return None if micros is None else (micros - since) / SECOND


def _in_first_claim(row: JobRow) -> bool:
    """Whether the job is running or finished in its first claim, so that `due` still has its original value."""
    return (row.claim, row.excused) == (1, 0) and row.claimed_at is not None


def _was_released(row: JobRow) -> bool:
    """Whether the job may have become due when the jobs that it waited for finished, rather than at its own time."""
    linked = bool(parents_of(row)) or row.sequence is not None or row.waits is not None
    return linked and row.state is not State.SCHEDULED and row.due > row.created_at


def _when(parents: Iterable[Dependency]) -> str:
    return "succeeded" if all(each.strict for each in parents) else "ended"


def _until(key_waiting: bool, key_for: int | None) -> str | float:
    if key_for is not None:
        return "forever" if key_for == NEVER else key_for / SECOND
    return "started" if key_waiting else "finished"


def _app(client: object) -> Rota:
    assert isinstance(client, Client)
    app = client.app
    assert isinstance(app, Rota)
    return app


def _payload(app: Rota, task: str, args: tuple[Any, ...], kwargs: Mapping[str, Any]) -> tuple[str, Sequence[Dependency]]:
    """Return a call's payload, and the parents whose outputs it receives."""
    signature = None if (known := app.tasks.get(task)) is None else known.signature
    if known is not None:
        args, kwargs = _complete_call(known, args, kwargs)
    if job := job_with_outputs(app._core.client, task, (args, kwargs), Options(), signature):
        return job.args, job.after
    return (encode_untyped if signature is None else signature.encode)(args, kwargs, app.max_payload), ()


def _complete_call(
    task: Task[..., Any, Any], args: tuple[Any, ...], kwargs: Mapping[str, Any]
) -> tuple[tuple[Any, ...], Mapping[str, Any]]:
    """Return the call with `_LEFT_OUT` for each required argument that it lacks."""
    for position, each in enumerate(_parameters(task).values()):
        is_given_by_position = position < len(args) and each.kind is not Parameter.KEYWORD_ONLY
        if is_given_by_position or each.default is not Parameter.empty:
            continue
        if each.kind is Parameter.POSITIONAL_ONLY:
            args = (*args, _LEFT_OUT)
        elif task.signature.has_parameter(each.name):
            kwargs = {each.name: _LEFT_OUT, **kwargs}
    return args, kwargs


def arguments_by_name(app: Rota, task: str, text: str, parents: Sequence[Dependency] = ()) -> Mapping[str, object]:
    """Decode a job's arguments. If the task is declared in this app, key them by parameter name and include defaults."""
    known = app.tasks.get(task)
    if known is not None:
        try:
            return with_outputs(known, _flatten_kwargs(known, known.signature.by_name(text)), text, parents)
        except ArgumentsError:  # sent by name, with arguments that the task does not accept
            pass
    plain = msgspec.json.decode(text)
    if slots_of(text):
        args, kwargs = split_payload(text, lambda slot: output_for(slot, parents))
        plain = {"*": [_decoded(each) for each in args]} | {name: _decoded(each) for name, each in kwargs.items()}
    by_position = plain.pop("*", []) if isinstance(plain, dict) else [plain]
    numbered: dict[str, object] = {f"{_POSITIONAL}{number}": value for number, value in enumerate(by_position, 1)}
    return numbered | (plain if isinstance(plain, dict) else {})


def _given_arguments(app: Rota, task: str, text: str, parents: Sequence[Dependency]) -> Mapping[str, object]:
    """Like `arguments_by_name`, without the parameters that the call left out."""
    arguments = arguments_by_name(app, task, text, parents)
    if (known := app.tasks.get(task)) is None:
        return arguments
    args, kwargs = known.signature.decode(text)
    omitted = _parameters(known).keys() - known.signature._resolve().signature.bind(*args, **kwargs).arguments.keys()
    omitted |= {name for name, value in arguments.items() if isinstance(value, OutputOf) and value.ids == _LEFT_OUT.ids}
    return {name: value for name, value in arguments.items() if name not in omitted}


def may_be_under_another_name(name: str, arguments: Mapping[str, object]) -> bool:
    """Return whether a job of an undeclared task may have by position what a test gives by name, or the reverse."""
    by_position = name.startswith(_POSITIONAL)
    return name not in arguments and any(other.startswith(_POSITIONAL) != by_position for other in arguments)


def _decoded(value: object) -> object:
    return msgspec.json.decode(value) if isinstance(value, msgspec.Raw) else value


def convert_arguments(task: Task[..., Any, Any], args: Mapping[str, object]) -> Mapping[str, object]:
    """Convert expected arguments to the types that the task function would receive.

    Raises `ArgumentsError` for an unknown name or a value of the wrong type.
    """
    return {name: _convert(task, name, value) for name, value in args.items()}


def check_names(app: Rota, args: Iterable[str], found: Iterable[Mapping[str, object]]) -> None:
    """Raise `ArgumentsError` for an argument name that no task of the app accepts and none of these jobs has."""
    unknown = [name for name in args if app.tasks and not any(_takes(task, name) for task in app.tasks.values())]
    if unknown and not any(unknown[0] in each for each in found):
        raise ArgumentsError(
            f"no task of this app has a parameter {unknown[0]!r}, and no job has such an argument: check the spelling"
        )


def _flatten_kwargs(task: Task[..., Any, Any], arguments: dict[str, object]) -> dict[str, object]:
    """Merge the contents of the task's `**kwargs` parameter into the other arguments."""
    last = next((each.name for each in _parameters(task).values() if each.kind is Parameter.VAR_KEYWORD), None)
    more = arguments.get(last) if last is not None else None
    if not isinstance(more, dict) or more.keys() & arguments.keys() - {last}:
        return arguments
    return {name: value for name, value in arguments.items() if name != last} | more


def _parameters(task: Task[..., Any, Any]) -> Mapping[str, Parameter]:
    return task.signature._resolve().signature.parameters


def _takes(task: Task[..., Any, Any], name: str) -> bool:
    parameters = _parameters(task)
    return name in parameters or any(each.kind is Parameter.VAR_KEYWORD for each in parameters.values())


def _convert(task: Task[..., Any, Any], name: str, value: object) -> object:
    schema = task.signature._resolve()
    if not _takes(task, name):
        takes = ", ".join(schema.names) or "none"
        raise ArgumentsError(f"{task.name} has no parameter {name!r}: its parameters are {takes}")
    if isinstance(value, Output) or name not in schema.names or schema.signature.parameters[name].kind is Parameter.VAR_KEYWORD:
        return value
    try:
        if name in schema.converters:
            with suppress(ArgumentsError):  # it may be given in its JSON form instead
                return task.signature.decode_argument(name, encode_value(schema.converters[name].dump(value, name)))
            return task.signature.decode_argument(name, encode_value(value))
        return msgspec.json.decode(encode_value(value), type=schema.types[name], dec_hook=decode_hook)
    except ArgumentsError:
        raise
    except Exception as error:
        message = f"{task.name} does not accept {name}={short_repr(value)}: {error}; pass a value of the annotated type"
        raise ArgumentsError(message) from error
