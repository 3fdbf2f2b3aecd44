"""A handover stops only at the jobs of a due partition that come before its own."""

from __future__ import annotations

import pytest

from rota import Limit
from rota.model import Claimed, ClaimRequest, Completion, Handover, Succeeded
from rota.rules.limits.handover import MAX_DUE_PARTITIONS
from rota.stores.base import Store
from rota.testing.contract.channel_helpers import next_result, open_channel
from rota.testing.contract.helpers import NOW, ids, put
from rota.testing.contract.limits.helpers import admit_all, job, join_worker, mail

NAME = "per tenant"
PER_TENANT = mail(concurrency=Limit(1, key=lambda tenant: tenant, name=NAME))


def start_one_of_two(store: Store, worker: str, tenants: int) -> tuple[list[Completion], list[str]]:
    """Return the completion of each tenant's running job and the id of its held one. Earlier tenants come first."""
    jobs = [job(arguments={"tenant": tenant}) for tenant in range(tenants) for _ in range(2)]
    put(store, *jobs)
    running = admit_all(store, worker, PER_TENANT, slots=len(jobs))
    assert ids(running) == [each.id for each in jobs[::2]]
    completions = [
        Completion(each.id, each.claim, Succeeded(), permits=((NAME, str(key)),)) for key, each in enumerate(running)
    ]
    return completions, [each.id for each in jobs[1::2]]


def hand_over(store: Store, worker: str, completions: list[Completion]) -> list[Claimed]:
    with open_channel(store) as channel:
        channel.post(
            worker, completions, ClaimRequest(worker, ("default",), 9, handover=Handover((NAME,), {NAME: (1, ("mail",))})), NOW
        )
        return next_result(channel).claimed


def test_a_due_partition_stops_only_the_jobs_behind_its_first(store: Store) -> None:
    worker = join_worker(store)
    (first, second, third), held = start_one_of_two(store, worker, 3)
    store.finish(worker, [second], now=NOW)
    assert ids(hand_over(store, worker, [first, third])) == held[:1]
    assert ids(admit_all(store, worker, PER_TENANT)) == held[1:]


@pytest.mark.parametrize(("due", "passed"), [(MAX_DUE_PARTITIONS, 1), (MAX_DUE_PARTITIONS + 1, 0)])
def test_a_handover_takes_nothing_while_too_many_partitions_are_due(store: Store, due: int, passed: int) -> None:
    worker = join_worker(store)
    (first, *others), held = start_one_of_two(store, worker, 1 + due)
    store.finish(worker, others, now=NOW)
    assert ids(hand_over(store, worker, [first])) == held[:passed]
