"""The Rota app, its resources, its transaction and its task."""

import os
from collections.abc import AsyncIterator

import httpx
from sqlalchemy import text
from sqlalchemy.ext.asyncio import AsyncSession

from examples.fastapi.models import DATABASE_URL, Base, Order, Session, engine
from rota import Rota

WEBHOOK_URL = os.environ.get("WEBHOOK_URL")

app = Rota(DATABASE_URL)


@app.resource
async def tables() -> AsyncIterator[None]:
    async with engine.begin() as connection:
        await connection.execute(text("select pg_advisory_xact_lock(hashtext('orders'))"))  # processes may start together
        await connection.run_sync(Base.metadata.create_all)
    yield
    await engine.dispose()


@app.resource
def http() -> httpx.AsyncClient:
    return httpx.AsyncClient(timeout=10)


@app.transaction
async def db() -> AsyncIterator[AsyncSession]:
    async with Session.begin() as session:  # commits with the job's success
        yield session


@app.task(name="confirm_order", timeout=30)
async def confirm_order(order_id: int) -> None:
    """Report the order to the webhook, if there is one, and mark it as confirmed."""
    session = await db.aget()
    order = await session.get_one(Order, order_id)
    if WEBHOOK_URL:
        response = await http.get().post(WEBHOOK_URL, json={"id": order.id, "item": order.item})
        response.raise_for_status()
    order.confirmed = True
