"""`rota dashboard`: serves the web dashboard."""

from __future__ import annotations

import logging
import os
from contextlib import ExitStack, suppress
from ipaddress import ip_address

import click

from rota._utils.os_signals import stop_on_terminate
from rota.admin.health.problems.kinds import NAMES
from rota.app import Rota
from rota.cli.loader.options import app_or_url_options, open_app, open_stores, require_store, store_option, target_arguments
from rota.cli.params import max_wait_option
from rota.codec.text import visible
from rota.errors import ConfigError, DriverMissing, StoreUnavailable

PASSWORD_VARIABLE = "ROTA_DASHBOARD_PASSWORD"  # noqa: S105


@click.command()
@click.option("--host", default="127.0.0.1", show_default=True, metavar="HOST", help="The address to listen on.")
@click.option("--port", type=click.IntRange(0, 65535), default=8765, show_default=True, help="The port; 0 picks a free one.")
@click.option("--prefix", default="", metavar="PATH", help="The path under which a proxy passes requests on, such as /rota.")
@click.option("--read-only", is_flag=True, help="Allow no actions.")
@click.option("--allowed-host", multiple=True, metavar="NAME", help="A host name of the dashboard. Can be repeated.")
@click.option("--trusted-origin", multiple=True, metavar="URL", help="Its origin, if a proxy hides it. Can be repeated.")
@click.option(
    "--redact",
    multiple=True,
    metavar="WORD",
    help="Also hide values whose key contains this, except in a text that another job has copied. Can be repeated.",
)
@max_wait_option
@click.option(
    "--ignore",
    type=click.Choice(NAMES, case_sensitive=False),
    multiple=True,
    metavar="NAME",
    help="Hide problems with this name.",
)
@click.option("--demo", is_flag=True, help="Show a sample shop, with its own workers and a temporary store.")
@store_option
@app_or_url_options
@click.pass_context
def dashboard(
    ctx: click.Context,
    host: str,
    port: int,
    prefix: str,
    read_only: bool,
    allowed_host: tuple[str, ...],
    trusted_origin: tuple[str, ...],
    redact: tuple[str, ...],
    max_wait: dict[str | None, float],
    ignore: tuple[str, ...],
    demo: bool,
    stores: tuple[str, ...],
) -> None:
    """Serve the web dashboard until Ctrl+C. Needs the dashboard extra.

    The printed link contains a random token, which grants access. If ROTA_DASHBOARD_PASSWORD is set, the dashboard asks for
    that password instead, with HTTP Basic authentication. Actions are logged to standard error.

    \b
    Examples:
      rota dashboard --demo
      rota dashboard --app shop.tasks:app
      rota dashboard --url sqlite:///jobs.db --port 9000 --read-only
      rota dashboard --store orders=shop.tasks:orders --store events=redis://localhost
    """
    from rota.dashboard import Dashboard, Role
    from rota.dashboard.access import PasswordLogin, TokenLogin

    try:
        from rota.dashboard.server import serving, standalone
    except ModuleNotFoundError as error:
        raise DriverMissing(f"rota dashboard needs {error.name}: pip install 'rota[dashboard]'") from error

    password = os.environ.get(PASSWORD_VARIABLE)
    if password == "":
        raise ConfigError(f"{PASSWORD_VARIABLE} is empty: set a password, or unset it to get a link with a token")
    if demo and target_arguments(ctx):
        raise click.UsageError("--demo has its own app and store: omit --app and --url")
    if demo and stores:
        raise click.UsageError("--demo has its own app and store: omit --store")
    role: Role = "viewer" if read_only else "operator"
    login = TokenLogin(role) if password is None else PasswordLogin(password, role)
    logging.getLogger("rota.dashboard").setLevel(logging.INFO)
    with stop_on_terminate() as stop, ExitStack() as stack:
        app: Rota | dict[str, Rota]
        if demo:
            from rota.cli.demo.live_shop import open_shop

            app = stack.enter_context(open_shop())
        else:
            app = open_stores(ctx, stores) if stores else _open(ctx)
        application = Dashboard(
            app,
            authorize=login,
            allowed_hosts=[*allowed_host, *([host] if host else [])],
            trusted_origins=trusted_origin,
            redact=redact,
            max_wait=max_wait,
            ignore=ignore,
        )
        url = stack.enter_context(serving(standalone(application, prefix), host, port, stores=len(stores) or 1))
        url += f"{prefix.strip('/')}/".lstrip("/")
        with suppress(KeyboardInterrupt):
            if isinstance(login, TokenLogin):
                click.echo(f"Dashboard: {url}?token={login.token}")
            else:
                click.echo(f"Dashboard: {url} (sign in with your name and {PASSWORD_VARIABLE})")
            if not _is_loopback(host):
                click.echo("The dashboard uses plain HTTP: put a proxy with TLS in front of it.", err=True)
            if demo:
                click.echo("The shop's jobs are live; its history before this moment is sample data.", err=True)
            click.echo("Press Ctrl+C to stop.", err=True)
            stop.wait()


def _open(ctx: click.Context) -> Rota:
    """Open the app. A store that is down does not prevent the start, because the dashboard reports that on its pages."""
    app = open_app(ctx)
    try:
        require_store(app)
    except StoreUnavailable as error:
        click.echo(f"rota: {visible(str(error))}", err=True)
    return app


def _is_loopback(host: str) -> bool:
    try:
        return ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"
