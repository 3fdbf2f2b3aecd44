"""The steps of `rota send --from`: check every row, enqueue them in chunks, and wait."""

from __future__ import annotations

from itertools import islice
from typing import Any

import click
from msgspec.structs import replace

from rota._utils.formats import plural
from rota.admin.jobs import Guard
from rota.app import Rota
from rota.cli.audit import audit
from rota.cli.backfill.outcomes import Outcomes, count_unsuccessful
from rota.cli.backfill.runs import Backfill, Sent
from rota.cli.backfill.source import Source, snapshot
from rota.cli.interrupts import interruptible
from rota.cli.output.console import echo
from rota.cli.output.json import write_json
from rota.cli.output.progress import progress
from rota.codec.json_values import encode_json
from rota.files import ReadOptions
from rota.model import State
from rota.rules.suggestions import did_you_mean
from rota.tasks.task import Task


def send_rows(ctx: click.Context, app: Rota, name: str, constants: dict[str, Any], options: dict[str, Any]) -> None:
    """`options` are those of `using`. The command's other options are read from the context."""
    path, wait, as_json, run = (ctx.params[each] for each in ("source", "wait", "as_json", "resume"))
    task = _task(app, name, wait)
    for key in filter(task.signature.has_parameter, constants):
        task.signature.check_fields(key, encode_json(constants[key]))
    constants = {
        key: task.signature.decode_argument(key, encode_json(value)) if task.signature.has_parameter(key) else value
        for key, value in constants.items()
    }
    with snapshot(path) as file:
        reading = replace(ReadOptions.of(dict(ctx.params)), constants=frozenset(constants))
        source = Source(file, reading, task.using(**options), constants)
        source.check()
        if run is None:
            skipped = 0
        elif run.digest != source.digest or run.done > source.total:
            raise click.UsageError(
                "the token of --resume belongs to other rows or another task: pass the same, unchanged input"
            )
        else:
            run.catch_up(app, source.total, source.chunk, source.bound._task.shortest_retention)
            skipped = run.done
        new = source.total - skipped
        earlier = f"; {skipped} were enqueued before" if skipped else ""
        if ctx.params["dry_run"]:
            summary = f"checked {plural(source.total, 'row')}: would enqueue {plural(new)} of {name}{earlier}"
        else:
            run = run or Backfill.start(app, source.digest)
            _enqueue(app, source, run, "stdin" if path == "-" else path, wait)
            new -= run.duplicates
            summary = f"enqueued {plural(new)} of {name}{earlier}"
            summary += _replacements(run)
            if dropped := run.duplicates - run.replaced:
                summary += f"; {plural(dropped, 'row')} had the key of an existing job"
            if wait:
                echo(summary, err=True)
                ctx.exit(_wait(app, source, run, as_json))
    if as_json:
        enqueued, replaced = (0, 0) if ctx.params["dry_run"] else (new, run.replaced)
        write_json({"task": name, "rows": source.total, "enqueued": enqueued, "replaced": replaced, "skipped": skipped})
    else:
        echo(summary)


def _task(app: Rota, name: str, wait: bool) -> Task[..., Any, Any]:
    if not app.tasks:
        raise click.UsageError("--from needs the task's code to check the rows: pass the --app that declares it")
    if name not in app.tasks:
        raise click.UsageError(f"--from needs the task's code, but the app has no task {name!r}{did_you_mean(name, app.tasks)}")
    if app.eager:
        raise click.UsageError("--from stores its jobs, which an app with eager=True does not: turn that off")
    if wait and State.SUCCEEDED not in app.tasks[name].kept:
        raise click.UsageError("--wait reads jobs after they have succeeded: set keep_succeeded to more than 0")
    return app.tasks[name]


def _enqueue(app: Rota, source: Source, run: Backfill, label: str, wait: bool) -> None:
    skipped, name = run.done, source.bound._task.name
    if skipped == source.total:
        return

    def how_to_resume() -> str:
        count = f"{'' if run.is_exact else 'at least '}{run.done} of {plural(source.total, 'row')}"
        return f"rota: stopped after enqueuing {count}. To go on, repeat the command with --resume {run.token()}"

    with interruptible(how_to_resume) as guard:
        echo(f"rota: if this command is killed, repeat it with --resume {run.token(exact=False)}", err=True)
        try:
            _insert(source, run, guard, wait)
        finally:
            new = run.done - skipped - run.duplicates
            if new or run.replaced:
                description = f"enqueued {plural(new)} of task {name!r} from {label}{_replacements(run)}"
                with guard():
                    audit(app, "enqueue", description, jobs=new + run.replaced)


def _replacements(run: Backfill) -> str:
    return f"; {plural(run.replaced, 'row')} replaced the arguments of a waiting job" if run.replaced else ""


def _insert(source: Source, run: Backfill, guard: Guard, wait: bool) -> None:
    """Each chunk is built outside its transaction, which leaves SQLite's write lock to the workers meanwhile."""
    task = source.bound._task
    rows = islice(enumerate(source.rows()), run.done, None)
    with progress(["enqueued"]) as show:
        while jobs := [
            replace(source.job(row), id=run.job_id(at), resent=not run.is_exact) for at, row in islice(rows, source.chunk)
        ]:
            with guard():
                run.is_exact = False  # an insert that raises may still have been committed
                handles = task.client.enqueue(jobs, None, (task.name, source.bound._options))
                run.done += len(jobs)
                run.is_exact = True
                for job, handle in zip(jobs, handles, strict=True):
                    is_duplicate = handle.id != job.id
                    run.duplicates += is_duplicate
                    run.replaced += is_duplicate and job.replace
                    if wait and (is_duplicate or job.replace):
                        run.sent[job.id] = Sent(handle.id, hash(job.args))
            if source.total > source.chunk:
                show("enqueued", run.done, source.total)


def _wait(app: Rota, source: Source, run: Backfill, as_json: bool) -> int:
    """Return the exit status."""
    hint = f"rota: stopped waiting; the jobs go on. To write all outcomes, repeat the command with --resume {run.token()}"
    with interruptible(lambda: hint):
        counts = Outcomes(app, source, run, as_json).write()
    echo(", ".join(f"{count} {status}" for status, count in counts.most_common()) or "no jobs", err=True)
    return 1 if count_unsuccessful(counts) else 0
