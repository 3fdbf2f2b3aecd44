"""Printing `--json` output. The records are built in `rota.admin.records`."""

from __future__ import annotations

import json
import sys
from collections.abc import Mapping
from typing import Any

import click

from rota.codec.text import json_visible

json_option = click.option("--json", "as_json", is_flag=True, help="Print JSON.")


def write_json(record: Mapping[str, Any]) -> None:
    """Print a JSON document to stdout, in UTF-8 regardless of the locale."""
    text = json_visible(json.dumps(record, indent=2, ensure_ascii=False))
    click.echo(text.encode() if hasattr(sys.stdout, "buffer") else text)  # `call_command` may capture it in a StringIO


def wants_json(ctx: click.Context, as_json: bool) -> bool:
    """Return whether `--json` was passed to this subcommand or to its group."""
    return as_json or (ctx.parent is not None and ctx.parent.params["as_json"])
