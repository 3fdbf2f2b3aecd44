"""Helpers for the contract tests of limits: jobs of a few tasks, and claims under limits."""

from __future__ import annotations

import json
from collections.abc import Sequence
from typing import Any

from rota._utils.clock import Micros
from rota.model import (
    AdmissionResult,
    Claimed,
    ClaimRequest,
    Completion,
    JobRow,
    LimitRow,
    NewJob,
    Outcome,
    Permits,
    State,
    Succeeded,
)
from rota.rules.limits.partitions import Partition
from rota.stores.base import Store
from rota.testing.contract.helpers import NOW, claim, join, new, put, worker_row
from rota.testing.limit_cases import DeclaredLimits

HELD = (State.HELD,)
MAIL = "concurrency of mail"
RATE = "rate of mail"


def mail(**options: Any) -> DeclaredLimits:
    """Return limits that declare only the task `mail`, with these options."""
    return DeclaredLimits({"mail": options})


TWO = mail(concurrency=2)
ONE = mail(concurrency=1)
NONE = mail()


def job(task: str = "mail", **options: Any) -> NewJob:
    arguments = options.pop("arguments", {})
    return new(task=task, args=json.dumps([[], arguments]), **options)


def join_worker(store: Store, *tasks: str, now: Micros | None = NOW, **fields: Any) -> str:
    worker = worker_row(tasks=list(tasks or ("mail", "post", "other")), **fields)
    store.join(worker, now=now)
    return worker.id


def admit(
    store: Store,
    worker: str,
    limits: DeclaredLimits,
    slots: int = 100,
    now: Micros | None = NOW,
    queues: Sequence[str] = ("default",),
    limit: int | None = None,
    at_once: int | None = None,
) -> AdmissionResult:
    found = store.admit(ClaimRequest(worker, tuple(queues), slots if limit is None else limit, slots, at_once), limits, now=now)
    _permits.update(found.permits)
    return found


_permits: dict[str, Permits] = {}
"""The permits of each job, as its worker would track them."""


def completion_of(claimed: Claimed | JobRow, outcome: Outcome | None = None, **fields: Any) -> Completion:
    """Return the completion of an admitted attempt, with its permits."""
    return Completion(claimed.id, claimed.claim, outcome or Succeeded(), permits=_permits.get(claimed.id, ()), **fields)


def admit_all(store: Store, worker: str, limits: DeclaredLimits, now: Micros | None = NOW, slots: int = 100) -> list[Claimed]:
    """Claim until the store reports no more work or the slots are full, and return the claimed jobs."""
    taken: list[Claimed] = []
    for _ in range(1_000):
        found = admit(store, worker, limits, slots - len(taken), now)
        taken += found.claimed
        if len(taken) == slots or not (found.more or found.next_in == 0):
            return taken
    raise AssertionError("claims never stop reporting more work")


def succeed(store: Store, worker: str, *jobs: Claimed, now: Micros | None = NOW, **fields: Any) -> None:
    """Complete these attempts successfully, releasing their permits."""
    store.finish(worker, [completion_of(each, **fields) for each in jobs], now=now)


def start_cooldown(store: Store, partitions: Sequence[Partition], duration: Micros, now: Micros) -> None:
    """Start a cooldown on these partitions, as a job does that hits an external rate limit."""
    worker = join(store, now)
    put(store, new(queue="closing"), now=now)
    [claimed] = claim(store, worker, queues=("closing",), now=now)
    cooldowns = tuple((partition.limit, partition.key) for partition in partitions)
    store.finish(
        worker,
        [Completion(claimed.id, claimed.claim, Succeeded(), keep=False, cooldowns=cooldowns, cooldown_for=duration)],
        now=now,
    )
    store.leave(worker, now=now)


def limit_row(store: Store, name: str, key: str = "") -> LimitRow:
    """Return the store's row for a partition, or an empty row if it has none."""
    found = [each for each in store.partitions() if (each.name, each.key) == (name, key)]
    return found[0] if found else LimitRow(name, key, running=0, held=0)


def running_and_held(store: Store, name: str, key: str = "") -> tuple[int, int]:
    each = limit_row(store, name, key)
    return each.running, each.held
