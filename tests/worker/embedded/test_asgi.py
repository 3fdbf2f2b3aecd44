"""An app's lifespan in ASGI servers: nested in an existing one or alone, with and without a worker."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Any

import pytest
from starlette.applications import Starlette
from starlette.testclient import TestClient

from rota import Job, Rota, State
from rota.errors import ConfigError
from support.workers import eventually


async def soon(check: Callable[[], object]) -> None:
    await asyncio.to_thread(eventually, check)


def test_the_worker_runs_inside_the_existing_lifespan(app: Rota) -> None:
    events: list[str] = []

    @app.task
    def last() -> None:
        events.append("ran")

    @asynccontextmanager
    async def inner(web: object) -> AsyncIterator[dict[str, object]]:
        events.append("inner begins")
        yield {"web": web}
        assert app.workers() == []
        events.append("inner ends")

    async def live() -> None:
        async with app.lifespan(inner, worker=True, queues=["default"])("the web application") as state:
            assert state == {"web": "the web application"}
            job = await last.aenqueue()
            await soon(lambda: job.refresh().status is State.SUCCEEDED)
            assert [row.queues for row in app.workers()] == [["default"]]

    asyncio.run(live())
    assert events == ["inner begins", "ran", "inner ends"]


@pytest.mark.slow
def test_the_lifespans_of_two_apps_nest(app: Rota) -> None:
    other = Rota("memory://")

    @other.task
    def theirs() -> None: ...

    @app.task
    def ours() -> None: ...

    async def live() -> None:
        async with app.lifespan(other.lifespan(worker=True), worker=True)(None):
            jobs: list[Job[None]] = [await theirs.aenqueue(), await ours.aenqueue()]
            await soon(lambda: {job.refresh().status for job in jobs} == {State.SUCCEEDED})

    asyncio.run(live())


def test_without_a_worker_the_store_is_opened_and_closed(app: Rota) -> None:
    async def live() -> None:
        async with app.lifespan()(None) as state:
            assert state is None
            assert app._core.lazy_store.is_open
            assert app.workers() == []

    asyncio.run(live())
    assert not app._core.lazy_store.is_open


def test_an_unavailable_store_does_not_keep_the_server_from_starting(caplog: pytest.LogCaptureFixture) -> None:
    unavailable = Rota("postgresql://nobody@/none?host=/nowhere")

    async def live(worker: bool) -> None:
        async with unavailable.lifespan(worker=worker)(None):
            await soon(lambda: "the store is unavailable" in caplog.text)
        caplog.clear()

    asyncio.run(live(True))
    asyncio.run(live(False))


def test_a_config_error_keeps_the_server_from_starting(app: Rota) -> None:
    async def live() -> None:
        async with Rota("nothing://").lifespan()(None):
            pass

    with pytest.raises(ConfigError, match="no store is known"):
        asyncio.run(live())
    with pytest.raises(ConfigError, match="add worker=True"):
        app.lifespan(queues=["mail"])


@pytest.mark.slow
def test_one_lifespan_can_be_entered_several_times(app: Rota) -> None:
    @app.task
    def quick() -> None: ...

    lifespan = app.lifespan(worker=True)

    async def live() -> None:
        async with lifespan(None):
            job = await quick.aenqueue()
            await soon(lambda: job.refresh().status is State.SUCCEEDED)

    for _ in range(2):
        asyncio.run(live())


class Server:
    """Tells an application of its life as a server does, and keeps what it answers."""

    def __init__(self, application: Any) -> None:
        self._application = application
        self._incoming: asyncio.Queue[dict[str, Any]] = asyncio.Queue()
        self.sent: list[str] = []

    async def live(self, meanwhile: Callable[[], object]) -> None:
        task = asyncio.create_task(self._application({"type": "lifespan", "state": {}}, self._incoming.get, self._send))
        await self._incoming.put({"type": "lifespan.startup"})
        await soon(lambda: self.sent or task.done())
        await asyncio.to_thread(meanwhile)
        await self._incoming.put({"type": "lifespan.shutdown"})
        await task

    async def _send(self, message: dict[str, Any]) -> None:
        self.sent.append(": ".join(filter(None, [message["type"], message.get("message")])))


def with_lifespan(begun: str = "complete", ended: str = "complete") -> tuple[Any, list[str]]:
    """A plain application with its own lifespan, and the lifespan events that it received."""
    events: list[str] = []

    async def application(scope: Any, receive: Any, send: Any) -> None:
        assert scope["type"] == "lifespan"
        for answer in (begun, ended):
            events.append((await receive())["type"])
            await send({"type": f"{events[-1]}.{answer}", "message": "no room" if answer == "failed" else ""})

    return application, events


def test_a_plain_asgi_app_keeps_its_own_lifespan(app: Rota) -> None:
    application, events = with_lifespan()
    server = Server(app.lifespan(worker=True).asgi(application))
    asyncio.run(server.live(lambda: eventually(app.workers)))
    assert events == ["lifespan.startup", "lifespan.shutdown"]
    assert server.sent == ["lifespan.startup.complete", "lifespan.shutdown.complete"]
    assert app.workers() == []


@pytest.mark.parametrize(
    ("replies", "expected"),
    [
        (("failed", "complete"), ["lifespan.startup.failed: RuntimeError: no room"]),
        (("complete", "failed"), ["lifespan.startup.complete", "lifespan.shutdown.failed: RuntimeError: no room"]),
    ],
)
def test_a_failure_of_a_plain_application_is_reported(app: Rota, replies: tuple[str, str], expected: list[str]) -> None:
    application, _ = with_lifespan(*replies)
    server = Server(app.lifespan(worker=True).asgi(application))
    with pytest.raises(RuntimeError, match="no room"):
        asyncio.run(server.live(lambda: None))
    assert server.sent == expected
    assert app.workers() == []


def test_a_plain_asgi_app_shuts_down_its_lifespan_if_the_worker_cannot_start() -> None:
    application, events = with_lifespan()
    server = Server(Rota("nothing://").lifespan(worker=True).asgi(application))
    with pytest.raises(ConfigError, match="no store is known"):
        asyncio.run(server.live(lambda: None))
    assert events == ["lifespan.startup", "lifespan.shutdown"]
    assert [message.split(":")[0] for message in server.sent] == ["lifespan.startup.failed"]


def test_leaving_a_test_client_does_not_wait_for_the_blocked_loop_of_the_test(app: Rota, caplog) -> None:
    events = []

    @app.resource
    async def pool():
        yield "pool"
        await asyncio.sleep(0)
        events.append("closed")

    @app.task
    async def use() -> None:
        events.append(pool.get())

    async def test() -> None:
        with TestClient(Starlette(lifespan=app.lifespan(worker=False))):
            await use.aenqueue()
            await app.adrain()
        events.append("left")

    asyncio.run(test())
    assert events == ["pool", "left", "closed"]
    assert "were not closed" not in caplog.text
