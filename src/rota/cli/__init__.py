"""The `rota` command line. Each command's module is imported on demand, so that workers start quickly."""

from __future__ import annotations

import io
import sys
from collections.abc import Sequence
from typing import Any

from rota.cli.startup_signals import block_signals


def main() -> None:
    """Run the command in `sys.argv` and exit."""
    run(None, "rota")


def run(args: Sequence[str] | None, prog_name: str, **context: Any) -> None:
    """Run a command and exit. `context` has settings for its click context."""
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper):
            # Escape what the stream cannot encode, so that a job's text never crashes a command.
            stream.reconfigure(errors="backslashreplace")
    block_signals()
    from rota.cli.group import rota  # after blocking signals: Ctrl+C during this import would print a traceback

    rota(args, prog_name=prog_name, **context)
