"""The jobs that `CurrentJob.gather` enqueues."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any

from rota.codec.json_values import brief
from rota.errors import ConfigError
from rota.model import Inserted, Link, NewJob
from rota.model.control import Abandon
from rota.rules.options import Options
from rota.tasks.enqueue_hooks import HookedEnqueue
from rota.tasks.enqueuer import Enqueuer
from rota.tasks.named_task import NamedTask
from rota.tasks.task import BoundTask


@dataclass(frozen=True, slots=True)
class Children:
    """Creates the jobs of a `gather` and decodes their results."""

    client: Enqueuer
    task: str
    options: Options
    new_jobs: Callable[[Iterable[Sequence[Any]]], Iterable[NewJob]]
    keeps_result: bool | None

    @contextmanager
    def created(self, calls: Iterable[Sequence[Any]]) -> Iterator[list[NewJob]]:
        """Yield the jobs for the block to store, inside the task's `on_enqueue` hooks."""
        with HookedEnqueue(self.client.hooks, self.client.max_payload, self.task, self.options, many=True) as hooked:
            jobs = list(hooked.stamp_all(self.new_jobs(calls)))
            if any(job.after for job in jobs):
                raise ConfigError(f"the jobs of a gather cannot wait for other jobs: pass {self.task} values, not outputs")
            yield jobs
            hooked.stored([Inserted(job.id) for job in jobs])

    def result(self, link: Link) -> Any:
        """Return the result of a job that succeeded."""
        if link.result is not None:
            return self.client.read_result(self.task, link.result)
        if self.keeps_result:
            raise Abandon(f"job {link.parent} of the step {link.name!r} left no result: {link.reason or 'see that job'}")
        return None


def children_of(task: object, client: Enqueuer) -> Children:
    """Raise `ConfigError` unless the jobs of this task can be gathered by a job of this client's app."""
    if isinstance(task, BoundTask):
        declared, connection = task._task, task._connection
        if not declared.keep_result and declared.signature.returns_value():
            raise ConfigError(
                f"gather returns the results of {declared.name}, which keeps none: declare it with @app.task(keep_result=True)"
            )
        children = Children(declared.client, declared.name, task._options, task._new_jobs, declared.keep_result)
    elif isinstance(task, NamedTask):
        options, connection = task._options(), task._connection
        children = Children(
            task._client, task.name, options, lambda calls: task._new_jobs(calls, options), client.keeps_result(task.name)
        )
    else:
        raise ConfigError(f"gather got {brief(task)}: pass a task, and its calls as a list of tuples")
    if children.client is not client:
        raise ConfigError(f"{children.task} belongs to another app: gather takes a task of the running job's app")
    options = children.options
    refused = {"key": options.key, "sequence": options.sequence, "after": options.after, "connection": connection}
    for option, value in refused.items():
        if value is not None:
            raise ConfigError(f"the jobs of a gather cannot have `{option}`: omit it for {children.task}")
    return children
