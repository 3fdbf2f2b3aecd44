"""A program written against 0.5.0. It adds declared keys and the owners of jobs to the program of 0.4.0."""

from __future__ import annotations

from pathlib import Path
from typing import Any
from uuid import UUID

from starlette.testclient import TestClient

from released.programs import v0_4_0
from released.programs.v0_4_0 import HOUR
from rota.http import Api, Grant
from rota.model import WorkerRow


class Program(v0_4_0.Program):
    def __init__(self, url: str, outbox: Path, version: int = 2) -> None:
        super().__init__(url, outbox, version)
        task = self.app.task
        options: dict[str, Any] = {"queue": "desk", "keep_result": True}
        self.catalogue = task(name="catalogue", key="all", delay=600, replace=True, max_delay=900, **options)(self._title)
        self.lend = task(name="lend", key=lambda title: f"loan:{title}", key_until="24h", **options)(self._title)
        self.reserve = task(name="reserve", delay=300, **options)(self._title)

    def _title(self, title: str) -> str:
        return title

    def reader(self, name: str) -> TestClient:
        """Return an HTTP client that sees only the jobs that this user has enqueued."""
        return TestClient(Api(self.app, authorize=lambda request: Grant(name, tasks=["reserve"], own=True)))

    def fill(self) -> dict[str, str]:
        """Also leave declared keys, a delay and a debounce, jobs with owners, and a worker's queue cap and supervisor."""
        ids, app = super().fill(), self.app
        ids |= {"catalogue": self.catalogue.enqueue("Emma").id, "lend": self.lend.enqueue("Emma").id}
        for name, title in (("ada", "Ulysses"), ("ada", "Walden"), ("bob", "Ivanhoe")):
            with self.reader(name) as client:
                ids[title] = client.post("/v1/tasks/reserve/jobs", json={"args": [title]}).json()["id"]
        app.get(ids["Ulysses"]).cancel()
        worker = WorkerRow(
            str(UUID(int=4)), "clerk", "host", 8, ["attic"], [], 4, HOUR, "0.5.0", queue_slots={"attic": 2}, supervisor="head"
        )
        app.store.join(worker, app.now())
        return ids
