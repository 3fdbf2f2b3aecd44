"""The contract's tests of keys pass beside jobs of other tasks that have the same key, and leave those jobs unchanged."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from rota.model import NEVER, JobRow, Outcome
from rota.stores.base import Store
from rota.testing.contract.helpers import NOW, OUTCOMES, everything, finish, join, queued, running
from rota.testing.contract.keys import debounce, lasting, unique

pytestmark = [pytest.mark.slow(unless="sqlite"), pytest.mark.all_stores]

KEY = "k"
"""The key that the contract's tests use."""
DEBOUNCED = {"key": KEY, "key_waiting": True, "replace": True}


def waiting(store: Store) -> str:
    """Add a job that holds the key, and so looks like a duplicate or a successor."""
    return queued(store, task="bystander.waiting", queue="bystander", **DEBOUNCED)


def released(store: Store) -> str:
    """Add a job that has started, and so looks like a predecessor."""
    return _run(store, "bystander.released", OUTCOMES["released"])


def failed(store: Store) -> str:
    """Add a job that a later call of its own task would outdate."""
    return _run(store, "bystander.failed", OUTCOMES["failed"])


def with_lasting_key(store: Store) -> str:
    return queued(store, task="bystander.lasting", queue="bystander", key=KEY, key_for=NEVER)


def _run(store: Store, task: str, outcome: Outcome) -> str:
    worker = join(store, tasks=[task])
    job = running(store, worker, task=task, queue=task, **DEBOUNCED)
    assert finish(store, worker, job, outcome)
    store.leave(worker, NOW)
    return job.id


def _own_jobs(store: Store) -> list[JobRow]:
    return [job for job in everything(store) if not job.task.startswith("bystander.")]


@pytest.fixture(autouse=True)
def bystanders(store: Store, request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    for module in (debounce, lasting, unique):
        monkeypatch.setattr(module, "everything", _own_jobs)
    ids = [add(store) for add in request.cls.kinds]
    before = store.get(ids)
    assert len(before) == len(ids)
    yield
    assert store.get(ids) == before


class TestUniqueKeys(unique.Keys):
    kinds = (waiting, released, with_lasting_key)


class TestDebounce(debounce.Debounce):
    kinds = (waiting, released, failed, with_lasting_key)


class TestLastingKeys(lasting.LastingKeys):
    kinds = (waiting, released)  # these tests prune every finished job, and list every lasting key
