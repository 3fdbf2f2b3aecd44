"""The routes. The lifespan opens the resources and runs a worker on the server's event loop."""

from collections.abc import AsyncIterator
from typing import Annotated

from fastapi import Depends, FastAPI, HTTPException, Path
from pydantic import BaseModel, Field
from sqlalchemy.ext.asyncio import AsyncSession

from examples.fastapi.models import Order, Session
from examples.fastapi.tasks import app, confirm_order

web = FastAPI(lifespan=app.lifespan(worker=True))


async def get_session() -> AsyncIterator[AsyncSession]:
    async with Session() as session:
        yield session


RequestSession = Annotated[AsyncSession, Depends(get_session)]


class NewOrder(BaseModel):
    item: str = Field(min_length=1, max_length=200, pattern=r"^[^\x00]*$")  # Postgres cannot store NUL


class ShownOrder(NewOrder, from_attributes=True):
    id: int
    confirmed: bool


@web.post("/orders", status_code=202)
async def place_order(new: NewOrder, session: RequestSession) -> ShownOrder:
    """Store the order and its job in one transaction."""
    session.add(order := Order(item=new.item))
    await session.flush()  # gives the order its id
    await confirm_order.using(connection=session).aenqueue(order.id)
    await session.commit()
    return ShownOrder.model_validate(order)


@web.get("/orders/{order_id}")
async def read_order(order_id: Annotated[int, Path(ge=1, lt=2**63)], session: RequestSession) -> ShownOrder:
    if (order := await session.get(Order, order_id)) is None:
        raise HTTPException(404, "no such order")
    return ShownOrder.model_validate(order)
