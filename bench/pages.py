"""Saves a measured section in the benchmarks page, the README or the capacity page, and keeps all other sections."""

from __future__ import annotations

import re
from pathlib import Path

from bench import report
from bench.contenders import CONTENDERS, ROOT
from bench.figures import NOT_MEASURED, SMALLER_IS_BETTER, TITLES, Results
from bench.report import table
from bench.sections import HEADLINE, ORDINARY, SECTIONS, UNTUNED, Figure, Section

START, END = "<!-- bench:start -->", "<!-- bench:end -->"
SAME_WORK = "Each library is tuned and runs the same ordinary job: a Pydantic argument and a log line."
EVERYTHING_ON = "Untuned, adding a timeout, resource, kept result and INFO lines, Rota runs"

INTRODUCTION = """\
# Benchmarks

These benchmarks compare Rota with other Python task queues, and with what its limits ideally allow.
Task functions are empty unless stated, so the figures show the queue's own overhead, which matters less the longer tasks run.
The figure in parentheses is Rota's divided by that library's. Ratios depend less on the hardware than rates do, but can
still vary threefold between machines.
Each library, Rota included, has a virtual environment with only the packages that it needs for the store and the measure.

```console
$ make bench                     # the ordinary job, throughput, limits and features: about ten minutes
$ python -m bench --published    # this page and the capacity page: about an hour
```

The command in a section measures and updates that section alone. A shared machine's speed drifts during a long run,
so compare figures only within a section.
Where a measure has several rounds, the libraries take turns and the figure is the median.
A ratio is then the median of the ratios within each round, so it can differ from the quotient of two figures."""

SERVERS = [
    ["PostgreSQL", "fsync, synchronous_commit and JIT on, 512 MB of shared buffers, over a Unix socket"],
    ["Redis", "Valkey with appendonly yes, appendfsync everysec and no snapshots, over TCP"],
]


def save(section: Section, text: str, results: Results, facts: dict[str, str], root: Path = ROOT) -> None:
    """Replace a section with `text`, and the README's columns that come from it. Another machine's sections are dropped."""
    if section.page:
        _replace_block(root / section.page, text)
        return
    page = root / "bench" / "RESULTS.md"
    previous = page.read_text("utf-8")
    same_machine = re.search(rf"(?m)^Last measured .* on {re.escape(facts['machine'])}, with (.*)\.$", previous)
    kept = {part.splitlines()[0]: part.strip() for part in re.split(r"(?m)^(?=## )", previous) if part and same_machine}
    kept[f"## {section.title}"] = text
    parts = [kept[heading] for each in SECTIONS if (heading := f"## {each.title}") in kept]
    versions = [*(same_machine[1].split(", ") if same_machine else ()), *facts["versions"].split(", ")]
    provenance = report.provenance(facts | {"versions": ", ".join({each.split()[0]: each for each in versions}.values())})
    page.write_text("\n\n".join([INTRODUCTION, provenance, *parts, _settings()]) + "\n", "utf-8")
    if set(HEADLINE.values()) & set(section.compared):
        readme = root / "README.md"
        _, headline, _ = _split(readme)
        _replace_block(readme, _headline(headline, section, results, facts))


def _settings() -> str:
    named = {f"{c.name} on {TITLES[c.store]}{', for Django' if c.django else ''}": c.settings for c in CONTENDERS}
    libraries = [list(each) for each in named.items()]
    return "## Settings\n\n" + table(["Server or library", "Settings, unless a section states others"], SERVERS + libraries)


def _headline(previous: str, section: Section, results: Results, facts: dict[str, str]) -> str:
    """Return the README's table, with the section's column new and the other columns as in `previous`."""
    lines = [[cell.strip() for cell in line.split("|")[1:-1]] for line in previous.splitlines() if line.startswith("|")]
    old = {line[0]: dict(zip(lines[0], line, strict=True)) for line in lines[2:]}
    rows = []
    for store in sorted(TITLES):
        for label, is_rota in ((f"**Rota on {TITLES[store]}**", True), (f"Best other on {TITLES[store]}", False)):
            row = [label]
            for heading, figure in HEADLINE.items():
                if figure not in section.compared:
                    row.append(old.get(label, {}).get(heading, NOT_MEASURED))
                elif is_rota:
                    row.append(report.cell(results, store, figure, "rota"))
                else:
                    row.append(report.best_peer_cell(results, store, figure))
            rows.append(row)
    measured = report.measured_table(["Library", *HEADLINE], rows, labels=1)
    servers = [each for each in facts["versions"].split(", ") if each.lower().startswith(("postgresql", "valkey", "sqlite"))]
    setting = f"One worker, on {', '.join([facts['machine'], *servers])}. Ratios vary between machines."
    notes = [setting, _where_behind(rows), _ordinary_note(previous, section, results)]
    return "\n".join([measured, "", *filter(None, notes)])


def _ordinary_note(previous: str, section: Section, results: Results) -> str:
    """Return the line that describes the ordinary job and gives Rota's untuned rates. Other sections keep it as it was."""
    if ORDINARY not in section.compared:
        return next((line for line in previous.splitlines() if line.startswith(SAME_WORK)), "")
    cells = {TITLES[store]: report.cell(results, store, UNTUNED, "rota") for store in sorted(TITLES)}
    rates = [f"{rate} ({store})" for store, rate in cells.items() if rate != NOT_MEASURED]
    return f"{SAME_WORK} {EVERYTHING_ON} {_listed(rates)} per second." if rates else SAME_WORK


def _where_behind(rows: list[list[str]]) -> str:
    """Return a sentence that names every cell of the README's table in which another library is better, if there is one."""
    clauses = []
    for column, (heading, figure) in enumerate(HEADLINE.items(), start=1):
        stores = [
            TITLES[store]
            for store, rota, other in zip(sorted(TITLES), rows[::2], rows[1::2], strict=True)
            if _is_behind(figure, rota[column], other[column])
        ]
        if stores:
            clauses.append(f"{heading.lower().removesuffix(' per second')} ({', '.join(stores)})")
    return f"Rota is behind in {_listed(clauses)}." if clauses else ""


def _listed(items: list[str]) -> str:
    *others, last = items
    return f"{', '.join(others)} and {last}" if others else last


def _is_behind(figure: Figure, rota_cell: str, other_cell: str) -> bool:
    if NOT_MEASURED in (rota_cell, other_cell):
        return False
    rota, other = (float(cell.split()[0].replace(",", "")) for cell in (rota_cell, other_cell))
    return rota > other if figure.key.startswith(SMALLER_IS_BETTER) else rota < other


def _split(page: Path) -> tuple[str, str, str]:
    """Return a page's text before, between and after its markers."""
    before, rest = page.read_text("utf-8").split(START)
    block, after = rest.split(END)
    return before, block, after


def _replace_block(page: Path, text: str) -> None:
    before, _, after = _split(page)
    page.write_text(f"{before}{START}\n{text}\n{END}{after}", "utf-8")
