"""The demo's live terminal display."""

from __future__ import annotations

from collections import deque
from collections.abc import Sequence

from rich.console import Console, Group, RenderableType
from rich.live import Live
from rich.panel import Panel
from rich.progress_bar import ProgressBar
from rich.table import Table
from rich.text import Text

from rota.cli.demo.run import Frame, describe
from rota.cli.demo.verify import Check
from rota.cli.output.humanize import COLOURS
from rota.model import State

_MAX_EVENTS = 12


class TerminalDisplay:
    """Redraws each frame in place."""

    def __init__(self) -> None:
        self._console = Console(highlight=False, markup=False, emoji=False)
        utf8 = self._console.encoding.startswith("utf")
        self._block, self._pass_mark, self._fail_mark = ("█", "✓", "✗") if utf8 else ("#", "ok", "WRONG")
        self._live = Live(console=self._console, auto_refresh=False, transient=True)
        self._latest: deque[Text] = deque(maxlen=_MAX_EVENTS)
        self._url = ""

    def __enter__(self) -> TerminalDisplay:
        self._live.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._live.stop()

    def begin(self, url: str) -> None:
        self._url = url

    def show(self, frame: Frame) -> None:
        self._add_events(frame)
        wide = self._console.width >= 84
        states = self._states(frame)
        workers = self._workers(frame)
        middle: RenderableType
        if wide:
            middle = Table.grid(expand=True, padding=(0, 1, 0, 0))
            middle.add_column(ratio=3)
            middle.add_column(ratio=2)
            middle.add_row(states, workers)
        else:
            middle = Group(states, workers)
        parts = [self._header(frame), middle]
        height = min(_MAX_EVENTS, self._console.height - (12 if wide else 21) - 3)
        if height > 1:
            latest = list(self._latest)[-height:]
            parts.append(
                Panel(Group(*latest), title="latest", title_align="left", border_style="bright_black", height=height + 2)
            )
        self._live.update(Group(*parts), refresh=True)

    def end(self, checks: Sequence[Check], took: float, next_steps: Sequence[str]) -> None:
        self._live.stop()
        all_passed = all(check.passed for check in checks)
        rows = Table.grid(padding=(0, 1))
        for check in checks:
            mark = Text(self._pass_mark, "bold green") if check.passed else Text(self._fail_mark, "bold red")
            rows.add_row(mark, Text(check.description, "" if check.passed else "bold red"))
        title = f"everything adds up ({took:.1f} s)" if all_passed else "something does not add up"
        self._console.print(*self._latest, sep="\n")  # the live display has vanished
        self._console.print(Panel(rows, title=title, title_align="left", border_style="green" if all_passed else "red"))
        self._console.print("Next:", style="bold")
        for step in next_steps:
            command, gap, explanation = step.partition("    ")
            self._console.print(Text.assemble("  ", (command, "cyan"), gap, explanation))

    def _header(self, frame: Frame) -> RenderableType:
        bar = Table.grid(expand=True, padding=(0, 1, 0, 0))
        bar.add_column()
        bar.add_column(ratio=1)
        bar.add_column(justify="right", no_wrap=True)
        summary = Text(f"{frame.done} of {frame.total} jobs, {frame.retries} retries   {frame.elapsed:4.1f} s", "bold")
        bar.add_row(Text("a shop's afternoon", "bold"), ProgressBar(total=max(frame.total, 1), completed=frame.done), summary)
        return Panel(
            bar,
            title=Text(f"rota demo on {self._url}", no_wrap=True, overflow="ellipsis"),
            title_align="left",
            border_style="blue",
        )

    def _states(self, frame: Frame) -> RenderableType:
        rows = Table.grid(expand=True, padding=(0, 1, 0, 0))
        rows.add_column(width=9)
        rows.add_column(justify="right", width=5)
        rows.add_column(ratio=1, no_wrap=True)
        largest = max(1, *frame.states.values())
        bar_width = max(10, (self._console.width * 3 // 5 if self._console.width >= 84 else self._console.width) - 26)
        for state, number in frame.states.items():
            if state is State.HELD and not number:
                continue
            length = 0 if not number else max(1, round(bar_width * number / largest))
            rows.add_row(Text(state, COLOURS[state]), Text(str(number), "bold"), Text(self._block * length, COLOURS[state]))
        return Panel(rows, title="jobs", title_align="left", border_style="bright_black", height=9)

    def _workers(self, frame: Frame) -> RenderableType:
        rows = Table.grid(expand=True, padding=(0, 1, 0, 0))
        rows.add_column(no_wrap=True)
        rows.add_column(ratio=1, no_wrap=True, overflow="ellipsis")
        for worker in frame.workers:
            restarts = f", restarted {worker.restarts}x" if worker.restarts else ""
            if worker.died_at is not None:
                rows.add_row(Text(worker.name, "bold"), Text(worker.exit_reason, "bold red"))
            elif worker.process is not None:
                rows.add_row(Text(worker.name, "bold"), Text(f"pid {worker.process.pid}{restarts}", "green"))
        for name, part in frame.reports[: 7 - len(frame.workers)]:
            rows.add_row(Text(name, "yellow"), ProgressBar(total=1.0, completed=part))
        return Panel(rows, title="workers and reports", title_align="left", border_style="bright_black", height=9)

    def _add_events(self, frame: Frame) -> None:
        for record in frame.logs:
            style = "magenta" if record.get("event") == "lost" else "red"
            self._latest.append(Text(describe(record), style, no_wrap=True, overflow="ellipsis"))
        for worker in frame.changed:
            if worker.died_at is not None:
                self._latest.append(
                    Text(f"worker {worker.name} {worker.exit_reason}", "bold red", no_wrap=True, overflow="ellipsis")
                )
            else:
                self._latest.append(
                    Text(f"worker {worker.name} was restarted", "bold green", no_wrap=True, overflow="ellipsis")
                )
