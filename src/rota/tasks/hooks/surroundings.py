"""What a framework sets up around hooks that do not run in the thread of their task or their caller."""

from __future__ import annotations

from collections.abc import Callable, Coroutine
from contextlib import AbstractContextManager, nullcontext
from contextvars import Context
from typing import Any, Protocol, TypeVar

from rota.model import NewJob
from rota.rules.options import Options
from rota.rules.tenants import Tenant
from rota.tasks.current_job import CurrentJob

T = TypeVar("T")

RunOnLoop = Callable[[Coroutine[Any, Any, Any], Context], Any]
"""Runs a coroutine in this context, and blocks until it has ended."""
Caller = Callable[[], AbstractContextManager[object]]
"""Gives the current thread the state of the code that enqueues a job, for a block without an `await`."""
ResolveTenant = Callable[[str | None], Tenant | None]
"""Returns the caller's tenant, or else the one whose name it is given. Raises `ConfigError` if the two differ."""


class Surroundings:
    """The behaviour without a framework, where context variables carry all state."""

    def after_hook(self, job: CurrentJob) -> AbstractContextManager[object]:
        """Surround one `on_success` or `on_failure` hook. If entering raises, the hook is skipped."""
        return nullcontext()

    def async_hooks(self, job: CurrentJob, run: RunOnLoop) -> AbstractContextManager[RunOnLoop]:
        """Provide the function with which this thread runs the job's async hooks."""
        return nullcontext(run)

    def check_start(self, job: CurrentJob) -> Coroutine[Any, Any, None] | None:
        """Raise if the task must not run in the state that its hooks have left. An async task awaits the result, if any."""
        return None

    def thread_ends(self) -> None:
        """Close what jobs and hooks have left open in this thread, which is one of a worker's and is about to end."""

    def may_have_tenants(self) -> bool:
        """Return whether the project has tenants, which a module that is not imported yet may keep apart."""
        return False

    def caller(self) -> Caller:
        """Capture the caller's state for `on_enqueue` hooks that run in another thread."""
        return nullcontext

    async def acaller(self, call: Options | NewJob | None = None) -> Caller:
        """Async version of `caller`. It also looks up the tenant that `call` names, which would block the event loop later."""
        return nullcontext


class TenantScopes(Protocol):
    """Calls a job's decoders, validators and key functions in its tenant. On an event loop, a call may be made twice."""

    def as_job(self, task: str, context: str | None, call: Callable[[], T]) -> T:
        """Make the call in the tenant that a job has in its context."""
        ...

    async def aas_job(self, task: str, context: str | None, call: Callable[[], T]) -> T:
        """Like `as_job`, but a query does not block the event loop."""
        ...

    def by_name(self, context: str | None, call: Callable[[], T]) -> T:
        """Like `as_job`, inside a transaction of the store. It takes a later tenant of that name for the job's own."""
        ...

    def as_caller(self, named: str | None, call: Callable[[], T]) -> T:
        """Make the call in the tenant of the jobs that the caller enqueues: its own, or else the one that is named."""
        ...
