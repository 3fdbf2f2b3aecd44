"""Tests that a `WorkerChannel` behaves like `claim` and `finish`."""

from __future__ import annotations

from rota.model import ClaimRequest, Completion, Succeeded
from rota.stores.base import Store
from rota.testing.contract.channel_helpers import next_result, open_channel
from rota.testing.contract.helpers import join, new, put, queued


class Channels:
    def test_a_channel_claims_and_finishes_jobs(self, store: Store) -> None:
        worker = join(store)
        jobs = [queued(store) for _ in range(3)]
        with open_channel(store) as channel:
            channel.post(worker, [], ClaimRequest(worker, ("default",), 2))
            first = next_result(channel)
            assert [job.id for job in first.claimed] == jobs[:2]
            channel.post(
                worker,
                [Completion(job.id, job.claim, Succeeded()) for job in first.claimed],
                ClaimRequest(worker, ("default",), 2),
            )
            second = next_result(channel)
            assert second.counted == set(jobs[:2])
            assert [job.id for job in second.claimed] == jobs[2:]

    def test_a_channel_takes_as_many_requests_in_flight_as_it_declares(self, store: Store) -> None:
        worker = join(store)
        jobs = [queued(store) for _ in range(4)]
        with open_channel(store) as channel:
            for _ in range(channel.ahead):
                channel.post(worker, [], ClaimRequest(worker, ("default",), 1))
            claimed = [next_result(channel).claimed[0].id for _ in range(channel.ahead)]
            assert claimed == jobs[: channel.ahead]
            assert channel.answered() is None

    def test_an_empty_request_gets_a_reply(self, store: Store) -> None:
        with open_channel(store) as channel:
            channel.post(join(store), [])
            assert next_result(channel).claimed == []

    def test_a_channel_carries_megabytes_of_arguments_and_results(self, store: Store) -> None:
        worker = join(store)
        payload = '{"a":"%s"}' % ("x" * 1_000_000)
        put(store, *(new(args=payload) for _ in range(8)))
        with open_channel(store) as channel:
            channel.post(worker, [], ClaimRequest(worker, ("default",), 8))
            claimed = next_result(channel).claimed
            assert [len(job.args) for job in claimed] == [len(payload)] * 8
            channel.post(worker, [Completion(job.id, job.claim, Succeeded(payload)) for job in claimed])
            assert len(next_result(channel).counted) == 8

    def test_a_claim_that_resumes_behind_a_job_keeps_the_claim_order(self, store: Store) -> None:
        worker = join(store)
        first = [queued(store, priority=5) for _ in range(3)]
        low = queued(store, priority=-1)
        other = queued(store, queue="other", priority=-2)
        claimed = store.claim(ClaimRequest(worker, ("default",), 2))
        assert [job.id for job in claimed] == first[:2]
        high = queued(store, priority=9)
        behind = {"default": claimed[-1]}
        again = store.claim(ClaimRequest(worker, ("default", "other"), 10, behind=behind))
        assert [job.id for job in again] == [high, first[2], low, other]
