"""An isolated task whose process takes longer to import this module than the task's timeout."""

from __future__ import annotations

import multiprocessing
import threading

from rota import Rota

app = Rota("memory://")


@app.task(isolated=True, max_attempts=1, timeout=5.0)
def quick() -> None: ...


if multiprocessing.parent_process() is not None:
    threading.Event().wait(5.5)
