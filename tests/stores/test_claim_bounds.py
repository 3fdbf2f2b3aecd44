"""The built-in stores honour a claim's `max_bytes` and `skip_paused`, which other stores may ignore."""

from __future__ import annotations

from collections.abc import Callable

import pytest
from msgspec.structs import replace

from rota._utils.clock import SECOND, Micros
from rota._utils.wakeup import Wakeup
from rota.model import Claimed, ClaimRequest, Completion, Handover, State, Succeeded
from rota.stores.base import Store
from rota.testing.contract.channel_helpers import next_result, open_channel
from rota.testing.contract.helpers import NOW, ids, new, put, state
from rota.testing.contract.limits.helpers import MAIL, ONE, admit_all, job, join_worker

Claim = Callable[[ClaimRequest, Micros], list[Claimed]]
QUEUES = pytest.mark.parametrize("queues", [tuple("a"), tuple("ab"), tuple("abcdef")], ids="".join)


@pytest.fixture(params=["plain", "resumed", "limits"])
def claim(request: pytest.FixtureRequest, store: Store) -> Claim:
    """Each way in which a worker claims queued jobs."""
    behind = (
        {"a": Claimed(new().id, task="t", queue="a", args="", claim=1, excused=0, max_attempts=1)}
        if request.param == "resumed"
        else {}
    )
    if request.param == "limits":
        return lambda ask, now: store.admit(replace(ask, slots=ask.limit), ONE, now).claimed
    return lambda ask, now: store.claim(replace(ask, behind=behind), now)


def _args(text: str) -> str:
    return f'[["{text}"],{{}}]'


@QUEUES
def test_a_claim_ends_with_the_job_that_reaches_max_bytes(store: Store, claim: Claim, queues: tuple[str, ...]) -> None:
    sizes = [0, 0, 60_000, 0, 60_000, 300_000, 0, 0]
    jobs = [new(queue=queues[n % len(queues)], args=_args("x" * size), priority=-n) for n, size in enumerate(sizes)]
    put(store, *reversed(jobs))
    request = ClaimRequest(join_worker(store), queues, 100, max_bytes=100_000)
    for expected in (jobs[:5], jobs[5:6], jobs[6:]):
        assert {state(store, each.id) for each in expected} == {State.QUEUED}
        assert [(each.id, each.args) for each in claim(request, NOW)] == [(each.id, each.args) for each in expected]
        assert {state(store, each.id) for each in expected} == {State.RUNNING}


def test_a_claim_cut_at_max_bytes_is_recognised_with_multibyte_arguments(store: Store, claim: Claim) -> None:
    put(store, *(new(args=_args("\N{ROCKET}" * 10_000)) for _ in range(20)))
    request = ClaimRequest(join_worker(store), ("default",), 100, max_bytes=100_000)
    claimed = claim(request, NOW)
    assert 0 < len(claimed) <= 10
    assert request.may_be_cut(each.args for each in claimed)


def test_large_held_jobs_do_not_hide_the_jobs_behind_them(store: Store) -> None:
    first, *held = (new("mail", args=_args("x" * 15_000)) for _ in range(12))
    put(store, first, *held, last := new())
    request = ClaimRequest(join_worker(store), ("default",), 100, slots=100, max_bytes=100_000)
    assert ids(store.admit(request, ONE, NOW).claimed) == [first.id, last.id]


@QUEUES
def test_a_claim_skips_a_queue_until_its_pause_ends(store: Store, claim: Claim, queues: tuple[str, ...]) -> None:
    store.pause("a", span=SECOND, now=NOW)
    paused, *others = (new(queue=queue) for queue in queues)
    put(store, paused, *others)
    request = ClaimRequest(join_worker(store), queues, 100, skip_paused=True)
    assert ids(claim(request, NOW + SECOND - 1)) == ids(others)
    assert ids(claim(request, NOW + SECOND)) == [paused.id]


def test_a_permit_is_not_handed_over_in_a_paused_queue(store: Store) -> None:
    worker = join_worker(store)
    put(store, job(), job())
    [running] = admit_all(store, worker, ONE)
    store.pause("default", now=NOW)
    request = ClaimRequest(worker, ("default",), 1, handover=Handover((MAIL,), {MAIL: (1, ("mail",))}), skip_paused=True)
    with open_channel(store) as channel:
        channel.post(worker, [Completion(running.id, running.claim, Succeeded(), permits=((MAIL, ""),))], request, NOW)
        assert next_result(channel).claimed == []


def test_a_worker_that_went_idle_after_the_pause_gets_no_job(store: Store) -> None:
    worker = join_worker(store)
    wakeup = Wakeup()
    store.pause("default", now=NOW)
    store.set_idle(worker, True)
    with open_channel(store) as channel:
        for _ in range(2):  # the first wait subscribes
            channel.wait(0.05, wakeup, ClaimRequest(worker, ("default",), 1, skip_paused=True))
        put(store, late := new())
        assert state(store, late.id) is State.QUEUED
    wakeup.close()
