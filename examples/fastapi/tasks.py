"""The Rota app, its resources and its task."""

import os
from collections.abc import AsyncIterator

import asyncpg
import httpx

from rota import Rota

DATABASE_URL = os.environ.get("DATABASE_URL", "postgresql:///shop")
WEBHOOK_URL = os.environ.get("WEBHOOK_URL")

app = Rota(DATABASE_URL)


@app.resource
async def database() -> AsyncIterator[asyncpg.Pool]:
    async with asyncpg.create_pool(DATABASE_URL, min_size=1, max_size=5) as pool:
        async with pool.acquire() as connection, connection.transaction():
            await connection.execute("select pg_advisory_xact_lock(hashtext('orders'))")  # processes may start together
            await connection.execute(
                "create table if not exists orders "
                "(id bigserial primary key, item text not null, confirmed boolean not null default false)"
            )
        yield pool


@app.resource
def http() -> httpx.AsyncClient:
    return httpx.AsyncClient(timeout=10)


@app.task(name="confirm_order", timeout=30)
async def confirm_order(order_id: int) -> None:
    """Report the order to the webhook, if there is one, and mark it as confirmed."""
    if WEBHOOK_URL:
        item = await database.get().fetchval("select item from orders where id = $1", order_id)
        response = await http.get().post(WEBHOOK_URL, json={"id": order_id, "item": item})
        response.raise_for_status()
    await database.get().execute("update orders set confirmed = true where id = $1", order_id)
