"""The routes. The lifespan opens the resources and runs a worker on the server's event loop."""

from typing import Annotated

from fastapi import FastAPI, HTTPException, Path
from pydantic import BaseModel, Field

from examples.fastapi.tasks import app, confirm_order, database

web = FastAPI(lifespan=app.lifespan(worker=True))


class NewOrder(BaseModel):
    item: str = Field(min_length=1, max_length=200, pattern=r"^[^\x00]*$")  # Postgres cannot store NUL


class Order(NewOrder):
    id: int
    confirmed: bool = False


@web.post("/orders", status_code=202)
async def place_order(order: NewOrder) -> Order:
    """Store the order and its job in one transaction."""
    async with database.get().acquire() as connection, connection.transaction():
        order_id = await connection.fetchval("insert into orders (item) values ($1) returning id", order.item)
        await confirm_order.using(connection=connection).aenqueue(order_id)
    return Order(id=order_id, item=order.item)


@web.get("/orders/{order_id}")
async def read_order(order_id: Annotated[int, Path(ge=1, lt=2**63)]) -> Order:
    row = await database.get().fetchrow("select id, item, confirmed from orders where id = $1", order_id)
    if row is None:
        raise HTTPException(404, "no such order")
    return Order(**row)
