"""Schedules continue in the target from their last run in the source."""

from __future__ import annotations

from datetime import UTC, datetime

import pytest

from rota import Rota
from rota._utils.clock import to_datetime
from rota.admin.transfer import move
from rota.testing import Clock, drain_through

pytestmark = [pytest.mark.slow, pytest.mark.all_stores]


def test_a_move_neither_doubles_a_scheduled_run_nor_loses_one(urls: tuple[str, str]) -> None:
    clock = Clock(datetime(2030, 1, 1, tzinfo=UTC))
    with Rota(urls[0], clock=clock) as old, Rota(urls[1], clock=clock) as new:
        for app in (old, new):
            app.task(name="report")(lambda: None).schedule("@hourly")
        new.drain()  # so that the target has a schedule of its own, which is behind
        drain_through(old, hours=2)
        assert move(*urls).differences == []
        assert new.store.schedules()[1] == old.store.schedules()[1]
        assert new.drain() == []
        clock.move(minutes=70)
        new.drain()
        assert sorted(to_datetime(job.row.due).hour for job in new.jobs()) == [1, 2, 3]
