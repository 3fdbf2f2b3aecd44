"""Enqueue options and their validation."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from datetime import datetime, timedelta
from typing import Any, Literal, Protocol

from msgspec import Struct
from msgspec.structs import replace

from rota._utils.clock import Micros, to_duration, to_timestamp
from rota.codec.json_values import brief
from rota.errors import ConfigError
from rota.model import Edit

NAME_LIMIT = 200
MAX_INT32 = 2_147_483_647
"""The largest priority and number of attempts that every store can hold."""

_INVALID_CHARACTERS = "[\0-\x1f\x7f-\x9f\ud800-\udfff]"
"""Control characters and lone surrogates: the Unicode categories Cc and Cs, which never change."""


class SupportsExecute(Protocol):
    """A session or connection of a driver that `rota.stores.transactions` supports."""

    def execute(self, *args: Any, **kwargs: Any) -> Any: ...


class SupportsCursor(Protocol):
    """A connection that runs queries through cursors, as Django's do."""

    def cursor(self, *args: Any, **kwargs: Any) -> Any: ...


UserConnection = SupportsExecute | SupportsCursor
"""The caller's connection, for `using(connection=…)` and `app.within`. Unsupported types are rejected at run time."""


class Options(Struct, frozen=True, kw_only=True):
    """The options with which a job is enqueued."""

    queue: str = "default"
    priority: int = 0
    max_attempts: int = 5
    run_at: Micros | None = None
    delay: Micros = 0
    key: str | None = None
    key_waiting: bool = False


def changed(
    base: Options,
    queue: str | None,
    priority: int | None,
    delay: float | timedelta | str | None,
    run_at: datetime | None,
    key: str | None,
    key_until: Literal["finished", "started"] | None,
    max_attempts: int | None,
) -> Options:
    """Return `base` with the options that are not `None` replaced. Raises `ConfigError` for an invalid option."""
    changes: dict[str, Any] = {}
    if queue is not None:
        changes["queue"] = check_name("queue", queue)
    if priority is not None:
        changes["priority"] = check_priority(priority)
    if delay is not None and run_at is not None:
        raise ConfigError("delay and run_at are both given: pass one of them")
    if delay is not None:
        changes |= {"delay": to_duration(delay, "delay"), "run_at": None}
    if run_at is not None:
        changes |= {"delay": 0, "run_at": to_timestamp(run_at, "run_at")}
    if key is not None:
        changes["key"] = check_name("key", key)
    if key_until is not None:
        if key_until not in ("finished", "started"):
            raise ConfigError(f"key_until={brief(key_until)}: pass 'finished' (the default) or 'started'")
        changes["key_waiting"] = key_until == "started"
    if max_attempts is not None:
        changes["max_attempts"] = check_attempts(max_attempts)
    return replace(base, **changes)


def explicit_options(before: frozenset[str], requested: Mapping[str, object]) -> frozenset[str]:
    """Return the names of the options that are set after applying `requested`, in which `None` means unchanged.

    `delay` and `run_at` replace each other.
    """
    new = {name for name, value in requested.items() if value is not None}
    replaced = {"run_at" if name == "delay" else "delay" for name in new & {"delay", "run_at"}}
    return (before - replaced) | new


def edit_of(queue: str | None, priority: int | None, delay: float | timedelta | str | None, run_at: datetime | None) -> Edit:
    """Build the `Edit` for a waiting job. Raises `ConfigError` if a value is invalid or none is given."""
    if delay is not None and run_at is not None:
        raise ConfigError("delay and run_at are both given: pass one of them")
    edit = Edit(
        priority=None if priority is None else check_priority(priority),
        queue=None if queue is None else check_name("queue", queue),
        run_at=None if run_at is None else to_timestamp(run_at, "run_at"),
        delay=None if delay is None else to_duration(delay, "delay"),
    )
    if edit == Edit():
        raise ConfigError("nothing to change: pass priority, queue, delay or run_at")
    return edit


def check_name(kind: str, name: str) -> str:
    """Validate and return a name: 1 to 200 characters, without control characters or lone surrogates.

    A `str` subclass, such as an enum member, is converted to its plain value, because its formatting would be inconsistent.
    """
    if not isinstance(name, str) or not 0 < len(name) <= NAME_LIMIT:
        raise ConfigError(f"{kind}={brief(name)}: a {kind} must be a string of 1 to {NAME_LIMIT} characters")
    if not name.isprintable() and re.search(_INVALID_CHARACTERS, name):
        raise ConfigError(f"{kind}={brief(name)}: a {kind} must not contain control characters or lone surrogates")
    return str.__str__(name)


def check_queues(queues: Sequence[str] | None) -> list[str] | None:
    """Validate and return a list of queue names. `None` means all queues."""
    if isinstance(queues, str):
        raise ConfigError(f"queues={brief(queues)}: pass a list of names, for example [{brief(queues)}]")
    return None if queues is None else [check_name("queue", queue) for queue in queues]


def check_flag(name: str, flag: bool) -> bool:
    """Validate and return a bool. Other types are rejected rather than tested for truth."""
    if not isinstance(flag, bool):
        raise ConfigError(f"{name}={brief(flag)}: pass True or False")
    return flag


def check_attempts(count: int) -> int:
    """Validate and return a number of attempts, which stores keep in 32 bits."""
    if isinstance(count, bool) or not isinstance(count, int) or not 1 <= count <= MAX_INT32:
        raise ConfigError(f"max_attempts={brief(count)}: the number of attempts must be a whole number from 1 to {MAX_INT32}")
    return int(count)


def check_priority(priority: int) -> int:
    """Validate and return a priority, which is a 32-bit integer."""
    if isinstance(priority, bool) or not isinstance(priority, int) or abs(priority) > MAX_INT32:
        raise ConfigError(f"priority={brief(priority)}: a priority must be a whole number between -{MAX_INT32} and {MAX_INT32}")
    return int(priority)
