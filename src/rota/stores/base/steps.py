"""The store roles for steps, and the check that a store still has the links that a run knows."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from itertools import groupby
from operator import attrgetter
from typing import Protocol

from rota._utils.clock import Micros
from rota.model import Changed, Link, NewJob, State
from rota.model.queries import VersionCount
from rota.model.workflows import Appended, Restart
from rota.stores.base.messages import SignalStore

Query = tuple[str, int, str, tuple[str, int] | None]
"""The arguments of `WorkflowStore.links`."""
ReadLinks = Callable[[str, int, str, tuple[str, int] | None], list[Link]]

_PAGE = 500


class JournalStore(SignalStore, Protocol):
    """Writes that succeed only if the links that the run has seen are unchanged. Eager mode also implements them.

    A write returns `LOST` if the worker does not hold this claim. It returns `DIVERGED` if one of the `known` links is missing,
    has another outcome, or has another result than a known one that is not `None`. In both cases it changes nothing. The check
    is atomic with the write, and its cost does not depend on the job's other links.
    """

    def append_step(
        self,
        worker: str,
        job: str,
        claim: int,
        known: Sequence[Link],
        name: str,
        result: str | None,
        children: Sequence[NewJob] = (),
        now: Micros | None = None,
    ) -> Appended:
        """Like `save_step`. It also returns `DIVERGED` if the step exists with another result."""
        ...

    def append_links(
        self, worker: str, job: str, claim: int, known: Sequence[Link], links: Sequence[Link], durable: bool
    ) -> Appended:
        """Like `add_links`."""
        ...

    def server_start(self) -> int:
        """Return a number that changes when another server takes over the callers' transactions. Zero if none can."""
        ...


class StepOperations(JournalStore, Protocol):
    """Versions, and retries from a step.

    With `retry_from` and `keep_signal`, a store follows these rules.

    - A manual retry of a finished job drops each signal that has the mark `REJECTED`, with its wait and the mark.
    - A start with `at_most_once` marks the gather that enqueued the job (`AT_MOST_ONCE`), and each gather above that one
      (`LEADS_TO_ONCE`), before it returns. A retry repeats no child of the first, and no child of either becomes `MISSING`.
    """

    def prepare_steps(self, worker: str, job: str, claim: int) -> None:
        """Take the locks for saving steps in the caller's transaction. Only SQL stores have it, so ask `implements` first."""
        ...

    def shield_jobs(self, worker: str, claims: Mapping[str, int], *, shielded: bool, has_steps: bool) -> None:
        """Begin or stop postponing writes to these running jobs, given their claims by id. Only Postgres has it.

        A shielded job stores no progress, and can still be cancelled or rescued. `has_steps` includes `prepare_steps`.
        """
        ...

    def reset_attempts(self, worker: str, job: str, claim: int) -> None:
        """Count the running attempt as the job's first. Changes nothing unless the worker holds this claim."""
        ...

    def pin_version(self, worker: str, job: str, claim: int, version: int) -> int | None:
        """Give a running job this version unless it has one, and return its version. Durable on return.

        Returns `None`, and changes nothing, unless the worker holds this claim. A store with this method follows these rules.

        - Claims and rows report the version, also of a finished job, and `dump` and `load` transfer it.
        - A debounced call clears it. So does a retry that drops steps, if the job has none afterwards. Other retries keep it.
        - `links` with the name `VERSION_LINK` returns it as a `version_link`, which may be among the `known` links of a write.
        - `workers` reports `WorkerRow.task_versions` and `WorkerRow.fault`.
        - The first version shuts out older workers (`require`).
        """
        ...

    def version_counts(self) -> list[VersionCount]:
        """Count the waiting jobs that have a version above 1. Reads no job unless a version has ever been stored."""
        ...

    def retry_fresh(self, ids: Sequence[str], now: Micros | None = None, only: Collection[State] = ()) -> list[Changed]:
        """Retry jobs like `change`. Those that are retried lose their steps, and their unfinished children are cancelled."""
        ...

    def retry_from(self, id: str, restart: Restart, now: Micros | None = None, only: Collection[State] = ()) -> Changed | None:
        """Retry a job like `change`. If it is retried, it atomically forgets `restart`, and keeps its other steps in any state.

        The unfinished children of the deleted links are cancelled. Returns `None`, and changes nothing, if the job exists and
        no longer has `restart.claim`.
        """
        ...

    def retry_keeping_signals(
        self, id: str, restart: Restart, now: Micros | None = None, only: Collection[State] = ()
    ) -> Changed | None:
        """Like `retry_from`, and atomically keep `restart.signals`, but no timeouts. Of two for one name, the first stays."""
        ...


def has_links(read: ReadLinks, known: Sequence[Link]) -> bool:
    """Return whether each of these links is stored with its outcome, and with its result unless that is `None`."""
    return all(has_page(read(*query), page) for query, page in pages(known))


def pages(known: Sequence[Link]) -> Iterator[tuple[Query, list[Link]]]:
    """Yield the links in groups, each with the query that reads it."""
    ordered = sorted(known, key=attrgetter("name", "n"))
    for (job, name, _), group in groupby(ordered, lambda link: (link.job, link.name, link.n // _PAGE)):
        page = list(group)
        first, last = page[0].n, page[-1].n
        limit = last - first + 1
        after = (name, first - 1) if first else None
        yield (job, limit, name, after), page


def has_page(read: Sequence[Link], page: Sequence[Link]) -> bool:
    """Like `has_links`, for one group of `pages` and the links that its query has read."""
    stored = {link.n: link for link in read}
    for link in page:
        found = stored.get(link.n)
        if found is None or found.outcome is not link.outcome or link.result not in (None, found.result):
            return False
    return True
