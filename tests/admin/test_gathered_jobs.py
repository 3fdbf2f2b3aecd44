"""An operator's edit or explanation of a workflow reaches the jobs that it has gathered."""

import pytest

from rota import admin, current_job
from rota.admin.steps import priorities, waits

pytestmark = pytest.mark.all_stores


def workflow(app, leaves=1, **options):
    """Return a job that gathers `part`, which gathers `leaf`. No worker serves the queue of `leaf`."""
    leaf = app.task(lambda: None, name="leaf", queue="unserved")

    @app.task(name="part")
    def part() -> None:
        current_job().gather("leaves", leaf.using(**options), [()] * leaves)

    @app.task(name="sync")
    def sync() -> None:
        current_job().gather("parts", part, [()])

    job = sync.enqueue()
    app.drain(["default"])
    return job


@pytest.mark.parametrize(("options", "expected"), [({}, 5), ({"priority": 0}, 0)], ids=["inherited", "own and equal"])
def test_an_edited_priority_goes_to_the_jobs_that_inherited_it(clocked, monkeypatch, options, expected):
    monkeypatch.setattr(priorities, "_PAGE", 2)
    job = workflow(clocked, leaves=3, **options)
    job.edit(priority=5, queue="urgent")
    found = sorted((each.task, each.queue, each.priority) for each in clocked.jobs())
    assert found == [*[("leaf", "unserved", expected)] * 3, ("part", "default", 5), ("sync", "urgent", 5)]
    clocked.drain()
    assert job.refresh().status == "succeeded"


def test_a_job_whose_priority_was_edited_by_hand_keeps_it(clocked):
    job = workflow(clocked, leaves=3)
    raised, lowered, other = clocked.jobs(task="leaf")
    raised.edit(priority=50)
    job.edit(priority=5)
    lowered.edit(priority=0)
    job.edit(priority=7)
    assert [each.refresh().priority for each in (raised, lowered, other)] == [50, 0, 7]


def test_a_job_that_was_running_during_an_edit_follows_the_next_one(clocked):
    leaf = clocked.task(lambda: None, name="leaf", queue="unserved")

    @clocked.task(name="part")
    def part() -> None:
        job.edit(priority=5)
        current_job().gather("leaves", leaf, [()])

    job = clocked.task(lambda: current_job().gather("parts", part, [()]), name="sync", priority=-2).enqueue()
    clocked.drain(["default"])
    assert sorted(each.priority for each in clocked.jobs()) == [-2, -2, 5]
    job.edit(priority=5)
    assert [each.priority for each in clocked.jobs()] == [5, 5, 5]


def test_a_bulk_edit_passes_its_priority_on(clocked):
    workflow(clocked)
    clocked.edit_all(admin.where(task="sync"), priority=5)
    assert [each.priority for each in clocked.jobs()] == [5, 5, 5]


def test_the_explanation_of_a_gather_has_one_of_its_waiting_jobs(clocked, monkeypatch):
    monkeypatch.setattr(waits, "_MAX_LINKS", 1)
    job = workflow(clocked, leaves=4)
    first, waiting, *others = sorted(clocked.jobs(task="leaf"), key=lambda each: each.id)
    for each in (first, *others):
        each.cancel()
    clocked.pause("unserved")
    text = str(job.explain())
    assert text.endswith(f"One of the gathered jobs is {waiting.id} (leaf), which is queued:\n{waiting.explain()}")
