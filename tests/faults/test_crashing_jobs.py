"""Only the jobs that kill their worker fail."""

import pytest
from fleet import Fleet

from rota import Rota, State
from rota.model import Filter
from support.workers import eventually

pytestmark = pytest.mark.slow


@pytest.mark.all_stores
@pytest.mark.timeout(300)
@pytest.mark.full(unless="sqlite")
def test_the_neighbours_of_several_crashing_jobs_succeed_with_three_attempts(app: Rota, fleet: Fleet) -> None:
    assert fleet.program("fault_crashing").wait() == 0
    for _ in range(20):
        worker = fleet.program("rota", "worker", "--app", "fault_crashing:app", "--burst", "--concurrency", "20")
        if worker.wait() == 0:
            break
        for row in app.store.workers():
            app.store.expire(row.id, None)
        app.store.rescue(100, None)
        # A burst does not wait for the suspects that an earlier worker has postponed.
        eventually(lambda: app.store.promote(100, None).next_in is None)
    jobs = app.store.find(Filter(tuple(State)), 100)
    assert [job.state for job in jobs] == [State.FAILED if "-1" in job.args else State.SUCCEEDED for job in jobs]
    named = {each.job for each in app.check(jobs=True) if each.name == "crashing"}
    assert (len(named), named) == (4, {job.id for job in jobs if job.state is State.FAILED})
