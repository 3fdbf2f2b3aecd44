"""A program written against 0.3.0. It adds task versions, messages, lasting keys and retentions to the program of 0.2.0."""

from __future__ import annotations

from datetime import timedelta
from pathlib import Path
from typing import Any

import msgspec
from starlette.testclient import TestClient

from released.programs import v0_2_0
from released.programs.v0_1_0_schema11 import START
from rota import Abandon, Cron, Every, Limit, current_job
from rota.http import Api, Grant

DAY = timedelta(days=1)


class Program(v0_2_0.Program):
    """`version` is that of the task `tour`."""

    def __init__(self, url: str, outbox: Path, version: int = 2) -> None:
        super().__init__(url, outbox)
        task = self.app.task
        self.tour = task(name="tour", queue="stage", keep_result=True, version=version)(self._tour)
        self.chat = task(name="chat", queue="stage", keep_result=True)(self._chat)
        self.season = task(name="season", queue="stage", keep_result=True)(self._season)
        self.ticket = task(name="ticket", queue="tickets")(self._ticket)
        self.receipt = task(name="receipt", queue="stage", keep_succeeded="90d")(lambda: None)
        rate = Limit("1/h", name="sales", key=lambda agent: agent)
        self.sell = task(name="sell", queue="sales", rate=rate)(lambda agent: None)
        self.show = task(name="show", queue="shows")(self.do)
        self.seat = self.app.batch(name="seat", queue="seats", size=2, wait=60, retry=600)(self._seat)

    def _tour(self) -> int:
        current_job().sleep("travel", 600)
        return current_job().version

    def _chat(self) -> list[str]:
        return list(iter(lambda: current_job().receive_next("line", str), "bye"))

    def _season(self, number: int) -> int:
        job = current_job()
        job.step("play", self.do, f"play {number}")
        job.sleep("break", 600 if number == 2 else 0)
        if number < 3:
            job.continue_as_new(number + 1)
        return number

    def _ticket(self, number: int) -> None:
        if number < 0:
            raise Abandon("sold out")

    def _seat(self, guests: list[str]) -> None:
        if "rude" in guests:
            raise ValueError("a guest is rude")

    def request(self, number: int) -> Any:
        """Enqueue a ticket over HTTP, always with the same `Idempotency-Key`, and return the response."""
        with TestClient(Api(self.app, authorize=lambda request: Grant("ada", tasks=["ticket"]))) as client:
            return client.post("/v1/tasks/ticket/jobs", json={"args": [number]}, headers={"Idempotency-Key": "order-7"})

    def fill(self) -> dict[str, str]:
        """Also leave a versioned job, messages, a continued job, lasting keys, a key's size, retentions and schedules."""
        ids, app, ticket = super().fill(), self.app, self.ticket
        jobs = {"tour": self.tour.enqueue(), "chat": self.chat.enqueue(), "season": self.season.enqueue(1)}
        jobs |= {"receipt": self.receipt.enqueue(), "ticket": ticket.enqueue(0), "sold out": ticket.enqueue(-1)}
        jobs["orphan"] = ticket.using(after=jobs["sold out"]).enqueue(1)
        jobs["forever"] = ticket.using(key="forever", key_until="forever").enqueue(2)
        jobs["daily"] = ticket.using(key="daily", key_until="24h").enqueue(3)
        jobs["requested"] = app.get(self.request(4).json()["id"])
        jobs |= {guest: self.seat.enqueue(guest) for guest in ("rude", "polite")}
        app.set_limit("sales", "1/m", key="acme")
        jobs |= {f"{agent} {number}": self.sell.enqueue(agent) for agent in ("acme", "other") for number in (1, 2)}
        jobs["chat"].post("line", "read", id="event-1")
        app.drain(queues=["stage", "tickets", "sales", "seats"])
        jobs["chat"].post("line", "unread", id="event-2")
        jobs["forever"].delete()
        self.show.save_schedule(Cron("0 20 * * *", start=START + DAY, until=START + 3 * DAY, name="bounded"), "bounded")
        summer = START.replace(month=3, day=28)
        self.show.save_schedule(Every(DAY, start=summer, zone="Europe/Berlin", name="zoned"), "zoned")
        self.show.using(key="once", key_until="forever").save_schedule(Cron("0 20 * * *", name="once"), "once")
        return ids | {name: job.id for name, job in jobs.items()}

    def contents(self) -> Any:
        store: Any = self.app.store
        found = {
            "keys": store.list_keys(100),
            "key sizes": [[each.name, each.key, each.size] for each in store.list_key_sizes(100)],
            "retentions": store.retentions(),
            "shows": store.stored_schedules([("show", name) for name in ("bounded", "once", "zoned")]),
        }
        return super().contents() | msgspec.json.decode(msgspec.json.encode(found))
