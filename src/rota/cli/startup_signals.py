"""Blocks signals during startup, until the command knows how to handle them.

SIGHUP ends an ordinary process but starts a rolling restart in a supervisor. SIGINT, which Ctrl+C sends to the whole process
group, ends a command without a traceback; a supervised worker leaves it to its supervisor.
"""

from __future__ import annotations

import signal

_SIGNALS = [getattr(signal, name) for name in ("SIGHUP", "SIGINT") if hasattr(signal, name)]


def block_signals() -> None:
    """Block the signals. Call this before importing the rest of the command line, which takes a while."""
    if hasattr(signal, "pthread_sigmask"):
        signal.pthread_sigmask(signal.SIG_BLOCK, _SIGNALS)


def unblock_signals() -> None:
    """Unblock the signals and deliver any that are pending.

    Call this before starting threads: they and their subprocesses inherit the signal mask.
    """
    if hasattr(signal, "pthread_sigmask"):
        signal.pthread_sigmask(signal.SIG_UNBLOCK, _SIGNALS)
