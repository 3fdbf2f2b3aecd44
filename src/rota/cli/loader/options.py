"""The `--app`, `--app-dir`, `--url` and `--store` options, and opening the apps or stores that they name."""

from __future__ import annotations

import os
import shlex
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from typing import Any, TypeVar
from urllib.parse import unquote

import click
from msgspec import Struct

from rota._utils.clock import Micros
from rota._utils.redaction import has_password_setting
from rota._utils.text import trim
from rota.app import Rota
from rota.app.named_stores import NAME_RULE, STORE_NAME
from rota.cli.loader.errors import AppNotFound
from rota.cli.loader.find_app import find_app
from rota.cli.repeats import Repeatable
from rota.errors import StoreError
from rota.stores import as_it_is, open_store
from rota.stores.shared.url import normalize_url

F = TypeVar("F", bound=Callable[..., Any])

_TENANT_COMMANDS = frozenset({"jobs", "keys", "schedules", "send", "worker"})
"""The commands that a confined tenant may run. The others cover the whole store."""
_WITHOUT_TABLES = ("redis", "rediss", "valkey", "valkeys", "unix")
"""URL schemes, without any `+` suffix, of stores that use keys instead of tables."""


class Target(Struct):
    """The option values given so far. A subcommand's options override those of `rota` itself."""

    app: str | None = None
    app_dir: str | None = None
    url: str | None = None
    loader: Callable[[], Rota] | None = None
    """A picklable function that loads the app if no option names one; set by a host such as `manage.py`."""
    prepare_worker: Callable[[int], None] | None = None
    """The host's function to call with the concurrency before a worker starts on that app."""
    refuse_tenant: Callable[[], None] | None = None
    """The host's function that raises if the command is confined to a tenant, which a store opened by its URL cannot be."""
    owns_process: bool = True
    """False if the host goes on after the command, as after Django's `call_command`."""


def app_options(command: F) -> F:
    """Add `--app` and `--app-dir`. Their values are stored in the context for `load_app`."""
    command = _option("--app-dir", "DIRECTORY", "Search this directory first for the app. Default: the current directory.")(
        command
    )
    return _option("--app", "MODULE:ATTR", "Your app, such as shop.tasks:app. A file or factory also works.  [env: ROTA_APP]")(
        command
    )


def app_or_url_options(command: F) -> F:
    """Add `--app`, `--app-dir` and `--url`. Their values are stored in the context for `open_app`."""
    command = _option("--url", "URL", "Store URL, such as sqlite:///jobs.db, instead of --app.  [env: ROTA_URL]")(command)
    return app_options(command)


def store_option(command: F) -> F:
    """Add `--store`. The command receives its values as `stores`, for `open_stores`."""
    text = "A name and an app or URL, such as orders=shop.tasks:orders, instead of --app. Can be repeated."
    return click.option("--store", "stores", cls=Repeatable, metavar="NAME=APP|URL", help=text)(command)


def load_app(ctx: click.Context) -> Rota:
    """Import the app, for a command that needs its code. The app is closed when the command ends."""
    loader = host_loader(ctx) or partial(find_app, *app_spec(ctx))
    app = loader()
    app._core.lazy_store.loader = loader
    if ctx.find_root().invoked_subcommand not in _TENANT_COMMANDS:
        app._core.client.refuse_tenant()
    return _close_on_exit(ctx, app)


def host_loader(ctx: click.Context) -> Callable[[], Rota] | None:
    """Return the loader of the program that hosts the command line, unless `--app` overrides it."""
    target = _target(ctx)
    return target.loader if target.app is None else None


def prepare_worker(ctx: click.Context, concurrency: int) -> None:
    """Let the host, if there is one, prepare this process for a worker."""
    prepare = _target(ctx).prepare_worker
    if prepare is not None and host_loader(ctx) is not None:
        prepare(concurrency)


def owns_process(ctx: click.Context) -> bool:
    """Return whether the process ends with the command."""
    return _target(ctx).owns_process


def app_spec(ctx: click.Context) -> tuple[str, Path]:
    """Return the value of `--app` and the directory to search first, without importing anything."""
    target = _target(ctx)
    spec = target.app if target.app is not None else os.environ.get("ROTA_APP")
    if spec is None:
        raise click.UsageError("no app given: pass --app module:attribute, for example --app shop.tasks:app, or set ROTA_APP")
    return trim(spec), _app_dir(target)


def open_app(ctx: click.Context) -> Rota:
    """Return the app from `--app`, or an app without tasks on the store from `--url`. It is closed when the command ends."""
    target = _target(ctx)
    if target.app is not None and target.url is not None:
        raise click.UsageError("--app and --url cannot be combined: the app already has a store URL, so pass only one")
    if target.url is None and (target.app is not None or target.loader is not None or os.environ.get("ROTA_APP")):
        return load_app(ctx)
    url = target.url if target.url is not None else os.environ.get("ROTA_URL")
    if not url:
        raise click.UsageError(
            "no app or store given: pass --app module:attribute (or ROTA_APP), or --url sqlite:///jobs.db (or ROTA_URL)"
        )
    return _open_url(ctx, url)


def open_stores(ctx: click.Context, values: Sequence[str]) -> dict[str, Rota]:
    """Return the apps that `--store` names, without accessing their stores. They are closed when the command ends.

    A value with `://` is a URL, which `--app` never accepts. No message quotes a value that may have a password.
    """
    target = _target(ctx)
    if target.app is not None or target.url is not None:
        raise click.UsageError(
            "--store cannot be combined with --app or --url: pass each store as --store NAME=APP or NAME=URL"
        )
    specs: dict[str, str] = {}
    for value in values:
        name, _, spec = trim(value).partition("=")
        if not STORE_NAME.fullmatch(name) or not spec.strip() or ("://" not in spec and has_password_setting(value)):
            raise click.UsageError(
                "--store takes NAME=APP or NAME=URL, such as orders=shop.tasks:orders or events=redis://localhost; "
                f"a name has {NAME_RULE}"
            )
        if name in specs:
            raise click.UsageError(f"--store {name} is given twice: give each store its own name")
        specs[name] = trim(spec)
    return {name: _open_url(ctx, spec) if "://" in spec else _load_named(ctx, name, spec) for name, spec in specs.items()}


def _open_url(ctx: click.Context, url: str) -> Rota:
    if (refuse_tenant := _target(ctx).refuse_tenant) is not None:
        refuse_tenant()
    url = normalize_url(url)
    return _close_on_exit(ctx, Rota(url, **as_it_is(url)))


def _load_named(ctx: click.Context, name: str, spec: str) -> Rota:
    try:
        return _close_on_exit(ctx, find_app(spec, _app_dir(_target(ctx))))
    except AppNotFound as error:
        raise AppNotFound(f"--store {name}: {error.message.removeprefix('--app ')}") from None


def target_arguments(ctx: click.Context) -> str:
    """Return this command line's `--app`, `--app-dir` and `--url` for use in a suggested command, without passwords."""
    target = _target(ctx)
    url = (
        None
        if target.url is None
        else shlex.quote(target.url)
        if "@" not in target.url and not has_password_setting(target.url)
        else "…"
    )
    options = {
        "--app": target.app and shlex.quote(target.app),
        "--app-dir": target.app_dir and shlex.quote(target.app_dir),
        "--url": url,
    }
    return "".join(f" {option} {value}" for option, value in options.items() if value)


def open_existing_app(ctx: click.Context) -> Rota:
    """Like `open_app`, but raise `StoreError` instead of creating a store that does not exist."""
    app = open_app(ctx)
    require_store(app)
    return app


def require_store(app: Rota) -> None:
    """Raise `StoreError` if the app's store does not exist."""
    if not app.store_exists():
        raise StoreError(f"there {_describe_missing_store(app.url)}; `rota migrate` creates it")


def _describe_missing_store(url: str) -> str:
    scheme, _, path = url.partition("://")
    file = Path(unquote(path[1:].partition("?")[0]))
    nothing = "nothing has been enqueued there yet"
    if scheme == "sqlite" and not file.exists():
        return f"is no SQLite file {file} (from {url}, relative to {Path.cwd()}): {nothing}"
    safe_url = open_store(url).url
    if has_tables(url):
        return f"are no Rota tables in {safe_url}: {nothing}"
    return f"is no Rota store in {safe_url}: {nothing}, or the URL has the wrong prefix"


def has_tables(url: str) -> bool:
    """Return whether the store at this URL uses SQL tables."""
    return url.strip().partition(":")[0].partition("+")[0].lower() not in _WITHOUT_TABLES


def current_time(app: Rota) -> Micros:
    """Return the time that decides when jobs are due: from the app's clock if it has one, otherwise from the store."""
    now = app.now()
    return app.store.health().now if now is None else now


def _option(name: str, metavar: str, help: str) -> Callable[[F], F]:
    def remember(ctx: click.Context, param: click.Parameter, value: str | None) -> None:
        if value is not None:
            setattr(ctx.ensure_object(Target), str(param.name), value)

    return click.option(name, metavar=metavar, help=help, expose_value=False, callback=remember)


def _target(ctx: click.Context) -> Target:
    return ctx.ensure_object(Target)


def _app_dir(target: Target) -> Path:
    folder = Path(target.app_dir or ".")
    if not folder.is_dir():
        raise click.UsageError(f"--app-dir {target.app_dir}: there is no such directory")
    return folder.absolute()


def _close_on_exit(ctx: click.Context, app: Rota) -> Rota:
    ctx.call_on_close(app.close)
    return app
