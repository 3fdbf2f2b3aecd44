"""A task that gathers three calls, of which the second fails."""

from __future__ import annotations

from typing import Any

from rota import Job, JobFailed, Rota, current_job


class Imports:
    """`handler` is what the task does about the gather's error: "mark" or "none"."""

    def __init__(self, app: Rota, handler: str = "mark") -> None:
        self.app = app
        self.calls: list[int] = []
        self.broken = {1}

        @app.task(name="embed", retry=None, keep_result=True)
        def embed(number: int) -> int:
            self.calls.append(number)
            if number in self.broken:
                raise ConnectionError("provider down")
            return 10 * number

        @app.task(name="ingest", keep_result=True)
        def ingest(parts: int) -> list[int]:
            job = current_job()
            try:
                return job.gather("embed", embed, [(n,) for n in range(parts)])
            except JobFailed:
                if handler == "mark":
                    job.step("mark", lambda: None)
                raise

        self.ingest = ingest

    def failed(self) -> Job[Any]:
        job = self.ingest.enqueue(3)
        self.app.drain()
        self.calls.clear()
        return job.refresh()
