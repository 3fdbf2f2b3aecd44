"""The alert options of `rota check`, and their environment variables."""

from __future__ import annotations

import os
from collections.abc import Callable
from dataclasses import dataclass, fields
from pathlib import Path
from typing import Any, TypeVar
from urllib.parse import urlsplit

import click

from rota._utils.text import trim
from rota.admin.health.problems.kinds import Severity
from rota.cli.params import duration
from rota.cli.repeats import Repeatable

F = TypeVar("F", bound=Callable[..., Any])

_COMMAND_LINE = click.core.ParameterSource.COMMANDLINE
_OPTIONS = (
    click.option("--watch", "interval", type=duration, help="Check at this interval, such as 30s, and send alerts."),
    click.option("--for", "hold", type=duration, help="How long a problem must last, or be gone, for a message. Default: 2m."),
    click.option(
        "--notify", cls=Repeatable, metavar="URL", help="Send alerts to this Apprise URL. Can be repeated.  [env: ROTA_NOTIFY]"
    ),
    click.option(
        "--min-severity",
        type=click.Choice([each.value for each in Severity], case_sensitive=False),
        help="The least severity that is sent. Default: critical.",
    ),
    click.option("--ping", metavar="URL", help="Request this dead man's switch after each round.  [env: ROTA_PING]"),
    click.option("--dashboard-url", metavar="URL", help="Link alerts to this dashboard.  [env: ROTA_DASHBOARD_URL]"),
    click.option(
        "--state",
        type=click.Path(dir_okay=False, readable=False, path_type=Path),
        help="Remember sent alerts in this file. Default: one in ~/.local/state/rota.",
    ),
    click.option("--test-notify", is_flag=True, help="Send a test message to each --notify URL and exit."),
)


def alert_options(command: F) -> F:
    """Add the options. The command receives them as the keyword arguments of `AlertOptions`."""
    for option in reversed(_OPTIONS):
        command = option(command)
    return command


@dataclass(frozen=True)
class AlertOptions:
    """The options as they were given. Variables are read on demand, so they cannot affect a single check."""

    interval: float | None
    hold: float | None
    notify: tuple[str, ...]
    min_severity: str | None
    ping: str | None
    dashboard_url: str | None
    state: Path | None
    test_notify: bool

    def requested(self, ctx: click.Context, as_json: bool) -> bool:
        """Return whether to watch or test instead of checking once. Raises `UsageError` for options that do not fit."""
        if ctx.args:  # click's own error would quote a second URL after one --notify
            if any("://" in each for each in ctx.args):
                raise click.UsageError("a URL has no option before it: repeat --notify for each URL")
            raise click.UsageError(f"Got unexpected extra argument ({' '.join(ctx.args)})")
        if self.interval is None and not self.test_notify:
            given = {each.name for each in fields(self) if ctx.get_parameter_source(each.name) is _COMMAND_LINE}
            for param in ctx.command.params:
                if param.name in given:
                    raise click.UsageError(f"{param.opts[0]} only applies when watching: add --watch, such as --watch 30s")
            return False
        if as_json:
            raise click.UsageError("--json only applies to a single check: remove it, or use --notify json://HOST")
        if self.interval == 0:
            raise click.UsageError("--watch must be longer than zero, such as 30s")
        return True

    def notify_urls(self) -> list[str]:
        return list(dict.fromkeys(map(trim, self.notify or _variable("ROTA_NOTIFY").split())))

    def ping_url(self) -> str | None:
        return (_variable("ROTA_PING") or None) if self.ping is None else trim(self.ping)

    def dashboard(self) -> str | None:
        """Return the dashboard's address without a trailing slash."""
        url = _variable("ROTA_DASHBOARD_URL") if self.dashboard_url is None else trim(self.dashboard_url)
        if url and not _is_plain_address(url):
            raise click.UsageError(
                "the dashboard URL is not valid: pass its address without a password or token, such as https://example.com/rota"
            )
        return url.rstrip("/") or None


def _variable(name: str) -> str:
    return trim(os.environ.get(name, ""))


def _is_plain_address(url: str) -> bool:
    try:
        parts = urlsplit(url)
    except ValueError:
        return False
    return parts.scheme in ("http", "https") and bool(parts.hostname) and url.isprintable() and set(url).isdisjoint("@?#<> ")
