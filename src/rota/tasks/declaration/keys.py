"""The functions that compute the unique key, the fairness key and the sequence of a task's jobs when they are enqueued."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from functools import cached_property
from typing import Any

from msgspec.structs import replace

from rota._utils.signatures import read_signature
from rota.errors import ArgumentsError, ConfigError
from rota.model import NewJob
from rota.rules.limits import Key, key_arguments, named_parameters
from rota.rules.limits.partitions import Binder, argument_binder, computed_name, fair_key
from rota.rules.options import check_name
from rota.tasks.declaration.decorators import as_called
from rota.tasks.dependencies.outputs import Output


class _KeyFunction:
    """Raises `ConfigError` if the option is not a function of the task's arguments."""

    _option: str
    label: str

    def __init__(self, task: str, function: Callable[..., Any], key: Key) -> None:
        self._task = task
        self._function = as_called(function)
        self.key = key
        try:
            signature = read_signature(self._function)
        except (TypeError, NameError):  # the first enqueue reports that
            signature = None
        self.arguments = key_arguments(f"the function of `{self._option}`", key, task, signature, self._option)
        """The names of the arguments that the function takes, or `None` for all."""
        self.named = named_parameters(key)
        """The arguments that the function names, also beside `**rest`."""

    @cached_property
    def _bind(self) -> Binder:
        return argument_binder(read_signature(self._function))

    def _arguments(self, job: NewJob, args: Sequence[Any], kwargs: Mapping[str, Any]) -> Mapping[str, Any]:
        arguments = self._bind(args, kwargs)
        if not job.after:
            return arguments
        for name, value in arguments.items():
            if isinstance(value, Output) and (self.arguments is None or name in self.arguments):
                raise ArgumentsError(
                    f"{self._task}: {name} cannot be a job's output, because the {self.label} reads it: pass a value, or "
                    f"give it with using({self._option}=…)"
                )
        return arguments

    def _name(self, job: NewJob, args: Sequence[Any], kwargs: Mapping[str, Any]) -> str | None:
        label = f"the {self.label} of task {self._task}"
        name = computed_name(self.key, self.arguments, label, self._arguments(job, args, kwargs))
        try:
            return None if name is None else check_name(self._option, name)
        except ConfigError as error:
            raise ArgumentsError(f"the function of `{self._option}` of task {self._task} returned an invalid {error}") from None


class FairKey(_KeyFunction):
    _option, label = "fair", "fairness key"

    def add_to(self, job: NewJob, args: Sequence[Any], kwargs: Mapping[str, Any]) -> NewJob:
        """Return the job with the key for these arguments, unless it has one. Raises `ArgumentsError`."""
        if job.fair is not None:
            return job
        return replace(job, fair=fair_key(self.key, self.arguments, self._task, self._arguments(job, args, kwargs)))


class UniqueKey(_KeyFunction):
    _option, label = "key", "unique key"

    def add_to(self, job: NewJob, args: Sequence[Any], kwargs: Mapping[str, Any]) -> NewJob:
        """Like `FairKey.add_to`. If the function returns `None`, the job is not unique."""
        if job.key is not None:
            return job
        if (key := self._name(job, args, kwargs)) is None:
            return replace(job, key_waiting=False, key_for=None, replace=False, max_delay=None)
        return replace(job, key=key)


class SequenceName(_KeyFunction):
    _option = label = "sequence"

    def add_to(self, job: NewJob, args: Sequence[Any], kwargs: Mapping[str, Any]) -> NewJob:
        """Like `FairKey.add_to`. If the function returns `None`, the job is in no sequence."""
        if job.sequence is not None:
            return job
        sequence = self._name(job, args, kwargs)
        return replace(job, sequence=sequence, halt=job.halt and sequence is not None)
