"""A row of an ORM that has a JSON form is stored as a copy, with one warning for its class."""

import sys
from collections.abc import Iterable
from dataclasses import dataclass
from types import SimpleNamespace
from typing import Any

import pytest
import sqlalchemy
from pydantic import BaseModel, HttpUrl
from sqlalchemy.orm import DeclarativeBase, Mapped, MappedAsDataclass, mapped_column, registry
from sqlmodel import Field, SQLModel

from rota import ArgumentsError, Rota, current_job, register_type
from rota.codec import orm_rows
from rota.codec.registry import REGISTERED


class Plain(SQLModel, registry=registry()):
    name: str


class Hero(Plain, table=True):
    id: int = Field(primary_key=True)


class Team(BaseModel):
    members: dict[str, list[Hero]]


@dataclass
class Mission:
    lead: Hero


class Base(MappedAsDataclass, DeclarativeBase):
    pass


class Order(Base):
    __tablename__ = "orders"
    id: Mapped[int] = mapped_column(primary_key=True)


@dataclass
class Link:
    url: HttpUrl


Base.registry.map_imperatively(
    Link, sqlalchemy.Table("links", Base.metadata, sqlalchemy.Column("url", sqlalchemy.Text, primary_key=True))
)
ADA = Hero(id=1, name="Ada")


@pytest.fixture
def app(monkeypatch):
    monkeypatch.setattr(orm_rows, "_reported", set())
    with Rota("memory://") as app:
        yield app


def taking(app, kind):
    def greet(who):
        return repr(who)

    greet.__annotations__ = {"who": kind}
    return app.task(greet, name="greet", keep_result=True)


def warned(caplog):
    """Return the place and the class that each warning names."""
    return [record.args for record in caplog.records if record.levelname == "WARNING"]


def test_a_row_warns_once_and_its_jobs_run(app, caplog):
    greet = taking(app, Hero)
    jobs = [greet.enqueue(ADA), greet.enqueue(Hero(id=2, name="Grace"))]
    app.drain()
    assert "Grace" in jobs[1].refresh().result()
    [message] = caplog.messages
    assert message.startswith("greet: who holds a row of the ORM class Hero.")
    assert "use the row's id" in message


@pytest.mark.parametrize(
    ("kind", "value", "expected"),
    [
        (Hero | None, ADA, ("greet: who", "Hero")),
        (list[Hero], [ADA], ("greet: who[0]", "Hero")),
        (Iterable[Hero], iter([ADA]), ("greet: who[0]", "Hero")),
        (Team, Team(members={"a": [ADA]}), ("greet: who", "Hero")),
        (Mission, Mission(ADA), ("greet: who.lead", "Hero")),
        (Link, Link(HttpUrl("https://example.org/")), ("greet: who", "Link")),
    ],
)
def test_a_row_is_found_wherever_an_annotation_allows_it(app, caplog, kind, value, expected):
    taking(app, kind).enqueue(value)
    assert warned(caplog) == [expected]


def test_rows_warn_in_a_call_by_name_and_in_a_signal(app, caplog):
    app.send("elsewhere", 1, [{"order": Order(7)}]).signal("go", ADA)
    assert warned(caplog) == [("argument 2", "Order"), ("the value of the signal 'go'", "Hero")]


@pytest.mark.parametrize("in_step", [False, True])
def test_a_returned_row_warns(app, caplog, in_step):
    def load() -> Hero:
        return ADA

    job = app.task(name="load", keep_result=True)((lambda: current_job().step("a", load).id) if in_step else load).enqueue()
    app.drain()
    assert job.refresh().status == "succeeded"
    assert warned(caplog) == [("load: the result", "Hero")]


@pytest.mark.parametrize("row", [ADA, Order(7)])
def test_a_rejected_row_gets_the_advice_to_pass_its_id(app, caplog, row):
    with pytest.raises(ArgumentsError, match="it is a row of an ORM, so use its id"):
        taking(app, Any).enqueue(row)
    assert warned(caplog) == []


def test_the_models_of_another_orm_are_known_by_their_base_class(app, caplog, monkeypatch):
    class Document(BaseModel):
        pass

    class Note(Document):
        text: str

    monkeypatch.setitem(sys.modules, "beanie", SimpleNamespace(Document=Document))
    taking(app, Note).enqueue(Note(text="a"))
    assert warned(caplog) == [("greet: who", "Note")]


def test_correct_programs_get_no_warning(app, caplog):
    greet = taking(app, Plain | Hero | Team)
    jobs = [greet.enqueue(value) for value in (Plain(name="Ada"), Team(members={}))]
    jobs.append(app.task(name="steps")(lambda: current_job().step("name", lambda hero: hero.name, ADA)).enqueue())
    app.drain()
    register_type(Order, encode=lambda order: order.id, decode=Order)
    try:
        app.send("elsewhere", {"order": Order(7)})
    finally:
        del REGISTERED[Order]
    assert ({job.refresh().status for job in jobs}, warned(caplog)) == ({"succeeded"}, [])
