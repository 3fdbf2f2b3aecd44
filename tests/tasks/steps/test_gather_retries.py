"""A retry from a gather, and the priority of gathered jobs."""

from __future__ import annotations

from typing import Any

import pytest

from rota import Rota, current_job
from support.imports import Imports


@pytest.mark.parametrize(("handler", "from_step", "calls"), [("none", None, [1]), ("mark", "embed", [0, 1, 2])])
def test_only_a_plain_retry_keeps_the_successful_jobs_of_a_gather(app: Rota, handler, from_step, calls) -> None:
    """The steps after a caught error may have undone the work of those jobs, as a saga's do."""
    imports = Imports(app, handler)
    job = imports.failed()
    imports.broken.clear()
    job.retry(from_step=from_step)
    app.drain()
    assert (job.refresh().result(), sorted(imports.calls)) == ([0, 10, 20], calls)


@pytest.mark.parametrize("by_name", [False, True])
@pytest.mark.parametrize(
    ("declared", "given", "priority"), [({}, None, -10), ({"priority": 0}, None, 0), ({"priority": 3}, None, 3), ({}, 0, 0)]
)
def test_a_gathered_job_without_its_own_priority_inherits_its_parents(
    memory: Rota, declared: dict[str, Any], given: int | None, priority: int, by_name: bool
) -> None:
    child = memory.task(lambda: current_job().priority, name="child", keep_result=True, **declared)
    gathered = (memory.named("child") if by_name else child).using(priority=given)
    parent = memory.task(lambda: current_job().gather("all", gathered, [()]), name="parent", keep_result=True)
    job = parent.using(priority=-10).enqueue()
    memory.drain()
    assert job.refresh().result() == [priority]
