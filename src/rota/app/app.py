"""The `Rota` class, and its methods that run jobs."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import AbstractAsyncContextManager
from datetime import datetime
from typing import TYPE_CHECKING, Any, Self, Unpack

from rota._utils.clock import Micros, to_timestamp
from rota.app.admin import AdminMethods
from rota.app.history import HistoryMethods
from rota.app.resources import ResourceMethods
from rota.app.together import Together
from rota.app.workflows import WorkflowMethods
from rota.errors import ConfigError
from rota.execution import inline
from rota.execution.inline import InlineConfig
from rota.rules.options import check_flag, check_queues
from rota.tasks.events import Event
from rota.tasks.runtime import run_lending_loop

if TYPE_CHECKING:  # imported on first use, to keep a worker process small
    from rota.worker.embedded.asgi import Lifespan
    from rota.worker.embedded.worker import EmbeddedWorker, EmbeddedWorkerOptions


class Rota(AdminMethods, HistoryMethods, ResourceMethods, WorkflowMethods):
    """A Rota application: declares tasks, enqueues jobs and manages them in one store.

    `url` selects the store: `sqlite:///jobs.db` (three slashes: relative to the current directory), `sqlite:////var/jobs.db`,
    `postgresql://user@host/database`, `redis://host:6379/0` or `memory://`. The default is the environment variable `ROTA_URL`,
    or `sqlite:///rota.db` if that is not set. Extra keywords are passed to the store, for example `schema="jobs"` on Postgres.
    The store is opened on first use.

    - `keep_succeeded`, `keep_failed`, `keep_cancelled`: how long finished jobs are retained, in seconds or as a `timedelta`.
      `None` keeps them forever; `0` deletes them as they finish. The defaults are a day, forever and a week.
    - `max_payload`: the maximum size of a job's arguments, in bytes.
    - `clock`: a function that returns the current time. It replaces the store's clock, for tests.
    - `eager`: run each job in the caller when it is enqueued, without a store.
    - `context`: context variables to propagate from the code that enqueues a job to the task function.
    - `history`: whether this app's workers record outcomes, run times, wait times and queue depth; see `history()`.

    >>> app = Rota("memory://")
    >>> @app.task
    ... def add(a: int, b: int) -> int:
    ...     return a + b
    >>> job = add.enqueue(1, 2)
    >>> str(app.run_one())
    'ran rota.app.app.add'
    >>> job.refresh().status
    <State.SUCCEEDED: 'succeeded'>
    >>> app.close()
    """

    def run_one(self, queues: Sequence[str] | None = None, now: datetime | None = None) -> Event | None:
        """Claim one due job and run it in the caller. Return the resulting `Event`, or `None` if no job is due.

        `queues=None` means all queues. The event's `str` is a line such as `ran greet` or
        `failed broken on attempt 1: it broke`. The job's lease lasts five minutes. A job held by a limit is not due.

        `now` overrides the time at which jobs count as due and are recorded as running. Jobs due by `now` become queued, so
        with a future time live workers may claim them early. `now` does not affect leases, including this call's: they follow
        the app's `clock` or the store's, and only jobs whose lease has expired by that clock are rescued. Due periodic jobs are
        enqueued first, by the same clock as leases.
        """
        with Together.none():
            return inline.run_one(self._inline_config(queues, now))

    async def arun_one(self, queues: Sequence[str] | None = None, now: datetime | None = None) -> Event | None:
        """Async variant of `run_one`. An async task runs on the caller's event loop, and a synchronous one in a thread."""
        return await run_lending_loop(lambda: self.run_one(queues, now))

    def drain(self, queues: Sequence[str] | None = None, now: datetime | None = None) -> list[Event]:
        """Run every due job of these queues in the caller, one at a time. Return an `Event` for each attempt.

        Jobs that become due meanwhile run too, including those that other jobs enqueue. `now` works as in `run_one`. The call
        never waits for a limit: under a rate limit one job starts, and the others stay held until the clock advances.
        """
        with Together.none():
            return inline.drain(self._inline_config(queues, now))

    async def adrain(self, queues: Sequence[str] | None = None, now: datetime | None = None) -> list[Event]:
        """Async variant of `drain`. Async tasks run on the caller's event loop, and synchronous ones in a thread."""
        return await run_lending_loop(lambda: self.drain(queues, now))

    def _inline_config(self, queues: Sequence[str] | None, now: datetime | None) -> InlineConfig:
        clocks = inline.Clocks(self.now, _timestamp_or_none(now))
        restore = None if self.carried is None else self.carried.unpack
        served = check_queues(queues)
        return inline.InlineConfig(
            self.store,
            self.tasks,
            served,
            self.settings.kept,
            clocks,
            self.hooks,
            self.runtime,
            self.limiting,
            restore,
            self.timetable,
            self.settings.history,
        )

    def beside(self, **options: Unpack[EmbeddedWorkerOptions]) -> EmbeddedWorker[Self]:
        """Embedded worker: run a worker in this process during a `with` or `async with` block.

        `EmbeddedWorker` lists the options.

        >>> app = Rota("memory://")
        >>> with app.beside(queues=["mail"]):
        ...     pass  # serve
        >>> app.close()
        """
        from rota.worker.embedded.worker import EmbeddedWorker

        return EmbeddedWorker(self, **options)

    def lifespan(
        self,
        inner: Callable[[Any], AbstractAsyncContextManager[Any]] | None = None,
        *,
        worker: bool = False,
        **options: Unpack[EmbeddedWorkerOptions],
    ) -> Lifespan:
        """Return an ASGI lifespan for Starlette or FastAPI: `Starlette(lifespan=app.lifespan(worker=True))`.

        `inner` is an existing lifespan. It is entered first and exited last, and the value that it yields is passed on. With
        `worker=True`, an embedded worker runs for the duration, as with `async with beside(**options)`, so async tasks run on
        the server's event loop. Otherwise the store is opened at startup. In both cases the app is closed at shutdown. For a
        plain ASGI application, see `Lifespan.asgi`.
        """
        from rota.worker.embedded.asgi import Lifespan

        check_flag("worker", worker)
        if options and not worker:
            raise ConfigError(f"lifespan({', '.join(f'{name}=…' for name in options)}) needs a worker: add worker=True")
        return Lifespan(self, inner, (lambda: self.beside(**options)) if worker else None)

    def __enter__(self) -> Rota:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    async def __aenter__(self) -> Rota:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()


def _timestamp_or_none(now: datetime | None) -> Micros | None:
    return None if now is None else to_timestamp(now, "now")
