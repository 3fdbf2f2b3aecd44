"""`rota migrate`: applies schema migrations, shows the plan, or prints the SQL."""

from __future__ import annotations

import traceback
from collections.abc import Iterator, Sequence
from contextlib import contextmanager

import click

from rota._utils.formats import plural
from rota.admin.records import migrations_record
from rota.app import Rota
from rota.cli.audit import audit
from rota.cli.loader.options import app_or_url_options, has_tables, open_app
from rota.cli.output.console import echo
from rota.cli.output.json import write_json
from rota.errors import RotaError
from rota.model import Migration
from rota.stores import open_store

_UNKNOWN = 2
"""Exit status of a `--check` that failed. Status 1 means that migrations are pending."""


class CheckFailed(click.ClickException):
    """`--check` could not determine whether migrations are pending."""

    exit_code = _UNKNOWN

    def show(self, file: object = None) -> None:
        click.echo(f"rota: cannot check for pending migrations: {self.message}", err=True)


@click.command()
@click.option("--plan", is_flag=True, help="Show pending migrations and their effect on running workers. Changes nothing.")
@click.option(
    "--check",
    is_flag=True,
    help="Like --plan, but exit with status 0 if up to date, 1 if migrations are pending and 2 on an error.",
)
@click.option("--json", "as_json", is_flag=True, help="Print the plan as JSON.")
@click.option(
    "--sql",
    is_flag=True,
    help="Print the SQL that creates all tables, as one transaction, without running it. With --plan, only pending migrations.",
)
@app_or_url_options
@click.pass_context
def migrate(ctx: click.Context, plan: bool, check: bool, as_json: bool, sql: bool) -> None:
    """Create the store's tables or upgrade them to this version. On Redis, this applies to the key layout.

    Workers and apps migrate automatically on first use; run this during a deploy to do it in advance. It is safe to run at any
    time, and concurrently. --plan shows, for each migration, whether older workers can keep running.

    On SQLite and Postgres it also corrects the counts of finished jobs, so run it after a restore.

    \b
    Examples:
      rota migrate --url postgresql://localhost/shop
      rota migrate --url postgresql://localhost/shop --plan
      rota migrate --url postgresql://localhost/shop --sql > rota.sql
    """
    if as_json and not (plan or check):
        raise click.UsageError("--json prints a plan: add --plan or --check")
    if sql and (check or as_json):
        raise click.UsageError("--sql prints only SQL: remove --check and --json")
    if check:
        with _check_errors():
            pending = _plan(open_app(ctx), as_json)
        ctx.exit(1 if pending else 0)
    app = open_app(ctx)
    if sql:
        if not has_tables(app.url):
            raise click.UsageError(f"{open_store(app.url).url} has no tables, so there is no SQL to print: remove --sql")
        if plan:
            _print_pending_sql(app)
        else:
            _print_sql(app.schema())
    elif plan:
        _plan(app, as_json)
    else:
        for name in (ran := app.migrate()):
            echo(f"ran {name}")
        if ran:
            audit(app, "migrate", f"ran the migrations up to {ran[-1]}")
        if pending := app.pending():
            echo(f"left pending, which only slows some queries: {', '.join(each.name for each in pending)}")
        else:
            echo(_describe_current(app))


@contextmanager
def _check_errors() -> Iterator[None]:
    """Give every error the exit status of a failed check."""
    try:
        yield
    except RotaError as error:
        raise CheckFailed(" ".join(str(error).split())) from error
    except click.ClickException as error:  # the app is missing, or its code raised
        error.show()
        raise click.exceptions.Exit(_UNKNOWN) from error
    except Exception as error:
        traceback.print_exc()
        raise CheckFailed(f"{type(error).__name__}, see above") from error


def _plan(app: Rota, as_json: bool) -> Sequence[Migration]:
    pending = app.pending()
    new = not app.store_exists()
    if as_json:
        write_json(migrations_record(pending, new))
    else:
        _print_plan(app, pending, new)
    return pending


def _print_plan(app: Rota, pending: Sequence[Migration], new: bool) -> None:
    for migration in pending:
        if new:
            echo(migration.name)
            continue
        remark = f" ({migration.remark})" if migration.remark else ""
        echo(f"{migration.name}: older workers {'can keep running' if migration.older else 'will exit'}{remark}")
        for lock in migration.locks:
            echo(f"  {lock}")
    if not pending:
        echo(f"no pending migrations: {_describe_current(app)}")
    elif new:
        missing, pronoun = ("are no tables", "them") if has_tables(app.url) else ("is no store", "it")
        echo(f"there {missing} yet; `rota migrate` runs {plural(len(pending), 'migration')} and creates {pronoun}")
    elif all(migration.older for migration in pending):
        echo(f"`rota migrate` runs {plural(len(pending), 'migration')}, and older workers can keep running")
    else:
        echo(f"`rota migrate` runs {plural(len(pending), 'migration')}: stop older workers first, or they will exit")


def _describe_current(app: Rota) -> str:
    """Describe a schema or key layout that has no pending migrations."""
    store = app.store
    facts = store.health().facts
    kind, are = ("layout", "is") if "layout" in facts else ("tables", "are")
    found = facts.get(kind)
    newest = found if found is None else max(int(name.split("_")[0]) for name, _ in app.schema())
    if found == newest:
        return f"the {kind} of {store.url} {are} up to date"
    return (
        f"the {kind} of {store.url} {are} from a newer Rota (version {found}; this one creates version {newest}), "
        "and can be used unchanged"
    )


def _print_pending_sql(app: Rota) -> None:
    """Print the pending migrations, and after their transaction the indexes that are built concurrently."""
    pending = {migration.name: migration.concurrent_sql for migration in app.pending()}
    exists = app.store_exists()
    if any(name.startswith("restore_") for name in pending):
        raise click.ClickException("some of the store's tables were dropped: run `rota migrate` without --sql to create them")
    steps = [(name, text) for name, text in app.schema() if not exists or (name in pending and not pending[name])]
    if steps:
        _print_sql(steps)
    elif not pending:
        echo("-- no pending migrations")
    for name, text in pending.items():
        if text:
            echo(f"\n-- {name}: run this outside a transaction, and again if it is interrupted\n{text}")


def _print_sql(steps: Sequence[tuple[str, str]]) -> None:
    """Print the steps as one transaction, so that a failure changes nothing."""
    echo("begin;\n")
    for name, text in steps:
        echo(f"-- {name}\n{text}\n")
    echo("commit;")
