"""ASGI lifespan support for an app and its embedded worker."""

from __future__ import annotations

import logging
from collections.abc import AsyncIterator, Awaitable, Callable, MutableMapping
from contextlib import AbstractAsyncContextManager, AsyncExitStack, asynccontextmanager
from contextvars import copy_context
from functools import partial
from typing import TYPE_CHECKING, Any

from rota.errors import StoreError, StoreUnavailable
from rota.tasks.app_protocol import App
from rota.tasks.declaration.origin import in_request
from rota.tasks.resources.shared_loop import sharing_loop
from rota.worker.embedded.worker import EmbeddedWorker, run_in_thread

if TYPE_CHECKING:
    import asyncio

log = logging.getLogger("rota")

Inner = Callable[[Any], AbstractAsyncContextManager[Any]]
"""A Starlette or FastAPI lifespan: takes the web application and returns an async context manager."""

Message = MutableMapping[str, Any]
Receive = Callable[[], Awaitable[Message]]
Send = Callable[[Message], Awaitable[None]]
ASGI = Callable[[Message, Receive, Send], Awaitable[None]]


class Lifespan:
    """The result of `app.lifespan(…)`. Pass it to a framework as `lifespan=`, or wrap a plain ASGI application with `asgi`.

    Calling it with the web application returns an async context manager that yields what `inner` yields. `inner` is entered
    before the worker starts and exited after it stops, so jobs can use its resources. The app is closed last.
    """

    def __init__(self, app: App, inner: Inner | None, make: Callable[[], EmbeddedWorker] | None) -> None:
        self._app = app
        self._inner = inner
        self._make = make

    @asynccontextmanager
    async def __call__(self, application: Any) -> AsyncIterator[Any]:
        async with AsyncExitStack() as stack:
            stack.push_async_callback(self._close)
            state = None if self._inner is None else await stack.enter_async_context(self._inner(application))
            if self._make is not None:
                await stack.enter_async_context(self._make())
            elif not self._app.eager:
                await run_in_thread(self._open, _noop)
            if (inner := getattr(application, "middleware_stack", None)) is not None:  # Starlette's, which gets each request
                application.middleware_stack = _RequestMiddleware(inner)
                stack.callback(setattr, application, "middleware_stack", inner)
            yield state

    def asgi(self, application: ASGI) -> ASGI:
        """Wrap an ASGI application in this lifespan. The application's own lifespan, if any, starts first and ends last."""

        async def serve(scope: Message, receive: Receive, send: Send) -> None:
            if scope["type"] == "lifespan":
                await self._serve(application, scope, receive, send)
            else:
                await _RequestMiddleware(application)(scope, receive, send)

        return serve

    async def _close(self) -> None:
        await self._app._core.finish_waiting_calls()
        with sharing_loop():
            await run_in_thread(partial(copy_context().run, self._app.close), _noop, shield=True)

    def _open(self) -> None:
        try:
            self._app.store.open()
        except StoreError as error:
            if not (isinstance(error, StoreUnavailable) or error._unrecognized):
                raise
            log.warning("the store is unavailable and will be opened on first use: %s", error)

    async def _serve(self, application: ASGI, scope: Message, receive: Receive, send: Send) -> None:
        """Run the ASGI lifespan protocol with the server."""
        stage = "startup"
        await receive()
        try:
            async with _own_lifespan(application, scope), self(application):
                await send({"type": "lifespan.startup.complete"})
                stage = "shutdown"
                await receive()
        except Exception as error:
            await send({"type": f"lifespan.{stage}.failed", "message": f"{type(error).__name__}: {error}"})
            raise
        await send({"type": "lifespan.shutdown.complete"})


class _RequestMiddleware:
    """Sets `in_request`. Like Starlette's middleware it has `app`, which programs follow to find a middleware."""

    def __init__(self, app: ASGI) -> None:
        self.app = app

    async def __call__(self, scope: Message, receive: Receive, send: Send) -> None:
        token = in_request.set(scope["type"] != "lifespan")
        try:
            await self.app(scope, receive, send)
        finally:
            in_request.reset(token)


@asynccontextmanager
async def _own_lifespan(application: ASGI, scope: Message) -> AsyncIterator[None]:
    """Run the application's own lifespan. An application without one raises or returns immediately."""
    import asyncio

    to_app: asyncio.Queue[Message] = asyncio.Queue()
    from_app: asyncio.Queue[Message] = asyncio.Queue()

    async def live() -> None:
        try:
            await application(scope, to_app.get, from_app.put)
        except Exception as error:  # noqa: BLE001  # during startup, an error only means that lifespans are unsupported
            await from_app.put({"type": "ended", "error": error})
        else:
            await from_app.put({"type": "ended"})

    task = asyncio.create_task(live())
    try:
        await to_app.put({"type": "lifespan.startup"})
        startup = await from_app.get()
        if startup["type"] == "lifespan.startup.failed":
            raise RuntimeError(startup.get("message") or "the application failed to start")
        try:
            yield
        except Exception:  # the enclosed lifespan failed to start or stop
            await _shut_down(startup, to_app, from_app)
            raise
        await _shut_down(startup, to_app, from_app)
    finally:
        task.cancel()


async def _shut_down(startup: Message, to_app: asyncio.Queue[Message], from_app: asyncio.Queue[Message]) -> None:
    """Shut down the application's own lifespan, if it has one."""
    if startup["type"] == "ended":
        return
    await to_app.put({"type": "lifespan.shutdown"})
    ended = await from_app.get()
    if "error" in ended:
        raise ended["error"]
    if ended["type"] == "lifespan.shutdown.failed":
        raise RuntimeError(ended.get("message") or "the application failed to shut down")


def _noop() -> None: ...
