"""A program written against 0.13.0. It adds a step's credential, a lowered rate and a retried success to that of 0.12.0."""

from __future__ import annotations

from pathlib import Path

from released.programs import v0_12_0
from rota import Limit, State, current_job


class Program(v0_12_0.Program):
    def __init__(self, url: str, outbox: Path, version: int = 2) -> None:
        super().__init__(url, outbox, version)
        self.api_key = "first key"

        def authorize(cents: int, api_key: str) -> int:
            return cents

        @self.app.task(name="settle", queue="bank", keep_result=True, strict_steps="arguments", pausable=True)
        def settle(cents: int) -> int:
            job = current_job()
            authorized = job.step("authorize", authorize, cents, api_key=self.api_key)
            job.sleep("clearing", "1h")
            return authorized

        @self.app.task(name="quote", queue="bank", rate=Limit("24/d", name="quotes", burst=3))
        def quote() -> None: ...

        self.settle, self.quote = settle, quote

    def fill(self) -> dict[str, str]:
        """Also leave a job that sleeps after a step with a credential, and a retried success under a rate that is used up."""
        ids = super().fill()
        self.app.resume("*")
        settling, quotes = self.settle.enqueue(500), self.quote.enqueue_many([()] * 3)
        self.app.drain(queues=["bank"], schedules=False)
        assert [job.refresh().status for job in (settling, *quotes)] == [State.SCHEDULED, *[State.SUCCEEDED] * 3]
        self.app.set_limit("quotes", "1/30d", burst=2)
        quotes[0].retry()
        self.app.pause("*")
        return ids | {"settling": settling.id, "quote_again": quotes[0].id}
