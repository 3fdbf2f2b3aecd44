"""What a framework that hosts an app may change about running its jobs."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, TypeVar

from rota._utils.lazy_modules import LazyModule
from rota.tasks.app_protocol import App
from rota.tasks.events import Event
from rota.tasks.resources.shared_loop import run_sharing_loop

if TYPE_CHECKING:
    from rota.execution import inline
else:
    inline = LazyModule("rota.execution.inline")

T = TypeVar("T")


class Host:
    """The behaviour without a framework."""

    unknown_task_remedy = ""
    """Appended to the reason of a job whose task is not registered."""

    def run_one(self, config: inline.InlineConfig) -> Event | None:
        return inline.run_one(config)

    def drain(self, config: inline.InlineConfig) -> list[Event]:
        return inline.drain(config)

    async def in_thread(self, call: Callable[[], T]) -> T:
        """Make a call that runs jobs inline, on behalf of a coroutine."""
        return await run_sharing_loop(call)

    def load(self) -> None:
        """Import and check all that a worker needs. Raises `ConfigError`."""

    def before_worker(self) -> None:
        """Called in the thread that creates a worker."""


def host_of(app: App) -> Host:
    host: Host = app._core.host
    return host
