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
    signals = _Signals()
    with ExitStack() as stack:
        if threading.current_thread() is threading.main_thread():
            for number in _SIGNALS:
                if signal.getsignal(number) not in (signal.SIG_IGN, None):
                    stack.callback(signal.signal, number, signal.signal(number, signals.handle))
        try:
            yield signals.delayed
        except BaseException:
            if text := summary():
                with suppress(OSError):  # stderr may be the closed pipe
                    echo(text, err=True)
            raise


class _Signals:
    def __init__(self) -> None:
        self._received: int | None = None
        self._open_guards = 0

    def handle(self, number: int, _frame: object) -> None:
        is_first = self._received is None
        self._received = number
        if is_first and not self._open_guards:
            _stop(number)
        if not is_first and number == signal.SIGINT:
            _stop(number)

    @contextmanager
    def delayed(self) -> Iterator[None]:
        self._open_guards += 1
        try:
            yield
        finally:
            self._open_guards -= 1
        if self._received is not None and not self._open_guards:
            _stop(self._received)


def _stop(number: int) -> None:
    if number == signal.SIGINT:
        raise KeyboardInterrupt
    raise SystemExit(128 + number)
