"""Saves a measured section in the benchmarks page or the capacity page, and writes the README's table from the former."""

from __future__ import annotations

import re
from pathlib import Path

from bench import report
from bench.contenders import CONTENDERS, ROOT
from bench.figures import NOT_MEASURED, SMALLER_IS_BETTER, TITLES
from bench.measures import PUBLISHED
from bench.report import table
from bench.sections import HEADLINE, SECTIONS, UNTUNED, Figure, Section

START, END = "<!-- bench:start -->", "<!-- bench:end -->"
SAME_WORK = "Each library is tuned and runs the same ordinary job: a Pydantic argument and a log line."
EVERYTHING_ON = "Untuned, adding a timeout, resource, kept result and INFO lines, Rota runs"
PROVENANCE = re.compile(r"(?m)^Last measured .* on (?P<machine>.*?), with (?P<versions>.*)\.$")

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


def save(section: Section, text: str, facts: dict[str, str], root: Path = ROOT) -> None:
    """Replace a section with `text`, and update the README. Another machine's sections are dropped."""
    if section.page:
        _replace_block(root / section.page, text)
        return
    page = root / "bench" / "RESULTS.md"
    previous = page.read_text("utf-8")
    last = PROVENANCE.search(previous)
    kept: dict[str, str] = {}
    versions = facts["versions"].split(", ")
    if last and last["machine"] == facts["machine"]:
        kept = _sections(previous)
        versions = last["versions"].split(", ") + versions
    kept[f"## {section.title}"] = text
    parts = [kept[heading] for each in SECTIONS if (heading := f"## {each.title}") in kept]
    provenance = report.provenance(facts | {"versions": ", ".join({each.split()[0]: each for each in versions}.values())})
    page.write_text("\n\n".join([INTRODUCTION, provenance, *parts, _settings()]) + "\n", "utf-8")
    _replace_block(root / "README.md", headline(page.read_text("utf-8")))


def headline(page: str) -> str:
    """Return the README's block, all of whose figures are read from the benchmarks page."""
    rows: list[list[str]] = []
    behind: list[str] = []
    for heading, figure in HEADLINE.items():
        label = heading
        lost_on = []
        for store, cells in _compared(page, figure).items():
            rota = cells.get("**Rota**", NOT_MEASURED)
            other = _best_other(figure, cells)
            other_cell = NOT_MEASURED if other is None else f"{cells[other]} ({other.replace('dbos', 'DBOS')})"
            rows.append([label, store, rota, cells.get("celery", NOT_MEASURED), other_cell])
            label = ""
            if other is not None and rota != NOT_MEASURED and _score(figure, rota) < _score(figure, cells[other]):
                lost_on.append(store)
        if lost_on:
            behind.append(f"{heading.lower().removesuffix(' per second')} ({', '.join(lost_on)})")
    notes = [_setting(page), f"Rota is behind in {_listed(behind)}." if behind else "", _ordinary_note(page)]
    return "\n".join([table(["Measure", "Store", "Rota", "Celery", "Best other"], rows), "", *filter(None, notes)])


def _settings() -> str:
    named = {f"{c.name} on {TITLES[c.store]}{', for Django' if c.django else ''}": c.settings for c in CONTENDERS}
    libraries = [list(each) for each in named.items()]
    return "## Settings\n\n" + table(["Server or library", "Settings, unless a section states others"], SERVERS + libraries)


def _sections(page: str) -> dict[str, str]:
    """Return the page's sections by their heading line."""
    return {part.splitlines()[0]: part.strip() for part in re.split(r"(?m)^(?=## )", page) if part}


def _rows(page: str, figure: Figure) -> list[dict[str, str]]:
    """Return the rows of all tables in a figure's section, each with its cells by their column's heading."""
    (section,) = (each for each in SECTIONS if figure in (*each.compared, *each.rota_only) and each.names[0] in PUBLISHED)
    rows: list[dict[str, str]] = []
    for text in re.findall(r"(?m)(?:^\|.*\n?)+", _sections(page).get(f"## {section.title}", "")):
        header, _, *lines = ([cell.strip() for cell in line.split("|")[1:-1]] for line in text.splitlines())
        rows += (dict(zip(header, line, strict=True)) for line in lines)
    return rows


def _compared(page: str, figure: Figure) -> dict[str, dict[str, str]]:
    """Return a figure's cells by store and library, without their ratios."""
    stores: dict[str, dict[str, str]] = {}
    for row in _rows(page, figure):
        if "Library" in row and (cell := row.get(figure.label, NOT_MEASURED)) != NOT_MEASURED:
            stores.setdefault(row["Store"], {})[row["Library"]] = cell.partition(" (")[0]
    return stores


def _best_other(figure: Figure, cells: dict[str, str]) -> str | None:
    others = [name for name in cells if not name.startswith(("**Rota**", "rota"))]
    return max(others, key=lambda name: _score(figure, cells[name]), default=None)


def _score(figure: Figure, cell: str) -> float:
    """Return a number that is higher for a better cell."""
    value = float(cell.split()[0].replace(",", ""))
    return -value if figure.key.startswith(SMALLER_IS_BETTER) else value


def _setting(page: str) -> str:
    ((machine, versions),) = PROVENANCE.findall(page)
    servers = [each for each in versions.split(", ") if each.lower().startswith(("postgresql", "valkey", "sqlite"))]
    return f"One worker, on {', '.join([machine, *servers])}. Ratios vary between machines."


def _ordinary_note(page: str) -> str:
    """Return the line that describes the ordinary job and gives Rota's untuned rates."""
    rows = _rows(page, UNTUNED)
    if not rows:
        return ""
    untuned = next((row for row in rows if UNTUNED.label in row.values()), {})
    cells = {store: untuned.get(f"Rota on {store}", NOT_MEASURED) for store in sorted(TITLES.values())}
    rates = [f"{rate} ({store})" for store, rate in cells.items() if rate != NOT_MEASURED]
    return f"{SAME_WORK} {EVERYTHING_ON} {_listed(rates)} per second." if rates else SAME_WORK


def _listed(items: list[str]) -> str:
    *others, last = items
    return f"{', '.join(others)} and {last}" if others else last


def _replace_block(page: Path, text: str) -> None:
    before, rest = page.read_text("utf-8").split(START)
    _, after = rest.split(END)
    page.write_text(f"{before}{START}\n{text}\n{END}{after}", "utf-8")
