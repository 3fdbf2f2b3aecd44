"""`rota check`: a health check for monitoring."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

import click
from msgspec.structs import replace

from rota._utils.clock import Micros
from rota._utils.commands import with_program
from rota._utils.formats import elapsed, plural
from rota.admin.health.problems.kinds import NAMES, Problem, Severity, most_severe_first
from rota.admin.queues import Queue
from rota.admin.records import Record, problems_record, queue_record
from rota.admin.several_stores import read_each
from rota.app import Rota
from rota.cli.alerts.options import AlertOptions, alert_options
from rota.cli.loader.options import app_or_url_options, current_time, open_existing_app, open_stores, store_option
from rota.cli.output.console import echo, styled
from rota.cli.output.json import json_option, write_json
from rota.cli.output.tables import wrap_text
from rota.cli.params import duration, max_wait_option
from rota.errors import RotaError

STORE_TIMEOUT = 10.0
"""Seconds after which a named store counts as unavailable."""
_UNAVAILABLE = "unavailable"
_FREE_FACTS = ("free_prefixes", "free_primaries")
"""The facts of a store on a cluster that list prefixes, and the other primaries on which they land."""


@click.command(context_settings={"allow_extra_args": True})
@max_wait_option
@click.option("--max-pause", type=duration, help="Report pauses that last longer than this, such as 1d. Default: no limit.")
@click.option(
    "--jobs",
    is_flag=True,
    help="Also report failing tasks, crashing or hung jobs, stuck queues and sequences, backlogs and stranded followers.",
)
@click.option(
    "--ignore",
    type=click.Choice(NAMES, case_sensitive=False),
    multiple=True,
    metavar="NAME",
    help="Ignore problems with this name. Can be repeated.",
)
@json_option
@alert_options
@store_option
@app_or_url_options
@click.pass_context
def check(
    ctx: click.Context,
    /,
    max_wait: dict[str | None, float],
    max_pause: float | None,
    jobs: bool,
    ignore: tuple[str, ...],
    as_json: bool,
    stores: tuple[str, ...],
    **alerting: Any,
) -> None:
    """Check for expired leases, stalled workers, unserved queues, unknown tasks, overdue schedules and jobs that wait too long.

    Each line starts with the name that --ignore accepts. For a store warning, the name follows in brackets.

    Exits with status 0 if healthy and 1 if there is a problem. Paused queues are listed, but only count as a problem after
    --max-pause. Their waiting jobs do not count.

    With --store, each line starts with a store's name, and a store that is unavailable is a problem.

    With --url and no app, an overdue schedule is reported only while no worker is alive, because the schedule may have been
    removed from the code.

    With --watch, it keeps checking, and sends a message when a problem has lasted and when it ends. That needs the alerts
    extra.

    \b
    Examples:
      rota check --app shop.tasks:app --max-wait 5m --max-wait reports=2h
      rota check --url sqlite:///jobs.db --json
      rota check --app shop.tasks:app --ignore fsync
      rota check --store orders=shop.tasks:orders --store events=redis://localhost
      rota check --app shop.tasks:app --jobs --watch 30s --for 2m --notify json://localhost:8000
    """
    alerts = AlertOptions(**alerting)
    if alerts.requested(ctx, as_json):
        from rota.cli.alerts.command import run_alerts

        run_alerts(
            ctx, alerts, stores, lambda app: app._core.check(max_wait, max_pause, ignore, jobs, long_lived=True), STORE_TIMEOUT
        )

    def read(app: Rota) -> _Report:
        found = app.check(max_wait, max_pause, ignore=ignore, jobs=jobs)
        problems = [replace(each, text=with_program(each.text, app._core.program())) for each in found]
        paused = [queue for queue in app.queues() if queue.paused]
        tasks = [] if as_json else list(app.paused_tasks())
        return _Report(problems, paused, tasks, current_time(app), app.store.health().facts)

    if stores:
        ctx.exit(0 if _check_all(open_stores(ctx, stores), read, as_json) else 1)
    report = read(open_existing_app(ctx))
    if as_json:
        write_json(report.record() | ({} if report.primary is None else {"primary": report.primary}))
    else:
        _print_report(report)
    ctx.exit(1 if report.problems else 0)


@dataclass(frozen=True)
class _Report:
    problems: list[Problem]
    paused: list[Queue]
    paused_tasks: list[str]
    now: Micros
    facts: Mapping[str, object]

    @property
    def primary(self) -> str | None:
        """The node that holds the store, on a cluster."""
        return str(self.facts["primary"]) if "primary" in self.facts else None

    def record(self) -> Record:
        return problems_record(self.problems) | {"paused": [queue_record(queue) for queue in self.paused]}


def _check_all(apps: Mapping[str, Rota], read: Callable[[Rota], _Report], as_json: bool) -> bool:
    """Report on each named store, and return whether all are available and healthy."""
    found = read_each(apps, lambda name: read(apps[name]), purpose="check", timeout=STORE_TIMEOUT)
    reports = {name: each for name, each in found.items() if isinstance(each, _Report)}
    shared = _shared_primaries(reports)
    ok = len(reports) == len(found) and not any(report.problems for report in reports.values())
    if as_json:
        records = {name: each.record() if isinstance(each, _Report) else _unavailable(each) for name, each in found.items()}
        lists = {
            key: [{"store": name} | item for name, record in records.items() for item in record[key]]
            for key in ("problems", "paused")
        }
        primaries = {name: report.primary for name, report in reports.items()}
        stores = [
            {"name": name, "ok": record["ok"], "available": name in reports, "primary": primaries.get(name)}
            for name, record in records.items()
        ]
        write_json({"ok": ok, **lists, "stores": stores, "shared_primaries": shared})
        return ok
    for name, each in found.items():
        if isinstance(each, _Report):
            _print_report(each, f"{name}: ")
        else:
            _print_line(f"{name}: {_UNAVAILABLE}", "red", " ".join(str(each).split()))
    for group in shared:
        prefixes = ", ".join(group["free_prefixes"])
        advice = f"; these prefixes are on primaries that none of the stores uses: {prefixes}" if prefixes else ""
        _print_line("note", "yellow", f"{' and '.join(group['stores'])} share the primary {group['primary']}{advice}")
    return ok


def _unavailable(error: RotaError) -> Record:
    problem = {"kind": _UNAVAILABLE, "name": _UNAVAILABLE, "text": str(error), "jobs": 0, "job": None}
    return {"ok": False, "problems": [problem], "paused": []}


def _shared_primaries(reports: Mapping[str, _Report]) -> list[Record]:
    """Return each primary that holds several stores, with prefixes that land on its cluster's unused primaries."""
    holders: dict[str, list[str]] = {}
    for name, report in reports.items():
        if report.primary is not None:
            holders.setdefault(report.primary, []).append(name)
    shared = []
    for primary, names in holders.items():
        if len(names) > 1:
            prefixes, nodes = (str(reports[names[-1]].facts.get(key, "")).split(", ") for key in _FREE_FACTS)
            free = [prefix for prefix, node in zip(prefixes, nodes, strict=False) if node and node not in holders]
            shared.append({"primary": primary, "stores": names, "free_prefixes": free})
    return shared


def _print_report(report: _Report, store: str = "") -> None:
    """Print what was found, with `store` before each line."""
    if not report.problems:
        echo(styled(f"{store}all is well", fg="green"))
    for problem in most_severe_first(report.problems):
        number = f" ({plural(problem.jobs)})" if problem.jobs else ""
        name = f"[{problem.name}] " if problem.warning else ""
        colour = "red" if problem.severity is Severity.CRITICAL else "yellow"
        _print_line(f"{store}{problem.trouble}", colour, f"{name}{problem.text}{number} [{problem.severity}]")
    for queue in report.paused:
        if queue.pause is not None:
            end = "" if queue.pause.until is None else f", for another {elapsed(report.now, queue.pause.until)}"
            by = f" by {queue.pause.by}" if queue.pause.by else ""
            text = f"queue {queue.name!r} has been paused{by} for {elapsed(queue.pause.at, report.now)}{end}"
            _print_line(f"{store}paused", "yellow", f"{text} ({plural(queue.jobs)})")
    for task in report.paused_tasks:
        _print_line(f"{store}paused", "yellow", f"task {task!r} is paused")
    if report.facts.get("eviction_policy") == "unknown":
        text = "the eviction policy is unknown, because the server hides it: check with your provider that it is noeviction"
        _print_line(f"{store}note", "yellow", text)
    if report.primary is not None:
        _print_line(f"{store}primary", "green", report.primary)


def _print_line(kind: str, colour: str, text: str) -> None:
    """Print a labelled line, wrapped on a terminal."""
    first, *rest = wrap_text(f"{kind}: {text}")
    echo(styled(kind, fg=colour), first.removeprefix(kind))
    for line in rest:
        echo(line)
