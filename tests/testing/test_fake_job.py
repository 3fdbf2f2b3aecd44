"""A task that uses its job can be called directly inside `fake_job`."""

from __future__ import annotations

import asyncio

import pytest

from rota import NotSupported, Progress, Rota, WaitTimeout, current_job
from rota.testing import fake_job


def test_fake_job_records_what_a_task_reports_and_ends_with_its_block() -> None:
    app = Rota("memory://")

    @app.task
    async def approve(amount: int) -> tuple[int, bool]:
        job = current_job()
        job.progress(1, 2, "asking")
        await job.aemit("log", await job.astep("double", asyncio.sleep, 0, amount * 2))
        await job.asleep("pause", "1h")
        job.emit("log", await job.areceive("answer"))
        return job.attempt, job.should_stop

    with fake_job(attempt=2, signals={"answer": "yes"}) as job:
        job.should_stop = True
        assert asyncio.run(approve(21)) == (2, True)
        with pytest.raises(WaitTimeout):
            current_job().receive("other", timeout=60)
        with pytest.raises(NotSupported, match="drain"):
            current_job().gather("all", approve, [(1,)])
    assert (job.progress, job.emitted) == ([Progress(1, 2, "asking")], {"log": [42, "yes"]})
    assert (job.steps, job.sleeps) == ({"double": 42}, {"pause": "1h"})
    with pytest.raises(LookupError, match="fake_job"):
        current_job()
