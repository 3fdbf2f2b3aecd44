"""Hooks of the isolated tasks in `hooked`, whose module does not import this one."""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator

from execution.hooked import app, marker
from rota import CurrentJob


@app.around
def outer(job: CurrentJob) -> Iterator[None]:
    token = marker.set(f"attempt {job.attempt}")
    yield
    marker.reset(token)


@app.around
async def inner(job: CurrentJob) -> AsyncIterator[None]:
    marker.set(f"{marker.get()} of {job.task}")
    yield
