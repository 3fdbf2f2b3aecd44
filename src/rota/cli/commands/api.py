"""`rota api`: serves the HTTP API."""

from __future__ import annotations

import os
from contextlib import suppress
from ipaddress import ip_address

import click

from rota._utils.os_signals import stop_on_terminate
from rota.cli.loader.options import app_options, load_app
from rota.errors import ConfigError, DriverMissing

TOKEN_VARIABLE = "ROTA_API_TOKEN"  # noqa: S105
SECRET_VARIABLE = "ROTA_API_SECRET"  # noqa: S105
_MIN_TOKEN = 16


@click.command()
@click.option("--host", default="127.0.0.1", show_default=True, metavar="HOST", help="The address to listen on.")
@click.option("--port", type=click.IntRange(0, 65535), default=8766, show_default=True, help="The port; 0 picks a free one.")
@click.option("--root-path", metavar="PATH", help="The path that a proxy removes from each request, such as /api.")
@click.option("--origin", "origins", multiple=True, metavar="URL", help="Let pages of this origin use it. Can be repeated.")
@click.option(
    "--redact",
    multiple=True,
    metavar="WORD",
    help="Also hide values whose key contains this, except in a text that another job has copied. Can be repeated.",
)
@click.option(
    "--max-streams", type=click.IntRange(0), metavar="N", help="The most open event streams and waits. [default: 2000]"
)
@app_options
@click.pass_context
def api(
    ctx: click.Context,
    host: str,
    port: int,
    root_path: str | None,
    origins: tuple[str, ...],
    redact: tuple[str, ...],
    max_streams: int | None,
) -> None:
    """Serve the HTTP API until Ctrl+C. Needs the http extra.

    Requests need the token from ROTA_API_TOKEN, in the header Authorization: Bearer. Signed links need
    their secret in ROTA_API_SECRET; separate several with commas.

    The server writes no access log.

    \b
    Examples:
      rota api --app shop.tasks:app
      rota api --app shop.tasks:app --host 0.0.0.0 --port 9000 --origin https://shop.example.com
    """
    from rota.http import Api
    from rota.http.poller import MAX_STREAMS

    try:
        from rota.http.server import bearer, listen, serve
    except ModuleNotFoundError as error:
        raise DriverMissing(f"rota api needs {error.name}: pip install 'rota[http]'") from error

    if len(token := os.environ.get(TOKEN_VARIABLE, "").strip()) < _MIN_TOKEN:
        raise ConfigError(f"set {TOKEN_VARIABLE} to {_MIN_TOKEN} or more random characters, as from `openssl rand -hex 24`")
    app = load_app(ctx)
    if app.url.startswith("memory:"):
        raise click.UsageError("no worker can reach a job in memory://: use a persistent store")
    secrets = [each.strip() for each in os.environ.get(SECRET_VARIABLE, "").split(",") if each.strip()]
    limit = MAX_STREAMS if max_streams is None else max_streams
    application = Api(app, authorize=bearer(token), origins=origins, redact=redact, secret=secrets or None, max_streams=limit)
    with stop_on_terminate() as stop, listen(host, port) as listener, suppress(KeyboardInterrupt):
        address, port = listener.getsockname()[:2]
        click.echo(f"API: http://{f'[{address}]' if ':' in address else address}:{port}/")
        if not ip_address(address).is_loopback:
            click.echo("The API uses plain HTTP: put a proxy with TLS in front of it.", err=True)
        serve(application, listener, f"/{(root_path or '').strip('/')}".rstrip("/"), stop)
