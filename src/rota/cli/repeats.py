"""Repeated options: those that collect their values, and those of which click silently keeps the last."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from pathlib import PurePath
from typing import Any

import click


class Repeatable(click.Option):
    """An option that can be repeated. Its default from Django's settings may be a list or a single value."""

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        kwargs["multiple"] = True
        super().__init__(*args, **kwargs)

    def type_cast_value(self, ctx: click.Context, value: Any) -> Any:
        return super().type_cast_value(ctx, [value] if isinstance(value, str | PurePath) else value)


def repeated_options(command: click.Command, args: Sequence[str]) -> Iterator[str]:
    """Yield the options, also of subcommands, that take one value but are given several times."""
    ctx = click.Context(command, resilient_parsing=True, **command.context_settings)
    _, rest, order = command.make_parser(ctx).parse_args(list(args))
    for param, times in Counter(order).items():
        if times > 1 and isinstance(param, click.Option) and not (param.multiple or param.is_flag or param.count):
            yield max(param.opts, key=len)
    if isinstance(command, click.Group) and rest and (subcommand := command.get_command(ctx, rest[0])):
        yield from repeated_options(subcommand, rest[1:])
