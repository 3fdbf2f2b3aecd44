"""An app whose task outlives its timeout, and writes a second after its worker has begun to shut down."""

from __future__ import annotations

import time
from pathlib import Path

from embedded_tasks import app


@app.task(name="save", timeout=0.5)
def save(folder: str) -> None:
    while not Path(folder, "stopping").exists():
        time.sleep(0.01)
    time.sleep(1)
    Path(folder, "written").touch()
