"""`rota workers`: lists workers and their running jobs."""

from __future__ import annotations

from collections.abc import Sequence

import click

from rota._utils.clock import Micros
from rota._utils.formats import elapsed, plural
from rota._utils.usage import format_size
from rota.admin.calls import running_jobs
from rota.admin.records import decode_payload, job_record, worker_record
from rota.cli.loader.options import app_or_url_options, current_time, open_existing_app
from rota.cli.output.console import echo, styled
from rota.cli.output.humanize import short_id
from rota.cli.output.json import write_json
from rota.cli.output.tables import Cell, Column, name_column, write_table
from rota.model import Filter, JobRow, State, WorkerRow
from rota.model.workers import ResourceUsage
from rota.rules.options import MAX_INT32
from rota.rules.prefetch import is_starting
from rota.stores.previews import previews
from rota.stores.shared.usage import usage_of

COLUMNS = (
    name_column("worker"),
    name_column("host", drop=2),
    Column("pid", right=True),
    Column("queues", flexible=True),
    Column("jobs", right=True),
    Column("slots", right=True),
    Column("since", right=True),
    Column("lease", right=True),
    Column("version", drop=1),
    Column("memory", right=True, drop=3),
    Column("cpu", right=True, drop=2),
)
_JOBS = (
    Column("job"),
    name_column("task"),
    name_column("worker"),
    Column("attempt", drop=2, right=True),
    Column("for", right=True),
    Column("progress", flexible=True, drop=1),
)


@click.command(short_help="List workers and their running jobs.")
@click.option("--limit", type=click.IntRange(min=1), default=1000, show_default=True, help="Maximum number of running jobs.")
@click.option("--json", "as_json", is_flag=True, help="Print JSON.")
@app_or_url_options
@click.pass_context
def workers(ctx: click.Context, limit: int, as_json: bool) -> None:
    """List workers with their host, queues, concurrency (slots), memory, CPU use, remaining lease and current jobs.

    A worker can have more jobs than slots, because it prefetches. A call of a batch counts as one job, but --json lists
    each of its items.

    \b
    Examples:
      rota workers --url sqlite:///jobs.db
      rota workers --json | jq '.workers[] | {name, jobs: [.jobs[].id]}'
    """
    app = open_existing_app(ctx)
    known = app.workers()
    usage = usage_of(app.store, known)
    if as_json:
        running = previews(app.store).find(Filter((State.RUNNING,)), min(limit, MAX_INT32))
        write_json(
            {"workers": [_record(worker, running, usage.get(worker.id)) for worker in known], "more": len(running) == limit}
        )
        return
    if not known:
        echo("no workers are running")
        return
    now, work = current_time(app), running_jobs(app.store, limit)
    running = work.jobs
    rows = [
        worker_cells(worker, now) | {"jobs": jobs_cell(_job_count(worker, running))} | _usage_cells(usage.get(worker.id))
        for worker in known
    ]
    write_table(COLUMNS, rows)
    if running:
        echo()
        names = {worker.id: worker.name for worker in known}
        oldest_first = sorted(running, key=lambda job: (job.claimed_at or 0, job.id))
        write_table(_JOBS, [_job_cells(job, names, now, work.sizes.get(job.id)) for job in oldest_first])
    if len(running) == limit:
        echo(styled(f"there may be more than {plural(limit)}: raise --limit", dim=True))


def worker_cells(worker: WorkerRow, now: Micros) -> dict[str, Cell | str]:
    """Return a worker's table cells, except the job count."""
    return {
        "worker": Cell(worker.name, bold=True),
        "host": worker.host,
        "pid": str(worker.pid),
        "queues": _queues(worker),
        "slots": str(worker.concurrency),
        "since": elapsed(worker.started_at, now),
        "lease": _lease_cell(worker, now),
        "version": worker.version,
    }


def jobs_cell(number: int) -> Cell | str:
    """Return the cell for a worker's job count."""
    return Cell(str(number), "yellow") if number else "-"


def _lease_cell(worker: WorkerRow, now: Micros) -> Cell | str:
    if worker.outdated:
        return Cell("outdated", "yellow")
    if worker.crashed:
        return Cell("cannot store" if worker.cannot_store else "cannot prune" if worker.cannot_prune else "crashed", "red")
    if worker.lease_until <= now:
        return Cell(f"lost {elapsed(worker.lease_until, now)} ago", "red")
    return Cell("stopping", "yellow") if worker.queues == [] else f"{elapsed(now, worker.lease_until)} left"


def _job_count(worker: WorkerRow, running: Sequence[JobRow]) -> int:
    return sum(1 for job in running if job.worker == worker.claims_as)


def _usage_cells(usage: ResourceUsage | None) -> dict[str, Cell | str]:
    if usage is None:
        return {"memory": "-", "cpu": "-"}
    return {"memory": format_size(usage.memory) if usage.memory else "-", "cpu": f"{usage.cpu:.0%}"}


def _record(worker: WorkerRow, running: Sequence[JobRow], usage: ResourceUsage | None) -> dict[str, object]:
    jobs = [job_record(job) for job in running if job.worker == worker.id]
    return worker_record(worker) | {"memory": usage and usage.memory, "cpu": usage and usage.cpu, "jobs": jobs}


def _job_cells(job: JobRow, names: dict[str, str], now: Micros, items: int | None) -> dict[str, Cell | str]:
    return {
        "job": short_id(job.id),
        "task": job.task if items is None else f"{job.task} ({plural(items, 'item')})",
        "worker": names.get(job.worker or "", job.worker or ""),
        "attempt": f"{job.attempt}/{job.max_attempts}",
        "for": "-" if job.claimed_at is None else "starting" if is_starting(job, now) else elapsed(job.claimed_at, now),
        "progress": _format_progress(job),
    }


def _format_progress(job: JobRow) -> str:
    """Format a job's reported progress briefly."""
    progress = decode_payload(job.progress)
    if not isinstance(progress, dict):
        return ""
    done, total, note = progress.get("done"), progress.get("total"), progress.get("note")
    if isinstance(done, int | float) and isinstance(total, int | float) and total:
        return f"{100 * done / total:.0f} % {note or ''}".strip()
    return f"{done} {note or ''}".strip()


def _queues(worker: WorkerRow) -> str:
    if worker.queues is not None:
        return ", ".join(worker.queues) or "none"
    return f"all except {', '.join(worker.excluded)}" if worker.excluded else "all"
