"""`rota send`: enqueues a job by task name."""

from __future__ import annotations

import shlex
from typing import Any

import click
from click.core import ParameterSource

from rota._utils.text import parse_bool
from rota.admin.arguments import loads
from rota.admin.records import enqueued_record
from rota.admin.secrets import shown_unique_key
from rota.app import Rota
from rota.cli.audit import audit
from rota.cli.backfill.command import send_rows
from rota.cli.backfill.options import read_options
from rota.cli.backfill.runs import Backfill
from rota.cli.commands.jobs.wait import exit_with_outcome
from rota.cli.loader.options import app_or_url_options, open_app
from rota.cli.output.console import echo
from rota.cli.output.json import write_json
from rota.cli.output.secrets import redactor_of, secrets_option
from rota.cli.params import time_left, timestamp
from rota.codec import Signature, encode_untyped
from rota.codec.json_values import encode_json
from rota.codec.typed_json import RefusedJson
from rota.errors import ArgumentsError
from rota.files import ReadOptions
from rota.rules.suggestions import did_you_mean
from rota.tasks.job import Job
from rota.tasks.redaction.placeholders import check_arguments

_ONLY_WITH_FILE = ("dry_run", "resume", *ReadOptions.__struct_fields__)
_ONLY_FOR_ONE_JOB = ("json_args", "key", "key_until", "replace", "max_delay")


class _KeyUntil(click.Choice):  # type: ignore[type-arg]  # generic only in newer versions of Click
    """One of the choices, or a duration."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        try:
            return value if value in self.choices else time_left(value)
        except click.BadParameter:
            self.fail(f"{value!r} is not {', '.join(self.choices)} or a duration such as 24h", param, ctx)


def _metadata(_ctx: click.Context, _param: click.Parameter, texts: tuple[str, ...]) -> dict[str, str] | None:
    values = {name: value for name, equals, value in (text.partition("=") for text in texts) if equals}
    if len(values) < len(texts):
        raise click.BadParameter("pass NAME=VALUE, once for each name")
    return values or None


@click.command()
@click.argument("name")
@click.argument("args", nargs=-1)
@click.option("--json-args", metavar="JSON", help="Positional arguments as one JSON list, instead of ARGS.")
@click.option("--kwargs", metavar="JSON", help="Keyword arguments as a JSON object.")
@click.option("--queue", help="Queue for the job. Default: the task's queue.")
@click.option("--priority", type=int, help="Higher runs first. Default: the task's priority.")
@click.option("--delay", type=time_left, help="Run the job after this delay, such as 90s or 1h30m.")
@click.option("--run-at", type=timestamp, metavar="TIMESTAMP", help="Run the job at this time, such as 2030-01-31T09:00+01:00.")
@click.option("--key", help="Unique key: enqueue nothing if a job of this task holds it.")
@click.option(
    "--key-until",
    type=_KeyUntil(["finished", "started", "forever"]),
    metavar="WHEN",
    help="When the key is released: finished (the default), started, forever, or after a duration such as 24h.",
)
@click.option("--replace", is_flag=True, help="Debounce: replace the waiting job that has the key, and restart its delay.")
@click.option("--max-delay", type=time_left, help="With --replace: the longest delay after the first call.")
@click.option("--expires", type=time_left, help="Cancel the job if it has not started this long after it is due.")
@click.option("--after", multiple=True, metavar="ID", help="Wait until this job has succeeded. Can be repeated.")
@click.option("--when", type=click.Choice(["succeeded", "ended"]), help="How the jobs of --after must end. Default: succeeded.")
@click.option("--sequence", help="Run after all earlier jobs of this sequence.")
@click.option("--halt", is_flag=True, help="In a sequence: if the job fails, later ones wait until it is retried or deleted.")
@click.option("--fair", metavar="KEY", help="Fairness key, such as a tenant's id. Keys with due jobs take turns.")
@click.option(
    "--metadata", multiple=True, metavar="NAME=VALUE", callback=_metadata, help="Tag the job for searches. Can be repeated."
)
@click.option("--timeout", type=time_left, help="Maximum duration of an attempt. Default: the task's.")
@click.option("--max-attempts", type=click.IntRange(min=1), help="Maximum attempts, including the first. Default: the task's.")
@click.option(
    "--from",
    "source",
    type=click.Path(exists=True, dir_okay=False, allow_dash=True),
    help="Enqueue a job for each row of this CSV, TSV, JSON Lines or JSON file, or of stdin for -. Needs --app.",
)
@read_options
@click.option("--dry-run", is_flag=True, help="With --from: check every row, and enqueue nothing.")
@click.option(
    "--resume", type=Backfill.parse, metavar="TOKEN", help="With --from: go on after the interruption that printed TOKEN."
)
@click.option("--wait", is_flag=True, help="Wait for the job, and exit with status 0 only if it succeeds.")
@click.option("--json", "as_json", is_flag=True, help="Print the job as JSON. With --from and --wait: JSON Lines, not CSV.")
@secrets_option
@app_or_url_options
@click.pass_context
def send(
    ctx: click.Context,
    /,
    name: str,
    args: tuple[str, ...],
    json_args: str | None,
    kwargs: str | None,
    source: str | None,
    wait: bool,
    as_json: bool,
    **options: Any,
) -> None:
    """Enqueue a job for task NAME and print its id.

    Each of ARGS is parsed as JSON if possible, and is otherwise a string: 42 is a number, while Ada and '"42"' are strings. Put
    -- before arguments that start with a dash. Numbers keep their digits. With --app, the arguments are validated against the
    task's signature, and 42 is a string if its parameter takes only strings.

    To pass an argument by name, write --kwargs '{"lang": "de"}'. A bare lang=de is passed by position, as that string.

    With --from, each row of a file is a job, and its columns are arguments by name. Every row is checked before any is
    enqueued. The other options apply to all rows, and --wait writes each row with its outcome.

    --kwargs adds arguments that no column has. Memory does not grow with the file, unless it is a JSON array.

    \b
    Examples:
      rota send --app shop.tasks:app shop.tasks.send_receipt 42
      rota send --url sqlite:///jobs.db shop.tasks.greet Ada --delay 90s
      rota send shop.tasks.build --kwargs '{"tenant": 7}' --queue reports --key tenant:7
      rota send shop.tasks.migrate --wait
      rota send shop.tasks.move -- -5
      rota send --app shop.tasks:app shop.tasks.bill --from orders.csv --wait > outcomes.csv
    """
    _check_options(ctx)
    options = {option: value for option, value in options.items() if option not in _ONLY_WITH_FILE}
    positional, named = parse_call(args, json_args, kwargs)
    options["after"] = options["after"] or None
    for flag in ("replace", "halt"):
        options[flag] = options[flag] or None  # `False` would override the task's own option
    app = open_app(ctx)
    if app.url.startswith("memory:"):
        raise click.UsageError("a job in memory:// would be lost when this command exits: use a persistent store")
    _refuse_file_arguments(args)
    positional = as_declared(app, name, args, positional)
    check_arguments(app._core.redactor(), name, encode_untyped(tuple(positional), named, app.max_payload))
    if source is not None:
        send_rows(ctx, app, name, named, options)
        return
    job = _enqueue(app, name, positional, named, options)
    replaces = options["replace"] or (job.existed and app._core.client.defaults(name).replace)
    if not job.existed or replaces:
        audit(app, "enqueue", f"{'replaced' if job.existed else 'enqueued'} job {job.id} of task {name!r}", ids=[job.id])
    if job.existed:
        effect = "it was replaced" if replaces else "none was added"
        key = (
            "that key"
            if options["key"] is None
            else f"the key {shown_unique_key(app.store, redactor_of(app), name, options['key'])!r}"
        )
        lasts = options["key_until"] not in (None, "finished", "started") or app._core.client.defaults(name).key_for is not None
        holder = "an earlier" if lasts else "an unfinished"
        echo(f"rota: {holder} job of {name} has {key}, so {effect}", err=True)
    if not as_json:
        echo(job.id)
    if wait:
        exit_with_outcome(ctx, app, job, None, {"existed": job.existed} if as_json else None)
    elif as_json:
        write_json(enqueued_record(job, redactor_of(app), app.store))


def _check_options(ctx: click.Context) -> None:
    """Raise for an option that needs `--from`, or that contradicts it."""
    has_file = ctx.params["source"] is not None
    if has_file and ctx.params["args"]:
        raise click.UsageError("ARGS and --from cannot be combined: pass the arguments that all rows share with --kwargs")
    for param in ctx.command.params:
        if ctx.get_parameter_source(str(param.name)) is not ParameterSource.COMMANDLINE:
            continue
        if has_file and param.name in _ONLY_FOR_ONE_JOB:
            raise click.UsageError(f"{param.opts[0]} describes a single job, but --from enqueues one for each row: omit it")
        if not has_file and param.name in _ONLY_WITH_FILE:
            raise click.UsageError(f"{param.opts[0]} applies to a file of rows: add --from FILE")


def _refuse_file_arguments(args: tuple[str, ...]) -> None:
    """Refuse `-` and `@rows.csv`, which other programs read as files."""
    for arg in args:
        if arg == "-" or (arg.startswith("@") and arg.lower().endswith((".csv", ".tsv", ".json", ".jsonl", ".ndjson", ".txt"))):
            hint = f"for a job per row, use --from {shlex.quote(arg.removeprefix('@'))}"
            raise click.UsageError(f"{arg!r} would be sent as a string: {hint}; to send this text, use --json-args")


def parse_call(args: tuple[str, ...], json_args: str | None, kwargs: str | None) -> tuple[list[Any], dict[str, Any]]:
    """Return the positional and keyword arguments that a command line gives."""
    if args and json_args is not None:
        raise click.UsageError("ARGS and --json-args cannot be combined: pass only one")
    positional = (
        [_json_or_text(arg) for arg in args] if json_args is None else _parse_json("--json-args", json_args, list, "a list")
    )
    return positional, {} if kwargs is None else _parse_json("--kwargs", kwargs, dict, "an object")


def as_declared(app: Rota, name: str, args: tuple[str, ...], parsed: list[Any]) -> list[Any]:
    """Return the `parsed` arguments as the task's parameters take them, if its code is loaded."""
    if not args or name not in app.tasks:
        return parsed
    signature = app.tasks[name].signature
    _refuse_named_arguments(signature, args)
    return [_as_annotated(signature, index, arg, parsed[index]) for index, arg in enumerate(args)]


def _enqueue(app: Rota, name: str, args: list[Any], kwargs: dict[str, Any], options: dict[str, Any]) -> Job[Any]:
    """Enqueue through the task if its code is loaded, which validates the arguments, and otherwise by name."""
    task = app.tasks.get(name)
    if task is None:
        known = app.store.declared(name) is not None
        job = app.named(name).using(**options).enqueue(*args, **kwargs)
        if not known and not job.existed:
            _warn_unknown_task(app, name)
        return job
    bound = task.using(**options)
    typed, by_name = bound._validated(encode_untyped(tuple(args), kwargs, app.max_payload))
    return bound.enqueue(*typed, **by_name)


def _warn_unknown_task(app: Rota, name: str) -> None:
    """Warn about an unknown task. It is not an error, because its worker may not have started yet."""
    suggestion = did_you_mean(name, app.tasks)
    echo(f"rota: unknown task {name!r}: the job will wait until a worker declares it{suggestion}", err=True)


def _refuse_named_arguments(signature: Signature, args: tuple[str, ...]) -> None:
    """Refuse `name=value`, which looks like a keyword argument but would be sent as a positional string."""
    for arg in args:
        name, equals, _ = arg.partition("=")
        if equals and signature.has_parameter(name):
            raise click.UsageError(
                f"""{arg!r} would be a positional argument: to set {name}, use --kwargs '{{"{name}": …}}'; """
                "to send this text, use --json-args"
            )


def _as_annotated(signature: Signature, position: int, text: str, parsed: Any) -> Any:
    """Return the first reading that the parameter accepts: the JSON value, the text, or a word such as `True` or `None`."""
    parameter = signature.parameter_at(position)

    def accepts(value: Any) -> bool:
        if parameter is None:
            return False
        try:
            signature.decode_argument(
                parameter.name, encode_json([value] if parameter.kind is parameter.VAR_POSITIONAL else value)
            )
        except (ArgumentsError, UnicodeEncodeError):
            return False
        return True

    readings: list[Any] = [parsed] if isinstance(parsed, str) else [parsed, text]
    if (flag := parse_bool(text)) is not None or text == "None":
        readings.append(flag)
    return next(filter(accepts, readings), parsed)


def _json_or_text(arg: str) -> Any:
    try:
        return _loads(arg)
    except (ValueError, RecursionError):
        return arg


def _parse_json(option: str, text: str, kind: type, description: str) -> Any:
    try:
        found = _loads(text)
    except (ValueError, RecursionError) as error:
        raise click.BadParameter(f"{text!r} is not valid JSON ({error})", param_hint=option) from None
    if not isinstance(found, kind):
        raise click.BadParameter(f"{text!r} is not {description}", param_hint=option)
    return found


def _loads(text: str) -> Any:
    try:
        return loads(text)
    except RefusedJson as error:
        raise click.UsageError(str(error)) from None
