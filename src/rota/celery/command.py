"""`rota celery`: Celery's own command line, with the commands `check` and `move`."""

from __future__ import annotations

import copy
import os
import sys
import textwrap
import traceback
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any
from unittest.mock import patch

import click
from celery.bin.celery import celery as celery_group
from celery.bin.worker import worker as celerys_worker
from click.core import ParameterSource

from rota import ConfigError
from rota.celery import checks, pool, transfer
from rota.celery.settings import PREFIX, Settings, client, required_url

_TRACE_FRAMES = 4
_SEPARATE_BEAT = "note: keep running `celery beat` for this application's schedules. -B cannot replace it: `check -B` shows why"
_RETENTION = (
    "note: a task's arguments stay readable in its job after it ends: by default for a day, or until a failed job is deleted. "
    "To keep none, name a Rota(url, keep_succeeded=0, keep_failed=0, keep_cancelled=0) in broker_transport_options['app']"
)


def main(args: Sequence[str]) -> None:
    """Run a Celery command and exit."""
    theirs = celery_group.commands["worker"]
    ours = copy.copy(theirs)
    ours.params = theirs.params  # the group adds the application's options to this list
    ours.callback = partial(_worker, theirs.callback)
    celery_group.commands.update(worker=ours, check=check, move=move, multi=_refused("multi"))
    celery_group.main(list(args), prog_name="rota celery", auto_envvar_prefix="CELERY")


def _worker(start: Callable[..., None], /, **given: Any) -> None:
    """Run Celery's own command, but never on another broker."""
    required_url(click.get_current_context().obj.app)
    if given["detach"]:
        raise click.UsageError("--detach would start another command: use `celery worker --detach`, or a service manager")
    sys.path.insert(0, str(Path.cwd()))  # for spawned processes
    stderr = sys.stderr
    try:
        start(**given)
    finally:
        sys.stderr = stderr  # Celery redirects it to the log


class _WithWorkerFlags(click.Command):
    def get_params(self, ctx: click.Context) -> list[click.Parameter]:
        """Read them late: Celery adds the application's own once it has loaded that."""
        return [*celerys_worker.params, *filter(None, [self.get_help_option(ctx)])]


@click.command(cls=_WithWorkerFlags, context_settings={"allow_extra_args": True, "auto_envvar_prefix": "CELERY_WORKER"})
@click.pass_context
def check(ctx: click.Context, /, **flags: Any) -> None:
    """List what this application uses that Rota refuses or does differently. Exits with 1 if a worker would not start.

    Pass the flags that you give `worker`.
    """
    celery = ctx.obj.app
    try:
        celery.config_from_cmdline(ctx.args, namespace="worker")
    except (KeyError, ValueError) as error:
        raise click.UsageError(f"{' '.join(ctx.args)} is neither a flag nor a setting of the worker") from error
    failures = _start_up(celery, flags["include"] or ())
    pool.apply_time_limits(celery, flags["time_limit"], flags["soft_time_limit"])
    kind = checks.pool_name(flags["pool"])
    with_beat = bool(flags["beat"])
    scheduler = flags["scheduler"]
    patched = kind == "gevent" and ctx.get_parameter_source("pool") is ParameterSource.COMMANDLINE
    refused = [*failures, *checks.refusals(celery, kind, with_beat=with_beat, scheduler=scheduler)]
    lines = [
        *(f"refused: {each}" for each in refused),
        *(f"differs: {each}" for each in checks.differences(celery)),
        *(f"differs: {each}" for each in checks.pool_differences(celery, kind, flags["autoscale"], patched=patched)),
        *(f"differs: {each}" for each in checks.flag_differences(celery)),
    ]
    click.echo("\n".join(lines) or "Nothing in the settings, queues, tasks, flags or signal handlers differs on Rota.")
    if not with_beat and any(checks.beat_refusals(celery, scheduler)):
        click.echo(_SEPARATE_BEAT)
    if _keeps_jobs(celery):
        click.echo(_RETENTION)
    ctx.exit(1 if refused else 0)


def _start_up(celery: Any, modules: Sequence[str]) -> list[str]:
    """Import the tasks and run the application's start-up checks, as a worker does. Return what keeps one from starting."""
    with _on_scratch_store(celery):
        try:
            celery.loader.init_worker()
            for module in modules:
                celery.loader.import_task_module(module)
            celery.finalize(auto=True)
        except Exception as error:  # noqa: BLE001  # the application's code may raise anything
            trace = "".join(traceback.format_exception(error, limit=-_TRACE_FRAMES)).rstrip()
            return [f"the application fails at start-up with a rota+ broker URL:\n{textwrap.indent(trace, '    ')}"]
    return []


@contextmanager
def _on_scratch_store(celery: Any) -> Iterator[None]:
    """Make an empty store the broker, wherever an application reads the URL."""
    _ = celery.conf.broker_url  # loads the settings, which may read the variables below
    settings = getattr(sys.modules.get("django.conf"), "settings", None)
    with TemporaryDirectory(ignore_cleanup_errors=True) as folder, ExitStack() as stack:
        url = f"sqlite:///{Path(folder, 'jobs.db')}"
        stack.callback(client(url, Settings().max_payload).close)
        names = ("CELERY_BROKER_URL", "CELERY_BROKER_READ_URL", "CELERY_BROKER_WRITE_URL")
        stack.enter_context(patch.dict(os.environ, dict.fromkeys(names, PREFIX + url)))
        if settings is not None and settings.configured:
            for name in ("CELERY_BROKER_URL", "BROKER_URL"):
                if hasattr(settings, name):
                    stack.callback(setattr, settings, name, getattr(settings, name))
                    setattr(settings, name, PREFIX + url)
        yield


def _keeps_jobs(celery: Any) -> bool:
    with suppress(ConfigError):  # it may not import before the move
        return (rota := pool.named_app(celery)) is None or bool(rota._core.settings.kept)
    return True


@click.command()
@click.option("--from", "source", metavar="URL", help="The broker whose messages become jobs.")
@click.option("--to", "target", metavar="URL", help="The broker that gets the waiting jobs.")
@click.option("-Q", "--queues", default="", metavar="A,B", help="Default: all configured queues, or all jobs with --to.")
@click.option("-S", "--statedb", metavar="FILE", multiple=True, help="With --from: a Celery worker's file of revocations.")
@click.pass_context
def move(ctx: click.Context, source: str | None, target: str | None, queues: str, statedb: tuple[str, ...]) -> None:
    """Move waiting tasks between another broker and Rota, after stopping the old workers. Exits with 1 if any are left."""
    if (source is None) == (target is None):
        raise click.UsageError("pass either --from or --to")
    celery = ctx.obj.app
    names = [name.strip() for name in queues.split(",") if name.strip()]
    celery.loader.init_worker()
    celery.finalize(auto=True)
    celery.set_current()
    moved = transfer.to_broker(celery, target, names) if target else transfer.from_broker(celery, source or "", names, statedb)
    lines = [f"{count} {where}" for where, count in moved.done.items()]
    lines += [f"{count} left {where}" for where, count in sorted(moved.left.items())]
    click.echo("\n".join(lines) or "nothing to move")
    for note in moved.notes:
        click.echo(f"rota: warning: {note}", err=True)
    ctx.exit(1 if moved.left else 0)


def _refused(name: str) -> click.Command:
    def refuse(**_: Any) -> None:
        raise ConfigError(f"`celery {name}` does not exist on Rota: use a service manager, `rota top` or `rota dashboard`")

    rest = click.Argument(["rest"], nargs=-1)
    return click.Command(name, {"ignore_unknown_options": True}, refuse, [rest], hidden=True)
