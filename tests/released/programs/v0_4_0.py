"""A program written against 0.4.0. It adds messages to keys, metadata and worker requests to the program of 0.3.0."""

from __future__ import annotations

from pathlib import Path
from typing import Any
from uuid import UUID

import msgspec

from released.programs import v0_3_0
from rota import current_job
from rota.model import WorkerRow

HOUR = 3_600_000_000


class Program(v0_3_0.Program):
    def __init__(self, url: str, outbox: Path, version: int = 2) -> None:
        super().__init__(url, outbox, version)
        options: dict[str, Any] = {"queue": "stalls", "keep_result": True}
        self.cart = self.app.task(name="cart", **options)(self._cart)
        self.auction = self.app.task(name="auction", **options)(self._auction)
        self.deliver = self.app.task(name="deliver", **options)(self._deliver)

    def _cart(self, label: str) -> list[str]:
        return [label, *(current_job().receive_next("item", str) for _ in range(2))]

    def _auction(self) -> list[str | None]:
        job = current_job()
        return [job.wait_any("cancel", "open"), job.wait_any("ask", "bid", "close")]

    def _deliver(self) -> str:
        def ring() -> str:
            raise ConnectionError(self.do("ring"))

        try:
            return current_job().using(max_attempts=2, retry=[600]).step("ring", ring)
        except ConnectionError:
            return "returned"

    def buy(self, item: str) -> Any:
        """Post an item to a key, with its name as the message's id and as the argument of a job that it starts."""
        return self.cart.using(key="ada").post("item", item, id=item, args=(item,))

    def fill(self) -> dict[str, str]:
        """Also leave messages to a key, arrivals, a step's attempt, metadata, a worker's request and a pause of all queues."""
        ids, app = super().fill(), self.app
        jobs = {"cart": self.buy("tea"), "auction": self.auction.enqueue()}
        jobs["deliver"] = self.deliver.using(metadata={"customer": "acme"}).enqueue()
        jobs["auction"].signal("open")
        app.drain(queues=["stalls"])
        for item in ("milk", "jam", "bread"):
            self.buy(item)
        jobs["auction"].post("bid", 1)
        jobs["auction"].signal("close")
        jobs["auction"].post("ask", 2)
        worker = WorkerRow(
            str(UUID(int=3)), "porter", "host", 7, ["gate"], [], 1, HOUR, "0.4.0", takes_requests=True, quiet=True
        )
        app.store.join(worker, app.now())
        app.stop_workers("porter")
        app.pause("*")
        return ids | {name: job.id for name, job in jobs.items()}

    def contents(self) -> Any:
        found = {"workers": self.app.workers(), "pauses": self.app.store.pauses()}
        return super().contents() | msgspec.json.decode(msgspec.json.encode(found))
