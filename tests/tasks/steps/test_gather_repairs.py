"""A retry from a gather, and the priority of gathered jobs."""

from __future__ import annotations

from typing import Any

import pytest
from msgspec.structs import replace

from rota import ConfigError, Rota, current_job
from rota.admin.arguments import retry_edited
from rota.admin.bulk import BulkChange, Change
from rota.model import Transition
from support.imports import Imports

every_store = pytest.mark.all_stores


@every_store
@pytest.mark.parametrize("at_most_once", [False, True])
@pytest.mark.parametrize("handler", ["mark", "none", "wait", "go on"])
def test_a_retry_from_a_failed_gather_repeats_only_its_unsuccessful_jobs(app: Rota, handler: str, at_most_once: bool) -> None:
    imports = Imports(app, handler, at_most_once=at_most_once)
    assert imports.repair(imports.failed()) == ([0, 10, 20], [1])


@every_store
@pytest.mark.parametrize("options", [{"timeout": 60}, {"fail_fast": True}], ids=["timeout", "fail_fast"])
def test_a_gather_that_may_end_early_is_repaired(app: Rota, options: dict[str, Any]) -> None:
    imports = Imports(app, **options)
    result, calls = imports.repair(imports.failed())
    assert (result, 0 in calls) == ([0, 10, 20], False)


def test_a_gather_among_branches_is_repaired(memory: Rota) -> None:
    imports = Imports(memory)
    job = imports.branched.enqueue(3)
    memory.drain()
    assert imports.repair(job) == ([0, 10, 20], [1])


def test_a_retry_from_a_successful_gather_repeats_all_its_jobs(memory: Rota) -> None:
    imports = Imports(memory)
    job = imports.failed()
    imports.repair(job)
    assert imports.repair(job) == ([0, 10, 20], [0, 1, 2])


@every_store
@pytest.mark.parametrize("is_deleted", [False, True])
def test_a_job_that_has_succeeded_since_is_not_repeated(app: Rota, is_deleted: bool) -> None:
    imports = Imports(app, at_most_once=True)
    job, child = imports.failed(), imports.failed_child()
    imports.broken.clear()
    child.retry()
    app.drain()
    if is_deleted:
        child.delete()
    assert imports.repair(job) == ([0, 10, 20], [])


@every_store
@pytest.mark.parametrize(("handler", "calls"), [("mark", [1]), ("wait", [0, 1, 2])])
def test_a_deleted_job_is_enqueued_again(app: Rota, handler: str, calls: list[int]) -> None:
    imports = Imports(app, handler)
    job = imports.failed()
    imports.failed_child().delete()
    assert imports.repair(job) == ([0, 10, 20], calls)


def test_a_deleted_job_that_a_run_refuses_to_replace_needs_the_whole_gather(memory: Rota) -> None:
    memory.task(lambda: None, name="other", at_most_once=True)
    imports = Imports(memory)
    job = imports.failed()
    imports.failed_child().delete()
    assert [imports.repair(job) for _ in range(2)] == [(None, []), ([0, 10, 20], [0, 1, 2])]


def test_a_deleted_job_never_repeats_the_successful_calls_that_run_at_most_once(memory: Rota) -> None:
    imports = Imports(memory, at_most_once=True)
    job = imports.failed()
    imports.failed_child().delete()
    with pytest.raises(ConfigError, match="cannot be repeated alone"):
        job.retry(from_step="embed")
    job.retry(fresh=True)
    imports.broken.clear()
    memory.drain()
    assert job.refresh().result() == [0, 10, 20]


def test_calls_that_a_deploy_has_changed_get_new_jobs_in_a_second_retry(memory: Rota) -> None:
    imports = Imports(memory)
    job = imports.failed()
    imports.first = 2
    for _ in range(2):
        job.retry(from_step="embed")
        memory.drain()
    assert job.refresh().result() == [20, 30, 40]


@pytest.mark.parametrize("followers", [False, True])
def test_new_arguments_keep_no_job_of_the_gather(memory: Rota, followers: bool) -> None:
    imports = Imports(memory)
    job = imports.failed()
    bulk = BulkChange(memory.store, Change(Transition.RETRY, followers=followers, from_step="embed"), (), memory.now)
    retry_edited(bulk, job.row, replace(job.row, args=job.row.args.replace("3", "1")), ["parts"], fresh=None)
    memory.drain()
    assert (job.refresh().result(), imports.calls) == ([0], [0])


@pytest.mark.parametrize("by_name", [False, True])
@pytest.mark.parametrize(
    ("declared", "given", "priority"), [({}, None, -10), ({"priority": 0}, None, 0), ({"priority": 3}, None, 3), ({}, 0, 0)]
)
def test_a_gathered_job_inherits_a_priority_that_nothing_sets(
    memory: Rota, declared: dict[str, Any], given: int | None, priority: int, by_name: bool
) -> None:
    child = memory.task(lambda: current_job().priority, name="child", keep_result=True, **declared)
    gathered = (memory.named("child") if by_name else child).using(priority=given)
    parent = memory.task(lambda: current_job().gather("all", gathered, [()]), name="parent", keep_result=True)
    job = parent.using(priority=-10).enqueue()
    memory.drain()
    assert job.refresh().result() == [priority]
