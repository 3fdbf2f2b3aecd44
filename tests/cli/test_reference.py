"""The reference has every command and every option, and every command's help has examples."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

import click

from rota.cli.group import rota

DOCS = Path(__file__).parents[2] / "docs"
PAGE = (DOCS / "reference" / "cli.md").read_text("utf-8")


def commands(group: click.Group, path: str) -> Iterator[tuple[str, click.Command]]:
    context = click.Context(group)
    for name in group.list_commands(context):
        found = group.get_command(context, name)
        assert found is not None
        yield f"{path} {name}", found
        if isinstance(found, click.Group):
            yield from commands(found, f"{path} {name}")


COMMANDS = dict(commands(rota, "rota"))


def test_the_generated_reference_has_each_option_of_each_command() -> None:
    generated = (DOCS / "reference" / "commands.md").read_text("utf-8")
    for path, command in COMMANDS.items():
        text = generated.partition(f"\n## `{path}`")[2].partition("\n## ")[0]
        options = [name for param in command.params if isinstance(param, click.Option) for name in param.opts]
        assert [name for name in [path, *options] if name not in text] == []


def test_the_reference_lists_only_commands_that_exist() -> None:
    assert set(re.findall(r"^## `(rota[^`]*)`", PAGE, re.MULTILINE)) <= set(COMMANDS)


def test_each_commands_help_has_examples() -> None:
    for path, command in COMMANDS.items():
        assert "Examples:" in (command.help or ""), path
        assert f"  {path}" in command.help
        assert command.short_help, path
