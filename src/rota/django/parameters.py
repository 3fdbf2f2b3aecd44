"""Keeps the meaning of a Django task's positional arguments when a deploy reorders its parameters.

Django's API exposes the arguments as they were passed, and so does the payload. The job's context has their names.
"""

from __future__ import annotations

from collections.abc import Sequence
from inspect import Parameter, Signature
from typing import Any
from zlib import crc32

from msgspec.structs import replace

from rota.errors import ArgumentsError
from rota.model import NewJob
from rota.model.context_facts import PARAMETERS


class Parameters:
    """The parameters of a task, without Django's `context`."""

    def __init__(self, task: str, signature: Signature) -> None:
        self._task = task
        kinds = {name: each.kind for name, each in signature.parameters.items()}
        self.positional = [name for name, kind in kinds.items() if kind <= Parameter.POSITIONAL_OR_KEYWORD]
        self._is_variadic = Parameter.VAR_POSITIONAL in kinds.values()
        self.keywords = {
            name for name, kind in kinds.items() if kind in (Parameter.POSITIONAL_OR_KEYWORD, Parameter.KEYWORD_ONLY)
        }

    def recorded(self, job: NewJob, args: tuple[Any, ...]) -> NewJob:
        """Add the names of a new job's positional arguments."""
        names = self.positional[: len(args)]
        return replace(job, context=PARAMETERS.add(job.context, (_checksum(job.args), names))) if names else job

    def aligned(
        self, payload: str, context: str | None, args: Sequence[Any], kwargs: dict[str, Any]
    ) -> tuple[Sequence[Any], dict[str, Any]]:
        """Return a job's call for today's parameters. One that has a new name keeps its position. Raises `ArgumentsError`."""
        checksum, names = PARAMETERS.read(context) or (None, [])
        if names == self.positional[: len(names)] or checksum != _checksum(payload):
            return args, kwargs
        while self._is_variadic and len(names) > len(self.positional) and names[-1] not in {*self.positional, *self.keywords}:
            names = names[:-1]
        values = {self._successor(at, names): args[at] for at in range(len(names))}
        if twice := values.keys() & kwargs.keys():
            raise self._unclear(names, min(twice))
        leading = []
        for name in self.positional:
            if name not in values:
                break
            leading.append(values.pop(name))
        if len(args) > len(names) and len(leading) < len(self.positional):
            raise self._unclear(names, self.positional[len(leading)])
        return (*leading, *args[len(names) :]), values | kwargs

    def _successor(self, at: int, names: list[str]) -> str:
        if names[at] in self.positional or names[at] in self.keywords:
            return names[at]
        if at >= len(self.positional) or self.positional[at] in names:
            raise self._unclear(names, names[at])
        return self.positional[at]

    def _unclear(self, names: list[str], name: str) -> ArgumentsError:
        return ArgumentsError(
            f"{self._task} was enqueued with ({', '.join(names)}) and now takes ({', '.join(self.positional)}), so the "
            f"argument for {name} is unclear: restore the parameters until its jobs have run, and rename and reorder in "
            "separate deploys"
        )


def _checksum(payload: str) -> int:
    """An operator's edit and `continue_as_new` replace the payload, and keep the context."""
    return crc32(payload.encode(errors="surrogatepass"))
