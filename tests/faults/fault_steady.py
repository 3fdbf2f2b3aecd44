"""Enqueues jobs one by one until SIGTERM. Prints the id of each stored job, and `unavailable` at each outage."""

from __future__ import annotations

import os
import signal
import time

from rota import Rota
from rota.errors import StoreUnavailable

if __name__ == "__main__":
    signals: list[int] = []  # an event's lock might be held where the signal comes
    signal.signal(signal.SIGTERM, lambda number, _: signals.append(number))
    in_outage = False
    with Rota(os.environ["FAULT_URL"]) as app:
        while not signals:
            time.sleep(0.002)
            try:
                job = app.send("quick").id
            except StoreUnavailable:
                if not in_outage:
                    print("away", flush=True)
                in_outage = True
                continue
            in_outage = False
            print(job, flush=True)
