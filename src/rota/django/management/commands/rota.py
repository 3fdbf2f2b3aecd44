"""`manage.py rota`: the whole `rota` command line, on the project's app."""

from __future__ import annotations

import argparse
import logging
import sys
from contextlib import ExitStack, redirect_stderr, redirect_stdout
from pathlib import Path
from typing import Any

import click
from django.conf import settings
from django.core.management.base import BaseCommand, CommandError
from django.db import connections

from rota.cli import run
from rota.cli.group import rota
from rota.cli.loader.options import Target
from rota.django.aliases import AppLoader, get_alias, rota_aliases
from rota.django.checks import check_options, check_pools
from rota.django.framework import LOGGERS
from rota.errors import ConfigError

log = logging.getLogger("rota")


class Command(BaseCommand):  # type: ignore[misc]
    help = "Run Rota's workers, and inspect and manage jobs. See `rota --help` for the subcommands."
    requires_system_checks = ()
    suppressed_base_arguments = frozenset({"--verbosity", "--no-color", "--force-color"})  # the subcommands reject them

    def add_arguments(self, parser: Any) -> None:
        parser.add_argument("args", nargs=argparse.REMAINDER, help="A subcommand and its options.")
        parser.add_argument("--backend", help="The alias in the TASKS setting. Default: the first that uses Rota.")

    def run_from_argv(self, argv: list[str]) -> None:
        """Run the command from a shell. Django's parser is bypassed, because it would take `--help` and `--version`."""
        try:
            args, context = _parse(argv[2:], None)
        except CommandError as error:
            self.stderr.write(f"rota: {error}")
            sys.exit(2)
        try:
            run(args, f"{Path(argv[0]).name} rota", **context)
        finally:
            connections.close_all()

    def handle(self, *args: str, **options: Any) -> None:
        """Run the command for `call_command`. Raises `CommandError` where the command line would exit with an error."""
        arguments, context = _parse(list(args), options["backend"])
        with ExitStack() as stack:
            stack.enter_context(redirect_stdout(options.get("stdout") or sys.stdout))
            stack.enter_context(redirect_stderr(options.get("stderr") or sys.stderr))
            try:
                status = rota.main(arguments, "rota", standalone_mode=False, **context)
            except click.ClickException as error:
                raise CommandError(error.format_message(), returncode=error.exit_code) from error
        if status:
            raise CommandError(f"rota {' '.join(arguments[:1])} exited with status {status}", returncode=status)


def _parse(argv: list[str], backend: str | None) -> tuple[list[str], dict[str, Any]]:
    """Return the arguments that are Rota's own, and the settings of the command's click context."""
    parser = argparse.ArgumentParser(add_help=False, allow_abbrev=False, exit_on_error=False)
    for option in ("--backend", "--settings", "--pythonpath"):  # Django has already applied the last two
        parser.add_argument(option)
    for flag in ("--traceback", "--skip-checks"):
        parser.add_argument(flag, action="store_true")
    end = argv.index("--") if "--" in argv else len(argv)
    try:
        known, args = parser.parse_known_args(argv[:end])
    except argparse.ArgumentError as error:
        raise CommandError(str(error)) from None
    name = _alias(known.backend or backend)
    worker = {"reload_dirs": [str(_project_directory())], **get_alias(name).config.worker}
    if isinstance(worker.get("queues"), list | tuple):
        worker["queues"] = ",".join(worker["queues"])
    target = Target(loader=AppLoader(name), prepare_worker=lambda concurrency: _prepare_worker(name, concurrency))
    return [*args, *argv[end:]], {"obj": target, "default_map": {"worker": worker}}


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
    connections.close_all()  # any that imports have opened: this thread runs no jobs
