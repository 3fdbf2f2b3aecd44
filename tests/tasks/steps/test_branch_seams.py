"""Waits that are concurrent with other branches, combined with the other features of a task."""

from __future__ import annotations

import asyncio

from rota import Rota, current_job
from rota.execution.steps import branches
from support.patience import PATIENCE


def test_a_step_beside_a_wait_is_bounded_only_by_the_timeout(jobs_db, monkeypatch):
    monkeypatch.setattr(branches, "_MAX_LINGER", 0.05)  # applies only to a task without a timeout
    calls = []

    async def upload() -> None:
        calls.append("begun")
        await asyncio.sleep(0.3)
        calls.append("ended")

    with Rota(f"sqlite:///{jobs_db}") as app:

        @app.task(timeout=PATIENCE)
        async def publish() -> None:
            job = current_job()
            await asyncio.gather(job.areceive("processed"), job.astep("upload", upload))

        job = publish.enqueue()
        app.drain()
        assert calls == ["begun", "ended"]
        job.signal("processed", None)
        app.drain()
        assert (job.refresh().status, calls) == ("succeeded", ["begun", "ended"])
