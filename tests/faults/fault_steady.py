"""Enqueue one job after the other until SIGTERM, and write down each that the store took; write `away` at each outage."""

from __future__ import annotations

import os
import signal
import time

from rota import Rota
from rota.errors import StoreUnavailable

if __name__ == "__main__":
    signals: list[int] = []  # an event's lock might be held where the signal comes
    signal.signal(signal.SIGTERM, lambda number, _: signals.append(number))
    away = False
    with Rota(os.environ["FAULT_URL"]) as app:
        while not signals:
            time.sleep(0.002)
            try:
                job = app.send("quick").id
            except StoreUnavailable:
                if not away:
                    print("away", flush=True)
                away = True
                continue
            away = False
            print(job, flush=True)
