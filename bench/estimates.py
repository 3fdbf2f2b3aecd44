"""Extrapolates the capacity of one server from the measured costs of a job and a worker."""

from __future__ import annotations

from math import ceil

from bench.figures import Results

DAY = 86_400
JOBS_PER_SECOND = 100
BILLION = 1e9
HALF_A_CORE, TENTH_OF_A_CORE = 500_000, 100_000
"""Microseconds of CPU time per second."""
CONNECTIONS = {"postgres": 100, "redis": 10_000}
"""The defaults of `max_connections` and `maxclients`."""


def capacity(results: Results, store: str) -> dict[str, str]:
    """Return the estimates by label, or none if a cost is missing or was lost in noise."""
    keys = ("cpu single", "cpu batched", "cpu deleted", "cpu idle", "log single", "log deleted", "bytes")
    cost = {key: results.get(store, f"server {key}", "rota") for key in keys}
    connections = [results.get(store, f"connections {state}", "rota") for state in ("idle", "busy")]
    if None in (*cost.values(), *connections) or cost["cpu idle"] <= 0:
        return {}
    single, batched = (cost[f"cpu {kind}"] + cost["cpu deleted"] for kind in ("single", "batched"))
    gigabytes = JOBS_PER_SECOND * DAY / 1e9
    return {
        "Jobs per second on half a core, one at a time": _rounded(HALF_A_CORE / single),
        "Jobs per second on half a core, in batches": _rounded(HALF_A_CORE / batched),
        "Idle workers on a tenth of a core": _rounded(TENTH_OF_A_CORE / cost["cpu idle"]),
        "Workers within the default connection limit": f"{CONNECTIONS[store] // max(connections):,.0f}",
        f"Stored per day at {JOBS_PER_SECOND} jobs per second": f"{_rounded(cost['bytes'] * gigabytes)} GB",
        f"Logged per day at {JOBS_PER_SECOND} jobs per second": (
            f"{_rounded((cost['log single'] + cost['log deleted']) * gigabytes)} GB"
        ),
        "Stores for a billion jobs a day, one at a time": f"{ceil(BILLION / DAY * single / HALF_A_CORE)}",
        "Stores for a billion jobs a day, in batches": f"{ceil(BILLION / DAY * batched / HALF_A_CORE)}",
        "Stored for each hour that a billion jobs a day are kept": f"{_rounded(cost['bytes'] * BILLION / 24 / 1e9)} GB",
    }


def _rounded(value: float) -> str:
    """Return a value with two significant digits."""
    return f"{float(f'{value:.2g}'):,.10g}"
