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

    A write returns `LOST` if the worker does not hold this claim. A write returns `DIVERGED` if one of the `known` links is
    missing from the store, or is stored with another outcome or another result. The result is not compared if the known link's
    result is `None`.

    After `LOST` or `DIVERGED`, nothing has changed. The check is atomic with the write, and its cost does not depend on the
    job's other links.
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
    - Before `record_starts` returns, a start with `at_most_once` marks the gather that enqueued the job as `AT_MOST_ONCE`. It
      also marks each ancestor of that gather as `LEADS_TO_ONCE`.
    - A retry repeats no child of a gather that is marked `AT_MOST_ONCE`.
    - The children of a gather with either mark never become `MISSING`.
    """

    def prepare_steps(self, worker: str, job: str, claim: int) -> None:
        """Take the locks for saving steps in the caller's transaction. Only SQL stores have this, so ask `implements` first."""
        ...

    def shield_jobs(self, worker: str, claims: Mapping[str, int], *, shielded: bool, has_steps: bool) -> None:
        """Begin or stop postponing writes to these running jobs. `claims` has their claim numbers by job id.

        Only Postgres has this method. A shielded job stores no progress, and can still be cancelled or rescued. With
        `has_steps`, the call also does what `prepare_steps` does.
        """
        ...

    def reset_attempts(self, worker: str, job: str, claim: int) -> None:
        """Count the running attempt as the job's first. Changes nothing unless the worker holds this claim."""
        ...

    def pin_version(self, worker: str, job: str, claim: int, version: int) -> int | None:
        """Give a running job this version unless it has one, and return its version. Durable on return.

        Returns `None`, and changes nothing, unless the worker holds this claim. A store with this method follows these rules.

        - Claims and rows report the version, also of a finished job, and `dump` and `load` transfer the version.
        - A debounced call clears the version. A retry that drops steps also clears the version, if the job has no steps left.
          Other retries keep the version.
        - `links` with the name `VERSION_LINK` returns the version as a `version_link`, which may be among the `known` links of
          a write.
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
        """Retry a job like `change`, and atomically drop what `restart` lists. The job keeps its other steps in any state.

        Nothing is dropped unless the job is retried. The unfinished children of the deleted links are cancelled. Returns
        `None`, and changes nothing, if the job exists and its claim number is no longer `restart.claim`.
        """
        ...

    def retry_keeping_signals(
        self, id: str, restart: Restart, now: Micros | None = None, only: Collection[State] = ()
    ) -> Changed | None:
        """Like `retry_from`, and atomically keep the signals in `restart.signals`. Timeouts are not kept.

        If two signals would be stored under one name, the first signal stays.
        """
        ...


def has_links(read: ReadLinks, known: Sequence[Link]) -> bool:
    """Return whether each of these links is stored with its outcome, and with its result unless that is `None`."""
    return all(has_page(read(*query), page) for query, page in pages(known))


def pages(known: Sequence[Link]) -> Iterator[tuple[Query, list[Link]]]:
    """Yield the links in groups, each with the query that reads the group.

    The links of a group have the same name, and their numbers lie in one block of `_PAGE` numbers.
    """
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
