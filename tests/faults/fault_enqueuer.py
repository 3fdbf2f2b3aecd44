"""Enqueues single jobs, at least a dozen, for the given seconds or until SIGTERM, and prints their ids.

It may be told the task's name."""

from __future__ import annotations

import json
import os
import signal
import sys
import time

from rota import Rota


def stop(*_: object) -> None:
    global end
    end = 0.0


if __name__ == "__main__":
    task = sys.argv[2] if len(sys.argv) > 2 else "quick"
    ids: list[str] = []
    seconds = float(sys.argv[1])
    end = time.monotonic() + seconds
    signal.signal(signal.SIGTERM, stop)
    with Rota(os.environ["FAULT_URL"]) as app:
        while len(ids) < 12 or time.monotonic() < end:
            ids.append(app.send(task).id)
            time.sleep(0.005)
    print(json.dumps({"ids": ids}))
