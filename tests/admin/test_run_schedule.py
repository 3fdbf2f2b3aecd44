"""`Rota.run_schedule`."""

from __future__ import annotations

import pytest

from rota import ConfigError, Cron, Rota

pytestmark = pytest.mark.slow


def report(region: str) -> None: ...


def test_the_job_is_enqueued_now_and_the_schedule_stays(app: Rota) -> None:
    app.task(report, name="report").using(priority=5, key="report").schedule("@yearly", "world")
    assert app._core.schedule_registry is not None
    app._core.schedule_registry.step(app.store, "worker", None)
    before = app.schedules()
    job = app.run_schedule("report")
    assert (job.row.state, job.row.priority, job.row.args) == ("queued", 5, '{"region":"world"}')
    assert app.schedules() == before
    again = app.run_schedule("report")
    assert (again.id, again.existed) == (job.id, True)


def test_the_schedule_must_be_declared_and_unambiguous(memory: Rota) -> None:
    with pytest.raises(ConfigError, match="declares no schedule for task 'report'"):
        memory.run_schedule("report")
    task = memory.task(report, name="report")
    for region in ("asia", "europe"):
        task.schedule(Cron("@daily", name=region), region)
    with pytest.raises(ConfigError, match="several schedules: pass one of the names 'asia', 'europe'"):
        memory.run_schedule("report")
    with pytest.raises(ConfigError, match="no schedule named 'mars'"):
        memory.run_schedule("report", "mars")
    assert memory.run_schedule("report", "europe").row.args == '{"region":"europe"}'
