"""Keeps the meaning of a Django task's positional arguments when a deploy changes its parameters.

Django's API exposes the arguments as they were passed, and so does the payload. The job's context has their names.
"""

from __future__ import annotations

from collections.abc import Sequence
from inspect import Parameter, Signature
from typing import Any, NamedTuple

from msgspec.structs import replace

from rota.errors import ArgumentsError
from rota.model import NewJob
from rota.model.context_facts import PARAMETERS


class Aligned(NamedTuple):
    args: Sequence[Any]
    kwargs: dict[str, Any]
    warning: str | None = None
    """Set if an argument's name is gone, so that it has kept its position."""


class Parameters:
    """The parameters of a task, without Django's `context`."""

    def __init__(self, task: str, signature: Signature) -> None:
        self._task = task
        self._all = signature.parameters
        kinds = {name: each.kind for name, each in signature.parameters.items()}
        self.positional = [name for name, kind in kinds.items() if kind <= Parameter.POSITIONAL_OR_KEYWORD]
        self._variadic = [f"*{name}" for name, kind in kinds.items() if kind is Parameter.VAR_POSITIONAL]
        self.keywords = {
            name for name, kind in kinds.items() if kind in (Parameter.POSITIONAL_OR_KEYWORD, Parameter.KEYWORD_ONLY)
        }

    def recorded(self, job: NewJob, args: tuple[Any, ...]) -> NewJob:
        """Add the names of a new job's positional arguments."""
        names = self._names(len(args))
        return replace(job, context=PARAMETERS.add(job.context, names)) if names else job

    def is_current(self, context: str | None) -> bool:
        """Return whether a job's positional arguments are in today's order."""
        names = PARAMETERS.read(context) or []
        return names == self._names(len(names))

    def aligned(self, context: str | None, args: Sequence[Any], kwargs: dict[str, Any]) -> Aligned:
        """Return a job's call for today's parameters. Raises `ArgumentsError` if that is unclear."""
        recorded = (PARAMETERS.read(context) or [])[: len(args)]
        if recorded == self._names(len(recorded)):
            return Aligned(args, kwargs)
        names = [name for name in recorded if not name.startswith("*")]
        while self._variadic and len(names) > len(self.positional) and not self._has(names[-1]):
            names.pop()
        values = {self._successor(at, names): args[at] for at in range(len(names))}
        if twice := values.keys() & kwargs.keys():
            raise self._unclear(recorded, min(twice))
        renamed = [f"{new} gets the argument for {old}" for old, new in zip(names, values, strict=True) if old != new]
        rest = list(args[len(names) :])
        leading = []
        for name in self.positional:
            if name in values:
                leading.append(values.pop(name))
            elif not rest:
                break
            elif recorded[-1] in self._variadic and self._all[name].default is not Parameter.empty:
                leading.append(self._all[name].default)
            else:
                leading.append(rest.pop(0))
                renamed.append(f"{name} gets an argument for {recorded[-1]}")
        warning = f"{self._change(recorded)}, so {', and '.join(renamed)}: check that this is only a new name"
        return Aligned((*leading, *rest), values | kwargs, warning if renamed else None)

    def _names(self, count: int) -> list[str]:
        return (self.positional + self._variadic)[:count]

    def _has(self, name: str) -> bool:
        return name in self.positional or name in self.keywords

    def _successor(self, at: int, names: list[str]) -> str:
        if self._has(names[at]):
            return names[at]
        if at >= len(self.positional) or self.positional[at] in names:
            raise self._unclear(names, names[at])
        return self.positional[at]

    def _change(self, names: list[str]) -> str:
        return (
            f"{self._task} was enqueued with ({', '.join(names)}) and now takes ({', '.join(self.positional + self._variadic)})"
        )

    def _unclear(self, names: list[str], name: str) -> ArgumentsError:
        return ArgumentsError(
            f"{self._change(names)}, so the argument for {name} is unclear: restore the parameters until its jobs have run, "
            "and rename and reorder in separate deploys"
        )
