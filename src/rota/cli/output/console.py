"""Console output that escapes control characters, so that names and errors cannot manipulate the terminal."""

from __future__ import annotations

import sys

import click

from rota.codec.text import visible


class Styled(str):
    """Text that is already escaped by `visible` and may contain ANSI style codes."""

    __slots__ = ()


def styled(text: str, fg: str | None = None, bold: bool | None = None, dim: bool | None = None) -> Styled:
    return Styled(click.style(visible(text), fg=fg, bold=bold, dim=dim))


def echo(*parts: str, err: bool = False) -> None:
    """Print the parts as one line, escaping those that are not `Styled`.

    Colour is dropped if the stream does not support it. Characters that the stream cannot encode are escaped (see `main`).
    """
    stream = sys.stderr if err else sys.stdout
    if stream is not None:  # None if the stream was closed at startup
        text = "".join(part if isinstance(part, Styled) else visible(part) for part in parts)
        # Pass the stream explicitly: otherwise click writes UTF-8 to a stream that declares ASCII.
        click.echo(text, file=stream)


def confirm(question: str) -> None:
    """Ask the question, and exit with status 1 unless the user agrees."""
    if not click.confirm(visible(question)):
        echo("nothing was changed")
        raise click.exceptions.Exit(1)
