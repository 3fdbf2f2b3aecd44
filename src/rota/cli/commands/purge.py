"""`rota purge`: deletes old finished jobs, after repairing a Redis store that has lost keys."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from contextlib import ExitStack, suppress

import click

from rota._utils.clock import Micros
from rota._utils.formats import plural
from rota.admin import jobs, retention
from rota.admin.jobs import BATCH_SIZE
from rota.admin.records import counts_record
from rota.app import Rota
from rota.cli.audit import recording
from rota.cli.interrupts import interruptible
from rota.cli.loader.options import app_or_url_options, current_time, open_existing_app
from rota.cli.output.console import echo
from rota.cli.output.humanize import format_state_counts
from rota.cli.output.json import json_option, write_json
from rota.cli.output.progress import ShowProgress, progress
from rota.cli.params import duration
from rota.codec.text import visible
from rota.errors import StoreSealed, StoreUnavailable
from rota.model import RepairPhase, RepairProgress, State
from rota.model.admin import Retention
from rota.rules.settings import ages

_PHASE_LABELS = {RepairPhase.JOBS: "scanned", RepairPhase.FINDERS: "found", RepairPhase.NUMBERS: "counted"}
_RESUME_HINT = "The repair is incomplete: run the same command again to resume it, or let a worker finish it"


@click.command()
@click.option("--succeeded", type=duration, help="Delete jobs that succeeded longer ago than this, such as 1d.")
@click.option("--failed", type=duration, help="Delete jobs that failed longer ago than this.")
@click.option("--cancelled", type=duration, help="Delete jobs that were cancelled longer ago than this.")
@click.option("--dry-run", is_flag=True, help="Count the jobs without deleting them.")
@click.option("--yes", "-y", is_flag=True, help="Skip the confirmation prompt.")
@json_option
@app_or_url_options
@click.pass_context
def purge(
    ctx: click.Context,
    succeeded: float | None,
    failed: float | None,
    cancelled: float | None,
    dry_run: bool,
    yes: bool,
    as_json: bool,
) -> None:
    """Delete finished jobs whose retention period has passed. Workers also do this automatically, in small batches. Waiting
    jobs are never deleted: use `rota jobs delete` for those.

    If you give an age, only the states with an age are purged. Otherwise the keep_* settings apply,
    and a job stays for at least as long as its own app keeps it.

    A Redis store that has lost keys is repaired first.

    \b
    Examples:
      rota purge --app shop.tasks:app --dry-run
      rota purge --url sqlite:///jobs.db --succeeded 1d --failed 30d --cancelled 7d --yes
    """
    app = open_existing_app(ctx)
    given = {"succeeded": succeeded, "failed": failed, "cancelled": cancelled}
    keep = {state: age for state, age in given.items() if age is not None}
    if not dry_run:
        with suppress(StoreSealed):  # the purge itself is refused below, if there is anything to delete
            _repair(app)  # before counting, which would miss jobs that are absent from the indexes
    # The time and the periods are fixed now, so that the purge deletes no job that becomes old enough after the count.
    began = current_time(app)
    periods, own = retention.periods(
        app._core.admin_store, app._core.settings.retention, ages(keep) if keep else None, app.tasks, app.now()
    )
    counts = retention.prunable(app.store, periods, began, own)
    total = sum(counts.values())
    question = f"Delete {plural(total)} ({format_state_counts(counts)}) from {app.store.url}?"
    if total and not (dry_run or yes or click.confirm(visible(question))):
        echo("nothing was deleted")
        ctx.exit(1)
    if not dry_run and total:
        counts = _purge(app, periods, own, began)
        if not yes and (spared := sum(retention.prunable(app.store, periods, app.now(), own).values())):
            echo(f"{plural(spared)} spared: they became old enough after the jobs were counted", err=True)
    elif not dry_run:
        _prune_limit_partitions(app)
    _print_result(counts, dry_run, as_json)


def _purge(app: Rota, periods: Mapping[State, Micros], own: Mapping[str, Retention], began: Micros) -> dict[State, int]:
    counts: Counter[State] = Counter()

    def purged(step: dict[State, int]) -> None:
        counts.update(step)
        recorder.add(f"purged {plural(counts.total())} ({format_state_counts(counts)})", sum(step.values()))

    with recording(app, "purge") as recorder, interruptible(lambda: recorder.description) as guard:
        return jobs.purge(app.store, periods, began, purged, guard, own=own)


def _prune_limit_partitions(app: Rota) -> None:
    """Remove unused limit partitions, as every purge does. Deletes no jobs, because none were confirmed."""
    with suppress(StoreSealed):  # a store locked by a transfer is read-only
        app.store.prune({}, BATCH_SIZE, app.now())


def _print_result(counts: dict[State, int], dry_run: bool, as_json: bool) -> None:
    total = sum(counts.values())
    if as_json:
        write_json({"dry_run": dry_run, "jobs": counts_record(counts), "total": total})
    elif not total:
        echo("no finished job is old enough")
    else:
        echo(f"{'would delete' if dry_run else 'deleted'} {plural(total)} ({format_state_counts(counts)})")


def _repair(app: Rota) -> None:
    """Repair the store if it has lost keys. If interrupted, explain how to resume."""
    reporter = _RepairReporter()
    try:
        with reporter:
            jobs.repair(app.store, app.now(), reporter)
    except StoreUnavailable as error:
        if reporter.started:
            raise StoreUnavailable(f"{error}. {_RESUME_HINT}") from error
        raise
    except KeyboardInterrupt:
        if reporter.started:
            echo(f"rota: interrupted. {_RESUME_HINT}", err=True)
        raise
    if reporter.by_another:
        echo(
            "keys of this store were deleted, and another process is repairing it; if that process was killed, run the "
            "same command again in three minutes",
            err=True,
        )
    elif reporter.done is not None:
        gone, found = plural(reporter.done.gone), plural(reporter.done.found)
        echo(f"keys of this store were deleted: {gone} gone, {found} recovered, and the store was repaired", err=True)


class _RepairReporter:
    """Tracks a repair, and shows its progress if there are many jobs."""

    def __init__(self) -> None:
        self.started = self.by_another = False
        self.done: RepairProgress | None = None
        self._stack = ExitStack()
        self._show: ShowProgress | None = None

    def __enter__(self) -> None: ...

    def __exit__(self, *_: object) -> None:
        self._stack.close()

    def __call__(self, step: RepairProgress) -> None:
        self.started = True
        self.by_another = step.by_another
        if step.done:
            self.done = step
        if step.total > BATCH_SIZE:
            self._show = self._show or self._stack.enter_context(progress(tuple(_PHASE_LABELS.values())))
            self._show(_PHASE_LABELS[step.walk], step.jobs, step.total)
