"""Finds options that take one value but were given several times. Click silently keeps the last."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence

import click


def repeated_options(command: click.Command, args: Sequence[str]) -> Iterator[str]:
    """Yield the names of such options of the command and of its subcommands."""
    ctx = click.Context(command, resilient_parsing=True, **command.context_settings)
    _, rest, order = command.make_parser(ctx).parse_args(list(args))
    for param, times in Counter(order).items():
        if times > 1 and isinstance(param, click.Option) and not (param.multiple or param.is_flag or param.count):
            yield max(param.opts, key=len)
    if isinstance(command, click.Group) and rest and (subcommand := command.get_command(ctx, rest[0])):
        yield from repeated_options(subcommand, rest[1:])
