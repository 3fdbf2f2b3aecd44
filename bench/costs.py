"""The features whose cost per job is measured, and their table."""

from __future__ import annotations

from dataclasses import dataclass

from bench.figures import NOT_MEASURED, TITLES, Results


@dataclass(frozen=True)
class Feature:
    label: str
    jobs: int
    """A backlog that lasts about two seconds on the fastest store."""
    stores: tuple[str, ...] = tuple(TITLES)


FEATURES = {
    "plain": Feature("None", 100_000),
    "result": Feature("`keep_result=True`", 60_000),
    "at most once": Feature("`at_most_once=True`", 12_000),
    "unique": Feature("A unique `key`", 40_000),
    "limit": Feature("A concurrency limit", 40_000),
    "keyed limit": Feature("A concurrency limit for each of 500 keys", 30_000),
    "fair": Feature("`fair`, with 500 keys", 40_000),
    "sequences": Feature("2,000 sequences", 20_000),
    "one sequence": Feature("One sequence", 4_000),
    "chain": Feature("A chain, each job `after` the previous one", 4_000),
    "progress": Feature("One call of `progress`", 60_000),
    "retry": Feature("`Retry` in the first attempt, counted per attempt", 15_000),
    "enqueue": Feature("Enqueueing another job", 12_000),
    "own commit": Feature("An insert that the task commits", 12_000, ("postgres", "sqlite")),
    "transaction": Feature("The same insert in `@app.transaction`", 4_000, ("postgres", "sqlite")),
    "one step": Feature("One step", 8_000),
    "five steps": Feature("Five steps", 3_000),
    "five async steps": Feature("Five async steps", 2_000),
    "step and sleep": Feature("One step and the start of a sleep", 4_000),
}


def figure(feature: str, unit: str) -> str:
    return f"costs {feature} {unit}"


def cost_table(results: Results) -> list[list[str]]:
    """Return the heading, and a row for each feature with its jobs per second and its CPU time on each store."""

    def cell(store: str, feature: str, unit: str, spec: str) -> str:
        value = results.get(store, figure(feature, unit), "rota")
        return NOT_MEASURED if value is None else spec.format(value)

    stores = sorted(TITLES)
    units = (("rate", "jobs per second", "{:,.0f}"), ("cpu", "CPU time", "{:,.0f} µs"))
    rows = [["Feature", *(f"{TITLES[store]}: {heading}" for _, heading, _ in units for store in stores)]]
    for name, feature in FEATURES.items():
        rows.append([feature.label, *(cell(store, name, unit, spec) for unit, _, spec in units for store in stores)])
    return rows
