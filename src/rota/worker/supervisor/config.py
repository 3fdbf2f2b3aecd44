"""The supervisor's configuration, delays and jitter."""

from __future__ import annotations

import random
from collections.abc import Sequence
from pathlib import Path

from msgspec import Struct

START_TIMEOUT = 300.0
"""Seconds that a new process has to load the app."""
STABLE_AFTER = 30.0
"""Seconds of uptime after which earlier crashes no longer count."""
STAGGER = 0.1
"""Seconds between initial starts, so that the processes do not all connect at once."""
FIRST_PROCESS_WAIT = 2.0
"""Seconds that the other processes wait for the first to load the app, so that a load error is logged once."""
_MAX_DELAY = 30.0
"""Maximum restart delay in seconds."""


class SupervisorConfig(Struct, frozen=True):
    """The command to run, the number of processes and when to replace them. Durations are in seconds."""

    command: Sequence[str]
    processes: int = 1
    name: str | None = None
    """The supervisor's name, and the prefix of the process names, which end in the process's number."""
    shutdown_timeout: float = 30.0
    grace: float = 10.0
    """Time beyond the shutdown timeout after which a process is killed."""
    silence: float = 120.0
    """Time without a liveness signal after which a process is killed."""
    max_jobs: int | None = None
    max_memory: int | None = None
    """In bytes."""
    reload: Sequence[Path] = ()
    """Directories to watch. All processes are replaced when a Python file in them changes."""
    burst: bool = False
    """Whether the processes run in burst mode. They exit when all are idle, and the supervisor with them."""

    def names(self) -> list[str | None]:
        """Return each process's name. `None` lets the worker choose its own.

        >>> SupervisorConfig(["rota"], processes=2, name="mail").names()
        ['mail-1', 'mail-2']
        """
        return [None if self.name is None else f"{self.name}-{number}" for number in range(1, self.processes + 1)]


def restart_delay(deaths: int) -> float:
    """Return the seconds to wait before a restart after this many consecutive early crashes.

    >>> [restart_delay(deaths) for deaths in range(9)]
    [0.0, 0.0, 1.0, 2.0, 4.0, 8.0, 16.0, 30.0, 30.0]
    """
    return 0.0 if deaths < 2 else float(min(2 ** min(deaths - 2, 10), _MAX_DELAY))


def jittered(limit: int) -> int:
    """Return a random value from 90% to 100% of the limit, so that processes do not reach their limits together.

    >>> 900 <= jittered(1000) <= 1000, jittered(1)
    (True, 1)
    """
    return max(1, limit - int(random.random() * (limit * 0.1 + 1)))  # noqa: S311
