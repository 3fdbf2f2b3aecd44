"""The function that computes the fairness key of a task's jobs when they are enqueued."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from functools import cached_property
from typing import Any

from msgspec.structs import replace

from rota._utils.signatures import read_signature
from rota.errors import ArgumentsError
from rota.model import NewJob
from rota.rules.limits import Key, key_arguments
from rota.rules.limits.partitions import Binder, argument_binder, fair_key
from rota.tasks.declaration.decorators import as_called
from rota.tasks.dependencies.outputs import Output


class FairKey:
    """A task's `fair` option. Raises `ConfigError` if it is not a function of the task's arguments."""

    def __init__(self, task: str, function: Callable[..., Any], key: Key) -> None:
        self._task = task
        self._function = as_called(function)
        self._key = key
        try:
            signature = read_signature(self._function)
        except (TypeError, NameError):  # the first enqueue reports that
            signature = None
        self.arguments = key_arguments("the function of `fair`", key, task, signature, "fair")
        """The names of the arguments that the function takes, or `None` for all."""

    @cached_property
    def _bind(self) -> Binder:
        return argument_binder(read_signature(self._function))

    def add_to(self, job: NewJob, args: Sequence[Any], kwargs: Mapping[str, Any]) -> NewJob:
        """Return the job with the key for these arguments, unless it has one. Raises `ArgumentsError`."""
        if job.fair is not None:
            return job
        arguments = self._bind(args, kwargs)
        for name, value in arguments.items() if job.after else ():
            if isinstance(value, Output) and (self.arguments is None or name in self.arguments):
                raise ArgumentsError(
                    f"{self._task}: {name} cannot be a job's output, because the fairness key reads it: pass a value, or "
                    "give the key with using(fair=…)"
                )
        return replace(job, fair=fair_key(self._key, self.arguments, self._task, arguments))
