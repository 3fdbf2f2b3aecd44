"""`manage.py rota`: the whole `rota` command line, on the project's app."""

from __future__ import annotations

import argparse
import logging
import sys
from collections.abc import Mapping
from contextlib import ExitStack, redirect_stderr, redirect_stdout
from copy import copy
from importlib import import_module
from pathlib import Path
from typing import Any

import click
from django.conf import settings
from django.core.management.base import BaseCommand, CommandError
from django.db import connections

from rota.cli import run
from rota.cli.group import rota
from rota.cli.loader.options import Target
from rota.cli.params import comma_separated
from rota.django import sandbox
from rota.django.aliases import AppLoader, get_alias, rota_aliases
from rota.django.checks import check_options, check_pools
from rota.django.framework import LOGGERS
from rota.django.job_state import active_tenants
from rota.django.names import apps_with_own_command
from rota.errors import ConfigError
from rota.rules.queues.choice import choose_queues, read_queues, write_queues

log = logging.getLogger("rota")
_LOG_LEVELS = {0: "warning", 2: "debug", 3: "debug"}
"""A worker's default log level for each of Django's verbosities other than the usual one."""


class Command(BaseCommand):  # type: ignore[misc]
    help = "Run Rota's workers, and inspect and manage jobs. See `rota --help` for the subcommands."
    requires_system_checks = ()

    def __new__(cls, *args: Any, **kwargs: Any) -> Any:
        """Return the project's own `rota` command if it has one, whatever the order of `INSTALLED_APPS`."""
        if cls is Command:
            for name in apps_with_own_command():
                own = import_module(f"{name}.management.commands.rota").Command
                if own is not Command:
                    return own(*args, **kwargs)
        return super().__new__(cls)

    def add_arguments(self, parser: Any) -> None:
        parser.add_argument("args", nargs=argparse.REMAINDER, help="A subcommand and its options.")
        parser.add_argument("--backend", help="The alias in the TASKS setting. Default: the first that uses Rota.")
        parser.add_argument("--skip-checks", action="store_true", help="No effect: the command runs no system checks.")

    def run_from_argv(self, argv: list[str]) -> None:
        """Run the command from a shell. Django's parser is bypassed, because it would take `--help` and `--version`."""
        try:
            args, context = _parse(argv[2:], {})
        except CommandError as error:
            self.stderr.write(f"rota: {error}")
            sys.exit(2)
        try:
            run(args, f"{Path(argv[0]).name} {argv[1]}", **context)
        finally:
            connections.close_all()

    def handle(self, *args: str, **options: Any) -> None:
        """Run the command for `call_command`. Raises `CommandError` where the command line would exit with an error."""
        arguments, context = _parse(list(args), options)
        context["obj"].owns_process = False
        with ExitStack() as stack:
            stack.enter_context(redirect_stdout(options.get("stdout") or sys.stdout))
            stack.enter_context(redirect_stderr(options.get("stderr") or sys.stderr))
            try:
                if arguments[:1] == ["worker"] and sandbox.active() and _run_worker_in_test(arguments[1:], context):
                    return
                status = rota.main(arguments, "rota", standalone_mode=False, **context)
            except click.ClickException as error:
                raise CommandError(error.format_message(), returncode=error.exit_code) from error
        if status:
            raise CommandError(f"rota {' '.join(arguments[:1])} exited with status {status}", returncode=status)


def _run_worker_in_test(argv: list[str], context: Mapping[str, Any]) -> bool:
    """Run the jobs in the test's thread if a worker could not see them, and return whether that was the case."""
    from rota.cli.commands.worker import worker
    from rota.django.testing import drain
    from rota.worker.startup import declared_queues

    if "--help" in argv or "-h" in argv:
        return False
    target = copy(context["obj"])
    params = worker.make_context("worker", list(argv), obj=target, default_map=context["default_map"]["worker"]).params
    supervised = any(params[name] for name in ("processes", "max_jobs", "max_memory", "wedged_after", "reload"))
    if target.app is not None or not (supervised or sandbox.in_test_case()):
        return False
    if not params["burst"]:
        raise CommandError("this worker could not see the test's jobs: add --burst, or call rota.django.testing.drain()")
    entries = comma_separated(params["queues"])
    queues = read_queues(entries, declared_queues(target.loader()))[0] if params["queues"] else None
    if (excluded := comma_separated(params["exclude_queues"])) and queues is None:
        raise CommandError("in a test, this worker cannot discover queues: pass --queues instead of --exclude-queues")
    drain(target.loader.alias, queues=choose_queues(queues, excluded).names)
    return True


def _parse(argv: list[str], options: Mapping[str, Any]) -> tuple[list[str], dict[str, Any]]:
    """Return the arguments that are Rota's own, and the settings of the command's click context.

    `options` are the keywords of `call_command`.
    """
    parser = argparse.ArgumentParser(add_help=False, allow_abbrev=False, exit_on_error=False)
    for option in ("--backend", "--settings", "--pythonpath"):  # Django has already applied the last two
        parser.add_argument(option)
    for flag in ("--traceback", "--skip-checks", "--no-color", "--force-color"):
        parser.add_argument(flag, action="store_true")
    parser.add_argument("-v", "--verbosity", type=int, choices=range(4))
    end = argv.index("--") if "--" in argv else len(argv)
    try:
        known, args = parser.parse_known_args(argv[:end], argparse.Namespace(**options))
    except argparse.ArgumentError as error:
        raise CommandError(str(error)) from None
    if known.no_color and known.force_color:
        raise CommandError("--no-color and --force-color cannot be combined: pass only one")
    name = _alias(known.backend)
    worker = {"reload_dirs": [str(_project_directory())], **get_alias(name).config.worker}
    if isinstance(worker.get("queues"), Mapping | list | tuple):
        try:
            worker["queues"] = write_queues(worker["queues"])
        except ConfigError as error:
            raise CommandError(str(error)) from None
    if known.verbosity in _LOG_LEVELS:
        worker["log_level"] = _LOG_LEVELS[known.verbosity]
    color = known.force_color if known.force_color or known.no_color else None
    target = Target(
        loader=AppLoader(name),
        prepare_worker=lambda concurrency: _prepare_worker(name, concurrency),
        refuse_tenant=lambda: _refuse_tenant(name),
    )
    return [*args, *argv[end:]], {"obj": target, "color": color, "default_map": {"worker": worker}}


def _alias(requested: str | None) -> str:
    names = rota_aliases()
    if not names:
        raise CommandError('no alias of the TASKS setting uses Rota: set its BACKEND to "rota.django.RotaBackend"')
    if requested is not None and requested not in names:
        raise CommandError(f"--backend {requested}: no such alias of the TASKS setting uses Rota; pass {' or '.join(names)}")
    return requested or ("default" if "default" in names else names[0])


def _project_directory() -> Path:
    """Return the directory that `--reload` watches: that of `manage.py`, else `BASE_DIR`, else the current one."""
    script = Path(sys.argv[0])
    if script.name == "manage.py":
        return script.absolute().parent
    base = Path(getattr(settings, "BASE_DIR", "."))
    return base if base.is_dir() else Path.cwd()


def _refuse_tenant(alias: str) -> None:
    if active_tenants():
        get_alias(alias).app._core.client.refuse_tenant()


def _prepare_worker(alias: str, concurrency: int) -> None:
    for error in check_options(get_alias(alias).config):
        raise ConfigError(error.msg)
    for warning in check_pools(concurrency):
        log.warning("%s %s", warning.msg, warning.hint)
    for params in connections.settings.values():
        params["CONN_HEALTH_CHECKS"] = True  # a pool reads this when it is created; its connections may idle for hours
    for logger in map(logging.getLogger, LOGGERS):
        if logger.level == logging.NOTSET:
            logger.setLevel(logging.WARNING)  # Rota logs every job already
    for connection in connections.all(initialized_only=True):
        if not connection.in_atomic_block:  # otherwise the caller of `call_command` is using it
            connection.close()  # an import has opened it: this thread runs no jobs
