"""The `soft_timeout` of a task: raises `SoftTimeout` inside an isolated task function."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from rota._utils.clock import SECOND, Duration, Micros
from rota._utils.lazy_modules import LazyModule
from rota.errors import ConfigError, SoftTimeout
from rota.model.control import announce
from rota.rules.options import check_timeout

if TYPE_CHECKING:
    from rota._utils import alarm
else:
    alarm = LazyModule("rota._utils.alarm")


def check_soft_timeout(given: Duration, timeout: Micros | None, *, isolated: bool, is_coroutine: bool) -> Micros:
    """Validate and return a task's soft timeout."""
    span = check_timeout("soft_timeout", given)
    if is_coroutine:
        raise ConfigError(f"soft_timeout={given!r} is for sync tasks: in an async task, use `async with asyncio.timeout(…)`")
    if not isolated:
        raise ConfigError(f"soft_timeout={given!r} cannot interrupt a thread: add isolated=True")
    if timeout is not None and span >= timeout:
        raise ConfigError(f"soft_timeout={given!r} would never be raised: make it shorter than timeout")
    if not alarm.AVAILABLE:
        raise ConfigError(f"soft_timeout={given!r} needs POSIX signals, which this platform lacks: use timeout")
    return span


def with_soft_timeout(function: Callable[..., Any], span: Micros) -> Callable[..., Any]:
    """Return a function that calls this one, and raises `SoftTimeout` inside it after `span`."""
    seconds = span / SECOND

    def call(*args: Any, **kwargs: Any) -> Any:
        with alarm.raising_after(seconds, lambda: announce(SoftTimeout(f"soft timeout after {seconds:g} s"))):
            return function(*args, **kwargs)

    return call
