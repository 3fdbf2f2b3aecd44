"""Write the parts of the manual that the code already has. `make docs` runs this before it builds the site.

A page includes a part with the line `--8<-- "build/reference/NAME.txt"`, and says where a reader on GitHub finds it instead.
"""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import click

from rota.cli.group import rota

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


PARTS = (commands, changelog)

if __name__ == "__main__":
    folder = ROOT / "build" / "reference"
    folder.mkdir(parents=True, exist_ok=True)
    for part in PARTS:
        (folder / f"{part.__name__}.txt").write_text(part(), "utf-8")
