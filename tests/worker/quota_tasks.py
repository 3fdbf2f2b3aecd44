"""A task that reports its usage from a process of its own."""

from __future__ import annotations

from rota import Limit, Rota, current_job

app = Rota("memory://")


@app.task(isolated=True, rate=Limit("1/d", name="tokens", burst=100))
def call(units: int) -> None:
    current_job().spent("tokens", units)
