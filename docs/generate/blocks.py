"""The tables and diagrams that stand inside written pages, and the page of commands. They need only Rota and its extras.

A block stands between `<!-- generated NAME: run make reference -->` and `<!-- end of NAME -->`. `BLOCKS` has the names.
"""

from __future__ import annotations

import ast
import inspect
import re
from collections.abc import Iterable, Iterator, Sequence
from enum import StrEnum
from itertools import pairwise
from pathlib import Path
from typing import Any

import click

from rota import Rota, current_job
from rota.admin.health.problems.kinds import JOB_PROBLEMS, ProblemKind
from rota.cli.group import rota
from rota.http import operations
from rota.metrics import Collector, alert_rules
from rota.model import FINAL, TRANSITIONS, State, StoreWarning

DOCS = Path(__file__).parents[1]
BLOCK = re.compile(r"(<!-- generated (\w+): run make reference -->\n).*?(<!-- end of \2 -->)", re.DOTALL)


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
    meanings = _docstrings(ProblemKind)
    rows = [(f"`{kind}`", meanings[kind], "Yes" if kind in JOB_PROBLEMS else "") for kind in ProblemKind]
    return _table(("Problem", "Meaning", "Needs `--jobs`"), rows)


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


BLOCKS = {block.__name__: block for block in (command_list, states, problems, store_warnings, metrics, alerts, routes)}
