"""A test in a transaction that is rolled back. It needs no worker, and empties the store at `DATABASE_URL`."""

from collections.abc import AsyncIterator

import pytest
from httpx import ASGITransport, AsyncClient

from examples.fastapi.models import DATABASE_URL, Base, Session, engine
from examples.fastapi.tasks import app, confirm_order
from examples.fastapi.web import web
from rota import Rota
from rota.testing import aassert_enqueued, emptied


@pytest.fixture
def anyio_backend() -> str:
    return "asyncio"


@pytest.fixture
def rota_under_test() -> Rota:
    return app


@pytest.fixture
def rota_url() -> str:
    return emptied(DATABASE_URL)


@pytest.fixture
async def client(rota_app: Rota) -> AsyncIterator[AsyncClient]:
    async with engine.begin() as connection:
        await connection.run_sync(Base.metadata.create_all)
    async with engine.connect() as connection, AsyncClient(transport=ASGITransport(web), base_url="http://test") as client:
        await connection.begin()
        Session.configure(bind=connection, join_transaction_mode="create_savepoint")
        yield client
        await connection.rollback()
    await engine.dispose()


@pytest.mark.anyio
async def test_an_order_is_confirmed(client: AsyncClient) -> None:
    order = (await client.post("/orders", json={"item": "tea"})).json()
    await aassert_enqueued(confirm_order, order["id"])
    await app.adrain()
    assert (await client.get(f"/orders/{order['id']}")).json()["confirmed"]
