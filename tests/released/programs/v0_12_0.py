"""A program written against 0.12.0. It adds a declared sequence, a paused key and an override's burst to that of 0.11.0."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import msgspec

from released.programs import v0_11_0
from rota import Abandon, Limit, State


class Program(v0_11_0.Program):
    def __init__(self, url: str, outbox: Path, version: int = 2) -> None:
        super().__init__(url, outbox, version)
        self.is_ledger_closed = False
        self.booked: list[int] = []

        @self.app.task(name="book", queue="ledger", sequence=lambda account: f"account:{account}", halt=True)
        def book(account: int, cents: int) -> None:
            if self.is_ledger_closed:
                raise Abandon("the ledger is closed")
            self.booked.append(cents)

        @self.app.task(name="export", queue="ledger", rate=Limit("1/d", name="exports", key=lambda customer: customer))
        def export(customer: str) -> None: ...

        self.book, self.export = book, export

    def fill(self) -> dict[str, str]:
        """Also leave a halted sequence, a job that a paused key holds, and a key with a burst of its own."""
        ids = super().fill()
        self.app.resume("*")
        self.app.declare()
        self.app.set_limits("exports", {"acme": "2/d"}, burst=3)
        self.app.pause_limit("exports", key="globex", by="operator")
        self.is_ledger_closed = True
        halted, behind, unpaid = self.book.enqueue(7, 500), self.book.enqueue(7, -200), self.export.enqueue("globex")
        self.app.drain(queues=["ledger"], schedules=False)
        assert [job.refresh().status for job in (halted, behind, unpaid)] == [State.FAILED, State.SCHEDULED, State.HELD]
        self.app.pause("*")
        return ids | {"book_halted": halted.id, "book_behind": behind.id, "export_paused": unpaid.id}

    def contents(self) -> Any:
        found = {"book": self.app.store.declared("book"), "paused keys": self.app.store.paused_partitions(self.app.now())}
        return super().contents() | msgspec.json.decode(msgspec.json.encode(found))
