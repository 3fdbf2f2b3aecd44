"""Rota with the two tasks of the fleet measure."""

from __future__ import annotations

import script
import tally

from rota import Rota, current_job

app = Rota(script.url())


@app.task(name="empty")
def empty() -> None:
    tally.body()


@app.task(name="flaky", retry=0.5)
def flaky() -> None:
    if current_job().attempt == 1:
        raise ConnectionError
    tally.body()


def setup() -> None:
    app.store.open()
