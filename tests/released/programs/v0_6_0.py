"""A program written against 0.6.0. It adds superseded jobs, throttled attempts and inherited keys to the program of 0.5.0."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import msgspec

from released.programs import v0_5_0
from rota import Abandon, Every, Snooze, current_job


class Program(v0_5_0.Program):
    """`sweep_key` is the declared key of the task `sweep`."""

    def __init__(self, url: str, outbox: Path, version: int = 2, sweep_key: str = "sweep") -> None:
        super().__init__(url, outbox, version)
        task = self.app.task
        options: dict[str, Any] = {"queue": "documents", "keep_result": True}
        self.save = task(name="save", key=lambda document: document, replace=True, retry=600, **options)(self._save)
        self.publish = task(name="publish", **options)(self._publish)
        self.translate = task(name="translate", rate="10/s", **options)(self._translate)
        self.sweep = task(name="sweep", queue="sweeps", key=sweep_key)(lambda: None)

    def _save(self, document: str, text: str) -> str:
        if text == "busy":
            raise ConnectionError("the server is busy")
        if text == "invalid":
            raise Abandon("the text is invalid")
        return text

    def _publish(self) -> list[str]:
        return [parent.result() for parent in current_job().after()]

    def _translate(self) -> str:
        if not current_job().excused:
            raise Snooze(600, limit=True)
        return "translated"

    def fill(self) -> dict[str, str]:
        """Also leave debounced jobs that are superseded, outdated and retrying, a throttled job, and a schedule with a key."""
        ids = super().fill()
        self.app.resume("*")
        jobs = {
            "superseded": self.save.enqueue("letter", "busy"),
            "outdated": self.save.enqueue("memo", "invalid"),
            "retrying": self.save.enqueue("report", "busy"),
            "throttled": self.translate.enqueue(),
        }
        jobs["follower"] = self.publish.using(after=jobs["superseded"]).enqueue()
        self.app.drain(queues=["documents"])
        jobs["corrected"] = self.save.enqueue("memo", "corrected")
        self.app.drain(queues=["documents"])
        jobs["successor"] = self.save.enqueue("letter", "final")
        self.sweep.save_schedule(Every(900))
        self.app.pause("*")
        return ids | {name: job.id for name, job in jobs.items()}

    def contents(self) -> Any:
        found = {"sweeps": self.app.store.stored_schedules([("sweep", "default")])}
        return super().contents() | msgspec.json.decode(msgspec.json.encode(found))
