"""The demo's plain-text display, for files and pipes."""

from __future__ import annotations

from collections.abc import Sequence

import click

from rota.cli.demo.run import STORY, Frame, describe
from rota.cli.demo.verify import Check
from rota.model import State

_INTERVAL = 3.0


class PlainDisplay:
    """Prints job counts every few seconds, and a line for each failed or lost job, worker crash and restart."""

    def __init__(self) -> None:
        self._next = 0.0

    def __enter__(self) -> PlainDisplay:
        return self

    def __exit__(self, *_: object) -> None:
        pass

    def begin(self, url: str) -> None:
        click.echo(f"A shop's afternoon on {url}, with three worker processes.")
        click.echo(f"{STORY}\n")

    def show(self, frame: Frame) -> None:
        for record in frame.logs:
            click.echo(f"{frame.elapsed:5.1f} s  {describe(record)}")
        for worker in frame.changed:
            event = (
                f"worker {worker.name} {worker.exit_reason}"
                if worker.died_at is not None
                else f"worker {worker.name} was restarted"
            )
            click.echo(f"{frame.elapsed:5.1f} s  {event}")
        if frame.elapsed >= self._next and frame.states[State.RUNNING]:
            self._next = frame.elapsed + _INTERVAL
            states = ", ".join(f"{frame.states[state]} {state}" for state in State if frame.states[state])
            click.echo(f"{frame.elapsed:5.1f} s  {states}; {frame.retries} retries so far")

    def end(self, checks: Sequence[Check], took: float, next_steps: Sequence[str]) -> None:
        click.echo("")
        for check in checks:
            click.echo(f"{'ok' if check.passed else 'WRONG':5} {check.description}")
        all_passed = all(check.passed for check in checks)
        click.echo(f"\n{'Everything adds up' if all_passed else 'Something does not add up'} ({took:.1f} s).\n\nNext:")
        for step in next_steps:
            click.echo(f"  {step}")
