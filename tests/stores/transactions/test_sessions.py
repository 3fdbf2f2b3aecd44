"""A step follows the transaction of a SQLAlchemy session whose changes are not flushed yet."""

from __future__ import annotations

import pytest
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column

from rota import State, current_job
from stores.transactions.conftest import Shop
from stores.transactions.drivers import Undone, an_engine


class Base(DeclarativeBase):
    pass


class Order(Base):
    __tablename__ = "orders"
    number: Mapped[int] = mapped_column(primary_key=True)


@pytest.mark.parametrize(("change", "orders"), [("add", [1, 2]), ("update", [2]), ("delete", [])])
@pytest.mark.slow(unless="delete")
def test_a_step_whose_change_was_rolled_back_runs_again(postgres_shop: Shop, change: str, orders: list[int]) -> None:
    app = postgres_shop.app

    def act(session: Session) -> None:
        if change == "add":
            session.add(Order(number=2))
        elif change == "update":
            session.get_one(Order, 1).number = 2
        else:
            session.delete(session.get_one(Order, 1))

    with an_engine(postgres_shop.url, "psycopg") as engine:
        with Session(engine) as session, session.begin():
            session.add(Order(number=1))

        @app.task(retry="0s")
        def work() -> None:
            with Session(engine) as session, session.begin(), app.within(session):
                current_job().step("act", lambda: act(session))
                if current_job().attempt == 1:
                    raise Undone

        job = work.enqueue()
        app.drain()
    assert (job.refresh().status, job.attempt) == (State.SUCCEEDED, 2)
    app.delete(job.id)
    assert postgres_shop.found() == (orders, [])
