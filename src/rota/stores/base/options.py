"""The optional protocols for job options that a store must honour, and the checks that it has them."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Protocol, cast

from rota._utils.clock import Micros
from rota.errors import NotSupported
from rota.model import Inserted, NewJob
from rota.stores.base.features import Feature, supports
from rota.stores.base.gates import GatedStore
from rota.stores.base.store import Store
from rota.stores.base.workflows import WorkflowStore


class ExpiringStore(GatedStore, Protocol):
    """A store that keeps the expiry times of jobs. Optional: `Feature.EXPIRY`.

    Storing the first job that has one raises the gate `EXPIRY`. A claim reports the time that is left, and the worker decides.
    The expiry time is cleared by the outcome of an attempt that started, which is any but a release that took no time.
    """

    def cancel_expired(self, limit: int, now: Micros | None = None) -> int:
        """Cancel up to `limit` waiting jobs whose expiry time has come, and return how many. `promote` does this first."""
        ...


class DebouncingStore(Protocol):
    """A store that replaces waiting jobs. Optional: `Feature.DEBOUNCE`."""

    def debounce(self, job: NewJob, now: Micros | None = None) -> Inserted:
        """Insert a job as if it had `replace` set. `insert` and `fire` do the same for the jobs that have it.

        A waiting job with the key keeps its id and creation time, takes everything else from `job`, and gets all its attempts
        back. A running job gives up the key, and `job` is added.
        """
        ...


def check_options(store: Store, job: NewJob) -> None:
    """Raise `NotSupported` if the store would ignore one of the job's options."""
    for used, feature, name in (
        (job.expiring, Feature.EXPIRY, "expires"),
        (job.replace, Feature.DEBOUNCE, "replace"),
        (job.after, Feature.WORKFLOWS, "after"),
        (job.sequence, Feature.WORKFLOWS, "sequence"),
    ):
        if used and not supports(store, feature):
            raise NotSupported(f"the store {store.url} does not support `{name}`: omit it for {job.task}, or use another store")


def checked_jobs(store: Store, jobs: Iterable[NewJob]) -> Iterable[NewJob]:
    """Return the jobs, checking their options as they are read. A list is checked now, and stays a list."""
    if hasattr(store, "save_step") and hasattr(store, "debounce") and hasattr(store, "cancel_expired"):
        return jobs  # runs on every enqueue, so it does not call `supports`

    def checked() -> Iterator[NewJob]:
        for job in jobs:
            check_options(store, job)
            yield job

    return list(checked()) if isinstance(jobs, list) else checked()


def workflow_store(store: Store) -> WorkflowStore:
    """Return the store in its role for dependencies and steps. Raises `NotSupported` if it lacks that."""
    if not supports(store, Feature.WORKFLOWS):
        raise NotSupported(f"the store {store.url} does not support steps and dependencies: use SQLite, Postgres or Redis")
    return cast(WorkflowStore, store)
