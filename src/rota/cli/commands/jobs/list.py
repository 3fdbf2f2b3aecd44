"""`rota jobs`, `rota jobs signals` and `rota jobs show`: list jobs, sum their waits for signals, or show one in detail."""

from __future__ import annotations

import shlex
from collections import Counter
from collections.abc import Mapping
from itertools import islice
from typing import Any

import click
from msgspec.structs import replace

from rota._utils.clock import SECOND, Micros
from rota._utils.commands import with_program
from rota._utils.durations import format_duration
from rota._utils.formats import elapsed, plural
from rota.admin.audit import records_of_job
from rota.admin.batches import last_call
from rota.admin.celery_jobs import later_task_ids, retry_refusals
from rota.admin.jobs import filter_by, find
from rota.admin.keys import is_replaced, key_of
from rota.admin.messages.inbox import Unread, unread_of
from rota.admin.messages.shown_waits import shown_summary, shown_waits
from rota.admin.messages.signal_waits import WaitGroup, all_waits, read_waits
from rota.admin.records import (
    attempt_record,
    audit_record,
    call_record,
    decode_payload,
    iso_timestamp,
    job_record,
    key_record,
    split_arguments,
    step_record,
    waiting_record,
)
from rota.admin.search import Search, all_matches, search_scheduled
from rota.admin.search_advice import advise
from rota.admin.steps.saved_errors import stuck_step
from rota.admin.steps.shown import ShownSteps
from rota.admin.steps.waits import MAX_WARNINGS, Marks, marks_of, parents_of, steps_of
from rota.app import Rota
from rota.cli.commands.jobs import change
from rota.cli.commands.jobs.explain import explain
from rota.cli.commands.jobs.failures import failures
from rota.cli.commands.jobs.filters import filter_options, given_filters, needs_search, resolve_id, search_of
from rota.cli.commands.jobs.logs import logs
from rota.cli.commands.jobs.rehearse import rehearse
from rota.cli.commands.jobs.signal import post, signal
from rota.cli.commands.jobs.stack import stack
from rota.cli.commands.jobs.wait import wait
from rota.cli.loader.options import app_or_url_options, current_time, open_existing_app, target_arguments
from rota.cli.output.console import echo, styled
from rota.cli.output.csv import write_csv
from rota.cli.output.humanize import COLOURS, job_timing, short_id
from rota.cli.output.json import json_option, write_json
from rota.cli.output.secrets import redactor_of, secrets_of, secrets_of_all, secrets_option, shown_jobs
from rota.cli.output.tables import Cell, Column, name_column, screen_width, write_table
from rota.codec.pending import readable_payload, slots_of
from rota.codec.text import clean
from rota.codec.text import show as preview
from rota.model import AttemptRow, Cause, JobRow, Link, State, Waiting
from rota.model.context_facts import SCHEDULE, without_bookkeeping
from rota.model.legacy_causes import cancelled_by, cause_of
from rota.model.signal_waits import SignalWait
from rota.rules.explain import retry_command
from rota.rules.explain.phrases import attempts_of
from rota.rules.workers.prefetch import is_starting
from rota.stores.base import Store
from rota.stores.previews import cut_job, previews
from rota.stores.shared.worker_names import worker_labels
from rota.tasks.steps.saved import SavedStep

_COLUMNS = (
    Column("id"),
    Column("status"),
    name_column("task"),
    name_column("queue", drop=3),
    Column("attempt", drop=2, right=True),
    Column("when"),
    Column("what", flexible=True, drop=1),
)
_CSV_COLUMNS = (
    *("id", "task", "queue", "status", "priority", "attempt", "max_attempts", "args", "kwargs", "result", "reason"),
    *("created_at", "run_at", "started_at", "finished_at", "took"),
)
_SIGNAL_COLUMNS = (
    name_column("signal"),
    name_column("task"),
    Column("jobs", right=True),
    Column("longest wait", right=True),
    Column("its job"),
    Column("times out", drop=1),
)
_MAX_PARENTS = 10
_MAX_VALUE_LENGTH = 4_000
"""Characters of a value that `show` prints. `--json` does not truncate."""
_MAX_READ = 200_000
"""Characters of the arguments, the context and the result that `show` decodes."""


@click.group(
    invoke_without_command=True,
    subcommand_metavar="[COMMAND]",
)
@filter_options
@click.option("--oldest-first", is_flag=True, help="List the oldest jobs first. --before then continues with newer ones.")
@click.option("--next-first", is_flag=True, help="List only scheduled jobs, beginning with the one that runs next.")
@click.option("--limit", type=click.IntRange(min=1), default=50, show_default=True, help="Maximum number of jobs.")
@click.option("--before", metavar="ID", help="List jobs older than this one. Pass a page's last id to get the next page.")
@json_option
@click.option("--csv", "as_csv", is_flag=True, help="Print CSV.")
@secrets_option
@app_or_url_options
@click.pass_context
def jobs(
    ctx: click.Context,
    /,
    oldest_first: bool,
    next_first: bool,
    limit: int,
    before: str | None,
    as_json: bool,
    as_csv: bool,
    **filters: Any,
) -> None:
    """List jobs, newest first. Use a subcommand to inspect or change them.

    \b
    Examples:
      rota jobs --url sqlite:///jobs.db
      rota jobs --status failed --queue mail --limit 20
      rota jobs --search order_id=4711
      rota jobs --signal approval --oldest-first
      rota jobs --status failed --json | jq -r '.jobs[].id'
      rota jobs show 0198c0de-0000-7000-8000-000000000000
      rota jobs retry --status failed --queue mail
    """
    if as_csv and (as_json or ctx.invoked_subcommand is not None):
        raise click.UsageError(f"--csv cannot be combined with {ctx.invoked_subcommand or '--json'}: omit one of them")
    if next_first and (oldest_first or ctx.invoked_subcommand is not None):
        raise click.UsageError(f"--next-first cannot be combined with {ctx.invoked_subcommand or '--oldest-first'}: omit one")
    if next_first and set(filters["status"]) - {State.SCHEDULED}:
        raise click.UsageError("--next-first lists only scheduled jobs: omit --status")
    if ctx.invoked_subcommand is not None:
        return
    app = open_existing_app(ctx)
    store = app._core.callers_store if as_json or as_csv else previews(app._core.callers_store)
    before = before and resolve_id(app, before)
    which = filter_by(filters["status"] or None, filters["queue"], filters["task"], app._core.client.stored_key(filters["key"]))
    rows = find(store, which, limit, None if next_first else before, app._core.declared_queues())
    if not next_first and (needs_search(filters) or oldest_first):
        wanted = search_of(app, filters)
        found = all_matches(store, wanted, before=before, now=app.now(), redactor=redactor_of(app), oldest_first=oldest_first)
        rows = list(islice(found, limit))
    next_id = rows[-1].id if len(rows) == limit else None
    if next_first:
        rows, next_id = _next_to_run(app, store, search_of(app, filters), limit, before)
    if as_json:
        write_json({"jobs": [job_record(row) for row in shown_jobs(app, rows)], "next": next_id})
        return
    if as_csv:
        records = map(job_record, shown_jobs(app, rows))
        write_csv([_CSV_COLUMNS, *([record.get(name) for name in _CSV_COLUMNS] for record in records)])
        if next_id is not None:
            echo(f"rota: there may be more: raise --limit, or add --before {next_id}", err=True)
        return
    if not rows:
        echo("no matching jobs" if any((*filters.values(), before, next_first)) else "no jobs")
        if filters["search"] and not before:
            _print_advice(app, store, search_of(app, filters))
        return
    _print_table(app, rows)
    if next_id is not None and screen_width() is not None:
        echo(styled(f"there may be more: add --before {next_id}", dim=True))
    elif filters["search"] and before is None and screen_width() is not None:
        counts = Counter(row.state for row in rows)
        echo(styled(", ".join(f"{counts[state]:,} {state}" for state in State if counts[state]), dim=True))


def _next_to_run(app: Rota, store: Store, search: Search, limit: int, before: str | None) -> tuple[list[JobRow], str | None]:
    """Return a page of scheduled jobs, and the `--before` of the next page."""
    rows: list[JobRow] = []
    while True:
        page = search_scheduled(store, search, limit=limit - len(rows), before=before, now=app.now(), redactor=redactor_of(app))
        rows += page.jobs
        before = page.before
        if not page.truncated:
            return rows, before


def _print_advice(app: Rota, store: Store, search: Search) -> None:
    advice = advise(store, search, now=app.now(), redactor=redactor_of(app))
    if advice.unmatched:
        terms = " or ".join(map(shlex.quote, advice.unmatched))
        echo(f"rota: no {'job' if advice.is_complete else 'recent job'} matches {terms}", err=True)
    if advice.queries:
        echo("rota: try " + " or ".join(f"--search {shlex.quote(query)}" for query in advice.queries), err=True)


def _print_table(app: Rota, rows: list[JobRow]) -> None:
    now = current_time(app)
    waits = read_waits(app.store).by_job() if any(row.listening for row in rows) else {}
    cells = [
        _cells(secrets.job(), now, shown_waits(app.store, secrets, waits.get(row.id, [])), secrets.tags())
        for row, secrets in zip(rows, secrets_of_all(app, rows), strict=True)
    ]
    write_table(_COLUMNS, cells)


def _cells(row: JobRow, now: Micros, waits: list[SignalWait], tags: dict[str, str]) -> dict[str, Cell | str]:
    awaited = waits and f"has waited {elapsed(waits[0].since, now)} for {', '.join(repr(wait.signal) for wait in waits)}: "
    return {
        "id": short_id(row.id),
        "status": Cell("cancelling" if row.cancelling else row.state, COLOURS[row.state]),
        "task": row.task,
        "queue": row.queue,
        "attempt": attempts_of(row, "/"),
        "when": job_timing(row, now),
        "what": "".join(f"[{name}={value}] " for name, value in tags.items()) + (awaited or "") + _details(row),
    }


def _details(row: JobRow) -> str:
    """Return the limit that holds the job, or the reason its last attempt ended, or else its arguments."""
    if row.held_by is not None and row.state is State.HELD:
        return f"by {' '.join(part for part in row.held_by if part)}"
    return row.reason or preview(readable_payload(row.args), 200)


@jobs.command("signals", short_help="Sum the jobs that wait for a signal.")
@click.option("--queue", help="Only jobs on this queue.")
@click.option("--task", help="Only jobs of this task (full name).")
@click.option("--signal", metavar="NAME", help="Only the signal of this name.")
@json_option
@secrets_option
@app_or_url_options
@click.pass_context
def signals(ctx: click.Context, /, as_json: bool, **_: Any) -> None:
    """Count the jobs that wait for a signal, by signal and task, the longest wait first.

    List the jobs with `rota jobs --signal NAME`, and send one its signal with `rota jobs signal`. Names that contain a
    secret are counted among their task's other signals.

    \b
    Examples:
      rota jobs signals
      rota jobs signals --task shop.tasks.publish --json
    """
    filters = given_filters(ctx)
    queue, task, signal_name = chosen = [filters.pop(name) for name in ("queue", "task", "signal")]
    if others := [name.replace("_", "-") for name, value in filters.items() if value and name != "awaiting_signal"]:
        raise click.UsageError(f"--{others[0]} does not apply to `signals`: filter by --queue, --task or --signal")
    app = open_existing_app(ctx)
    waits = all_waits(app._core.admin_store).where(queue, task)
    summary = shown_summary(app.store, redactor_of(app), waits, signal_name)
    now = current_time(app)
    if as_json:
        write_json({"signals": [_group_record(group) for group in summary.groups], "total": summary.jobs})
    elif summary.groups:
        write_table(_SIGNAL_COLUMNS, [_group_cells(group, now) for group in summary.groups])
    else:
        echo("no matching job waits for a signal" if any(chosen) else "no job waits for a signal")


def _group_record(group: WaitGroup) -> dict[str, object]:
    wait = group.oldest
    oldest = {"id": wait.job, "signal": wait.signal, "since": iso_timestamp(wait.since), "run_at": iso_timestamp(wait.due)}
    return {"signal": group.signal, "task": group.task, "jobs": group.jobs, "oldest": oldest}


def _group_cells(group: WaitGroup, now: Micros) -> dict[str, Cell | str]:
    wait = group.oldest
    return {
        "signal": group.signal or f"others, such as {wait.signal}",
        "task": group.task,
        "jobs": f"{group.jobs:,}",
        "longest wait": elapsed(wait.since, now),
        "its job": short_id(wait.job),
        "times out": "never" if wait.due is None else f"in {elapsed(now, wait.due)}",
    }


@jobs.command("show", short_help="Show one job in detail.")
@click.argument("id")
@json_option
@secrets_option
@app_or_url_options
@click.pass_context
def show(ctx: click.Context, id: str, as_json: bool) -> None:
    """Show a job's arguments, propagated context, parents, steps, attempts with their tracebacks, progress and result.

    ID is the job's id, or at least its last four characters, as shown in log lines.

    \b
    Examples:
      rota jobs show 0198c0de-0000-7000-8000-000000000000
      rota jobs show 9f3a61 --json
    """
    app = open_existing_app(ctx)
    job = app.get(resolve_id(app, id))
    row = job.row
    secrets = secrets_of(app, row if as_json else cut_job(row, _MAX_READ))
    shown = secrets.job()
    attempts = [secrets.attempt(each) for each in job.attempts()]
    parents, links, predecessor = parents_of(app.store, row)
    steps, earlier = steps_of(app.store, row, whole=as_json, now=app.now())
    marks = marks_of(app.store, row)
    changes = records_of_job(app.store, row.id)
    call = last_call(app.store, row)
    lasting = key_of(app.store, row)
    shown_steps = ShownSteps(app.store, row.id, secrets)
    steps = [shown_steps.step(each) for each in steps]
    marks = shown_steps.marks(marks)
    unread = unread_of(app.store, row.id).without(secrets)
    call = call and replace(call, progress=secrets.progress(call.progress))
    if as_json:
        workflow = {
            "parents": waiting_record(parents),
            "cancelled_by": cancelled_by(row),
            "expired": row.expired,
            "steps": [step_record(each) for each in steps],
            "expects": {name: str(kind) for name, kind in marks.expected.items()},
            "unread": [{"name": name, "value": decode_payload(text)} for name, text in unread.messages],
            "warnings": marks.warnings,
            "earlier_successes": [each.time.isoformat() for each in marks.successes.values()],
            "changes": [audit_record(each) for each in changes],
            "call": call_record(call),
            "lasting_key": None if lasting is None else key_record(replace(lasting, key=secrets.key(lasting.key))),
        }
        write_json(job_record(shown) | {"attempts": [attempt_record(each) for each in attempts]} | workflow)
        return
    names = worker_labels(app.store, {each.worker for each in attempts if each.worker}, app.store.workers())
    if call is not None:
        shown = replace(shown, progress=call.progress)
    step = stuck_step(app.store, row)
    retry = retry_command(row.id, step and shown_steps.name(step)) + target_arguments(ctx)
    now = current_time(app)
    refusal = retry_refusals(app.store, [row], now).get(row.id)
    if is_replaced(app.store, row):
        refusal = "a later call with its key has newer arguments"
    advice = (
        f"cannot be retried: {refusal}" if refusal else f"{with_program(retry, app._core.program())}  (after fixing the cause)"
    )
    if not refusal and later_task_ids(row):
        advice += "; this also runs the later steps of its Celery chain, chord or link"
    _print_job(shown, marks.warnings, names, now, advice, secrets.parameters())
    if lasting is not None:
        _print_field("key until", iso_timestamp(lasting.expires_at) or "forever")
    if call is not None:
        _print_field("call", f"{call.size:,} items, led by {call.leader}")
    _print_parents(shown, parents, links, predecessor)
    _print_steps(steps, earlier, marks)
    _print_unread(unread)
    for index, record in enumerate(changes):
        _print_field("" if index else "changes", f"{iso_timestamp(record.at)}  {record.user} {record.description}")
    recorded = {each.claim: each for each in attempts}
    for run in sorted({*recorded, *marks.successes}):
        if success := marks.successes.get(run):
            echo(f"\nattempt {success.attempt}: succeeded, at {success.time.isoformat()}, and the job was retried")
        else:
            _print_attempt(recorded[run], names)


def _print_job(
    row: JobRow, warnings: list[str], names: Mapping[str, str], now: int, advice: str, parameters: list[str]
) -> None:
    state = styled(row.state, fg=COLOURS[row.state], bold=True)
    cancelling = " (asked to stop)" if row.cancelling else ""
    echo(styled(row.task, bold=True), "  ", state, cancelling)
    for warning in warnings[:MAX_WARNINGS]:
        _print_field("warning", warning, colour="yellow")
    if len(warnings) > MAX_WARNINGS:
        _print_field("", f"and {len(warnings) - MAX_WARNINGS} more: see --json")
    _print_field("id", row.id)
    _print_field("queue", f"{row.queue}, priority {row.priority}")
    if (row.version or 1) > 1:
        _print_field("version", str(row.version))
    if row.given_key is not None:
        _print_field("key", row.given_key)
    if row.replaced is not None:
        _print_field("debounced", f"arguments replaced {row.replaced} {'time' if row.replaced == 1 else 'times'}")
    if row.held_by is not None:
        _print_field("held by", f"{row.held_by[0]}{f', key {row.held_by[1]}' if row.held_by[1] else ''}")
    _print_field("attempts", attempts_of(row))
    if row.blocked:
        _print_field("waits for", plural(row.waits) if row.waits else "a signal")
    timestamps = {
        "enqueued": row.created_at,
        "due": None if row.blocked else row.due,
        "earliest": row.earliest if row.blocked and row.earliest > now else None,
        "due by": row.max_due,
        "expires": row.expires_at,
        "claimed" if is_starting(row, now) else "started": row.claimed_at,
        "finished": row.finished_at,
    }
    for name, at in timestamps.items():
        if at is not None:
            _print_field(
                name,
                f"{iso_timestamp(at)}  ({elapsed(at, now)} ago)"
                if at <= now
                else f"{iso_timestamp(at)}  (in {elapsed(now, at)})",
            )
    if row.took is not None:
        _print_field("took", format_duration(row.took / SECOND))
    if row.worker is not None and row.state is State.RUNNING:
        _print_field("worker", _worker_label(row.worker, names))
    if row.reason is not None:
        _print_field("reason", row.reason)
    if row.state is State.FAILED:
        _print_field("next", advice)
    if row.progress is not None:
        _print_field("progress", _format_progress(decode_payload(row.progress)))
    _print_arguments(row, parameters)
    if row.context is not None:
        _print_context(without_bookkeeping(decode_payload(row.context), SCHEDULE))
    if row.result is not None:
        _print_field("result", row.result)


def _print_arguments(row: JobRow, parameters: list[str]) -> None:
    args, kwargs = split_arguments(row.args)
    if not args and not kwargs:
        _print_field("arguments", "none")
        return
    numbers = [str(number) for number in range(1, len(args) + 1)]
    names = [*numbers, *kwargs]
    labels = dict(zip(numbers, parameters, strict=False))
    pending = {slot.argument if isinstance(slot.argument, str) else str(slot.argument + 1) for slot in slots_of(row.args)}
    for index, (name, each) in enumerate(zip(names, [*args, *kwargs.values()], strict=True)):
        _print_field("arguments" if index == 0 else "", f"{labels.get(name, name)} = {each if name in pending else repr(each)}")


def _print_parents(row: JobRow, parents: Waiting | None, links: list[Link], predecessor: Link | None) -> None:
    if row.fair is not None:
        _print_field("fair", row.fair)
    if row.sequence is not None:
        _print_field(
            "sequence",
            row.sequence
            + (", halts it if it fails" if row.halt else "")
            + ("" if predecessor is None else f", after {predecessor.parent}"),
        )
    if parents is None:
        return
    _print_field("parents", _format_counts(parents))
    for link in links[:_MAX_PARENTS]:
        _print_field("", f"{link.parent}  {link.outcome or 'unfinished'}{', passes its output' if link.output else ''}")
    if parents.total > _MAX_PARENTS:
        _print_field("", f"and {parents.total - _MAX_PARENTS} more")


def _print_steps(steps: list[SavedStep], earlier: int, marks: Marks) -> None:
    lines = [f"{plural(earlier, 'earlier step')} not shown"] if earlier else []
    for step in steps:
        expects = f", expects {marks.expected[step.name]}" if step.name in marks.expected else ""
        if step.kind == "warning":
            continue
        if step.jobs is not None:
            lines.append(f"{step.name}: gather of {_format_counts(step.jobs)}")
        elif step.listens and step.value is None:
            waits = "awaited" if step.until is None else f"awaited until {iso_timestamp(step.until)}"
            lines.append(
                f"{step.name}: {step.kind if step.receives else 'signal or message'} {step.unanswered or waits + expects}"
            )
        elif step.cancelled:
            lines.append(f"{step.name}: sleep cancelled")
        elif step.kind == "attempt":
            then = "" if step.until is None else f", retry at {iso_timestamp(step.until)}"
            lines.append(f"{step.name}: attempt {step.attempt} failed{then}: {step.error}")
        elif step.error is not None:
            lines.append(f"{step.name}: caught {step.error}")
        elif step.kind == "sleep":
            lines.append(f"{step.name}: sleep until {iso_timestamp(step.until)}")
        else:
            value = step.value or "null"
            rejected = f"  (rejected{expects})" if step.receives and step.name in marks.rejected else ""
            lines.append(f"{step.name} = {preview(value, 200)}{rejected}")
        if step.took is not None:
            lines[-1] += f"  (took {format_duration(step.took / SECOND)}, ended {iso_timestamp(step.ended_at)})"
    for index, line in enumerate(lines):
        _print_field("steps" if index == 0 else "", line)


def _print_unread(unread: Unread) -> None:
    lines = [f"{name} = {preview(text, 200)}" for name, text in unread.messages]
    for index, line in enumerate(lines + ["and more"] * unread.more):
        _print_field("" if index else "unread", line)


def _format_counts(jobs: Waiting) -> str:
    return f"{plural(jobs.total)}: {jobs.succeeded} succeeded, {jobs.failed} failed or cancelled, {jobs.open} unfinished"


def _print_context(values: object) -> None:
    named = values.items() if isinstance(values, dict) else [("", values)]
    for index, (name, each) in enumerate(named):
        _print_field("context" if index == 0 else "", f"{name} = {each!r}")


def _format_progress(progress: object) -> str:
    if not isinstance(progress, dict):
        return str(progress)
    done, total, note = progress.get("done"), progress.get("total"), progress.get("note")
    parts = [f"{done:g}" if isinstance(done, int | float) else str(done)]
    if isinstance(done, int | float) and isinstance(total, int | float) and total:
        parts.append(f"of {total:g} ({100 * done / total:.0f} %)")
    return " ".join([*parts, str(note or "")]).strip()


def _print_field(name: str, value: str, colour: str | None = None) -> None:
    text = clean(value, _MAX_VALUE_LENGTH).replace("\n", "\n" + " " * 13)
    echo("  ", styled(f"{name:9}", dim=colour is None, fg=colour), f"  {text}")


_OUTCOMES = {"again": "failed, will be retried", "released": "released", "lost": "its worker was lost"}
"""Descriptions of the attempt outcomes whose stored name is not self-explanatory."""


def _worker_label(worker: str, names: Mapping[str, str]) -> str:
    """Return a worker's id, with its name and host if they are known."""
    return f"{names[worker]} ({worker})" if worker in names else worker


def _print_attempt(row: AttemptRow, names: Mapping[str, str]) -> None:
    by = f", worker {_worker_label(row.worker, names)}" if row.worker else ""
    is_step_retry = row.outcome == "snoozed" and row.failure is not None
    outcome = "a step failed, and will be retried" if is_step_retry else _OUTCOMES.get(row.outcome, row.outcome)
    title = f"attempt {row.attempt}: {outcome}"
    if cause_of(row) == Cause.CALL_FAILED:
        title = "a call with other items failed, maybe for one of those, and used no attempt"
    echo(f"\n{title}, after {format_duration(row.took / SECOND)}, at {iso_timestamp(row.ended_at)}{by}")
    if row.failure is None:
        return
    trace = row.failure.trace.strip() or ": ".join(part for part in (row.failure.type, row.failure.message) if part)
    for line in trace.split("\n"):
        echo(f"  {line}")


for _command in (explain, failures, logs, rehearse, stack, wait, signal, post):
    jobs.add_command(_command)
change.add_to(jobs)
