"""Records when each queue was last resumed. The wait time of a job that was due before then counts from the resume."""

from __future__ import annotations

import logging
from collections.abc import Iterable

from rota._utils.clock import Micros
from rota.errors import StoreError, StoreUnavailable
from rota.model import PauseRow, SeriesRange, SeriesRow
from rota.rules.history.series import RESUMED, position_of
from rota.stores.base import Store
from rota.stores.shared.series import decoded, encoded, series_table

log = logging.getLogger("rota")


def resume_times(store: Store, pauses: Iterable[PauseRow], now: Micros) -> dict[str, Micros]:
    """Return when each queue was last resumed, by hand or because its pause expired.

    If the store has no `SeriesTable`, or this user may not read it, only expired pauses are known.
    """
    rows: list[SeriesRow] = []
    if (table := series_table(store)) is not None:
        try:
            _, rows = table.read([SeriesRange(RESUMED)], now)
        except StoreUnavailable:
            raise
        except StoreError as error:
            log.debug("cannot read when queues were resumed: %s", error)
    return resume_times_in(rows, pauses, now)


def resume_times_in(rows: Iterable[SeriesRow], pauses: Iterable[PauseRow], now: Micros) -> dict[str, Micros]:
    """Like `resume_times`, from rows that were already read."""
    resumed = dict(value for _, value in decoded(rows, RESUMED, tuple[str, int]))
    for pause in pauses:
        if pause.until is not None and pause.until <= now:
            resumed[pause.queue] = max(pause.until, resumed.get(pause.queue, 0))
    return resumed


def record_resume(store: Store, queue: str, now: Micros | None) -> None:
    """Record that a queue's pause ends, if it has one. Call it just before `Store.resume`, which deletes the pause."""
    if (table := series_table(store)) is None:
        return
    pause = next((pause for pause in store.pauses() if pause.queue == queue), None)
    if pause is None:
        return
    position = position_of(queue)
    try:
        present, _ = table.read([], now)
        at = present if pause.until is None else min(present, pause.until)
        table.put(encoded(RESUMED, position, (queue, at)))
    except StoreError as error:  # a full store must still resume its queues, and `resume` reports an outage itself
        log.debug("cannot record that queue %r is resumed: %s", queue, error)
