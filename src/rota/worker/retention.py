"""The pruner thread, which deletes finished jobs past their retention. It uses no slot and never delays a heartbeat."""

from __future__ import annotations

import logging
import math
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Any

from rota._utils.clock import Micros, monotonic
from rota.codec import message_of
from rota.errors import RotaError, SchemaMismatch, StoreSealed, StoreUnavailable
from rota.model import State
from rota.model.states import Fault
from rota.rules import retention as pruning
from rota.stores.base import Store
from rota.stores.shared.pruning import prune
from rota.tasks.declaration.stored import lengthen_app_retentions, settle_retentions
from rota.tasks.task import Task
from rota.worker import primitives
from rota.worker.fault_report import FaultReport

log = logging.getLogger("rota")
_STOP_TIMEOUT = 3.0
"""Seconds that a stop waits for the current batch."""
_STORE_DELAY = 1.0
"""Seconds after which the app's periods are stored, so as not to slow the start. Until then the worker's row has them."""
_EXIT_BUDGET = 2.0
"""Seconds for which a worker that has not pruned yet does so when it exits."""


class Pruner:
    """Prunes on a timer, one batch after another until no job is past its retention."""

    def __init__(
        self,
        store: Store,
        ages: Mapping[State, Micros],
        now: Callable[[], Micros | None],
        trouble: FaultReport,
        tasks: Mapping[str, Task[..., Any, Any]],
    ) -> None:
        self._store = store
        self._ages = ages
        self._tasks = tasks
        """The app's tasks. Django and Celery may add some while the worker runs."""
        self._now = now
        self._trouble = trouble
        self._batch = pruning.MIN_BATCH
        self._has_pruned = False
        self._catches_up = False
        self._give_up_at = math.inf
        self._stopping = primitives.event()
        self._thread = primitives.thread("rota-pruner", self._serve)

    def start(self) -> None:
        self._thread.start()

    def stop(self, *, catch_up: bool = False) -> None:
        """Stop the thread. With `catch_up`, a worker that exits before its first pruning prunes briefly now."""
        self._catches_up = catch_up
        self._give_up_at = monotonic() + _EXIT_BUDGET
        self._stopping.set()
        if self._thread.is_alive():
            self._thread.join(_STOP_TIMEOUT)

    def _serve(self) -> None:
        wait = min(map(pruning.interval, (self._ages, *(task.retention for task in list(self._tasks.values())))))
        if wait > _STORE_DELAY and not self._stopping.wait(_STORE_DELAY):
            wait -= _STORE_DELAY
            with suppress(Exception):  # every prune stores them too, and reports its errors
                lengthen_app_retentions(self._store, self._tasks.values(), self._ages)
        failure = None
        while not self._stopping.wait(wait):
            wait = pruning.interval(self._ages)
            try:
                wait = self._prune()
                failure = None
                self._trouble.withdraw()
            except (StoreUnavailable, SchemaMismatch) as error:  # the heartbeat reports these
                log.debug("finished jobs could not be pruned: %s", error)
            except Exception as error:
                if repr(error) != failure:  # once, until pruning has worked again
                    log.exception("unexpected error while pruning finished jobs; retrying every %g s", pruning.MAX_INTERVAL)
                failure = repr(error)
                wait = pruning.MAX_INTERVAL
                with suppress(RotaError):
                    self._trouble.renew(Fault.CANNOT_PRUNE, message_of(error))
        if self._catches_up and not self._has_pruned:
            self._prune_at_exit()
        with suppress(RotaError):
            self._trouble.withdraw()

    def _prune_at_exit(self) -> None:
        try:
            pause = self._prune()
            while not self._has_pruned and monotonic() + pause < self._give_up_at:
                primitives.sleep(pause)
                pause = self._prune()
        except (StoreUnavailable, SchemaMismatch, StoreSealed) as error:
            log.debug("finished jobs could not be pruned: %s", error)
        except Exception as error:  # noqa: BLE001  # the worker must still leave the store
            log.warning("finished jobs could not be pruned: %s", message_of(error))

    def _prune(self) -> float:
        """Delete one batch, and return the seconds to wait before the next."""
        began = monotonic()
        ages, own = settle_retentions(self._store, self._tasks.values(), self._ages, self._now())
        deleted = prune(
            self._store, pruning.retention(ages), self._batch, self._now(), own, lambda: monotonic() >= self._give_up_at
        )
        took = monotonic() - began
        if sum(deleted.values()) < self._batch:
            self._has_pruned = True
            self._batch = pruning.MIN_BATCH
            return min(pruning.rest(each, took) for each in (self._ages, *own.values()))
        self._batch = pruning.next_batch(self._batch, took)
        return pruning.pause(took)
