"""A program written against 0.11.0. It adds a step's retry and an error that quotes a secret to that of 0.10.0."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path

from released.programs import v0_10_0
from rota import State, current_job

API_KEY = "sk-live-4eC39HqLyjWDarjt"


@dataclass
class Parcel:
    weight: int
    carrier: str = "post"


class Program(v0_10_0.Program):
    def __init__(self, url: str, outbox: Path, version: int = 2) -> None:
        super().__init__(url, outbox, version)
        del self.flows["nested"]  # this release refuses a wait inside a step
        self.is_carrier_down = False

        def book(parcel: Parcel) -> str:
            if self.is_carrier_down:
                raise OSError("the carrier is unavailable")
            return parcel.carrier

        @self.app.task(name="ship", queue="parcels", keep_result=True)
        def ship(parcel: Parcel) -> list[object]:
            job = current_job()
            weight = job.step("weigh", lambda parcel: parcel.weight, parcel)
            return [weight, job.using(retry="1h", max_attempts=3).step("book", book, parcel)]

        def refuse(api_key: str) -> None:
            raise PermissionError(f"{api_key} has expired")

        @self.app.task(name="track", queue="parcels", max_attempts=1)
        def track(api_key: str) -> None:
            current_job().step("ask", refuse, api_key)

        self.ship, self.track = ship, track

    def fill(self) -> dict[str, str]:
        """Also leave a job that waits for a step's retry, and one that a step's error has failed."""
        ids = super().fill()
        self.app.resume("*")
        self.is_carrier_down = True
        shipping, tracking = self.ship.enqueue(Parcel(3)), self.track.enqueue(API_KEY)
        self.app.drain(queues=["parcels"], schedules=False)
        assert (shipping.refresh().status, tracking.refresh().status) == (State.SCHEDULED, State.FAILED)
        self.app.pause("*")
        return ids | {"shipping": shipping.id, "tracking": tracking.id}
