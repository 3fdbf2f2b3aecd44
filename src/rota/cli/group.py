"""The root `rota` command: loads subcommands lazily and turns errors into one line and an exit status.

Exit statuses: 0 success, 1 failed check or refused operation, 2 usage error, 130 interrupted, 141 broken pipe.
"""

from __future__ import annotations

import os
import platform
import sys
from importlib import import_module
from typing import Any

import click

from rota._utils.celery_hints import celery_hint
from rota._utils.version import __version__
from rota.cli.loader.options import app_or_url_options
from rota.cli.repeats import repeated_options
from rota.cli.startup_signals import unblock_signals
from rota.codec.text import visible
from rota.errors import RotaError
from rota.rules.suggestions import did_you_mean

_SECTIONS = {
    "Run": {
        "worker": "Start a worker.",
        "send": "Enqueue a job by task name.",
        "api": "Serve the HTTP API.",
        "celery": "Run a Celery application on Rota.",
    },
    "Inspect and manage": {
        "jobs": "List, show, explain, retry, cancel, delete and edit jobs.",
        "queues": "List queues; pause and resume them.",
        "tasks": "List tasks; pause and resume them.",
        "workers": "List workers; quiet, resume and stop them.",
        "limits": "List and override concurrency and rate limits.",
        "schedules": "List, add, change and pause schedules.",
        "keys": "List and release lasting unique keys.",
    },
    "Monitor": {
        "check": "Run a health check; exit with status 1 on a problem.",
        "stats": "Show job counts by queue and state, and workers.",
        "top": "Watch queues, workers, limits and failures live.",
        "dashboard": "Serve the web dashboard.",
        "metrics": "Print or serve Prometheus metrics.",
        "audit": "List who changed what.",
    },
    "Maintain": {
        "migrate": "Create or upgrade the store's schema.",
        "purge": "Delete old finished jobs.",
        "move": "Move all jobs to another store.",
    },
    "Try out": {
        "demo": "Run a sample workload and verify every job.",
        "bench": "Run the benchmarks (needs a source checkout).",
    },
}
"""Each command's summary, by its heading in the help. The summaries are here so that the help imports no command."""
_SUMMARIES = {name: summary for commands in _SECTIONS.values() for name, summary in commands.items()}
_MODULES = {"jobs": "jobs.list", "top": "top.command"}
"""The modules in `rota.cli.commands` that are not named after their command."""
_ELSEWHERE = {
    **{name: f"Use `rota jobs {name}`." for name in ("retry", "cancel", "delete", "edit", "show", "explain", "logs", "signal")},
    **{name: f"Use `rota queues {name}`, `rota tasks {name}` or `rota schedules {name}`." for name in ("pause", "resume")},
    "status": "Use `rota stats` for counts and workers, `rota check` for problems, or `rota jobs show ID` for one job.",
    "list": "Use `rota jobs`.",
    "enqueue": "Use `rota send`.",
}
"""Advice for words that are not commands at this level."""


class CommandError(click.ClickException):
    """A `RotaError`, shown as one line."""

    exit_code = 1

    def show(self, file: Any = None) -> None:
        click.echo(f"rota: {visible(self.message)}", file=file, err=file is None)


class LazyGroup(click.Group):
    """A command group that imports each command on demand."""

    def list_commands(self, ctx: click.Context) -> list[str]:
        return list(_SUMMARIES)

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        if cmd_name not in _SUMMARIES:
            return None
        module = import_module("rota.cli.commands." + _MODULES.get(cmd_name, cmd_name))
        command: click.Command = getattr(module, cmd_name)
        command.short_help = _SUMMARIES[cmd_name]  # for shell completion and the manual
        return command

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        width = max(map(len, _SUMMARIES))
        for heading, commands in _SECTIONS.items():
            with formatter.section(heading):
                formatter.write_dl([(name.ljust(width), summary) for name, summary in commands.items()])

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        if not ctx.resilient_parsing and "ROTA_SUPERVISED" not in os.environ:  # the supervisor has checked
            for name in repeated_options(self, args):
                ctx.fail(f"{name} takes one value but is repeated: pass it once")
        try:
            return super().parse_args(ctx, args)
        except click.NoSuchOption as error:
            raise _with_hint(error) from None

    def resolve_command(self, ctx: click.Context, args: list[str]) -> tuple[str | None, click.Command | None, list[str]]:
        if not ctx.resilient_parsing and (name := args[0]) not in _SUMMARIES:
            if hint := _ELSEWHERE.get(name) or celery_hint("command", [name]):
                ctx.fail(f"No such command {name!r}. {hint}")
            if suggestion := did_you_mean(name, _SUMMARIES):
                ctx.fail(f"No such command {name!r}{suggestion}")
        return super().resolve_command(ctx, args)

    def invoke(self, ctx: click.Context) -> Any:
        try:
            result = super().invoke(ctx)
            if sys.stdout is not None:
                sys.stdout.flush()
        except click.NoSuchOption as error:
            raise _with_hint(error) from None
        except RotaError as error:
            raise CommandError(" ".join(str(error).split())) from error
        except BrokenPipeError:
            _discard_stdout()
            raise click.exceptions.Exit(141) from None
        except KeyboardInterrupt:
            raise click.exceptions.Exit(130) from None
        except click.Abort:
            click.echo("\nrota: not confirmed, so nothing was changed; pass --yes to skip the prompt", err=True)
            raise click.exceptions.Exit(1) from None
        return result


def _with_hint(error: click.NoSuchOption) -> click.NoSuchOption:
    """Return the error, with Rota's spelling instead of click's guess if the unknown option is Celery's or `--store`."""
    hint = celery_hint("command", [error.option_name])
    if error.ctx is not None and error.ctx.command.name in ("rota", "worker"):
        hint = hint or celery_hint("worker", [error.option_name])
    if error.option_name == "--store":
        hint = "Only check, dashboard and metrics cover several stores: name one with --app or --url."
    if not hint:
        return error
    return click.NoSuchOption(error.option_name, f"No such option {error.option_name!r}. {hint}", ctx=error.ctx)


def _discard_stdout() -> None:
    """Redirect stdout to the null device, so that Python does not report the broken pipe at exit."""
    try:
        devnull = os.open(os.devnull, os.O_WRONLY)
        os.dup2(devnull, sys.stdout.fileno())
        os.close(devnull)
    except OSError:
        pass  # stdout has no file descriptor


def _version(ctx: click.Context, _param: click.Parameter, requested: bool) -> None:
    if requested and not ctx.resilient_parsing:
        click.echo(f"rota {__version__} (Python {platform.python_version()})")
        ctx.exit()


@click.group(
    cls=LazyGroup,
    context_settings={"help_option_names": ["-h", "--help"], "max_content_width": 100},
    epilog="See `rota COMMAND --help` for a command's options and examples.",
)
@app_or_url_options
@click.option(
    "--version", is_flag=True, expose_value=False, is_eager=True, callback=_version, help="Show the version and exit."
)
@click.pass_context
def rota(ctx: click.Context) -> None:
    """Rota, a task queue for Python: run workers, and inspect and manage jobs.

    Most commands need your app (--app or ROTA_APP) or, if they do not use task code, just the store's URL (--url or ROTA_URL).
    These options can come before or after the command.

    \b
    Examples:
      rota demo
      rota worker --app shop.tasks:app --concurrency 8
      rota jobs --app shop.tasks:app --status failed
      rota stats --url sqlite:///jobs.db
    """
    if os.environ.get("NO_COLOR"):
        ctx.color = False
    if ctx.invoked_subcommand != "worker":  # the worker unblocks them once it knows whether it is a supervisor
        unblock_signals()
