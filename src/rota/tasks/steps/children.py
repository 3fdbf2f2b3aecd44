"""The jobs that `CurrentJob.gather` enqueues."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence, Set
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from functools import partial
from typing import Any

import msgspec
from msgspec.structs import replace

from rota.codec import Signature
from rota.codec.values import brief, fields_of
from rota.errors import ArgumentsError, ConfigError
from rota.model import Inserted, Link, NewJob
from rota.model.control import Abandon
from rota.rules.options import Options
from rota.tasks.declaration.conversion import as_task
from rota.tasks.enqueuer import Enqueuer
from rota.tasks.hooks.enqueue import HookedEnqueue
from rota.tasks.named_task import NamedTask
from rota.tasks.store_boundary import two_stores
from rota.tasks.task import BoundTask

_MAX_FIELDS = 10
_MAX_NAMES_LENGTH = 4_000
_encode = msgspec.json.Encoder(order="sorted").encode


@dataclass(frozen=True, slots=True)
class Children:
    """Creates the jobs of a `gather` and decodes their results."""

    client: Enqueuer
    task: str
    options: Options
    new_jobs: Callable[[Iterable[Sequence[Any]]], Iterable[NewJob]]
    keeps_result: bool | None
    at_most_once: bool
    inherits_priority: bool
    signature: Signature | None = None

    @contextmanager
    def created(self, calls: Iterable[Sequence[Any]]) -> Iterator[tuple[list[NewJob], list[list[str]]]]:
        """Yield the jobs for the block to store and their `values`, inside the task's `on_enqueue` hooks."""
        calls = _listed(calls)
        with HookedEnqueue(self.client.hooks, self.client.max_payload, self.task, self.options, many=True) as hooked:
            jobs = list(hooked.stamp_all(self.new_jobs(calls)))
            if any(job.after for job in jobs):
                raise ConfigError(f"the jobs of a gather cannot wait for other jobs: pass {self.task} values, not outputs")
            yield jobs, _values(calls, jobs)
            hooked.stored([Inserted(job.id) for job in jobs])

    def values(self, calls: Iterable[Sequence[Any]]) -> list[list[str]]:
        """Return the arguments of each call as JSON that is the same in every process."""
        calls = _listed(calls)
        return _values(calls, self.new_jobs(calls))

    def parameters(self, call: Sequence[Any]) -> list[str]:
        """Return the name of the argument that each of a call's `values` belongs to."""
        [job] = self.new_jobs([call])
        return [name for name, _value in _named_values(job)]

    def fields(self, jobs: Iterable[NewJob]) -> list[str]:
        """Return the names of the arguments and of the fields in them, unless they are too many to be those of types."""
        names = {name for job in jobs for name in _names(msgspec.json.decode(job.args))}
        return sorted(names) if sum(len(name) + 1 for name in names) <= _MAX_NAMES_LENGTH else []

    def values_without_new_defaults(self, calls: Iterable[Sequence[Any]], fields: Set[str]) -> list[list[str]] | None:
        """Like `values`, with only these `fields`. Return `None` unless the task would get the same values from those."""
        jobs = list(self.new_jobs(calls))
        older = [replace(job, args=msgspec.json.encode(_only(msgspec.json.decode(job.args), fields)).decode()) for job in jobs]
        if fields and self.signature is not None:
            decode = self.signature.by_name
            with suppress(Exception):  # a new field is required, or a value's own code raised
                if all(decode(job.args) == decode(old.args) for job, old in zip(jobs, older, strict=True)):
                    return _values(calls, older)
        return None

    def find_equal(self, calls: Iterable[Sequence[Any]], links: Sequence[Link]) -> list[int] | None:
        """Return the index of each call's job, if the stored jobs have these arguments once decoded.

        The JSON may differ after a deploy, and that of a registered type each time.
        """
        if self.signature is None:
            return None
        decode = self.signature.by_name
        stored = {row.id: row.args for row in self.client.stored_rows([each.parent or "" for each in links])}
        with suppress(Exception):  # a job was pruned, a call has none, or a value's own code raised
            left = {at: decode(stored[link.parent or ""]) for at, link in enumerate(links)}
            positions = []
            for new in (decode(job.args) for job in self.new_jobs(calls)):
                positions.append(next(at for at, old in left.items() if old == new))
                del left[positions[-1]]
            return positions
        return None

    def result(self, link: Link) -> Any:
        """Return the result of a job that succeeded."""
        if link.result is not None:
            return self.client.as_new_job(self.options, partial(self.client.read_result, self.task, link.result))
        if self.keeps_result:
            raise Abandon(f"job {link.parent} of the step {link.name!r} left no result: {link.reason or 'see that job'}")
        return None


def children_of(task: object, client: Enqueuer, priority: int) -> Children:
    """Raise `ConfigError` unless the jobs of this task can be gathered by a job of this client's app.

    `priority` is that of the gathering job.
    """
    task = as_task(task)
    if not isinstance(task, BoundTask | NamedTask):
        raise ConfigError(f"gather got {brief(task)}: pass a task, and its calls as a list of tuples")
    inherits_priority = not _has_priority(task, client)
    if priority and inherits_priority:
        task = task.using(priority=priority)
    if isinstance(task, BoundTask):
        declared, connection = task._task, task._connection
        if not declared.keep_result and declared.signature.returns_value():
            raise ConfigError(
                f"gather returns the results of {declared.name}, which keeps none: declare it with @app.task(keep_result=True)"
            )
        children = Children(
            declared.client,
            declared.name,
            task._options,
            task._new_jobs,
            declared.keep_result,
            declared.at_most_once,
            inherits_priority,
            declared.signature,
        )
    else:
        options = task._options()
        connection = task._connection
        children = Children(
            task._client,
            task.name,
            options,
            lambda calls: task._new_jobs(calls, options),
            client.keeps_result(task.name),
            client.runs_at_most_once(task.name),
            inherits_priority,
            client.signature_of(task.name),
        )
    if children.client is not client:
        if names := two_stores(client.app, children.client.app):
            raise ConfigError(
                f"{children.task} belongs to another app, on the store {names[1]}, so a job in the store {names[0]} cannot "
                "gather it: gather takes a task of the running job's app"
            )
        raise ConfigError(f"{children.task} belongs to another app: gather takes a task of the running job's app")
    options = children.options
    if options.has_key:
        raise ConfigError(
            f"the jobs of a gather cannot have `key`, because they must be its own: omit it for {children.task}, or if that "
            "task declares it, switch it off with using(key=False)"
        )
    if options.has_sequence:
        raise ConfigError(
            f"the jobs of a gather cannot have `sequence`: omit it for {children.task}, or if that task declares it, switch it "
            "off with using(sequence=False)"
        )
    refused = {"after": options.after, "connection": connection}
    for option, value in refused.items():
        if value is not None:
            raise ConfigError(f"the jobs of a gather cannot have `{option}`: omit it for {children.task}")
    return children


def _has_priority(task: BoundTask[..., Any] | NamedTask, client: Enqueuer) -> bool:
    """Return whether the task or its `using` sets a priority. A stored declaration has 0 for none."""
    if isinstance(task, BoundTask):
        return "priority" in task._given or task._task._sets_priority
    if any("priority" in given for given in task._changes):
        return True
    return client.sets_priority(task.name) or task._options().priority != 0


def _listed(calls: Iterable[Sequence[Any]]) -> Iterable[Sequence[Any]]:
    """Read the calls once. What is no collection of calls is left for the task to refuse."""
    if not isinstance(calls, Iterable) or isinstance(calls, str | bytes | Mapping):
        return calls
    listed = list(calls)
    for number, call in enumerate(listed, 1):
        if isinstance(call, Mapping):  # a later run tells the calls apart by their values in order, not by name
            raise ArgumentsError(f"call {number} is {brief(call)}: gather takes a tuple of arguments for each call")
    return listed


def _values(calls: Iterable[Sequence[Any]], jobs: Iterable[NewJob]) -> list[list[str]]:
    found = []
    for job, call in zip(list(jobs), calls, strict=True):
        values = [value for _name, value in _named_values(job)]
        found.append([_encode(value).decode() for value in (map(_sorted, values) if _has_set(call) else values)])
    return found


def _named_values(job: NewJob) -> list[tuple[str, object]]:
    """Return the parts of a job's arguments, each with what a message calls its argument."""
    arguments = msgspec.json.decode(job.args)
    named = [(f"argument {number}", value) for number, value in enumerate(arguments.pop("*", ()), 1)]
    named += ((repr(name), value) for name, value in arguments.items())
    return [(name, field) for name, value in named for field in _fields(value)]


def _fields(value: object) -> list[object]:
    """Split a record, so that a field such as the current time does not hide the others."""
    if isinstance(value, dict) and 0 < len(value) <= _MAX_FIELDS:
        return [{name: value[name]} for name in sorted(value)]
    return [value]


def _names(value: object) -> Iterator[str]:
    if isinstance(value, dict):
        yield from value
        for item in value.values():
            yield from _names(item)
    elif isinstance(value, list):
        for item in value:
            yield from _names(item)


def _only(value: object, names: Set[str]) -> object:
    if isinstance(value, dict):
        return {name: _only(item, names) for name, item in value.items() if name in names}
    return [_only(item, names) for item in value] if isinstance(value, list) else value


def _has_set(value: object) -> bool:
    """Return whether the value contains a set, whose order differs between processes."""
    if isinstance(value, str | int | float | None):
        return False
    if isinstance(value, dict | list | tuple | deque):
        return any(map(_has_set, value.values() if isinstance(value, dict) else value))
    return isinstance(value, set | frozenset) or any(_has_set(getattr(value, name, None)) for name in fields_of(type(value)))


def _sorted(value: object) -> object:
    if isinstance(value, dict):
        return {key: _sorted(item) for key, item in value.items()}
    return sorted(map(_sorted, value), key=_encode) if isinstance(value, list) else value
