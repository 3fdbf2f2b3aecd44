"""Enters resources in order, keeps them open and exits them in reverse, all in one asyncio task.

One task, because task groups and cancel scopes must be exited by the task that entered them. Synchronous hooks share one thread
for the same reason, and so that they never block the loop.
"""

from __future__ import annotations

import asyncio
import logging
import threading
from collections.abc import Awaitable, Callable, Sequence
from concurrent.futures import Future
from contextlib import AbstractAsyncContextManager, suppress
from contextvars import Context, copy_context
from functools import partial
from queue import SimpleQueue
from typing import Any

from rota._utils.loops import ScheduledCoroutine
from rota.codec import kind_and_message
from rota.errors import ResourceError
from rota.tasks.resources.resource import Resource

log = logging.getLogger("rota")


class ResourceHolder:
    """Starts to open the resources on a running loop, and puts their values into `values` while they are open.

    If the holder's task is cancelled from outside, as at the end of `asyncio.run`, the task awaits `on_cancel` and closes the
    resources.

    A resource with `queues` has its own holder. With a sync hook, that resource opens even while a waiting job blocks the loop.
    """

    def __init__(
        self,
        loop: asyncio.AbstractEventLoop,
        context: Context,
        resources: Sequence[Resource[Any]],
        values: dict[Resource[Any], Any],
        on_cancel: Callable[[], Awaitable[None]],
        on_thread_end: Callable[[], None],
    ) -> None:
        self.resources = resources
        self.settled = threading.Event()
        """Set once all resources are open, or one has failed and the others are closed again."""
        self.error: ResourceError | None = None
        self._values = values
        self._on_cancel = on_cancel
        self._on_thread_end = on_thread_end
        self._exits: list[tuple[Resource[Any], Callable[[], Awaitable[object]]]] = []
        self._begun = False
        self._requested = False
        self._unwinding = False
        self._calls: SimpleQueue[tuple[Callable[[], object], Future[Any]] | None] = SimpleQueue()
        self._thread: threading.Thread | None = None
        self._call = ScheduledCoroutine(loop, self._hold())
        self.closed = self._call.done
        self.on_demand = any(resource.queues is not None for resource in resources)
        if self.on_demand and resources[0].is_sync:
            context.run(self._submit, partial(self._enter_without_loop, resources[0]))
        self._call.schedule(context)  # last, because the loop's thread uses this object at once

    @property
    def cancelled(self) -> bool:
        """Whether the loop's owner has cancelled the task, which means that the loop is ending."""
        return not self._requested and self._call.task is not None and self._call.task.cancelling() > 0

    @property
    def task(self) -> asyncio.Task[None] | None:
        return self._call.task

    def close(self) -> None:
        """Begin to close the resources, or abort their start-up. Returns immediately."""
        with suppress(RuntimeError):  # the loop is closed
            self._call.loop.call_soon_threadsafe(self._request_close)

    def _request_close(self) -> None:
        if not self._begun and not self.closed.is_set():  # cancelled now, the task would close nothing
            self._call.loop.call_soon(self._request_close)
        elif not self._unwinding and not self.cancelled and self._call.task is not None:
            self._requested = True
            self._call.task.cancel()

    async def _hold(self) -> None:
        self._begun = True
        try:
            if self._thread is not None:
                await self._in_thread(lambda: None)  # until `_enter_without_loop` has returned
            else:
                for resource in self.resources:
                    await self._enter(resource)
            self.settled.set()
            if self.error is None:
                await asyncio.Event().wait()
        except ResourceError as error:
            self.error = error
        except asyncio.CancelledError:
            self._unwinding = True
            if not self._requested:
                await self._on_cancel()
            elif (task := asyncio.current_task()) is not None:
                task.uncancel()
        finally:
            self._unwinding = True
            if not self._call.loop.is_closed():  # otherwise the garbage collector is closing this coroutine
                await self._exit_all()
            self._calls.put(None)
            self.settled.set()

    async def _enter(self, resource: Resource[Any]) -> None:
        try:
            if resource.is_sync_class:
                manager = await self._in_thread(resource.manager)
            else:
                manager = resource.manager()
            if isinstance(manager, AbstractAsyncContextManager):
                self._values[resource] = await manager.__aenter__()
                self._exits.append((resource, partial(manager.__aexit__, None, None, None)))
            else:
                await self._in_thread(partial(self._enter_sync, resource, manager))
        except BaseException as error:
            if isinstance(error, asyncio.CancelledError) and (self._requested or self.cancelled):
                raise
            raise _start_error(resource, error) from error

    def _enter_without_loop(self, resource: Resource[Any]) -> None:
        try:
            self._enter_sync(resource, resource.manager())
        except BaseException as error:  # noqa: BLE001  # raised in those who wait
            self.error = _start_error(resource, error)
        self.settled.set()

    def _enter_sync(self, resource: Resource[Any], manager: Any) -> None:
        self._values[resource] = manager.__enter__()
        self._exits.append((resource, partial(self._in_thread, partial(manager.__exit__, None, None, None))))

    async def _exit_all(self) -> None:
        if self._thread is not None:
            await self._in_thread(lambda: None)  # a synchronous start-up cannot be aborted, so wait for it
        while self._exits:
            resource, leave = self._exits.pop()
            try:
                await leave()
            except BaseException:
                log.exception("resource %s failed to close", resource.name)
            del self._values[resource]

    async def _in_thread(self, call: Callable[[], Any]) -> Any:
        value, error = await asyncio.wrap_future(self._submit(call))
        if error is not None:
            raise error
        return value

    def _submit(self, call: Callable[[], Any]) -> Future[Any]:
        if self._thread is None:
            # Not an executor, which refuses work once the interpreter has begun to exit.
            thread = threading.Thread(target=copy_context().run, args=(self._serve,), name="rota-resources", daemon=True)
            thread.start()
            self._thread = thread
        future: Future[Any] = Future()
        self._calls.put((call, future))
        return future

    def _serve(self) -> None:
        while (item := self._calls.get()) is not None:
            call, future = item
            if future.set_running_or_notify_cancel():
                try:
                    future.set_result((call(), None))
                except BaseException as error:  # noqa: BLE001  # as a value, because a future cannot carry StopIteration
                    future.set_result((None, error))
        self._on_thread_end()


def _start_error(resource: Resource[Any], cause: BaseException) -> ResourceError:
    error = ResourceError(f"resource {resource.name} failed to start: {kind_and_message(cause)}")
    error.__cause__ = cause
    return error
