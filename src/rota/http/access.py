"""What a request may do."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Collection, Mapping
from dataclasses import KW_ONLY, dataclass
from typing import Literal, get_args

import msgspec
from starlette.requests import Request

from rota.errors import ConfigError

Action = Literal["enqueue", "read", "list", "signal", "cancel", "retry", "monitor"]
"""`read` covers one job and its events, `signal` also messages, and `monitor` queues, health, explanations and steps."""
ACTIONS: tuple[Action, ...] = get_args(Action)

SCOPED_OPTIONS = ("key", "sequence", "fair", "after")
"""The options of a call that name other work. `replace`, `key_until`, `halt` and `when` act only through these."""
OPTIONS = (
    *SCOPED_OPTIONS,
    *("queue", "priority", "delay", "run_at", "key_until", "max_attempts", "expires", "replace", "max_delay", "when"),
    *("timeout", "halt", "metadata"),
)


@dataclass(frozen=True)
class Grant:
    """What `authorize` allows. `user` appears in the audit log. Without `tasks`, the actions are allowed for every task.

    A grant that leaves out an action or a task, or has `own` or `arguments`, is restricted. The keys, sequences and fairness
    keys that its calls pass are then the user's own, and `after` takes only jobs that the user enqueued or may read.

    - `own`: every action covers only the jobs that this user has enqueued under a restricted grant. The default is
      true for a grant with `arguments`.
    - `arguments`: the values, by parameter name, that each of the user's calls gets. A call cannot pass other values.
    - `options`: the only options that a call may pass. A restricted grant allows `metadata` only if it is listed here.
    - `shared`: those of `"key"`, `"sequence"`, `"fair"` and `"after"` that may name the work of others all the same.

    With `shared=["key"]`, a caller can replace the jobs of your own code, or take a key before your code does.

    With a grant for some tasks, the jobs of others are not found, a list needs `task`, and `monitor` and `followers` are
    refused. `own=True` does not cover the jobs that the user's jobs enqueue, and refuses `monitor` and `followers`. On Redis,
    the last page of its list reads through all older jobs. With `arguments`, a task without a parameter of that name gets 403.

    Without `read` or `list`, a response has empty values for a job's context, progress and outcome, and for the arguments of a
    job that someone else enqueued.

    >>> Grant("shop", actions=["enqueue", "read"], tasks=["resize"]).allows("cancel", "resize")
    False
    """

    user: str
    _: KW_ONLY
    actions: Collection[Action] = ACTIONS
    tasks: Collection[str] | None = None
    options: Collection[str] | None = None
    shared: Collection[str] = ()
    own: bool | None = None
    arguments: Mapping[str, object] | None = None

    def __post_init__(self) -> None:
        if not isinstance(self.user, str):
            raise ConfigError(f"user={self.user!r}: pass the caller's name as a string")
        if isinstance(self.actions, str) or not set(self.actions) <= set(ACTIONS):
            raise ConfigError(f"actions={self.actions!r}: pass a list of these: {', '.join(ACTIONS)}")
        if isinstance(self.tasks, str) or not all(isinstance(each, str) for each in self.tasks or ()):
            raise ConfigError(f"tasks={self.tasks!r}: pass a list of task names")
        for name, given, known in (("options", self.options or (), OPTIONS), ("shared", self.shared, SCOPED_OPTIONS)):
            if isinstance(getattr(self, name), str) or not set(given) <= set(known):
                raise ConfigError(f"{name}={given!r}: pass a list of these: {', '.join(known)}")
        if not isinstance(self.own, bool | None):
            raise ConfigError(f"own={self.own!r}: pass True or False")
        if self.only_own_jobs and not self.user:
            raise ConfigError("user='' would make all callers without a name share their jobs: pass the caller's name")
        try:
            msgspec.convert(msgspec.to_builtins(self.arguments and {**self.arguments}), dict[str, object] | None)
        except (TypeError, ValueError):
            raise ConfigError(f"arguments={self.arguments!r}: pass a dict of parameter names and JSON values") from None

    @property
    def is_restricted(self) -> bool:
        return not self.covers_all_jobs or bool(self.arguments) or len(set(self.actions)) < len(ACTIONS)

    @property
    def only_own_jobs(self) -> bool:
        return bool(self.arguments) if self.own is None else self.own

    @property
    def covers_all_jobs(self) -> bool:
        return self.tasks is None and not self.only_own_jobs

    def allows_option(self, name: str) -> bool:
        """A start hook may select a tenant by a job's metadata, so a restricted grant must ask for that option."""
        return name in self.options if self.options is not None else not (name == "metadata" and self.is_restricted)

    def scopes(self, option: str) -> bool:
        """Return whether this option may name only the user's own work."""
        return self.is_restricted and option not in self.shared

    def allows(self, action: Action, task: str | None = None) -> bool:
        """Without `task`, return whether the action is allowed for any task."""
        return action in self.actions and (task is None or self.tasks is None or task in self.tasks)


Authorize = Callable[[Request], Grant | Awaitable[Grant | None] | None]
