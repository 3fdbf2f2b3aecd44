"""The `rota top` command and its refresh loop."""

from __future__ import annotations

import sys
import time
from typing import TYPE_CHECKING

import click

from rota.app import Rota
from rota.cli.commands.top.keyboard import key_listener
from rota.cli.commands.top.render import render_snapshot
from rota.cli.commands.top.snapshot import Snapshot, snapshot_record, take_snapshot
from rota.cli.loader.options import app_or_url_options, open_existing_app
from rota.cli.output.console import echo, styled
from rota.cli.output.json import write_json
from rota.cli.output.secrets import secrets_option
from rota.cli.output.tables import screen_width
from rota.cli.params import duration
from rota.codec.text import clean
from rota.errors import StoreUnavailable

if TYPE_CHECKING:
    from rich.console import Console
    from rich.text import Text

_MIN_INTERVAL = 0.2
"""Minimum seconds between refreshes."""
_DUTY_CYCLE_DIVISOR = 10
"""At most one part in this many of the elapsed time is spent querying the store."""
_WINDOW = (5.0, 60.0)
"""Bounds, in seconds, of the window over which rates are averaged. Within them it equals the refresh interval."""


@click.command()
@click.option("--interval", type=duration, default="2s", show_default=True, help="Minimum time between refreshes.")
@click.option("--once", is_flag=True, help="Print one snapshot and exit.")
@click.option("--json", "as_json", is_flag=True, help="Print one snapshot as JSON and exit.")
@secrets_option
@app_or_url_options
@click.pass_context
def top(ctx: click.Context, interval: float, once: bool, as_json: bool) -> None:
    """Monitor queues, throughput, workers, limits that hold jobs, and recent failures. Press q to quit.

    Each refresh reads all unfinished jobs and the last few seconds of activity, not all finished jobs. If the store is slow,
    refreshes are spaced out so that queries take at most a tenth of the time. In a file or pipe, each snapshot is plain text.

    \b
    Examples:
      rota top --app shop.tasks:app
      rota top --url sqlite:///jobs.db --interval 500ms
      rota top --once
      rota top --json | jq '.queues[] | {name, rates}'
    """
    if interval < _MIN_INTERVAL:
        raise click.BadParameter(
            f"{interval:g} s would overload the store: use {_MIN_INTERVAL:g} s or more", param_hint="--interval"
        )
    app = open_existing_app(ctx)
    window = min(max(interval, _WINDOW[0]), _WINDOW[1])
    if as_json:
        write_json(snapshot_record(take_snapshot(app, window)))
    elif once:
        _print(take_snapshot(app, window), screen_width())
    elif sys.stdout is not None and sys.stdout.isatty():
        _live(app, window, interval)
    else:
        _print_forever(app, window, interval)


def render_frame(snapshot: Snapshot, width: int, height: int, warning: str = "") -> Text:
    """Render a snapshot for a terminal of this size."""
    from rich.text import Text

    lines = render_snapshot(snapshot, width, height - 1)
    footer = styled(warning, fg="red") if warning else styled("q quits", dim=True)
    return Text.from_ansi("\n".join([*lines[: height - 1], footer]), no_wrap=True, overflow="ellipsis")


def _live(app: Rota, window: float, interval: float) -> None:
    """Redraw the screen until the user presses q."""
    from rich.console import Console
    from rich.live import Live

    console = Console(highlight=False, markup=False, emoji=False)
    with key_listener() as pressed, Live(console=console, screen=True, auto_refresh=False, redirect_stdout=False) as live:
        snapshot: Snapshot | None = None
        while True:
            warning = ""
            try:
                snapshot = take_snapshot(app, window)
            except StoreUnavailable as error:
                warning = f"the store is unavailable; showing the last snapshot: {clean(str(error), 300)}"
            live.update(_render(snapshot, console, warning), refresh=True)
            wait = interval if snapshot is None else max(interval, (_DUTY_CYCLE_DIVISOR - 1) * snapshot.took)
            if pressed(wait, "q"):
                return


def _render(snapshot: Snapshot | None, console: Console, warning: str) -> Text:
    from rich.text import Text

    return Text(warning, style="red") if snapshot is None else render_frame(snapshot, console.width, console.height, warning)


def _print_forever(app: Rota, window: float, interval: float) -> None:
    """Print snapshots as plain text until interrupted."""
    while True:
        wait = interval
        try:
            snapshot = take_snapshot(app, window)
        except StoreUnavailable as error:
            echo(f"rota: the store is unavailable: {clean(str(error), 300)}", err=True)
        else:
            _print(snapshot, None)
            echo()
            sys.stdout.flush()
            wait = max(interval, (_DUTY_CYCLE_DIVISOR - 1) * snapshot.took)
        time.sleep(wait)


def _print(snapshot: Snapshot, width: int | None) -> None:
    for line in render_snapshot(snapshot, width, None):
        echo(line)
