"""`rota workers`: lists workers and their running jobs, and asks workers to be quiet, to resume or to stop."""

from __future__ import annotations

from collections.abc import Sequence

import click

from rota._utils.clock import Micros
from rota._utils.formats import elapsed, format_size, plural
from rota.admin.batches import running_jobs
from rota.admin.records import decode_payload, job_record, worker_record
from rota.admin.workers import ask, deadline_of, describe_workers, wait_for
from rota.cli.audit import audit
from rota.cli.loader.options import app_or_url_options, current_time, open_existing_app
from rota.cli.output.console import echo, styled
from rota.cli.output.humanize import short_id
from rota.cli.output.json import json_option, write_json
from rota.cli.output.secrets import secrets_option, shown_jobs
from rota.cli.output.tables import Cell, Column, name_column, write_table
from rota.cli.params import duration
from rota.model import Filter, JobRow, State, WorkerRow
from rota.model.states import WorkerRequest
from rota.model.workers import ResourceUsage
from rota.rules.explain.phrases import attempts_of
from rota.rules.options import MAX_INT32
from rota.rules.queues.pauses import EVERY
from rota.rules.workers.prefetch import is_starting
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
_SUPERVISOR = name_column("supervisor", drop=3)
_JOBS = (
    Column("job"),
    name_column("task"),
    name_column("worker"),
    Column("attempt", drop=2, right=True),
    Column("for", right=True),
    Column("progress", flexible=True, drop=1),
)


@click.group(invoke_without_command=True, subcommand_metavar="[COMMAND]")
@click.option("--limit", type=click.IntRange(min=1), default=1000, show_default=True, help="Maximum number of running jobs.")
@json_option
@secrets_option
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
      rota workers quiet --all --wait
    """
    if ctx.invoked_subcommand is not None:
        return
    app = open_existing_app(ctx)
    known = app.workers()
    usage = usage_of(app.store, known)
    if as_json:
        running = shown_jobs(app, previews(app.store).find(Filter((State.RUNNING,)), min(limit, MAX_INT32)))
        write_json(
            {"workers": [_record(worker, running, usage.get(worker.id)) for worker in known], "more": len(running) == limit}
        )
        return
    if not known:
        echo("no workers are running")
        return
    now = current_time(app)
    work = running_jobs(app.store, limit)
    running = work.jobs
    rows = [
        worker_cells(worker, now)
        | {"jobs": jobs_cell(_job_count(worker, running), worker.concurrency)}
        | _usage_cells(usage.get(worker.id))
        for worker in known
    ]
    write_table((*COLUMNS, _SUPERVISOR) if any(worker.supervisor for worker in known) else COLUMNS, rows)
    if running:
        echo()
        names = {worker.id: worker.name for worker in known}
        oldest_first = sorted(shown_jobs(app, running), key=lambda job: (job.claimed_at or 0, job.id))
        write_table(_JOBS, [_job_cells(job, names, now, work.sizes.get(job.id)) for job in oldest_first])
    if len(running) == limit:
        echo(styled(f"there may be more than {plural(limit)}: raise --limit", dim=True))


def _request_command(request: WorkerRequest, summary: str, details: str, until: str, obeyed: str) -> None:
    """Add the command that makes this request."""
    text = f"""{summary} {details}

    NAME is a worker's name or id, or a supervisor's name. A worker obeys with its next heartbeat: within a second if it is busy
    or quiet, and otherwise within a third of its lease. So do the workers that a running supervisor starts later. If one takes
    no requests, such as that of `drain`, this asks the others and fails.

    \b
    Examples:
      rota workers {request} mail-1
      rota workers {request} --all --wait --timeout 10m
    """

    @workers.command(request.value, short_help=summary, help=f"\n    {text}")
    @click.argument("name", required=False)
    @click.option("--all", "every", is_flag=True, help="Ask every live worker.")
    @click.option("--wait", is_flag=True, help=f"Wait until {until}.")
    @click.option("--timeout", type=duration, help="Give up waiting after this long, such as 10m. The request stays in force.")
    @app_or_url_options
    @click.pass_context
    def command(ctx: click.Context, name: str | None, every: bool, wait: bool, timeout: float | None) -> None:
        if every == (name is not None):
            raise click.UsageError("pass either a worker's name or --all")
        deadline = deadline_of(wait, timeout)
        app = open_existing_app(ctx)
        asked = ask(app, request, EVERY if name is None else name)
        if asked.changed:
            audit(app, request.value, asked.description)
        asked.check()
        echo(asked.description)
        if wait and asked.workers:
            wait_for(app, asked, deadline)
            echo(f"{obeyed}: {describe_workers(asked.workers)}")


_request_command(
    WorkerRequest.QUIET,
    "Ask workers to claim no more jobs.",
    "Their running jobs finish undisturbed, and they keep running until they are resumed or stopped. The exit status is 1 if a "
    "worker takes no requests, or if the wait ends because of the timeout, a lost lease or a later request.",
    "their running jobs have finished",
    "quiet and without jobs",
)
_request_command(
    WorkerRequest.RESUME, "Ask quiet workers to claim jobs again.", "A stop cannot be undone.", "they do", "resumed"
)
_request_command(
    WorkerRequest.STOP,
    "Ask workers to shut down, as on SIGTERM.",
    "Jobs that outlast the shutdown timeout are requeued: to let them finish, first use quiet with --wait.",
    "they have left the store",
    "stopped",
)


def worker_cells(worker: WorkerRow, now: Micros) -> dict[str, Cell | str]:
    """Return a worker's table cells, except the job count."""
    return {
        "worker": Cell(worker.name, bold=True),
        "host": worker.host,
        "pid": str(worker.pid),
        "supervisor": worker.supervisor or "-",
        "queues": _queues(worker),
        "slots": ", ".join([str(worker.concurrency), *(f"{queue}={own}" for queue, own in worker.queue_slots.items())]),
        "since": elapsed(worker.started_at, now),
        "lease": _lease_cell(worker, now),
        "version": worker.version,
    }


def jobs_cell(number: int, slots: int) -> Cell | str:
    """Return the cell for a worker's job count. The store counts prefetched jobs as running."""
    if number > slots:
        return Cell(f"{slots} (+{number - slots} prefetched)", "yellow")
    return Cell(str(number), "yellow") if number else "-"


def _lease_cell(worker: WorkerRow, now: Micros) -> Cell | str:
    if worker.outdated:
        return Cell("outdated", "yellow")
    if worker.crashed:
        return Cell("cannot store" if worker.cannot_store else "cannot prune" if worker.cannot_prune else "crashed", "red")
    if worker.lease_until <= now:
        return Cell(f"lost {elapsed(worker.lease_until, now)} ago", "red")
    if worker.queues == []:
        return Cell("stopping", "yellow")
    if worker.pending_request is not None:
        return Cell(f"{worker.pending_request} requested", "yellow")
    return Cell("quiet", "yellow") if worker.quiet else f"{elapsed(now, worker.lease_until)} left"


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
        "attempt": attempts_of(job, "/"),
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
