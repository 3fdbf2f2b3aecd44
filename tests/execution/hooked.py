"""Isolated tasks whose hooks are in another module. Their processes import both."""

from __future__ import annotations

from contextvars import ContextVar

from rota import Rota

app = Rota("memory://")
marker: ContextVar[str] = ContextVar("marker", default="nothing")


@app.task(isolated=True, keep_result=True)
def plain() -> str:
    return marker.get()


@app.task(isolated=True, keep_result=True)
async def coroutine() -> str:
    return marker.get()


@app.task(isolated=True, keep_result=True)
def exits() -> str:
    raise SystemExit("x")
