"""Retrying a job with the followers that were cancelled because of it."""

from __future__ import annotations

import pytest

from rota import MoveRefused, Rota, outputs
from support.app_helpers import states
from support.workflows import Flow


def test_followers_are_revived_through_all_levels_parents_first(app: Rota) -> None:
    flow = Flow(app)
    flow.broken = {2}
    root = flow.square.enqueue(2)
    second = flow.square.enqueue(root.output)
    third = flow.square.enqueue(second.output)
    both = flow.total.enqueue(outputs([root, third]))  # a follower of the first level and of the third
    unwanted = flow.square.using(after=root).enqueue(7)
    its_follower = flow.square.using(after=unwanted).enqueue(8)
    unwanted.cancel()
    app.drain()
    assert f"rota jobs retry {root.id} --followers" in str(third.explain())
    flow.broken = set()
    app.retry(root.id, followers=True)
    app.drain()
    assert (both.result(), flow.ran) == (260, [2, 4, 16])
    assert states(unwanted, its_follower) == ["cancelled", "cancelled"]


def test_a_cancellation_that_no_worker_has_passed_on_does_not_undo_the_retry(app: Rota) -> None:
    flow = Flow(app)
    root = flow.square.enqueue(2)
    last = flow.square.enqueue(flow.square.enqueue(root.output).output)
    root.cancel()
    root.retry(followers=True)
    app.drain()
    assert last.result() == 256


def test_followers_of_a_refused_job_stay_cancelled(memory: Rota) -> None:
    flow = Flow(memory)
    root = flow.square.using(key="only").enqueue(2)
    follower = flow.square.enqueue(root.output)
    root.cancel()
    flow.square.using(key="only").enqueue(3)
    with pytest.raises(MoveRefused, match="has its key"):
        root.retry(followers=True)
    assert states(follower) == ["cancelled"]
