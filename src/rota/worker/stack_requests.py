"""Replies to an operator's request for the stack of a running job."""

from __future__ import annotations

import logging
from collections.abc import Callable, Sequence

from rota._utils.clock import SECOND, Micros, monotonic
from rota.errors import StoreError, StoreUnavailable
from rota.execution.attempt import Attempt
from rota.execution.stacks import current_stack
from rota.stores.base import Store
from rota.stores.shared import stacks
from rota.stores.shared.series import series_table

log = logging.getLogger("rota")

_MIN_AGE: Micros = SECOND
"""How long a job must have run before its worker looks for requests. A worker with only short jobs never does."""
_INTERVAL = 0.9
_ERROR_INTERVAL = 60.0


class StackRequests:
    """Polls for stack requests and stores the replies. Used by the heartbeat thread."""

    def __init__(self, store: Store, now: Callable[[], Micros | None]) -> None:
        self._table = series_table(store)
        self._now = now
        self._next_at = 0.0
        self._served: stacks.StackRequest | None = None

    def step(self, worker: str, attempts: Sequence[Attempt]) -> None:
        if self._table is None or monotonic() < self._next_at or not any(each.took >= _MIN_AGE for each in attempts):
            return
        self._next_at = monotonic() + _INTERVAL
        try:
            now, wanted = stacks.last_request(self._table, worker, self._now())
            if wanted is None or wanted == self._served:
                return
            for attempt in attempts:
                job = next((each.job for each in (attempt, *attempt.others) if each.job.id == wanted.job), None)
                if job is not None and attempt.ended is None and (text := current_stack(attempt)) is not None:
                    stacks.reply(self._table, stacks.Stack(wanted.job, job.claim, now, text))
                    self._served = wanted
        except StoreUnavailable:
            pass  # the heartbeat reports it
        except StoreError as error:  # a full store, or a role without the grant
            log.debug("cannot reply to requests for stacks: %s", error)
            self._next_at = monotonic() + _ERROR_INTERVAL
