"""Isolated tasks with a per-job resource, which their own processes import."""

from __future__ import annotations

from rota import Rota

app = Rota("memory://")


@app.resource(per="job")
async def db():
    yield "session"
    raise OSError("the commit failed")


@app.task(isolated=True, max_attempts=1)
async def write() -> None:
    assert await db.aget() == "session"
