"""A job's parents, and its arguments that are their outputs, as values that assertions can compare."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from inspect import Parameter
from typing import Any

from msgspec.structs import asdict

from rota._utils.clock import Micros
from rota.codec.pending import Pending, Slot, describe_slot, slots_of
from rota.model import NEVER, Dependency, JobRow, Link
from rota.model.lasting_keys import LastingKey
from rota.tasks.dependencies.outputs import Output
from rota.tasks.task import Task


class LinkedRow(JobRow, frozen=True):
    """A job whose parents and lasting key have been read."""

    parents: tuple[Dependency, ...] = ()
    key_for: Micros | None = None


def linked(row: JobRow, links: Iterable[Link], keys: Mapping[str, LastingKey]) -> LinkedRow:
    """`keys` has lasting keys by the ids of their jobs."""
    parents = tuple(Dependency(str(link.parent), link.strict, link.output) for link in links)
    key = keys.get(row.id)
    key_for = None if key is None else NEVER if key.expires_at is None else key.expires_at - key.created_at
    return LinkedRow(**asdict(row), parents=parents, key_for=key_for)


def parents_of(row: JobRow) -> Sequence[Dependency]:
    return row.parents if isinstance(row, LinkedRow) else ()


def after_option(parents: Iterable[Dependency]) -> list[str]:
    """Return the ids that were passed as `after`, sorted, because their order does not change when the job runs."""
    return sorted(each.parent for each in parents if not each.output)


@dataclass(frozen=True, repr=False)
class OutputOf:
    """An argument that is the output of these jobs."""

    ids: tuple[str, ...]
    many: bool

    def __repr__(self) -> str:
        return f"<outputs of {', '.join(id[-8:] for id in self.ids)}>" if self.many else f"<output of job {self.ids[0]}>"


@dataclass(frozen=True, repr=False)
class _UnreadOutput:
    """An output of jobs that the assertion had no need to identify."""

    slot: Slot

    def __repr__(self) -> str:
        return describe_slot(self.slot)


def comparable(value: object) -> object:
    return OutputOf(value.ids, value.many) if isinstance(value, Output) else value


def has_outputs(arguments: object) -> bool:
    return isinstance(arguments, Mapping) and any(isinstance(value, Output) for value in arguments.values())


def output_for(slot: Slot, parents: Sequence[Dependency]) -> object:
    ids = tuple(each.parent for each in parents[slot.link - 1 : slot.link - 1 + (slot.count or 1)])
    return OutputOf(ids, slot.count is not None) if ids else _UnreadOutput(slot)


def with_outputs(
    task: Task[..., Any, Any], arguments: dict[str, object], text: str, parents: Sequence[Dependency]
) -> dict[str, object]:
    """Replace the pending values among a task's decoded arguments with the outputs that they stand for."""
    for slot in slots_of(text):
        output = output_for(slot, parents)
        if isinstance(slot.argument, str):
            arguments[slot.argument] = output
        elif (parameter := task.signature.parameter_at(slot.argument)) is None:
            continue
        elif parameter.kind is Parameter.VAR_POSITIONAL and isinstance(values := arguments[parameter.name], tuple):
            at = next(index for index, value in enumerate(values) if isinstance(value, Pending))
            arguments[parameter.name] = (*values[:at], output, *values[at + 1 :])
        else:
            arguments[parameter.name] = output
    return arguments
