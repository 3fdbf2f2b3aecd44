"""The stored links that a run depends on, which a failover of the store may lose."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable
from typing import Protocol

from msgspec.structs import replace

from rota.model import Link, State
from rota.model.workflows import Appended
from rota.stores.base.steps import JournalStore, has_links


class CheckedAttempt(Protocol):
    """The parts of `Attempt` through which the last check travels with the outcome."""

    @property
    def monitor(self) -> object: ...
    def set_last_step(self, name: str | None) -> None: ...


class ReadSet:
    """The run's last write, and the links that the run has read since. Thread-safe.

    A failover loses only the store's latest writes. If the store still has the run's last write, it therefore has everything
    that came before.
    """

    def __init__(self, job: str, store: Callable[[], JournalStore]) -> None:
        self._job = job
        self._store = store
        self._lock = threading.Lock()
        self._known: set[Link] = set()
        self._unanswered: set[Link | None] = set()
        """The writes that may have been stored although they raised."""
        self._joined: set[Link] = set()
        """The steps that were written in the task's transactions. Only the task knows whether a transaction has committed."""
        self._server: int | None = None
        """The last result of `server_start`, which changes at a failover."""
        self.is_lost = False
        """Whether the store was found to lack a part of the read set."""

    def __bool__(self) -> bool:
        return bool(self._known or self._joined)

    def step(self, name: str) -> Link:
        """Return the link that stands for the journal entry with this stored name. Its value is left out."""
        return Link(self._job, name, 0, outcome=State.SUCCEEDED)

    def links(self) -> list[Link]:
        """Return all the links that the run may depend on, including steps whose transaction has rolled back."""
        with self._lock:
            return [*self._known, *self._joined]

    def known(self) -> list[Link]:
        """Return what the next write must find in the store."""
        with self._lock:
            return list(self._known)

    @property
    def has_joined(self) -> bool:
        return bool(self._joined)

    def leave_check(self, attempt: CheckedAttempt) -> bool:
        """Have the store check the read set with the attempt's outcome. Return false if the run must check it itself.

        It takes a worker's attempt, a read set of one step, and a store that checks outcomes.
        """
        known = self.known()
        if attempt.monitor is None or self._joined or self.is_lost or len(known) != 1 or known[0] != self.step(known[0].name):
            return False
        if "checked_outcomes" not in getattr(self._store(), "capabilities", ()):  # eager mode has none
            return False
        attempt.set_last_step(known[0].name)
        return True

    def advance(self, known: Iterable[Link], last: Link) -> None:
        """Note a committed write that found the `known` links in the store. Its link `last` replaces them in the read set."""
        with self._lock:
            self._known.difference_update(known)
            self._known.add(last)

    def add(self, links: Iterable[Link]) -> None:
        """Note links that the run has read."""
        with self._lock:
            self._known.update(links)

    def add_joined(self, name: str) -> None:
        """Note a step that was written in a transaction. Call `holds(joining=True)` before the write."""
        with self._lock:
            self._joined.add(self.step(name))

    def write(self, last: Link | None, append: Callable[[JournalStore, list[Link]], Appended]) -> bool:
        """Make a write, and return whether the store has accepted it.

        `append` makes the write, given the links that the store must still have. `last` is the last link that the write adds,
        or `None` if the write is not sure to add one.
        """
        if not self._keeps_joined():
            return False
        if last is not None:
            last = replace(last, result=None)
        with self._lock:
            known = list(self._known)
            is_repeat = last in self._unanswered
            self._unanswered.add(last)
        result = append(self._store(), known)
        with self._lock:
            self._unanswered.discard(last)
            self.is_lost |= result is Appended.DIVERGED
            if result is Appended.SAVED and last is not None:
                # A repeated write may have been stored the first time, before the links that the run has read since. Those
                # links must then stay in the read set.
                if not is_repeat:
                    self._known.difference_update(known)
                self._known.add(last)
        return result is Appended.SAVED

    def holds(self, *, joining: bool = False) -> bool:
        """Ask the store whether it still has the read set. `joining` means that a step is about to join a transaction."""
        known = self.known()
        # If `_keeps_joined` returns false, `is_lost` is already set.
        if self._keeps_joined(joining=joining) and not has_links(self._store().links, known):
            self.is_lost = True
        return not self.is_lost

    def _keeps_joined(self, *, joining: bool = False) -> bool:
        """Return false if the store has lost steps that were written in the task's transactions, or `is_lost` is already set.

        A missing step normally means that its transaction has rolled back or is still open. It counts as lost only if another
        server has taken over since the last check.
        """
        if not (joining or self._joined):
            return not self.is_lost
        server = self._store().server_start()
        if server != self._server:
            with self._lock:
                joined = {link.name for link in self._joined}
            if joined and joined - {link.name for link in self._store().steps(self._job)}:
                self.is_lost = True
            self._server = server
        return not self.is_lost
