"""Applies a form only to what its page showed, as HTTP's `If-Match` does.

A form's field `seen` lists the `states` that its page showed. If the form would change something that is in another state,
nothing is changed. The reply shows the current state, and has the form again with that state, so that it can be confirmed.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from threading import Lock

from werkzeug.wrappers import Response

from rota._utils.clock import monotonic
from rota._utils.ids import new_id
from rota.dashboard import states
from rota.dashboard.formats import utc
from rota.dashboard.page import Page, Subject
from rota.errors import StoreError, StoreUnavailable
from rota.model import PauseRow, SeriesRange, SeriesRow
from rota.rules.limits.status import LimitPause
from rota.stores.base import Store
from rota.stores.shared.series import FORM_LOCK, SeriesTable, series_table

_LOCK_SECONDS = 5.0
"""After waiting this long for one holder of the lock, a request takes it over: the holder may have died."""
_POLL_SECONDS = 0.02
_process_lock = Lock()
"""Shared by all dashboards, because Django makes one for each request."""


class StalePage(Exception):
    """A form would change something that its page showed in another state."""

    def __init__(self, subjects: Sequence[Subject]) -> None:
        self.subjects = subjects


def refusal(page: Page, current: Mapping[str, str] | None = None) -> Response:
    """Show a refused form that has no page of its own. `current` has the stored values of its fields."""
    return page.render("refused.html", live=False, back=None, others=None, stored_fields=current or {})


@dataclass(frozen=True)
class Action:
    """The endpoint of a form that changes something."""

    apply: Callable[[Page], Response]
    read: Callable[[Page], Sequence[Subject]] | None
    """Returns what the form would change. `None` if the form's effect depends on nothing that a page shows."""
    refuse: Callable[[Page], Response] = refusal
    """Shows the form again, with what was entered."""

    def __call__(self, page: Page) -> Response:
        if self.read is None or "seen" not in page.request.form:
            return self.apply(page)
        try:
            with _form_lock(page.store):
                check_seen(page, self.read(page))
                return self.apply(page)
        except StalePage as stale:
            page.changed = [each for each in stale.subjects if each.state not in page.seen]
            page.seen = [each.state for each in stale.subjects]
            return self.refuse(page)


def check_seen(page: Page, subjects: Sequence[Subject]) -> None:
    """Raise `StalePage` unless the form's page showed each of these states."""
    if "seen" in page.request.form and any(each.state not in page.seen for each in subjects):
        raise StalePage(subjects)


def pause_subject(name: str, pause: PauseRow | LimitPause) -> Subject:
    by = f" by {pause.by}" if pause.by else ""
    end = "it is resumed" if pause.until is None else utc(pause.until)
    return Subject(states.pause(pause), f"{name[0].upper()}{name[1:]} was paused{by} at {utc(pause.at)}, until {end}.")


@contextmanager
def _form_lock(store: Store) -> Iterator[None]:
    """Keep other forms from coming between a check and its change.

    The lock is a row in the store, which all processes share. Without the row's table, it covers only this process.
    """
    with ExitStack() as held:
        table = series_table(store)
        if table is not None and (own := _lock_row(table)):
            held.callback(_unlock_row, table, own)
        elif _process_lock.acquire(timeout=_LOCK_SECONDS):
            held.callback(_process_lock.release)
        yield


def _lock_row(table: SeriesTable) -> SeriesRow | None:
    """Wait for the lock and return its row, or return `None` if the store refuses to write it."""
    own = SeriesRow(FORM_LOCK, 0, new_id())
    holder = None
    since = monotonic()
    try:
        while not table.swap(holder if monotonic() - since > _LOCK_SECONDS else None, own, [], []):
            time.sleep(_POLL_SECONDS)
            _, rows = table.read([SeriesRange(FORM_LOCK)])
            if (current := rows[0].data if rows else None) != holder:
                holder = current
                since = monotonic()
    except StoreUnavailable:
        raise
    except StoreError:  # a database role may lack the grant
        return None
    return own


def _unlock_row(table: SeriesTable, own: SeriesRow) -> None:
    with suppress(StoreError):  # the change must be reported, and the next request takes the lock over
        table.swap(own.data, own, [SeriesRange(FORM_LOCK)], [])
