"""A transfer copies the history."""

from __future__ import annotations

import pytest

from rota import Rota
from rota.admin.transfer import move
from support.apps import Clock

pytestmark = [pytest.mark.slow, pytest.mark.all_stores]


def test_the_history_of_the_source_replaces_that_of_the_target(urls: tuple[str, str]) -> None:
    clock = Clock()
    with Rota(urls[1], clock=clock, keep_succeeded=0) as target:
        target.task(name="trial")(lambda: None).enqueue()
        target.drain()
    with Rota(urls[0], clock=clock) as source:
        task = source.task(name="greet", queue="mail")(lambda: None)
        for seconds in (0, 120, 0):  # the last batch stays pending
            clock.forward(seconds)
            task.enqueue()
            source.drain()
        task.enqueue()
        source.pause("mail")
        clock.forward(30)
        source.resume("mail")
        expected = source.history(), source.history_by("task"), source.history_totals()
    assert expected[0].total.succeeded == 3
    assert move(*urls).differences == []
    with Rota(urls[1], clock=clock) as target:
        assert (target.history(), target.history_by("task"), target.history_totals()) == expected
        assert target.stats().oldest_wait == 0


def test_an_outage_whose_jobs_are_not_kept_outlasts_a_transfer(urls: tuple[str, str]) -> None:
    clock = Clock()
    with Rota(urls[0], clock=clock, keep_failed=0) as source:
        source.task(name="pay", retry=False)(lambda: 1 / 0).enqueue_many([()] * 3)
        source.drain()
    assert move(*urls).differences == []
    clock.forward(7_200)
    with Rota(urls[1], clock=clock) as target:
        assert [(each.task, each.severity) for each in target.check(jobs=True) if each.task] == [("pay", "critical")]
