"""`rota move`: transfers all jobs to another store, or aborts a transfer."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager

import click

from rota._utils.formats import plural
from rota.admin import transfer
from rota.admin.records import Record, counts_record, iso_timestamp
from rota.admin.transfer import Stage, TransferResult
from rota.app import Rota
from rota.cli.audit import audit
from rota.cli.output.console import confirm, echo
from rota.cli.output.humanize import format_state_counts
from rota.cli.output.json import json_option, write_json
from rota.cli.output.progress import progress
from rota.errors import StoreUnavailable
from rota.model import State, TransferLock

_MOVED, _CHECKED = "moved", "checked"

_RESUME_HINT = (
    "The move is incomplete, and neither store accepts jobs. Run the same command again to resume it, or replace --to with "
    "--reopen to abort it"
)


@click.command()
@click.option("--from", "source", metavar="URL", required=True, help="Source store, such as sqlite:///jobs.db.")
@click.option("--to", "target", metavar="URL", help="Target store. It must have no jobs.")
@click.option("--dry-run", is_flag=True, help="Show what would be moved, or what prevents the move.")
@click.option("--reopen", is_flag=True, help="Abort the move and let the source store accept jobs again.")
@click.option("--yes", "-y", is_flag=True, help="Skip the confirmation prompt when reopening a store after a completed move.")
@json_option
@click.pass_context
def move(ctx: click.Context, source: str, target: str | None, dry_run: bool, reopen: bool, yes: bool, as_json: bool) -> None:
    """Move all jobs to another store, with their attempts, results, unique keys and limits.

    Stop the workers first. Once the move starts, the source store keeps its data but is read-only, and enqueueing to it raises
    an error that names the target. If the move is interrupted, run the same command to resume. Finally both stores are compared
    job by job; the exit status is 1 if they differ.

    After a difference, both stores stay locked. Even a dry run creates the target's tables.

    \b
    Examples:
      rota move --from sqlite:///jobs.db --to postgresql://shop@localhost/shop --dry-run
      rota move --from sqlite:///jobs.db --to postgresql://shop@localhost/shop
      rota move --from sqlite:///jobs.db --reopen
    """
    if reopen:
        if target is not None or dry_run:
            raise click.UsageError("--reopen reopens the source store and cannot be combined with --to or --dry-run")
        _reopen(source, yes, as_json)
        return
    if target is None:
        raise click.UsageError("no target store given: pass --to, for example --to postgresql://shop@localhost/shop")
    if dry_run:
        _print_dry_run(transfer.look(source, target), as_json)
        return
    with _progress() as on_stage, _resume_hint(on_stage) as report:
        result = transfer.move(source, target, report)
    if result.loaded and not result.differences:  # the source is read-only now
        with Rota(target) as app:
            audit(app, "move", f"moved {plural(result.total)} here from {result.source}", jobs=result.total)
    if as_json:
        write_json(_record(result))
    else:
        _report(result)
    if result.differences:
        ctx.exit(1)


def _report(result: TransferResult) -> None:
    if result.differences:
        for each in result.differences:
            echo(each)
        echo(
            f"{result.target} differs from {result.source}, so neither accepts jobs: `rota move --from {result.source} "
            "--reopen` "
            "reopens the old store; discard the contents of the new one",
            err=True,
        )
    elif not result.digest:
        echo(f"nothing to do: the jobs of {result.source} were already moved to {result.target}")
    else:
        counts = format_state_counts(result.states)
        echo(f"moved {plural(result.loaded)} from {result.source} to {result.target}")
        echo(f"both have the same {plural(result.total)}" + (f": {counts}" if counts else ""))
        if result.keys:
            echo(f"both have the same {plural(result.keys, 'lasting key')}")
        echo(f"the digest of all jobs and {plural(result.attempts, 'unsuccessful attempt')} is {result.digest}")
        echo(f"use {result.target} from now on; the old store keeps its data but accepts no jobs")


def _record(result: TransferResult) -> Record:
    """Return the JSON record of a move. `digest` is null if the move was already complete."""
    return {
        "from": result.source,
        "to": result.target,
        "jobs": counts_record(result.states),
        "total": result.total,
        "attempts": result.attempts,
        "keys": result.keys,
        "written": result.loaded,
        "digest": result.digest or None,
        "differences": result.differences,
    }


def _print_dry_run(states: dict[State, int], as_json: bool) -> None:
    total = sum(states.values())
    if as_json:
        write_json({"dry_run": True, "jobs": counts_record(states), "total": total})
    else:
        echo(f"would move {plural(total)}" + (f" ({format_state_counts(states)})" if total else ""))


def _reopen(source: str, yes: bool, as_json: bool) -> None:
    lock = transfer.left(source)
    if lock.done and not yes:
        question = f"All jobs of {lock.source} are in {lock.target}, where they may have run. Let them run here too?"
        confirm(question)
    transfer.reopen(source, lock)
    if as_json:
        write_json(_reopen_record(lock))
        return
    echo(f"{lock.source} accepts jobs again")
    echo(f"the jobs copied to {lock.target} are still there: {'they may run there too' if lock.done else 'discard them'}")


def _reopen_record(lock: TransferLock) -> Record:
    return {"reopened": lock.source, "to": lock.target, "since": iso_timestamp(lock.at), "done": lock.done}


@contextmanager
def _resume_hint(on_stage: Callable[[Stage], object]) -> Iterator[Callable[[Stage], object]]:
    """Explain how to resume if the move stops halfway, since the progress bar disappears."""
    started = False

    def report(stage: Stage) -> None:
        nonlocal started
        started = True
        on_stage(stage)

    try:
        yield report
    except StoreUnavailable as error:
        if started:
            raise StoreUnavailable(f"{error}. {_RESUME_HINT}") from error
        raise
    except KeyboardInterrupt:
        if started:
            echo(f"rota: interrupted. {_RESUME_HINT}", err=True)
        raise


@contextmanager
def _progress() -> Iterator[Callable[[Stage], object]]:
    with progress((_MOVED, _CHECKED)) as show:
        yield lambda stage: show(_CHECKED if stage.checking else _MOVED, stage.jobs, stage.total)
