"""The mistakes of a FastAPI request that would lose a schedule or a transaction."""

import sqlite3
from contextlib import asynccontextmanager, closing, nullcontext
from functools import cache

import pytest
from fastapi import Depends, FastAPI
from starlette.concurrency import run_in_threadpool
from starlette.testclient import TestClient

from rota import ConfigError, Cron, Rota

pytestmark = pytest.mark.slow


def test_a_route_cannot_declare_a_schedule_but_other_code_can():
    app = Rota("memory://")
    digest = app.task(name="digest")(lambda: None)
    web = FastAPI(lifespan=app.lifespan())
    web.post("/")(lambda: digest.schedule("@daily"))
    with TestClient(web) as client:
        with pytest.raises(ConfigError, match="declared in a request"):
            client.post("/")
        digest.schedule("@daily")


@pytest.mark.parametrize("path", ["/sync", "/async"])
def test_without_the_lifespan_only_start_up_and_the_request_that_creates_the_app_can_declare_a_schedule(path):
    @cache
    def create_task():
        return Rota("memory://").task(name="digest")(lambda: None)

    def route(name: str):
        create_task().schedule(Cron("0 8 * * *", name=name))

    async def aroute(name: str):
        route(name)

    @asynccontextmanager
    async def lifespan(web):
        await run_in_threadpool(report.schedule, "@daily")
        yield

    report = Rota("memory://").task(name="report")(lambda: None)
    web = FastAPI(lifespan=lifespan)
    web.post("/sync")(route)
    web.post("/async")(aroute)
    with TestClient(web) as client:
        client.post(f"{path}?name=factory")
        with pytest.raises(ConfigError, match="declared in a request"):
            client.post(f"{path}?name=user")


def test_the_middleware_chain_can_still_be_followed_inside_the_lifespan():
    web = FastAPI(lifespan=Rota("memory://").lifespan())
    with TestClient(web):
        layer = web.middleware_stack
        while layer is not web.router and hasattr(layer, "app"):
            layer = layer.app
    assert layer is web.router


@pytest.mark.parametrize("is_async", [False, True])
def test_only_an_async_dependency_gives_a_route_its_transaction(tmp_path, is_async):
    def transaction():
        with app.within(db):
            yield

    async def atransaction():
        async with app.within(db):
            yield

    path = tmp_path / "jobs.db"
    with Rota(f"sqlite:///{path}") as app, closing(sqlite3.connect(path, check_same_thread=False)) as db:
        app.migrate()
        web = FastAPI()
        web.post("/", dependencies=[Depends(atransaction if is_async else transaction)])(lambda: app.send("ship").id)
        with nullcontext() if is_async else pytest.raises(ConfigError, match="in an async dependency"):
            TestClient(web).post("/")
        db.rollback()
        assert app.jobs() == []
