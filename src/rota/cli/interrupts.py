"""Stops a command between its transactions, and reports how far it got."""

from __future__ import annotations

import signal
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress

from rota.admin.jobs import Guard
from rota.cli.output.console import echo

_SIGNALS = [getattr(signal, name) for name in ("SIGINT", "SIGTERM", "SIGHUP") if hasattr(signal, name)]


@contextmanager
def interruptible(summary: Callable[[], str]) -> Iterator[Guard]:
    """Turn signals into exceptions, and print the summary, unless it is empty, if the block raises.

    Yields a guard that delays signals. A second Ctrl+C is not delayed, because the store may hang.
    """
    received: list[int] = []
    guarded = 0

    def stop() -> None:
        raise KeyboardInterrupt if received[-1] == signal.SIGINT else SystemExit(128 + received[-1])

    def handle(number: int, _frame: object) -> None:
        received.append(number)
        if (not guarded and len(received) == 1) or (number == signal.SIGINT and len(received) > 1):
            stop()

    @contextmanager
    def guard() -> Iterator[None]:
        nonlocal guarded
        guarded += 1
        try:
            yield
        finally:
            guarded -= 1
        if received and not guarded:
            stop()

    with ExitStack() as stack:
        if threading.current_thread() is threading.main_thread():
            for number in _SIGNALS:
                if signal.getsignal(number) not in (signal.SIG_IGN, None):
                    stack.callback(signal.signal, number, signal.signal(number, handle))
        try:
            yield guard
        except BaseException:
            if text := summary():
                with suppress(OSError):  # stderr may be the closed pipe
                    echo(text, err=True)
            raise
