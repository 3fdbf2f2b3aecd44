"""Reads the outcomes of the waits that earlier runs have left behind, many in one request.

A wait is "past" if the task went on after it. Its outcome does not change during a claim, and needs no place in the read set:
the journal's last entry is there already, and was written later.
"""

from __future__ import annotations

import threading
from collections.abc import Iterator, Mapping
from functools import partial
from itertools import dropwhile

from rota.execution.dependencies import suspended_if_unavailable
from rota.execution.steps.journal import WAIT_ENTRIES, Journal
from rota.execution.steps.run import Run, StepCall
from rota.model import Link, State
from rota.rules.explain.waits import gathered, wake_time
from rota.rules.steps.names import SIGNAL, tag_of

_PAGE = 500
"""The most links that one request reads."""
_MAX_BYTES = 32_000
"""The largest result that is read ahead. With `_PAGE`, it limits the memory for outcomes that the task has not asked for."""


class PastWaits:
    """Holds one page of outcomes, beginning with the wait that the replay has reached. Thread-safe."""

    def __init__(self, run: Run, journal: Journal) -> None:
        self._run = run
        self._journal = journal
        self._unread: dict[str, int] | None = None
        """The past waits that no page has had, by stored name in the journal's order, each with its number of links."""
        self._page: dict[str, list[Link]] = {}
        self._reading = threading.Lock()

    async def take(self, call: StepCall) -> list[Link] | None:
        """Return the links with the outcome of a past wait: its signal, the jobs of its gather, or none for a sleep.

        Returns `None` if the wait must be polled, because it is not past, or its outcome is large, incomplete or a failure.
        """
        with self._run.lock:
            if self._unread is None:
                self._unread = dict(self._find())
        match self._unread.get(call.stored):
            case None:
                return self._page.pop(call.stored, None)
            case 0:
                return []
            case _:
                return await self._run.io(call, partial(self._read_from, call.stored, self._unread))

    def _find(self) -> Iterator[tuple[str, int]]:
        for name, text in list(self._journal.saved.items()):
            count = self._link_count(name, text)
            if count is not None and count <= _PAGE and self._journal.went_on_after(name):
                yield name, count

    def _link_count(self, name: str, text: str) -> int | None:
        """Return how many links have the outcome of the wait that this journal entry begins, or `None` if it begins none."""
        if tag := tag_of(name):
            return 1 if tag == SIGNAL else None
        if not text.startswith(WAIT_ENTRIES):
            return None
        entry = Link(self._run.job.id, name, 0, result=text)
        return gathered(entry) if wake_time(entry) is None else 0

    def _read_from(self, first: str, unread: dict[str, int]) -> list[Link] | None:
        with self._reading:
            if first in unread:  # or else another branch has read it meanwhile
                waits = dict(_page_from(first, unread))
                self._page = self._read(waits)
                for name in waits:
                    del unread[name]
            return self._page.pop(first, None)

    def _read(self, waits: Mapping[str, int]) -> dict[str, list[Link]]:
        positions = [(name, n) for name, count in waits.items() for n in range(1, count + 1)]
        with suspended_if_unavailable():
            links = self._run.reader().small_links(self._run.job.id, positions, _MAX_BYTES)
        self._run.check_claim()
        found: dict[str, list[Link]] = {}
        for link in sorted(links, key=lambda link: link.n):
            if link.outcome is State.SUCCEEDED:
                found.setdefault(link.name, []).append(link)
        return {name: links for name, links in found.items() if len(links) == waits[name]}


def _page_from(first: str, waits: Mapping[str, int]) -> Iterator[tuple[str, int]]:
    """Yield the wait `first` and those after it, as long as their links fit in a page. Waits without links are left out."""
    left = _PAGE
    for name in dropwhile(first.__ne__, waits):
        left -= waits[name]
        if left < 0:
            return
        if waits[name]:
            yield name, waits[name]
