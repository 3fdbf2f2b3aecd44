"""What a worker stores and logs when the system refuses it a thread or a process. Every job may meet that, once a second."""

from __future__ import annotations

import logging
import math

from rota._utils.clock import SECOND, monotonic
from rota.model import Released

log = logging.getLogger("rota")

NO_THREAD = Released("no thread could be started for it", SECOND)
NO_LOOP = Released("there was no event loop for it", SECOND)
NO_PROCESS = Released("no process could be started for it", SECOND)
SHORTAGES = (NO_THREAD, NO_LOOP, NO_PROCESS)
"""The outcomes that `log_shortage` reports, in place of a line for each job."""

_LOG_INTERVAL = 60.0
_logged_at: dict[str, float] = {}


def log_shortage(missing: str, error: Exception, effect: str = "jobs that need one are released") -> None:
    """Log that this could not be started, at most once a minute in a process."""
    now = monotonic()
    if now - _logged_at.get(missing, -math.inf) >= _LOG_INTERVAL:
        _logged_at[missing] = now
        log.error("no %s can be started (%s), so %s: raise the limits on processes and open files", missing, error, effect)
