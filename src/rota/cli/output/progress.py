"""Progress of long commands on stderr: bars on a terminal, otherwise occasional lines."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager

from rota._utils.formats import plural
from rota.cli.output.console import echo

_PLAIN_UPDATES = 10
"""Number of lines printed per phase when stderr is not a terminal."""

ShowProgress = Callable[[str, int, int], object]
"""Takes the phase (such as "moved"), the number of jobs done and the total."""


@contextmanager
def progress(phases: Sequence[str]) -> Iterator[ShowProgress]:
    """Yield a callback that shows the progress of these phases, in order."""
    if sys.stderr is None:
        yield lambda phase, jobs, total: None
    elif sys.stderr.isatty():
        with _bars(phases) as show:
            yield show
    else:
        yield _PlainProgress()


@contextmanager
def _bars(phases: Sequence[str]) -> Iterator[ShowProgress]:
    from rich.console import Console
    from rich.progress import BarColumn, MofNCompleteColumn, Progress, TextColumn, TimeRemainingColumn

    columns = (TextColumn("{task.description}"), BarColumn(), MofNCompleteColumn(), TimeRemainingColumn())
    with Progress(*columns, console=Console(stderr=True), transient=True) as bars:
        tasks = {phase: bars.add_task(phase, total=None) for phase in phases}
        yield lambda phase, jobs, total: bars.update(tasks[phase], completed=jobs, total=total)


class _PlainProgress:
    """Prints a line at every tenth of a phase."""

    def __init__(self) -> None:
        self._reported: dict[str, int] = {}

    def __call__(self, phase: str, jobs: int, total: int) -> None:
        part = jobs * _PLAIN_UPDATES // max(total, 1)
        if part > self._reported.get(phase, 0):
            self._reported[phase] = part
            echo(f"{phase}: {jobs} of {plural(total)}", err=True)
