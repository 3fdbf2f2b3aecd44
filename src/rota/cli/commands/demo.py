"""`rota demo`: runs a sample workload and verifies the outcome."""

from __future__ import annotations

import signal
import sys

import click

from rota._utils.os_signals import TERMINATE, interrupt
from rota.cli.params import duration


@click.command()
@click.option("--url", metavar="URL", help="Store URL. Default: a temporary SQLite file.")
@click.option(
    "--seconds",
    type=duration,
    default="9s",
    show_default=True,
    help="How long to keep enqueueing jobs. The remaining jobs finish shortly after.",
)
@click.pass_context
def demo(ctx: click.Context, url: str | None, seconds: float) -> None:
    """Run a sample shop's jobs on three worker processes, kill one of them, and verify that no job is lost or run twice.

    Exits with status 1 if a check fails.

    \b
    Examples:
      rota demo
      rota demo --url sqlite:///demo.db
      rota demo --url postgresql://localhost/shop --seconds 5
    """
    # The demo creates an app and imports asyncio, which `rota --help` should not pay for.
    from rota.cli.demo.run import Display, run_demo

    if url is not None and url.startswith("memory:"):
        raise click.UsageError(
            "--url memory://: the demo's workers are separate processes and cannot share it; use another store"
        )
    display: Display
    if sys.stdout.isatty():
        from rota.cli.demo.screen import TerminalDisplay

        display = TerminalDisplay()
    else:
        from rota.cli.demo.plain import PlainDisplay

        display = PlainDisplay()
    for number in (TERMINATE, getattr(signal, "SIGHUP", signal.SIGTERM)):
        signal.signal(number, interrupt)  # so that the workers are stopped too
    ctx.exit(0 if run_demo(url, seconds, display) else 1)
