"""A task that gathers three calls, of which the second fails."""

from __future__ import annotations

import asyncio
from typing import Any

from rota import Job, JobFailed, Rota, current_job


class Imports:
    """`handler` is what the task does about the gather's error: "mark", "none", "wait" or "go on"."""

    def __init__(self, app: Rota, handler: str = "mark", *, at_most_once: bool = False, **options: Any) -> None:
        self.app = app
        self.calls: list[int] = []
        self.broken = {1}
        self.first = 0

        @app.task(name="embed", retry=None, keep_result=True, at_most_once=at_most_once)
        def embed(number: int) -> int:
            self.calls.append(number)
            if number in self.broken:
                raise ConnectionError("provider down")
            return 10 * number

        @app.task(name="ingest", keep_result=True)
        def ingest(parts: int) -> list[int] | None:
            job = current_job()
            try:
                return job.gather("embed", embed, [(self.first + n,) for n in range(parts)], **options)
            except JobFailed:
                if handler != "none":
                    job.step("mark", lambda: None)
                if handler == "wait":
                    job.receive("fixed")
                if handler != "go on":
                    raise
            return None

        @app.task(name="branched", keep_result=True)
        async def branched(parts: int) -> list[int]:
            job = current_job()
            gather = job.agather("embed", embed, [(n,) for n in range(parts)])
            try:
                return (await asyncio.gather(gather, job.astep("beside", asyncio.sleep, 0)))[0]
            except JobFailed:
                await job.astep("mark", asyncio.sleep, 0)
                raise

        self.ingest, self.branched = ingest, branched

    def failed(self) -> Job[Any]:
        job = self.ingest.enqueue(3)
        self.app.drain()
        self.calls.clear()
        return job.refresh()

    def failed_child(self) -> Job[Any]:
        [child] = self.app.jobs(status="failed", task="embed")
        return child

    def repair(self, job: Job[Any]) -> tuple[list[int] | None, list[int]]:
        """Fix the cause, and retry from the gather. Return the job's result, if it has one, and the calls."""
        self.broken.clear()
        self.calls.clear()
        job.retry(from_step="embed")
        self.app.drain()
        return job.result() if job.refresh().status == "succeeded" else None, sorted(self.calls)
