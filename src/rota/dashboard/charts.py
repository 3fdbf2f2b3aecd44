"""Turns history into the data of charts and sparklines."""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Literal

from rota._utils.clock import SECOND, Micros
from rota.admin import Point, Series
from rota.codec.values import brief
from rota.errors import ConfigError

PERIODS = {"1h": 3_600, "24h": 86_400, "7d": 7 * 86_400, "30d": 30 * 86_400}
"""The selectable periods, in seconds."""
PERIOD_NAMES = {"1h": "hour", "24h": "24 hours", "7d": "7 days", "30d": "30 days"}
_MINUTE = 60 * SECOND


@dataclass(frozen=True)
class Line:
    label: str
    tone: str
    """The CSS class of its colour."""
    values: list[float | None]


@dataclass(frozen=True)
class Chart:
    title: str
    caption: str
    unit: Literal["number", "seconds"]
    times: list[Micros]
    lines: list[Line]

    @property
    def is_empty(self) -> bool:
        return all(value is None for line in self.lines for value in line.values)

    @property
    def spec(self) -> str:
        """The JSON that charts.js draws."""
        series = [{"label": line.label, "tone": line.tone, "values": line.values} for line in self.lines]
        return json.dumps({"unit": self.unit, "times": [at // SECOND for at in self.times], "series": series})

    def table(self, rows: int = 30) -> list[tuple[Micros, list[float | None]]]:
        """Return the latest values, newest first, for those who cannot see the drawing."""
        return [(at, [line.values[index] for line in self.lines]) for index, at in enumerate(self.times)][: -rows - 1 : -1]


def period_of(values: Mapping[str, str]) -> str:
    period = values.get("period") or "1h"
    if period not in PERIODS:
        raise ConfigError(f"period={brief(period)}: use one of {', '.join(PERIODS)}")
    return period


def history_charts(series: Series, now: Micros, *, of_task: bool) -> list[Chart]:
    """Return the overview's four charts. Depth is not sampled by task, so a task gets its run time instead."""
    times = [point.at for point in series.points]

    def line(label: str, tone: str, read: Callable[[Point], float | None], per: float = 1) -> Line:
        values = map(read, series.points)
        return Line(label, tone, [None if value is None else round(value / per, 4) for value in values])

    def rate(label: str, tone: str, outcome: str) -> Line:
        return line(label, tone, lambda point: _per_minute(series, point, getattr(point.activity, outcome), now))

    throughput = [rate("Succeeded", "good", "succeeded")]
    failures = [rate("Retried", "warn", "retried"), rate("Failed", "bad", "failed")]
    if series.total.lost:
        failures.append(rate("Lost", "held", "lost"))
    if series.total.expired:
        failures.append(rate("Expired", "scheduled", "expired"))
    wait = [
        line("p95", "accent", lambda point: point.activity.wait.percentile(95), SECOND),
        line("p50", "scheduled", lambda point: point.activity.wait.percentile(50), SECOND),
    ]
    if of_task:
        run = [
            line("p95", "accent", lambda point: point.activity.run.percentile(95), SECOND),
            line("p50", "scheduled", lambda point: point.activity.run.percentile(50), SECOND),
        ]
        third = Chart("Run time", "per attempt", "seconds", times, run)
    else:
        depth = [
            line("Waiting", "accent", lambda point: None if point.depth is None else point.depth.waiting),
            line("Running", "scheduled", lambda point: None if point.depth is None else point.depth.running),
        ]
        third = Chart("Queue depth", "jobs", "number", times, depth)
        # In a jam nothing starts, so the percentiles fall silent and only this line shows the wait.
        wait.append(line("Oldest", "warn", lambda point: None if point.depth is None else point.depth.oldest_wait, SECOND))
    return [
        Chart("Throughput", "jobs per minute", "number", times, throughput),
        Chart("Failures", "attempts per minute", "number", times, failures),
        third,
        Chart("Wait time", "from due to start", "seconds", times, wait),
    ]


def _per_minute(series: Series, point: Point, count: int, now: Micros) -> float | None:
    """Return a count as a rate. `None` where nothing was recorded, and in the current minute, which would look like a drop."""
    elapsed = min(series.step, now - point.at)
    if elapsed < _MINUTE or not (point.depth or point.activity.attempts or point.activity.expired):
        return None
    return count * _MINUTE / elapsed


def bars(values: Sequence[int], scale: Sequence[int]) -> str:
    """Return the SVG path of a bar for each value, in a box of 120 by 24 whose top is the maximum of `scale`.

    >>> bars([0, 2], [4, 2])
    'M60.0 24v-12.0h45.0V24z'
    """
    width = 120 / max(1, len(values))
    top = max(scale, default=0) or 1
    return "".join(
        f"M{index * width:.1f} 24v-{max(1.5, 24 * value / top):.1f}h{width * 0.75:.1f}V24z"
        for index, value in enumerate(values)
        if value
    )
