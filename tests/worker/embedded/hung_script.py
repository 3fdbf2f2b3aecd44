"""A dedicated worker whose task never returns."""

from __future__ import annotations

import threading

from embedded_tasks import app

from rota.worker import Worker


@app.task(name="pay", timeout=0.5)
def pay() -> None:
    threading.Event().wait()


if __name__ == "__main__":
    Worker(app, shutdown_timeout=600).run()
