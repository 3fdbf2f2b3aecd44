"""Spells the commands that advice names as they are run in a project."""

from __future__ import annotations

import re

_PROGRAM = re.compile(
    r"(?<![\w./-])(?<!manage\.py )rota(?= (?:check|jobs|keys|limits|move|purge|queues|schedules|send|tasks|workers?)\b)"
)


def with_program(advice: str, program: str) -> str:
    """Return the text with `program` in place of `rota` in each command.

    >>> with_program("Use `rota jobs retry 7`, not manage.py rota purge.", "python manage.py rota")
    'Use `python manage.py rota jobs retry 7`, not manage.py rota purge.'
    """
    return _PROGRAM.sub(lambda _: program, advice)
