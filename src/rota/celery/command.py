"""`rota celery`: Celery's own command line, with Rota's `worker` and the commands `check` and `move`."""

from __future__ import annotations

import argparse
import copy
import os
import sys
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import click
from celery.bin.celery import celery as celery_group
from celery.concurrency import ALIASES
from celery.platforms import create_pidlock, maybe_drop_privileges
from celery.utils.nodenames import default_nodename, host_format, node_format
from click.core import ParameterSource

from rota import ConfigError
from rota.celery import checks, transfer, worker

_NO_EFFECT = ("task_events", "optimization", "prefetch_multiplier", "disable_prefetch", "statedb", "schedule_filename")
_NOTHING_TO_TURN_OFF = ("without_gossip", "without_mingle", "without_heartbeat", "heartbeat_interval")
_REFUSED = {
    "detach": "run the worker under a service manager",
    "umask": "set it in the service manager",
    "executable": "run the worker under a service manager",
    "autoscale": "pass --concurrency",
    "purge": "run `rota celery purge` first",
    "scheduler": "run `rota celery beat` with it",
    "pool_start_method": "Rota always spawns its processes",
}


def main(args: Sequence[str]) -> None:
    """Run a Celery command and exit."""
    parser = argparse.ArgumentParser(add_help=False, allow_abbrev=False, exit_on_error=False)
    parser.add_argument("-A", "--app", nargs="?", default=os.environ.get("CELERY_APP"))
    spec = parser.parse_known_args(args)[0].app
    theirs = celery_group.commands["worker"]
    known = {param.name for param in theirs.params}
    ours = copy.copy(theirs)
    ours.params = theirs.params  # the group adds the application's options to this list
    ours.callback = lambda **given: _worker(spec, given, {name: given[name] for name in given.keys() - known})
    celery_group.commands.update(worker=ours, check=check, move=move, multi=_refused("multi"), events=_refused("events"))
    celery_group.main(list(args), prog_name="rota celery", auto_envvar_prefix="CELERY")


def _worker(spec: str | None, given: dict[str, Any], custom: dict[str, Any]) -> None:
    ctx = click.get_current_context()
    celery = ctx.obj.app
    if ctx.args:
        raise click.UsageError(f"{ctx.args[0]}: Rota takes no settings on the command line; put them in the configuration")
    for param in ctx.command.params:
        if ctx.get_parameter_source(param.name or "") in (ParameterSource.COMMANDLINE, ParameterSource.ENVIRONMENT):
            flag = next((each for each in param.opts if each.startswith("--")), param.opts[0])
            if param.name in _REFUSED:
                raise click.UsageError(f"{flag} does not exist on Rota: {_REFUSED[param.name]}")
            if param.name in _NO_EFFECT + _NOTHING_TO_TURN_OFF:
                click.echo(f"rota: warning: {flag} has no effect", err=True)
    sys.path.insert(0, str(Path.cwd()))  # for the isolated processes
    maybe_drop_privileges(uid=given["uid"], gid=given["gid"])
    hostname, pool = given["hostname"] or host_format(default_nodename(None)), _pool_name(given["pool"])
    concurrency = given["concurrency"] or celery.conf.worker_concurrency
    options = worker.Options(
        app=spec,
        hostname=hostname,
        pool=pool,
        concurrency=1 if pool == "solo" else int(concurrency) if str(concurrency).isdecimal() else os.cpu_count() or 2,
        queues=list(given["queues"] or ()),
        exclude_queues=list(given["exclude_queues"] or ()),
        include=list(given["include"] or ()),
        **{name: given[name] for name in ("loglevel", "logfile", "beat", "time_limit", "soft_time_limit")},
        **{name: given[name] or celery.conf[f"worker_{name}"] for name in ("max_tasks_per_child", "max_memory_per_child")},
        custom=custom,
    )
    with ExitStack() as stack:
        if given["pidfile"]:
            stack.callback(create_pidlock(node_format(given["pidfile"], hostname)).release)
        stack.callback(setattr, sys, "stderr", sys.stderr)  # Celery redirects it to the log
        status = worker.run(celery, options)
    ctx.exit(status)


@click.command()
@click.pass_context
def check(ctx: click.Context) -> None:
    """List what this application uses that Rota refuses or does differently. Exits with 1 if a worker would not start."""
    celery = ctx.obj.app
    celery.loader.init_worker()
    celery.finalize(auto=True)
    refused = list(checks.refusals(celery, _pool_name(celery.conf.worker_pool), with_beat=False))
    lines = [
        *(f"refused: {each}" for each in refused),
        *(f"refused with -B: {each}" for each in checks.beat_refusals(celery)),
        *(f"differs: {each}" for each in checks.differences(celery)),
    ]
    click.echo("\n".join(lines) or "Nothing in the settings, tasks or signal handlers differs on Rota.")
    ctx.exit(1 if refused else 0)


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
    celery, names = ctx.obj.app, [name.strip() for name in queues.split(",") if name.strip()]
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


def _pool_name(pool: Any) -> str:
    path = pool if isinstance(pool, str) else f"{pool.__module__}:{pool.__name__}"
    path = ALIASES.get(path) or path
    return next((name for name in (*checks.POOLS, *ALIASES) if ALIASES.get(name) == path), path)
