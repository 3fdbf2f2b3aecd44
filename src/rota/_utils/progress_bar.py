"""A progress bar for a script: live on a terminal and in a notebook, and an occasional line in a log."""

from __future__ import annotations

import math
import sys
from importlib import import_module
from typing import Any

from rota._utils.clock import monotonic
from rota._utils.modules import imported_module

_LIVE_INTERVAL, _LINE_INTERVAL = 0.2, 10.0


class ProgressBar:
    """It shows nothing before the first update."""

    def __init__(self, label: str, total: int | None) -> None:
        self._label, self._total = label, total
        self._done = self._failed = 0
        self._note = ""
        self._draw_at = -math.inf
        self._display: Any = None
        self._bar: Any = None
        ipython = imported_module("IPython", "get_ipython")
        shell = None if ipython is None else ipython.get_ipython()
        self._in_notebook = hasattr(shell, "kernel")
        self._on_terminal = not self._in_notebook and sys.stderr is not None and sys.stderr.isatty()

    def update(self, done: int, failed: int, total: int | None, note: str = "") -> None:
        """`note` names what the work waits for."""
        self._note = note
        self._done, self._failed, self._total = done, failed, self._total if total is None else total
        if monotonic() >= self._draw_at:
            self._draw_at = monotonic() + (_LIVE_INTERVAL if self._in_notebook or self._on_terminal else _LINE_INTERVAL)
            self._draw()

    def close(self) -> None:
        self._draw()
        if self._bar is not None:
            self._bar.stop()

    def _draw(self) -> None:
        total = "" if self._total is None else f" of {self._total:,}"
        failed = self._failed
        text = f"{self._label}: {self._done:,}{total} done{f', {failed:,} failed' if failed else ''}"
        text += f"; {self._note}" if self._note else ""
        if self._in_notebook:
            self._draw_html(text)
        elif self._on_terminal:
            self._draw_bar(text)
        elif sys.stderr is not None:
            sys.stderr.write(f"{text}\n")

    def _draw_html(self, text: str) -> None:
        """rich draws nothing live in a notebook without ipywidgets."""
        import html  # slow to import, and needed only in a notebook

        share = f' value="{self._done}" max="{self._total}"' if self._total else ""
        content = {"text/html": f"<progress{share}></progress> {html.escape(text)}", "text/plain": text}
        if self._display is None:
            self._display = import_module("IPython.display").display(content, raw=True, display_id=True)
        else:
            self._display.update(content, raw=True)

    def _draw_bar(self, text: str) -> None:
        from rich.console import Console
        from rich.progress import BarColumn, Progress, TextColumn, TimeRemainingColumn

        if self._bar is None:
            columns = (BarColumn(), TextColumn("{task.description}", markup=False), TimeRemainingColumn())
            # rich would send what the script prints to the bar's stream, even if stdout is a file.
            self._bar = Progress(*columns, console=Console(stderr=True), redirect_stdout=sys.stdout.isatty())
            self._bar.add_task(text)
            self._bar.start()
        self._bar.update(self._bar.task_ids[0], description=text, completed=self._done, total=self._total)
