"""Finds the calls that are nested in a Celery message. It needs neither Celery nor the application."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

Path = tuple[Any, ...]
"""The keys and indexes that lead to a value. `None` stands for each item of a list."""
_CONTAINERS = (dict, list, tuple)
_CANVAS_PARTS = ("tasks", "header", "body")


def signatures(value: Any, *, in_arguments: bool = False) -> Iterator[tuple[Path, Mapping[str, Any]]]:
    """Yield each serialized signature in a value with its path, including the members of chains, groups and chords.

    With `in_arguments`, also yield those in the arguments and options of other signatures.

    >>> [path for path, _ in signatures([1, {"then": {"task": "mail", "options": {}}}])]
    [(1, 'then')]
    """
    pending: list[tuple[Path, Any]] = [((), value)]
    visited: dict[int, object] = {}  # an unpickled value may be circular
    while pending:
        path, value = pending.pop()
        if not isinstance(value, _CONTAINERS) or id(value) in visited:
            continue
        visited[id(value)] = value
        if isinstance(value, dict) and isinstance(value.get("task"), str) and isinstance(value.get("options"), dict):
            yield path, value
            if not in_arguments:
                if value.get("subtask_type") and isinstance(parts := value.get("kwargs"), dict):
                    pending += [((*path, "kwargs", name), parts.get(name)) for name in _CANVAS_PARTS]
                continue
        items = value.items() if isinstance(value, dict) else enumerate(value)
        pending += [((*path, key), item) for key, item in items if isinstance(item, _CONTAINERS)]


def followers(signature: Mapping[str, Any]) -> list[Any]:
    """Return the parts of a signature that get an earlier task's outcome: links, a chord's body, and the rest of a chain."""
    found = [signature["options"].get("link"), signature["options"].get("link_error")]
    if (kind := signature.get("subtask_type")) and isinstance(parts := signature.get("kwargs"), dict):
        found.append(parts.get("body"))
        found += [tasks[1:] for tasks in lists_at(parts, ["tasks"]) if kind == "chain"]
    return found


def task_ids(canvas: Any) -> list[str | None]:
    """Return the id of each task in a signature, or in a list of them. A callback usually gets its id only when it is sent."""
    return [each["options"].get("task_id") for _, each in signatures(canvas) if not each.get("subtask_type")]


def later_ids(embed: Mapping[str, Any]) -> list[str | None]:
    """Return the `task_ids` of what is sent after a task has succeeded. `embed` is the third part of its message."""
    return task_ids([embed.get("chain"), embed.get("chord"), embed.get("callbacks")])


def lists_at(value: Any, path: Sequence[Any]) -> list[Any]:
    """Return the lists to which a path leads. A part of it may be missing, as in a preview."""
    found = [value]
    for step in path:
        if step is None:
            found = [item for each in found if isinstance(each, list | tuple) for item in each]
        else:
            found = [each[step] for each in found if _has(each, step)]
    return [each for each in found if isinstance(each, list | tuple)]


def with_names(names: Sequence[str], args: Sequence[Any]) -> Iterator[tuple[str, Any]]:
    """Yield each positional argument with its name. The last name may be that of `*args`."""
    return ((names[min(at, len(names) - 1)], value) for at, value in enumerate(args))


def _has(container: Any, key: Any) -> bool:
    if isinstance(container, list | tuple):
        return isinstance(key, int) and key < len(container)
    return isinstance(container, dict) and key in container
