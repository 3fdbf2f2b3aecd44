"""Pauses of tasks. They are stored among the pauses of queues, under names that no queue can have."""

from __future__ import annotations

from collections.abc import Iterable
from shlex import quote

_PREFIX = "\x1ftask "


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
    return f"queue {name!r}" if (task := paused_task(name)) is None else f"task {task!r}"


def resume_command(name: str) -> str:
    task = paused_task(name)
    return f"rota queues resume {quote(name)}" if task is None else f"rota tasks resume {quote(task)}"
