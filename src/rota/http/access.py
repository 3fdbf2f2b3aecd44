"""What a request may do."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Collection
from dataclasses import KW_ONLY, dataclass
from typing import Literal, get_args

from starlette.requests import Request

from rota.errors import ConfigError

Action = Literal["enqueue", "read", "list", "signal", "cancel", "retry", "monitor"]
"""`read` covers one job and its events, `signal` also messages, and `monitor` the queues and the health check."""
ACTIONS: tuple[Action, ...] = get_args(Action)


@dataclass(frozen=True)
class Grant:
    """What `authorize` allows. `user` appears in the audit log. Without `tasks`, the actions are allowed for every task.

    >>> Grant("shop", actions=["enqueue", "read"], tasks=["resize"]).allows("cancel", "resize")
    False
    """

    user: str
    _: KW_ONLY
    actions: Collection[Action] = ACTIONS
    tasks: Collection[str] | None = None

    def __post_init__(self) -> None:
        if not isinstance(self.user, str):
            raise ConfigError(f"user={self.user!r}: pass the caller's name as a string")
        if isinstance(self.actions, str) or not set(self.actions) <= set(ACTIONS):
            raise ConfigError(f"actions={self.actions!r}: pass a list of these: {', '.join(ACTIONS)}")
        if isinstance(self.tasks, str) or not all(isinstance(each, str) for each in self.tasks or ()):
            raise ConfigError(f"tasks={self.tasks!r}: pass a list of task names")

    def allows(self, action: Action, task: str | None = None) -> bool:
        """Without `task`, return whether the action is allowed for any task."""
        return action in self.actions and (task is None or self.tasks is None or task in self.tasks)


Authorize = Callable[[Request], Grant | Awaitable[Grant | None] | None]
