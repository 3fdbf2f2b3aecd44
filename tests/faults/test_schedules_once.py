"""Each scheduled run is one job, even among workers that are killed or have skewed clocks."""

from __future__ import annotations

import random
import time
from collections import defaultdict

import pytest
from fleet import Fleet, ended

from rota import Every, Rota
from rota._utils.clock import SECOND, to_datetime
from rota.model.context_facts import SCHEDULE
from support.workers import eventually, wait_for_count

pytestmark = [pytest.mark.slow, pytest.mark.all_stores, pytest.mark.timeout(300)]


@pytest.mark.full(unless="sqlite")
def test_each_second_of_the_stores_clock_has_one_job(app: Rota, fleet: Fleet) -> None:
    def two_more() -> None:
        wait_for_count(lambda: len(app.jobs(limit=1_000)), len(app.jobs(limit=1_000)) + 2)

    wrong = 0 if app.url.startswith("sqlite") else 3_600  # a file has no clock but that of its workers
    began = app.store.health().now
    ahead, behind = (fleet.program("fault_hour", str(by), "fault_scheduled", "{}") for by in (wrong, -wrong))
    eventually(lambda: len(app.workers()) == 2 and app.jobs(status="succeeded"))
    two_more()
    ahead.kill()
    two_more()
    assert ended([behind])

    rows = [job.row for job in app.jobs(limit=1_000)]
    due = {row.id: SCHEDULE.read(row.context)[1] for row in rows}  # a job that was released at shutdown has a new `due`
    moments = sorted(due.values())
    [schedule] = app.schedules()
    assert moments == list(range(moments[0], schedule.next_at, SECOND))
    assert all(began < due[row.id] <= row.created_at <= app.store.health().now for row in rows)
    assert (schedule.last_at, schedule.missed) == (moments[-1], 0)


@pytest.mark.full(unless="postgres")
def test_saves_pauses_deletes_and_kills_give_one_job_for_each_run(app: Rota, fleet: Fleet) -> None:
    def now() -> int:
        return app.store.health().now

    def runs() -> dict[str, list[tuple[int, int]]]:
        found = defaultdict(list)
        for job in app.jobs(limit=100_000):
            name, at = SCHEDULE.read(job.row.context)
            found[name].append((at, job.row.created_at))
        return found

    workers = [fleet.worker() for _ in range(2)]
    eventually(lambda: len(app.workers()) == 2)
    rng = random.Random()
    start = to_datetime(now() - 2 * SECOND)
    quick = app.named("quick")
    steady = [f"steady {n}" for n in range(10)]
    changing = [f"changing {n}" for n in range(10)]
    for name in steady + changing:
        quick.save_schedule(Every(1, start=start, name=name))
    stopped: dict[str, int] = {}
    gaps = []
    for turn in range(150):
        time.sleep(0.02)
        quick.using(priority=turn).save_schedule(Every(1, start=start, name=rng.choice(steady)))
        if (name := rng.choice(changing)) in stopped:
            gaps.append((name, stopped.pop(name), now()))
            quick.save_schedule(Every(1, start=start, name=name))
            app.resume_schedule(quick, name)
        else:
            assert rng.choice([app.pause_schedule, app.delete_schedule])(quick, name)
            stopped[name] = now()
        if turn % 75 == 50:
            workers.pop(0).kill()
            workers.append(fleet.worker())
    eventually(lambda: all(len(runs()[name]) >= 5 for name in steady))
    for worker in workers:
        worker.kill()

    found = runs()
    for name, each in found.items():
        assert len({at for at, _ in each}) == len(each), name
    for schedule in app.schedules(search="steady"):
        times = sorted(at for at, _ in found[schedule.name])
        assert times == list(range(times[0], schedule.next_at, SECOND))
    for name, since, until in [*gaps, *((name, since, now()) for name, since in stopped.items())]:
        assert not [run for run in found[name] if since < run[1] < until]
        assert not [at for at, _ in found[name] if since < at < until]
