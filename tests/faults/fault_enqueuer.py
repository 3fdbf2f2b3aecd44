"""Enqueue single jobs for so many seconds or until SIGTERM, a dozen at least, and say which; one for no seconds.

It may be told when to begin, and the task's name."""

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
    if len(sys.argv) > 2:
        time.sleep(max(0.0, float(sys.argv[2]) - time.time()))
    task = sys.argv[3] if len(sys.argv) > 3 else "quick"
    ids: list[str] = []
    seconds = float(sys.argv[1])
    least = 12 if seconds else 1
    end = time.monotonic() + seconds
    signal.signal(signal.SIGTERM, stop)
    with Rota(os.environ["FAULT_URL"]) as app:
        while len(ids) < least or time.monotonic() < end:
            ids.append(app.send(task).id)
            time.sleep(0.005)
    print(json.dumps({"ids": ids}))
