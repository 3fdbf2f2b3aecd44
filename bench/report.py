"""Renders the results of a section as Markdown."""

from __future__ import annotations

import json
import os
import platform
import subprocess
from datetime import UTC, datetime

from bench.environments import interpreter
from bench.figures import NOT_MEASURED, TITLES, Results
from bench.sections import Figure, Section
from bench.targets import Target, judge

TIMES = "\N{MULTIPLICATION SIGN}"


def render_section(section: Section, results: Results, facts: dict[str, str], troubles: list[str]) -> str:
    """Return a section with its method, figures and failures."""
    figures = () if section.table else (*section.rota_only, *unlisted_figures(section, results))
    header, *rows = section.table(results) if section.table else [[]]
    parts = [
        f"## {section.title}",
        section.method,
        f"```console\n$ python -m bench --only {section.measures}{facts.get('flags', '')}\n```",
        comparison_table(results, section.compared),
        rota_table(results, section.unit, figures),
        measured_table(header, rows, labels=1),
        "\n".join(f"- Not measured: {trouble.splitlines()[0]}" for trouble in troubles),
        section.page and provenance(facts),
        estimates_table(section, results),
    ]
    return "\n\n".join(filter(None, parts))


def provenance(facts: dict[str, str]) -> str:
    return f"Last measured {facts['when']} on {facts['machine']}, with {facts['versions']}."


def comparison_table(results: Results, figures: tuple[Figure, ...]) -> str:
    """Return a table with a row for each store and library. Other libraries' figures have Rota's ratio to them."""

    def compared(store: str, figure: Figure, name: str) -> str:
        ratio = name != "rota" and results.ratio(store, figure.key, "rota", figure.key, name)
        return cell(results, store, figure, name) + (f" ({ratio:,.{2 if ratio < 10 else 0}f}{TIMES})" if ratio else "")

    rows = [
        [TITLES[store], "**Rota**" if name == "rota" else name, *(compared(store, figure, name) for figure in figures)]
        for store in sorted(results.stores())
        for name in results.contenders(store)
    ]
    return measured_table(["Store", "Library", *(figure.label for figure in figures)], rows, labels=2)


def rota_table(results: Results, unit: str, figures: tuple[Figure, ...]) -> str:
    """Return a table of Rota's figures with a column for each store."""
    stores = sorted(results.stores())
    rows = [[figure.label, *(cell(results, store, figure, "rota") for store in stores)] for figure in figures]
    return measured_table([unit, *(f"Rota on {TITLES[store]}" for store in stores)], rows, labels=1)


def unlisted_figures(section: Section, results: Results) -> tuple[Figure, ...]:
    """Return Rota's figures that the section does not list, so that a new figure is not silently left out."""
    listed = {figure.key for figure in (*section.compared, *section.rota_only)}
    keys = dict.fromkeys(key for _, key, name in results.samples if name == "rota" and not key.startswith("latency"))
    return tuple(Figure(key, key, "{:,.6g}") for key in keys if key not in listed)


def targets_table(results: Results) -> str:
    """Return a table for developers, with a row for each target and a column for each store."""
    verdicts = judge(results)
    stores = sorted({verdict.target.store for verdict in verdicts})
    cells: dict[tuple[str, str], dict[str, str]] = {}
    for verdict in verdicts:
        target = verdict.target
        unit = "" if target.against is None else TIMES
        outcome = f"{verdict.value:.3g}{unit}, {'met' if verdict.met else '**missed**'}"
        cells.setdefault((target.label, bound(target) + unit), {})[target.store] = outcome
    rows = [[*target, *(outcomes.get(store, NOT_MEASURED) for store in stores)] for target, outcomes in sorted(cells.items())]
    return table(["Target", "Goal", *(TITLES[store] for store in stores)], rows) if rows else ""


def estimates_table(section: Section, results: Results) -> str:
    """Return the subsection with what is extrapolated from a section's figures, if anything is."""
    if section.estimates is None:
        return ""
    estimates = {store: section.estimates(results, store) for store in sorted(results.stores())}
    labels = dict.fromkeys(label for column in estimates.values() for label in column)
    rows = [[label, *(column.get(label, NOT_MEASURED) for column in estimates.values())] for label in labels]
    found = measured_table(["Extrapolated, not measured", *(TITLES[store] for store in estimates)], rows, labels=1)
    return found and f"## What one server carries\n\n{found}"


def bound(target: Target) -> str:
    if target.at_least is None:
        return f"≤ {target.at_most:g}"
    return f"≥ {target.at_least:g}" if target.at_most is None else f"{target.at_least:g} to {target.at_most:g}"


def cell(results: Results, store: str, figure: Figure, contender: str) -> str:
    value = results.get(store, figure.key, contender) if figure.store in (None, store) else None
    return NOT_MEASURED if value is None else figure.format.format(value)


def measured_table(header: list[str], rows: list[list[str]], labels: int) -> str:
    """Return a table without the rows and columns that have no figure. The first `labels` columns are not figures."""
    rows = [row for row in rows if any(value != NOT_MEASURED for value in row[labels:])]
    columns = [index for index in range(len(header)) if any(row[index] != NOT_MEASURED for row in rows)]
    return table([header[index] for index in columns], [[row[index] for index in columns] for row in rows]) if rows else ""


def table(header: list[str], rows: list[list[str]]) -> str:
    lines = [header, ["---"] * len(header), *rows]
    return "\n".join("| " + " | ".join(line) + " |" for line in lines)


def raw(results: Results, facts: dict[str, str], troubles: list[str]) -> str:
    """Return every sample as JSON."""
    samples = [
        {"store": store, "figure": figure, "contender": name, "samples": list(values)}
        for (store, figure, name), values in results.samples.items()
    ]
    return json.dumps({"facts": facts, "samples": samples, "troubles": troubles}, indent=1)


def machine_facts() -> dict[str, str]:
    gigabytes = os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES") / 2**30
    python = subprocess.check_output([interpreter(), "--version"], text=True).strip()
    return {
        "when": datetime.now(UTC).strftime("%Y-%m-%d %H:%M UTC"),
        "machine": f"{os.cpu_count()} cores, {gigabytes:.0f} GiB, {python}, {platform.system()}",
    }
