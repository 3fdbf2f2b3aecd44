"""How long the due jobs of each queue may wait."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import timedelta

from msgspec import Struct

from rota._utils.clock import SECOND, Micros, to_duration
from rota.rules.options import check_name

MaxWait = float | timedelta | str | Mapping[str, float | timedelta | str] | Mapping[str | None, float | timedelta | str] | None
"""One duration, or durations by queue. The key `None` stands for all other queues."""

STARTUP_GRACE: Micros = 120 * SECOND
"""How long due work may lack a worker before that is critical. A deployment that scales to zero has to start one."""


class WaitLimits(Struct, frozen=True):
    """A validated `max_wait`.

    >>> limits = WaitLimits.parse({None: "5m", "reports": "1h"})
    >>> [(limits.of(queue) // SECOND, limits.without_worker(queue) // SECOND) for queue in ("mail", "reports")]
    [(300, 120), (3600, 3600)]
    """

    by_queue: Mapping[str | None, Micros] = {}

    @classmethod
    def parse(cls, max_wait: MaxWait) -> WaitLimits:
        """Raises `ConfigError`."""
        if not isinstance(max_wait, Mapping):
            return cls({} if max_wait is None else {None: to_duration(max_wait, "max_wait")})
        names = {queue: None if queue is None else check_name("queue", queue) for queue in max_wait}
        return cls({names[queue]: to_duration(value, "max_wait") for queue, value in max_wait.items()})

    def of(self, queue: str) -> Micros | None:
        return self.by_queue.get(queue, self.by_queue.get(None))

    def is_exceeded(self, queue: str, waited: Micros) -> bool:
        return (limit := self.of(queue)) is not None and waited > limit

    def without_worker(self, queue: str) -> Micros:
        """Return how long the queue's due work may lack a worker. Only a limit that names the queue extends the grace."""
        return max(STARTUP_GRACE, self.by_queue.get(queue, 0))
