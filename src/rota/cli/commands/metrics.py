"""`rota metrics`: prints or serves Prometheus metrics."""

from __future__ import annotations

import re
from collections.abc import Mapping
from contextlib import suppress

import click

from rota._utils.os_signals import stop_on_terminate
from rota.app import Rota
from rota.cli.loader.options import app_or_url_options, open_app, open_existing_app, open_stores, store_option
from rota.errors import ConfigError
from rota.metrics.collector import ExistingStoreCollector, alert_rules, client_library, exposition, registry_of

_LOOPBACK = "127.0.0.1"


@click.command()
@click.option("--port", type=click.IntRange(0, 65535), metavar="PORT", help="Serve over HTTP on this port; 0 picks a free one.")
@click.option("--host", metavar="ADDRESS", help=f"Listen on this address, with --port. Default: {_LOOPBACK}.")
@click.option("--alert-rules", "print_rules", is_flag=True, help="Print the bundled Prometheus alert rules instead.")
@store_option
@app_or_url_options
@click.pass_context
def metrics(ctx: click.Context, port: int | None, host: str | None, print_rules: bool, stores: tuple[str, ...]) -> None:
    """Print the deployment's metrics in the Prometheus text format, or serve them with --port.

    Metrics are read from the store, so no worker has to be running. The server has no authentication. With --store, every
    series has a store label.

    Without the tasks' code, a scrape reads every key of every limit, so pass --app.

    \b
    Examples:
      rota metrics --app shop.tasks:app
      rota metrics --url sqlite:///jobs.db --port 9464
      rota metrics --store orders=shop.tasks:orders --store events=redis://localhost
      rota metrics --alert-rules
    """
    if host is not None and port is None:
        raise click.UsageError("--host only applies when serving: add --port")
    if host is not None and not host.strip():
        raise click.UsageError("--host is empty: pass an address, such as 0.0.0.0 for every interface")
    if print_rules and port is not None:
        raise click.UsageError("--alert-rules and --port cannot be combined: pass only one")
    if print_rules:
        click.echo(alert_rules(), nl=False)
    elif port is not None:
        # It starts even if a store is down, to report that.
        _serve(open_stores(ctx, stores) if stores else open_app(ctx), host or _LOOPBACK, port)
    else:
        body, _ = exposition(open_stores(ctx, stores) if stores else open_existing_app(ctx))
        click.echo(body, nl=False)
        ctx.exit(1 if re.search(rb"\nrota_up(\{.*\})? 0", body) else 0)


def _serve(app: Rota | Mapping[str, Rota], host: str, port: int) -> None:
    """Serve until Ctrl+C or SIGTERM."""
    registry = registry_of(ExistingStoreCollector(app))
    try:
        server, thread = client_library().start_http_server(port, host, registry)
    except (OSError, UnicodeError) as error:
        raise ConfigError(f"cannot listen on {host} port {port} ({error}): pass another --host or --port") from error
    try:
        address = f"[{host}]" if ":" in host else host
        with stop_on_terminate() as stop:
            with suppress(BrokenPipeError):
                click.echo(f"Serving metrics on http://{address}:{server.server_port}/metrics")
            while thread.is_alive() and not stop.wait(1):
                pass
    finally:
        server.shutdown()
        server.server_close()
