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

    def step(self, worker: str, in_flight: Sequence[Attempt], delayed: Sequence[Attempt]) -> None:
        """Reply to the last request. `delayed` are the timed-out attempts whose jobs stay running until their threads end."""
        if self._table is None or monotonic() < self._next_at:
            return
        if not delayed and not any(each.took >= _MIN_AGE for each in in_flight):
            return
        self._next_at = monotonic() + _INTERVAL
        try:
            now, wanted = stacks.last_request(self._table, worker, self._now())
            if wanted is None or wanted == self._served:
                return
            for attempt in (*(each for each in in_flight if each.ended is None), *delayed):
                job = next((each.job for each in (attempt, *attempt.others) if each.job.id == wanted.job), None)
                if job is not None and (text := _stack_text(attempt)) is not None:
                    stacks.reply(self._table, stacks.Stack(wanted.job, job.claim, now, text))
                    self._served = wanted
        except StoreUnavailable:
            pass  # the heartbeat reports it
        except StoreError as error:  # a full store, or a role without the grant
            log.debug("cannot reply to requests for stacks: %s", error)
            self._next_at = monotonic() + _ERROR_INTERVAL


def _stack_text(attempt: Attempt) -> str | None:
    """Return the attempt's current stack, or the one at its timeout if only a thread that it started is left."""
    text = current_stack(attempt)
    if text is None and attempt.ended is not None and attempt.stack_sample is not None:
        return f"{attempt.stack_sample.stack.text}\n  (as of its timeout)"
    return text
