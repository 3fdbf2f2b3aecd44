"""Pauses of tasks and of all queues. They are stored among the pauses of queues, under names that no queue can have."""

from __future__ import annotations

from collections.abc import Container, Iterable, Mapping
from shlex import quote
from typing import Protocol

EVERY = "*"
"""What users pass for all queues, or all workers."""
ALL_QUEUES = "\x1fall queues"
"""The name of the pause of all queues. Earlier releases stored `EVERY` without effect, and such a row must not gain one.

Postgres's fragment `all_queues` and `unpaused` in Lua repeat it.
"""
_PREFIX = "\x1ftask "


class Jobs(Protocol):
    """A job, or a count of jobs."""

    @property
    def queue(self) -> str: ...

    @property
    def task(self) -> str: ...


def is_queue_paused(queue: str, paused: Container[str]) -> bool:
    """Return whether one of the pauses with these names applies to the queue."""
    return queue in paused or ALL_QUEUES in paused


def is_paused(jobs: Jobs, paused: Container[str]) -> bool:
    """Return whether one of the pauses with these names applies to the queue or the task of these jobs."""
    return is_queue_paused(jobs.queue, paused) or pause_name(jobs.task) in paused


def last_resume(queue: str, resumed: Mapping[str, int]) -> int:
    """Return when the last pause that applied to the queue ended, or zero."""
    return max(resumed.get(queue, 0), resumed.get(ALL_QUEUES, 0))


def pause_name(task: str) -> str:
    """Return the name under which a task's pause is stored."""
    return _PREFIX + task


def paused_task(name: str) -> str | None:
    """Return the task whose pause has this name, or `None` if it is a queue's."""
    return name.removeprefix(_PREFIX) if name.startswith(_PREFIX) else None


def paused_tasks(names: Iterable[str]) -> tuple[str, ...]:
    """Return the tasks among the names of pauses.

    >>> paused_tasks(["mail", pause_name("shop.charge")])
    ('shop.charge',)
    """
    return tuple(sorted(task for name in names if (task := paused_task(name)) is not None))


def describe_pause(name: str) -> str:
    """Return what a pause applies to, for messages."""
    if name == ALL_QUEUES:
        return "every queue"
    if (task := paused_task(name)) is not None:
        return f"task {task!r}"
    return f"queue {name!r}"


def resume_command(name: str) -> str:
    if (task := paused_task(name)) is not None:
        return f"rota tasks resume {quote(task)}"
    queue = EVERY if name == ALL_QUEUES else name
    return f"rota queues resume {quote(queue)}"
