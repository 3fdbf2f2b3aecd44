"""Detects a task function that returns an awaitable instead of doing its work."""

from __future__ import annotations

from collections.abc import Coroutine
from typing import Any

from rota.tasks.task import Task


def check_awaited(task: Task[..., Any, Any], value: object) -> None:
    """Raise `TypeError` if the task returned unfinished work: a coroutine or, from a synchronous task, any awaitable."""
    if value is None or not hasattr(type(value), "__await__"):
        return
    if isinstance(value, Coroutine):
        value.close()  # otherwise Python warns that it was never awaited
    elif task.is_coroutine:
        return  # possibly an asyncio task, which keeps running on the loop
    kind = type(value).__name__
    if task.is_coroutine:
        raise TypeError(f"{task.name} returned an awaitable ({kind}) without awaiting it: write `return await …`")
    raise TypeError(
        f"{task.name} is synchronous but returned an awaitable ({kind}) that was never awaited: "
        "declare it with `async def`; if a decorator wraps it, use functools.wraps"
    )
