"""The features that are timed through each interface, and the table of their growth."""

from __future__ import annotations

from bench.figures import Results

FEATURES = {
    "steps": (100, "A job of {} steps"),
    "waits": (10, "A signal, after {} waits"),
    "gathers": (100, "A gather of {} jobs"),
    "messages": (10, "A message, at turn {}"),
    "followers": (20, "A chain of {} followers"),
    "batches": (100, "{} items of a batch task"),
    "payloads": (1_000, "{} rows as argument and result"),
}
"""The smaller size and the label of each."""
INTERFACES = {"sync": "Sync", "async": "Async", "http": "HTTP API", "django": "Django"}
AGENT_TURNS = (10, 150)
"""The turns at which an agent's first streamed item is timed."""
WITH_DBOS = ("steps", "messages")


def figure(feature: str, interface: str, size: str) -> str:
    return f"features {feature} {interface} {size}"


def growth_table(results: Results) -> list[list[str]]:
    """Return the heading and the rows. A cell has the milliseconds at both sizes, and their ratio."""

    def cell(feature: str, interface: str, contender: str) -> str:
        small, large = (results.get("postgres", figure(feature, interface, size), contender) for size in ("small", "large"))
        if small is None or large is None:
            return "\N{EN DASH}"
        return f"{small:,.1f}, {large:,.1f} ({large / small:.1f}\N{MULTIPLICATION SIGN})"

    labels = {feature: label.format(f"{size:,} or {10 * size:,}") for feature, (size, label) in FEATURES.items()}
    labels["agent"] = "An agent's first streamed item, at turn {} or {}".format(*AGENT_TURNS)
    rows = [["Milliseconds", *INTERFACES.values(), "DBOS"]]
    for feature, label in labels.items():
        cells = [cell(feature, interface, "rota") for interface in INTERFACES]
        rows.append([label, *cells, cell(feature, "sync", "dbos")])
    return rows
