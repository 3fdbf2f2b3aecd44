"""Write the parts of the manual that the code already has. `make docs` runs this before it builds the site.

A page includes a part with the line `--8<-- "build/reference/NAME.txt"`, and says where a reader on GitHub finds it instead.
"""

from __future__ import annotations

import ast
import inspect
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
from rota.model import StoreWarning

ROOT = Path(__file__).parents[1]


def commands() -> str:
    """Return each command's `--help`."""
    top = click.Context(rota, info_name="rota", terminal_width=88)
    return "\n".join(f"### `{each.command_path} --help`\n\n```text\n{each.get_help()}\n```\n" for each in _contexts(top))


def _contexts(context: click.Context) -> Iterator[click.Context]:
    yield context
    if isinstance(group := context.command, click.Group):
        for name in group.list_commands(context):
            command = group.get_command(context, name)
            assert command is not None
            yield from _contexts(click.Context(command, parent=context, info_name=name))


def changelog() -> str:
    """Return the changelog, with links that start at its page."""
    return (ROOT / "CHANGELOG.md").read_text("utf-8").replace("](docs/", "](../")


def problems() -> str:
    meanings = _docstrings(ProblemKind)
    rows = [(f"`{kind}`", meanings[kind], "Yes" if kind in JOB_PROBLEMS else "") for kind in ProblemKind]
    return _table(("Problem", "Meaning", "Needs `--jobs`"), rows)


def store_warnings() -> str:
    return _table(("Warning", "Meaning"), [(f"`{name}`", meaning) for name, meaning in _docstrings(StoreWarning).items()])


def _docstrings(enum: type[StrEnum]) -> dict[str, str]:
    """Return the docstring of each member by its value. Python keeps none at run time, so they come from the source."""
    [cls] = ast.parse(inspect.getsource(enum)).body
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
        task = app.task(lambda: current_job().receive("go"), name="wait", concurrency=1)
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


PARTS = (commands, changelog, problems, store_warnings, metrics, alerts, routes)

if __name__ == "__main__":
    folder = ROOT / "build" / "reference"
    folder.mkdir(parents=True, exist_ok=True)
    for part in PARTS:
        (folder / f"{part.__name__}.txt").write_text(part(), "utf-8")
