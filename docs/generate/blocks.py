"""The tables and diagrams that stand inside written pages, and the page of commands. They need only Rota and its extras.

A block stands between `<!-- generated NAME: run make reference -->` and `<!-- end of NAME -->`. `BLOCKS` has the names.
"""

from __future__ import annotations

import ast
import inspect
import json
import logging
import re
from collections.abc import Iterable, Iterator, Sequence
from contextlib import redirect_stderr
from enum import StrEnum
from functools import cache, partial
from io import StringIO
from itertools import pairwise
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import click
from click.testing import CliRunner

from rota import Rota, current_job
from rota._utils.clock import SECOND
from rota.admin.health.problems.kinds import JOB_PROBLEMS, ProblemKind
from rota.cli.group import rota
from rota.http import operations
from rota.metrics import Collector, alert_rules
from rota.model import FINAL, TRANSITIONS, State, StoreWarning, WorkerRow
from rota.worker import Worker

DOCS = Path(__file__).parents[1]
BLOCK = re.compile(r"(<!-- generated (\w+): run make reference -->\n).*?(<!-- end of \2 -->)", re.DOTALL)

# By block: a command, and the objects in its JSON whose fields are listed besides the top level's. `[]` marks a list.
JSON_BLOCKS = {
    "json_jobs": ("jobs --status held", "jobs[]", "jobs[].held_by"),
    "json_jobs_show": ("jobs show {retrying}", "attempts[]", "attempts[].error", "steps[]"),
    "json_jobs_explain": ("jobs explain {waiting}", "wait"),
    "json_jobs_logs": ("jobs logs {retrying}", "lines[]"),
    "json_jobs_signals": ("jobs signals", "signals[]", "signals[].oldest"),
    "json_jobs_failures": ("jobs failures", "failures[]"),
    "json_queues": ("queues", "queues[]"),
    "json_tasks": ("tasks", "tasks[]"),
    "json_limits": ("limits", "limits[]"),
    "json_keys": ("keys", "keys[]"),
    "json_schedules": ("schedules", "schedules[]"),
    "json_stats": ("stats", "counts[]", "workers[]"),
    "json_history": ("stats --by task", "groups[]", "groups[].run_time"),
    "json_check": ("check", "problems[]"),
    "json_audit": ("audit", "changes[]"),
    "json_migrate": ("migrate --plan --url {empty}", "migrations[]"),
    "json_move": ("move --from {unused} --to {target}",),
}


def pages_with_blocks() -> dict[Path, str]:
    """Return the up-to-date text of each page that has a generated block."""
    texts = {path: path.read_text("utf-8") for path in sorted(DOCS.rglob("*.md"))}
    return {path: BLOCK.sub(_filled, text) for path, text in texts.items() if BLOCK.search(text)}


def _filled(block: re.Match[str]) -> str:
    start, name, end = block.groups()
    return f"{start}\n{BLOCKS[name]()}\n{end}"


def anchor(heading: str) -> str:
    """Return the anchor that GitHub and the site give a heading."""
    return re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-")


def commands() -> str:
    """Return a page with each command's `--help`."""
    sections = [f"## `{each.command_path}`\n\n```text\n{each.get_help()}\n```\n" for each in _contexts(_top())]
    introduction = "[Command line](cli.md) has an overview, the shared conventions and the JSON fields.\n"
    return "\n".join(["# Commands and their options\n", introduction, *sections])


def command_list() -> str:
    _, *contexts = _contexts(_top())
    rows = []
    for context in contexts:
        link = f"[`{context.command_path}`](commands.md#{anchor(context.command_path)})"
        rows.append((link, context.command.get_short_help_str()))
    return _table(("Command", "Purpose"), rows)


def _top() -> click.Context:
    return click.Context(rota, info_name="rota", terminal_width=88)


def _contexts(context: click.Context) -> Iterator[click.Context]:
    yield context
    if isinstance(group := context.command, click.Group):
        for name in group.list_commands(context):
            command = group.get_command(context, name)
            assert command is not None
            yield from _contexts(click.Context(command, parent=context, info_name=name))


def json_fields(block: str) -> str:
    """Return the fields that a command prints with `--json`. If it prints a job, the job's own fields are not repeated."""
    printed = _printed_json()
    _, *paths = JSON_BLOCKS[block]
    top = list(printed[block])
    of_job = printed["json_jobs"]["jobs"][0].keys()
    if of_job <= set(top):
        rows = [("Top level", "Those of a [job](#rota-jobs), and " + _names(name for name in top if name not in of_job))]
    else:
        rows = [("Top level", _names(top))]
    for path in paths:
        value = printed[block]
        for name in path.split("."):
            value = value[name.removesuffix("[]")][0] if name.endswith("[]") else value[name]
        rows.append((f"`{path}`", _names(value)))
    return _table(("JSON object", "Fields"), rows)


@cache
def _printed_json() -> dict[str, Any]:
    """Run each block's command on a sample store, because the commands build their JSON by hand and declare no schema."""
    printed = {}
    with TemporaryDirectory() as folder:
        urls = {name: f"sqlite:///{Path(folder, name).as_posix()}.db" for name in ("sample", "empty", "unused", "target")}
        values = urls | _fill_store(urls["sample"])
        runner = CliRunner(env={"ROTA_URL": urls["sample"], "ROTA_APP": None})
        runner.invoke(rota, ["queues", "pause", "other"])  # for the audit log
        runner.invoke(rota, ["migrate", "--url", urls["unused"]])  # `move` needs a source without workers
        for block, (command, *_) in JSON_BLOCKS.items():
            result = runner.invoke(rota, [*(word.format(**values) for word in command.split()), "--json"])
            assert result.stdout, f"rota {command}: {result.stderr or result.exception}"
            printed[block] = json.loads(result.stdout)
    return printed


def _fill_store(url: str) -> dict[str, str]:
    """Store one of everything that a command lists, and return the ids of the jobs that the commands show."""
    with Rota(url, job_logs="all") as app, redirect_stderr(StringIO()):  # the sample's failure is logged

        @app.task(name="fail", retry="1h")
        def fail() -> None:
            current_job().step("step", int)
            logging.getLogger("sample").warning("a line for the job's log")
            raise ValueError

        wait = app.task(name="wait")(lambda: current_job().receive("go"))
        limited = app.task(name="limited", rate="1/h")(lambda: None)
        limited.save_schedule("0 0 1 1 *")
        limited.enqueue_many([(), ()])
        jobs = {"retrying": fail.enqueue().id, "waiting": wait.using(key="key", key_until="forever").enqueue().id}
        app.drain(schedules=False)
        app.store.join(WorkerRow("id", "name", "host", 1, ["other"], [], 1, 3600 * SECOND, "0"))
    return jobs


def _names(names: Iterable[str]) -> str:
    return ", ".join(f"`{name}`" for name in names)


def worker_options() -> str:
    """Return the options in the docstring of `Worker`, with the defaults in its signature."""
    parameters = inspect.signature(Worker).parameters
    options = re.findall(r"^- `(\w+)`: (.*(?:\n  .*)*)", inspect.getdoc(Worker) or "", re.MULTILINE)
    rows = []
    for name, text in options:
        meaning = " ".join(text.split())
        rows.append((f"`{name}`", f"`{parameters[name].default!r}`", meaning[0].upper() + meaning[1:]))
    return _table(("Option", "Default", "Meaning"), rows)


def states() -> str:
    """Return the state diagram."""
    arrows: dict[tuple[str, str], list[str]] = {}
    for transition, table in TRANSITIONS.items():
        for before in State:
            for after in sorted(table.get(before, ()), key=list(State).index):
                if before != after:
                    arrows.setdefault((before.value, after.value), []).append(transition.value)
    lines = [f"    {before} --> {after}: {', '.join(names)}" for (before, after), names in arrows.items()]
    ends = [f"    {state.value} --> [*]" for state in State if state in FINAL]
    begins = ["    [*] --> scheduled: enqueue with a delay", "    [*] --> queued: enqueue"]
    return "\n".join(["```mermaid", "stateDiagram-v2", *begins, *lines, *ends, "```", ""])


def problems() -> str:
    rows = []
    for kind, description in _docstrings(ProblemKind).items():
        meaning, _, severity = description.rpartition(". ")
        assert severity.startswith(("Critical", "Always")), f"the docstring of {kind!r} must end with its severity"
        rows.append((f"`{kind}`", f"{meaning}.", severity, "Yes" if kind in JOB_PROBLEMS else ""))
    return _table(("Problem", "Reported when", "Severity", "Needs `--jobs`"), rows)


def store_warnings() -> str:
    return _table(("Warning", "Meaning"), [(f"`{name}`", meaning) for name, meaning in _docstrings(StoreWarning).items()])


def _docstrings(enum: type[StrEnum]) -> dict[str, str]:
    """Return the docstring of each member by its value. Python keeps none at run time, so they come from the source."""
    [cls] = ast.parse(inspect.getsource(enum)).body
    assert isinstance(cls, ast.ClassDef)
    by_name = {
        ast.unparse(member.targets[0]): ast.literal_eval(docstring.value)
        for member, docstring in pairwise(cls.body)
        if isinstance(member, ast.Assign) and isinstance(docstring, ast.Expr)
    }
    return {member.value: " ".join(by_name[member.name].split()) for member in enum}


def metrics() -> str:
    """Scrape an app that gives every metric a sample, because only samples have labels."""
    rows = []
    with Rota("memory://") as app:
        task = app.task(name="wait", concurrency=1)(lambda: current_job().receive("go"))
        task.schedule("0 3 * * *")
        task.enqueue()
        app.drain()
        for family in Collector(app).collect():
            name = f"{family.name}_total" if family.type == "counter" else family.name
            labels = ", ".join(f"`{label}`" for label in family.samples[-1].labels)
            rows.append((f"`{name}`", family.type, labels, family.documentation))
    return _table(("Metric", "Type", "Labels", "Value"), rows)


def alerts() -> str:
    return f"```yaml\n{alert_rules()}```\n"


def routes() -> str:
    of_tasks = [
        ("post", "/v1/tasks/{name}/jobs", "enqueue", operations.enqueue("", "a task", {}, {})),
        ("post", "/v1/tasks/{name}/messages", "enqueue, signal", operations.post_to_key("", "a task", {})),
    ]
    rows = []
    for method, path, action, operation in [*of_tasks, *operations.OPERATIONS]:
        query = [_parameter(each) for each in operation.get("parameters", ()) if each["in"] == "query"]
        rows.append((f"`{method.upper()} {path}`", action, operation["summary"], ", ".join(query)))
    return _table(("Route", "Action", "Purpose", "Query"), rows)


def _parameter(parameter: dict[str, Any]) -> str:
    schema = parameter["schema"]
    if schema["type"] == "integer":
        return f"`{parameter['name']}` (default {schema['default']}, at most {schema['maximum']})"
    return f"`{parameter['name']}`"


def _table(header: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    return "".join(f"| {' | '.join(row)} |\n" for row in [header, ["---"] * len(header), *rows])


BLOCKS = {
    block.__name__: block for block in (command_list, worker_options, states, problems, store_warnings, metrics, alerts, routes)
}
BLOCKS |= {block: partial(json_fields, block) for block in JSON_BLOCKS}
