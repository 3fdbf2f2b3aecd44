"""A plain Rota task without arguments, for schedules."""

from rota.django import app


@app.task
def tick() -> None: ...
