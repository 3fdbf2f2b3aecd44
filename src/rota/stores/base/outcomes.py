"""The store roles that keep links true when jobs are retried or pruned."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Protocol, cast

from rota._utils.clock import Micros
from rota.errors import NotSupported
from rota.model import Changed, Count, KeptOutcome, NewJob, State
from rota.stores.base.features import Feature, supports
from rota.stores.base.store import Store


class OutcomeStore(Protocol):
    """A `WorkflowStore` whose links follow their parents. Optional: `Feature.CURRENT_OUTCOMES`. It adds these rules.

    - A manual retry of a parent makes its followers wait for it again, unless they are running, have finished, or have saved a
      step since they went on from that link. So that no two jobs wait for each other, a follower that has a sequence or
      followers of its own does not wait if the parent, or a job that the parent waits for, is behind another in a sequence.
    - A manual retry of a finished job gives all its links their parents' current outcomes, or else their kept ones. It also
      retries the children whose results were dropped. If a child that it would retry is gone, that link becomes `cancelled`
      with the reason `rota.rules.dependencies.MISSING`.
    - The links of a gather whose error was caught (`rota.rules.dependencies.CAUGHT`) keep their outcomes in a retry, and its
      children are not repeated: the job replays the error, and may have undone their work.
    """

    def kept_outcome(self, parent: str) -> KeptOutcome | None:
        """Return how a job with followers had ended when it was last pruned, deleted or retried."""
        ...

    def replace_children(
        self, worker: str, job: str, claim: int, name: str, children: Mapping[int, NewJob], now: Micros | None = None
    ) -> bool:
        """Insert jobs in place of a step's `MISSING` children, by link number. Other links, and their jobs, are left out.

        Returns false, and changes nothing more, unless the worker holds this claim of the job. Durable on return.
        """
        ...

    def followed(self, ids: Sequence[str]) -> list[str]:
        """Return those of these jobs that may have followers, at less cost than `followers` for each."""
        ...

    def unsettled_counts(self, now: Micros | None = None) -> list[Count]:
        """Count the scheduled jobs that are not due, but that `promote` would queue or cancel now, by queue and task.

        Those are the jobs whose links have ended and are not counted yet, and the expired jobs that others wait for. `oldest`
        is since when, or the current time if that is unknown. Writes nothing.
        """
        ...


class RestartingStore(Protocol):
    """A store that can start a job over. Optional: `Feature.FRESH_RETRY`."""

    def retry_fresh(self, ids: Sequence[str], now: Micros | None = None, only: Collection[State] = ()) -> list[Changed]:
        """Retry jobs like `change`. Those that are retried lose their steps, and their unfinished children are cancelled."""
        ...


def outcome_store(store: object) -> OutcomeStore | None:
    """Return the store in that role, or `None` if it lacks it."""
    return cast(OutcomeStore, store) if supports(store, Feature.CURRENT_OUTCOMES) else None


def restarting_store(store: Store) -> RestartingStore:
    """Return the store in its role for fresh retries. Raises `NotSupported` if it lacks that."""
    if not supports(store, Feature.FRESH_RETRY):
        raise NotSupported(
            f"the store {store.url} does not support a `fresh` retry (Feature.FRESH_RETRY): retry without it, or enqueue the "
            "job again"
        )
    return cast(RestartingStore, store)
