"""A program written against 0.2.0.dev0 (schema 29). It adds batches, job logs and audit records."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import msgspec

from released.programs import v0_2_0_dev0_schema25
from rota.admin import audit


class Program(v0_2_0_dev0_schema25.Program):
    """`calls` lists the items of each call of the batch."""

    def __init__(self, url: str, outbox: Path, digest_queue: str = "digests") -> None:
        super().__init__(url, outbox, digest_queue)
        self.calls: list[list[str]] = []
        options: dict[str, Any] = {"queue": "items", "keep_result": True, "retry": 30}
        self.index = self.app.batch(name="index", size=3, wait=60, by=lambda word: word[0], **options)(self._index)
        self.greet = self.app.task(name="greet", queue="greetings", keep_result=True, job_logs="all")(self._greet)

    def _index(self, words: list[str]) -> list[str | Exception]:
        self.calls.append(words)
        return [OSError("busy") if word == "retried" and len(words) > 1 else word.upper() for word in words]

    def _greet(self, name: str) -> str:
        print("hello,", name)
        return name

    def fill(self) -> dict[str, str]:
        """Also leave items that wait for their batch, their own time, a parent and a retry, and a batch that is full."""
        ids = super().fill()
        jobs = {word: self.index.enqueue(word) for word in ("rated", "retried", "read")}
        jobs["greet"] = self.greet.enqueue("Ada")
        self.app.drain(queues=["items", "greetings"])
        jobs |= {word: self.index.enqueue(word) for word in ("waits", "waits too", "full", "fuller", "fullest")}
        jobs["delayed"] = self.index.using(delay=3600).enqueue("delayed")
        jobs["parent"] = self.greet.enqueue("Grace")
        jobs["follows"] = self.index.using(after=[jobs["parent"]]).enqueue("pending")
        audit.record(self.app.store, "ops", "cli", "edit", "changed 1 job", self.app.now(), ids=[jobs["parent"].id])
        return ids | {name: job.id for name, job in jobs.items()}

    def contents(self) -> Any:
        return super().contents() | msgspec.json.decode(msgspec.json.encode({"audit": self.app.audit_log()}))
