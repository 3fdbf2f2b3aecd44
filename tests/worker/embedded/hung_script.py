"""An app whose task never returns."""

from __future__ import annotations

import threading

from embedded_tasks import app


@app.task(name="pay", timeout=0.5)
def pay() -> None:
    threading.Event().wait()
