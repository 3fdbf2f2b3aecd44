"""`rota jobs retry`, `cancel`, `delete` and `edit`: change jobs selected by id or by filter."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from datetime import datetime, timedelta
from functools import partial
from itertools import islice
from typing import Any

import click
from click.core import ParameterSource
from msgspec.structs import replace

from rota._utils.ids import is_id
from rota.admin.arguments import edited_job, fields_of_job, retry_edited
from rota.admin.audit import PAST_TENSE
from rota.admin.bulk import BulkChange, Change
from rota.admin.celery_jobs import retry_refusals
from rota.admin.dependencies.followers import cancelled_again
from rota.admin.search import Search, all_matches
from rota.admin.selection import can_change, changeable
from rota.admin.steps.waits import steps_of
from rota.app import Rota
from rota.cli.commands.jobs.bulk import (
    BulkOptions,
    bulk_change,
    json_if_stopped,
    preview_followers,
    print_json,
    report_side_effects,
    running,
    show_effects,
)
from rota.cli.commands.jobs.filters import (
    filter_options,
    filter_options_with,
    given_filters,
    resolve_id,
    search_of,
)
from rota.cli.commands.jobs.from_step import confirm_from_step, preview_from_step
from rota.cli.loader.options import app_or_url_options, open_existing_app
from rota.cli.output.console import confirm, echo
from rota.cli.output.json import write_json
from rota.cli.output.secrets import redactor_of, secrets_option, shown_steps
from rota.cli.params import time_left, timestamp
from rota.model import FINAL, TRANSITIONS, Changed, JobRow, State, Transition
from rota.rules.options import EDIT_FINISHED, edit_of
from rota.stores.previews import previews


def add_to(group: click.Group) -> None:
    """Add the four commands."""
    for command in (retry, cancel, delete, edit):
        group.add_command(command)


def _change_options(command: Callable[..., None]) -> Callable[..., None]:
    """Add the arguments and options that the four commands share, except the filters."""
    command = click.pass_context(command)
    command = secrets_option(app_or_url_options(command))
    command = click.option("--json", "as_json", is_flag=True, help="Print JSON with each job's state before and after.")(
        command
    )
    command = click.option("--yes", "-y", is_flag=True, help="Skip the confirmation prompt.")(command)
    command = click.option("--dry-run", is_flag=True, help="Show what would change, without changing it.")(command)
    command = click.option("--before", metavar="ID", help="With a filter, resume an interrupted run at this job.")(command)
    return click.argument("ids", nargs=-1, metavar="[ID]...")(command)


@click.command(short_help="Retry jobs now, with a full set of attempts.")
@click.option("--followers", is_flag=True, help="Also retry the jobs that were cancelled because of these, through all levels.")
@click.option(
    "--stranded", is_flag=True, help="Select the cancelled jobs whose parent has been retried since. Implies --followers."
)
@click.option("--from-step", metavar="NAME", help="Run this step and all later steps again. Keep the earlier.")
@click.option("--keep-signals", is_flag=True, help="With --from-step, keep the signals that the forgotten steps received.")
@click.option("--fresh", is_flag=True, help="Drop all the jobs' saved steps, so that every step runs again.")
@click.option(
    "--set",
    "texts",
    multiple=True,
    metavar="NAME=VALUE",
    help="Change an argument of one failed job first. NAME= removes it. Can be repeated.",
)
@click.option("--keep-steps", is_flag=True, help="With --set, keep the steps that were saved with the old arguments.")
@filter_options
@_change_options
def retry(
    ctx: click.Context,
    from_step: str | None,
    keep_signals: bool,
    fresh: bool,
    texts: tuple[str, ...],
    keep_steps: bool,
    **options: Any,
) -> None:
    """Queue jobs to run now, with a full set of attempts.

    Select jobs by id or by filter. A filter without --status matches failed jobs. A job cannot be retried while it is running
    or while another unfinished job has its unique key. Exits with status 1 if a job given by id could not be retried.

    With a filter, --from-step skips the jobs that have not saved the step.

    With --set, computed keys follow the new arguments, also of a stored schedule, which needs --app. A key that the caller
    passed stays. Changing a lasting or debounced key is refused.

    \b
    Examples:
      rota jobs retry 0198c0de-0000-7000-8000-000000000000
      rota jobs retry 9f3a61 --followers
      rota jobs retry 9f3a61 --from-step ship
      rota jobs retry --task shop.tasks.ingest --from-step embed
      rota jobs retry 9f3a61 --set email=ada@example.org
      rota jobs retry --failed-since 2h --followers --task shop.tasks.charge
      rota jobs retry --queue mail --dry-run
      rota jobs retry --status failed --task shop.tasks.send_receipt --yes
    """
    if keep_steps and (fresh or not texts):
        raise click.UsageError("--keep-steps needs --set, and cannot be combined with --fresh")
    if from_step is not None and (fresh or keep_steps):
        raise click.UsageError("--from-step cannot be combined with --fresh or --keep-steps: pass only one")
    if keep_signals and from_step is None:
        raise click.UsageError("--keep-signals needs --from-step: to start over with the signals, pass the job's first step")
    if texts or (from_step is not None and options["ids"]):
        _retry_one(ctx, texts, fresh or (False if keep_steps else None), from_step, keep_signals, **options)
    else:
        _change(ctx, Change(Transition.RETRY, fresh=fresh, from_step=from_step, keep_signals=keep_signals), **options)


def _retry_one(
    ctx: click.Context,
    texts: tuple[str, ...],
    fresh: bool | None,
    from_step: str | None,
    keep_signals: bool,
    ids: tuple[str, ...],
    followers: bool,
    dry_run: bool,
    yes: bool,
    as_json: bool,
    **options: Any,
) -> None:
    """Retry a job with other arguments, from a step, or both."""
    if len(ids) != 1 or any(given_filters(ctx).values()) or options["stranded"] or options["before"]:
        raise click.UsageError(
            "--set changes one job: pass its id, and no filter" if texts else "--from-step takes either one id or a filter"
        )
    values = {name: value for name, equals, value in (text.partition("=") for text in texts) if name and equals}
    if len(values) < len(texts):
        raise click.UsageError("--set takes NAME=VALUE, once for each name")
    app = open_existing_app(ctx)
    job = app.get(resolve_id(app, ids[0])).row
    edited = _edited(app, job, values) if values else None
    shown_step = None
    if from_step is not None:
        shown = shown_steps(app, job)
        from_step = shown.saved_step(from_step)
        shown_step = shown.name(from_step)
    if fresh is None and from_step is None and steps_of(app.store, job)[0]:
        raise click.UsageError(
            "the job has steps that were saved with its old arguments: "
            "pass --from-step NAME to run NAME and all later steps again, or else --fresh or --keep-steps"
        )
    for name in (name for name, value in values.items() if not value):
        echo(f"--set {name}= removes the argument {name!r}; for empty text, pass --set '{name}=\"\"'", err=True)
        if not (yes or dry_run):
            confirm(f"Retry job {job.id} without {name!r}?")
    change = Change(
        Transition.RETRY, followers=followers, from_step=from_step, keep_signals=keep_signals, shown_step=shown_step
    )
    if from_step is not None and dry_run:
        preview_from_step(app, job, change, as_json)
        return
    if from_step is not None and not yes:
        confirm_from_step(app, job, change)
    if dry_run or edited is None:
        change_by_ids(ctx, app, change, [job.id], dry_run, as_json)
        return
    with running(app, change, 1, action="edit") as bulk:
        changed = retry_edited(bulk, job, edited, list(values), fresh=fresh)
        _report(app, bulk, [changed, *bulk.revived], as_json)


def _edited(app: Rota, job: JobRow, values: dict[str, str]) -> JobRow:
    task = app.tasks.get(job.task)
    redactor = app._core.redactor()
    texts = {field.name: field.text for field in fields_of_job(job, task, redactor)}
    if task is None and (unknown := values.keys() - texts.keys()):
        raise click.UsageError(f"the job has no argument {min(unknown)!r}: check the name, or pass --app to add a parameter")
    if empty := [name for name, value in values.items() if not (value or texts.get(name))]:
        raise click.UsageError(f"--set {empty[0]}= has no value, and names no argument that can be removed: pass a value")
    return edited_job(app, job, redactor, values)


@click.command(short_help="Cancel unfinished jobs.")
@filter_options
@_change_options
def cancel(ctx: click.Context, **options: Any) -> None:
    """Cancel jobs. Waiting jobs will not run, and running jobs are asked to stop.

    Select jobs by id or by filter. A filter without --status matches all unfinished jobs. Exits with status 1 if a job given by
    id had already finished.

    \b
    Examples:
      rota jobs cancel 0198c0de-0000-7000-8000-000000000000
      rota jobs cancel --status scheduled --task shop.tasks.remind
      rota jobs cancel --signal approval
    """
    _change(ctx, Change(Transition.CANCEL), **options)


@click.command(short_help="Delete jobs from the store.")
@filter_options
@_change_options
def delete(ctx: click.Context, **options: Any) -> None:
    """Delete jobs and their attempts from the store.

    Select jobs by id or by filter. A filter without --status matches all jobs that are not running. A running job cannot be
    deleted: cancel it first.

    \b
    Examples:
      rota jobs delete 0198c0de-0000-7000-8000-000000000000
      rota jobs delete --status cancelled --queue mail --yes
    """
    _change(ctx, Change(Transition.DELETE), **options)


@click.command(short_help="Change the priority, queue or run time of waiting jobs.")
@click.option("--priority", type=int, help="New priority. Higher runs first.")
@click.option("--queue", "to_queue", help="Move the jobs to this queue.")
@click.option("--delay", type=time_left, help="Run the jobs after this delay, such as 90s. Use 0 for now.")
@click.option(
    "--run-at", type=timestamp, metavar="TIMESTAMP", help="Run the jobs at this time, such as 2030-01-31T09:00+01:00."
)
@filter_options_with("--from-queue")
@_change_options
def edit(
    ctx: click.Context,
    priority: int | None,
    to_queue: str | None,
    delay: timedelta | None,
    run_at: datetime | None,
    **options: Any,
) -> None:
    """Change the priority, queue or run time of waiting jobs.

    Select jobs by id or by filter. A filter without --status matches all waiting jobs. An edited job becomes scheduled if it is
    due later and queued if it is due now. A held job is queued and checked against its limits again. Running and finished jobs
    cannot be edited. A new priority also goes to the waiting jobs that inherited it in a gather.

    Before the subcommand, --queue is a filter.

    \b
    Examples:
      rota jobs edit 0198c0de-0000-7000-8000-000000000000 --priority 5 --delay 0
      rota jobs edit --from-queue mail --task shop.tasks.send_receipt --queue receipts
      rota jobs edit --status queued --key receipt:42 --run-at 2030-01-31T09:00+01:00
    """
    if priority is None and to_queue is None and delay is None and run_at is None:
        raise click.UsageError("nothing to change: pass --priority, --queue, --delay or --run-at")
    _change(ctx, Change(Transition.EDIT, edit_of(to_queue, priority, delay, run_at)), **options)


def _change(
    ctx: click.Context,
    change: Change,
    ids: tuple[str, ...],
    before: str | None,
    dry_run: bool,
    yes: bool,
    as_json: bool,
    followers: bool = False,
    stranded: bool = False,
    **_: Any,
) -> None:
    filters = given_filters(ctx)
    if stranded:
        if filters["status"]:
            raise click.UsageError("--stranded selects cancelled jobs: omit --status")
        filters["status"] = (State.CANCELLED,)
    if ids and (any(filters.values()) or before):
        raise click.UsageError("ids and filters cannot be combined: select jobs by id or by filter")
    if not ids and not any(filters.values()):
        example = (
            "--status queued --from-queue mail" if change.transition is Transition.EDIT else "--status failed --queue mail"
        )
        raise click.UsageError(f"no jobs selected to {change.transition}: pass their ids, or a filter such as {example}")
    app = open_existing_app(ctx)
    change = replace(change, followers=followers or stranded)
    if ids:
        change_by_ids(ctx, app, change, [resolve_id(app, id) for id in ids], dry_run, as_json)
        return
    search = search_of(app, filters, stranded=stranded)
    if change.transition is Transition.RETRY and not search.filter.states:
        search = replace(search, states=[State.FAILED])
    if change.transition is Transition.EDIT and FINAL.issuperset(search.filter.states or State):
        raise click.UsageError(f"a finished job cannot be edited: {EDIT_FINISHED}")
    _check_not_paged(ctx, app, changeable(search, change.transition))
    bulk_change(app, change, search, BulkOptions(yes, dry_run, before and resolve_id(app, before), as_json))


def _check_not_paged(ctx: click.Context, app: Rota, search: Search) -> None:
    """Refuse `rota jobs --limit 5 delete` if it would change more jobs than that listing shows."""
    if (parent := ctx.parent) is None:
        return
    paging = [name for name in ("limit", "before") if parent.get_parameter_source(name) is ParameterSource.COMMANDLINE]
    if not paging:
        return
    page = parent.params
    before = page["before"] and resolve_id(app, page["before"])
    matches = partial(all_matches, previews(app._core.callers_store), search, now=app.now(), redactor=redactor_of(app))
    listed = len(list(islice(matches(before=before, oldest_first=page["oldest_first"]), page["limit"])))
    if len(list(islice(matches(), listed + 1))) > listed:
        raise click.UsageError(
            f"--{paging[0]} before `{ctx.info_name}` only pages a listing, and more jobs match: "
            "pass the ids of the jobs to change, or omit it to change all"
        )


def change_by_ids(ctx: click.Context, app: Rota, change: Change, ids: Sequence[str], dry_run: bool, as_json: bool) -> None:
    """Change these jobs, or with `dry_run` print what would happen. Exits with status 1 if a change was refused."""
    if dry_run:
        _print_dry_run(app, change, ids, as_json)
        return
    with running(app, change, len(ids)) as bulk:
        with json_if_stopped(bulk, as_json):
            results = bulk.apply_to_ids(ids)
        _report(app, bulk, results, as_json)
    if any(_refused(change.transition, each) for each in results):
        ctx.exit(1)


def _report(app: Rota, bulk: BulkChange, results: list[Changed], as_json: bool) -> None:
    transition = bulk.change.transition
    if as_json:
        print_json(results)
    else:
        causes = cancelled_again(app._core.callers_store, results)
        for each in results:
            echo(f"{each.id}  {_describe_result(transition, each, causes.get(each.id))}", err=_refused(transition, each))
    report_side_effects(app, bulk, as_json)


def _print_dry_run(app: Rota, change: Change, ids: Sequence[str], as_json: bool) -> None:
    transition = change.transition
    rows = previews(app._core.callers_store).get([id for id in ids if is_id(id)])
    states = {row.id: row.state for row in rows}
    allowed = {row.id: row for row in rows if can_change(transition, row)}
    show_effects(app, change, allowed.values())
    if transition is Transition.RETRY:
        for id in retry_refusals(app._core.callers_store, allowed.values(), app.now()):
            del allowed[id]
    if change.followers:
        preview_followers(app, {id: states[id] for id in allowed}, as_json)
        return
    if as_json:
        counts = {state.value: sum(1 for id in allowed if states[id] is state) for state in State}
        write_json({"dry_run": True, "jobs": counts, "total": len(allowed)})
        return
    for id in ids:
        current = f"is {states[id]}" if id in states else "there is no such job"
        echo(f"{id}  {f'would be {PAST_TENSE[transition]}' if id in allowed else 'would be skipped'} ({current})")


def _refused(transition: Transition, changed: Changed) -> bool:
    if changed.before is None:
        return True
    match transition:
        case Transition.RETRY:
            return changed.before is State.RUNNING or changed.after not in (State.QUEUED, State.SCHEDULED)
        case Transition.CANCEL:
            return changed.before in FINAL
        case Transition.EDIT:
            return changed.before not in TRANSITIONS[Transition.EDIT]
        case _:
            return changed.after is not None


def _describe_result(transition: Transition, changed: Changed, cause: str | None) -> str:
    if cause is not None:
        return f"was cancelled again: it depends on job {cause}, which did not succeed"
    if changed.before is None:
        return "there is no such job: it was never in this store, was deleted, or was purged after its retention period"
    if not _refused(transition, changed):
        cancelling = transition is Transition.CANCEL and changed.after is State.RUNNING
        if transition is Transition.RETRY and changed.after is State.SCHEDULED:
            return f"retried (was {changed.before}); it waits for other jobs"
        if transition is Transition.EDIT:
            return f"edited (was {changed.before}, is {changed.after})"
        return (
            "is running: its worker was asked to stop it" if cancelling else f"{PAST_TENSE[transition]} (was {changed.before})"
        )
    if transition is Transition.CANCEL:
        return f"was {changed.before} already: nothing to cancel"
    if changed.before is State.RUNNING:
        return f"is running, so it cannot be {PAST_TENSE[transition]}: cancel it first, or wait for it"
    if transition is Transition.EDIT:
        return f"is {changed.before}, so it cannot be edited: {EDIT_FINISHED}"
    why = changed.refusal or "another unfinished job has its unique key"
    return f"is {changed.before} and cannot be {PAST_TENSE[transition]}: {why}"
