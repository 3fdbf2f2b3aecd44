"""Generates a day of made-up history for the demo shop, so that its charts are not empty at the start."""

from __future__ import annotations

import math
import random

from msgspec import json

from rota._utils.clock import SECOND, Micros, machine_now
from rota.app import Rota
from rota.model import Activity, Depth, Histogram, SeriesRow
from rota.rules.history.rollup import HOUR, MINUTE, PENDING, Batch, Entry, floor
from rota.stores.shared.history import history_of, roll_up_pending

_TASKS = (
    # The queue, the task, jobs per minute, the typical run time in seconds, and the share of attempts that fail.
    ("mail", "shop.send_receipt", 240, 0.08, 0.0),
    ("payments", "shop.charge_card", 240, 0.3, 0.05),
    ("photos", "shop.make_thumbnail", 120, 0.7, 0.002),
    ("payments", "shop.notify_partner", 80, 0.15, 0.006),
    ("reports", "shop.build_report", 6, 15.0, 0.0),
)
_SAMPLES = 40
"""The most durations that are drawn for one histogram."""


def write_sample_history(app: Rota) -> None:
    """Write the last hour by minute, with a rush of orders and a payment outage, and the day before it by hour."""
    store = history_of(app.store)
    assert store is not None
    rng = random.Random(1)  # noqa: S311
    now = machine_now()
    first = floor(now - HOUR, MINUTE)
    hours = [(at, min(60, (first - at) // MINUTE)) for at in range(floor(now - 24 * HOUR, HOUR), first - MINUTE, HOUR)]
    for at, minutes in [*hours, *((at, 1) for at in range(first, now, MINUTE))]:
        ago = (now - at) / MINUTE
        rush, outage = _bump(ago, 38, 5), _bump(ago, 17, 2)
        load = (0.85 + 0.15 * math.cos(ago / 229) + 0.07 * math.sin(ago / 3) + 0.8 * rush) * rng.uniform(0.95, 1.05)
        share = min(minutes, (now - at) / MINUTE)
        wait = 0.25 + 9 * _bump(ago, 35, 4) + 3 * outage
        entries: list[Entry] = []
        for queue, task, per_minute, seconds, failing in _TASKS:
            attempts = round(per_minute * load * share)
            errors = round(attempts * (failing * rng.uniform(0.6, 1.4) + (0.4 * outage if "charge" in task else 0)))
            run, waited = _histogram(rng, attempts, seconds), _histogram(rng, attempts, wait)
            entries.append(
                (at, queue, task, Activity(attempts - errors, errors // 8, errors - errors // 8, run=run, wait=waited))
            )
        store.put_series(SeriesRow(PENDING, at, json.encode(Batch("", 0, entries)).decode()))
        oldest = round(wait * rng.uniform(2.2, 2.8) * SECOND)
        depths = {
            queue: Depth(round(wait * weight * rng.uniform(0.8, 1.2)), round(load * rng.uniform(1, 3)), 0, oldest)
            for queue, weight in (("mail", 12), ("payments", 20), ("photos", 6))
        }
        roll_up_pending(store, depths | {"newsletters": Depth(240), "reports": Depth(round(12 + 3 * min(ago, 5)), 3)}, at)


def _bump(x: float, centre: float, width: float) -> float:
    return math.exp(-(((x - centre) / width) ** 2))


def _histogram(rng: random.Random, count: int, seconds: float) -> Histogram:
    drawn: list[Micros] = [round(seconds * rng.lognormvariate(0, 0.4) * SECOND) for _ in range(min(count, _SAMPLES))]
    return Histogram.merge([Histogram.of(drawn)] * (count // _SAMPLES) + [Histogram.of(drawn[: count % _SAMPLES])])
