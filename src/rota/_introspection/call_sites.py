"""Describes the calls on the stack without keeping their variables alive, as frames would."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from types import CodeType, FrameType
from typing import Any, NamedTuple


class CallSite(NamedTuple):
    code: CodeType
    line: int
    globals: dict[str, Any]

    @property
    def package(self) -> str:
        return str(self.globals.get("__name__")).partition(".")[0]

    def __str__(self) -> str:
        return f"{self.code.co_filename}:{self.line}"


def call_sites(frame: FrameType | None) -> Iterator[CallSite]:
    """Yield the place of this frame, and then those of its callers."""
    while frame is not None:
        yield CallSite(frame.f_code, frame.f_lineno or 0, frame.f_globals)  # a signal can arrive between two lines
        frame = frame.f_back


def at_caller() -> str:
    """Return ` at file:line` for the code that has called Rota, or nothing in one of Rota's own threads and commands."""
    site = next((each for each in call_sites(sys._getframe()) if each.package != "rota"), None)
    return "" if site is None or site.package in ("click", "asyncio", "threading", "multiprocessing") else f" at {site}"
