"""A program written against 0.1.0 (schema 16): half-done workflows, history, expiry and debounce."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import msgspec

from released.programs.v0_1_0_schema11 import START
from rota import Abandon, Rota, current_job, outputs
from rota.testing import Clock


class Program:
    """The app and its tasks, on a clock that moves only when told to."""

    def __init__(self, url: str, outbox: Path) -> None:
        self.clock = Clock(START)
        self.app = app = Rota(url, clock=self.clock, keep_succeeded=None, keep_failed=None, keep_cancelled=None)
        self.effects: list[str] = []
        self.broken = False

        @app.task(name="square", keep_result=True)
        def square(n: int) -> int:
            if self.broken and n == 7:
                raise Abandon("seven is broken")
            self.effects.append(f"square {n}")
            return n * n

        @app.task(name="total", keep_result=True)
        def total(parts: list[int]) -> int:
            return sum(parts)

        @app.task(name="report", keep_result=True)
        def report() -> list[int]:
            return [parent.result() for parent in current_job().after()]

        @app.task(name="checkout", keep_result=True)
        def checkout(numbers: list[int], queue: str) -> list[Any]:
            job = current_job()
            payment = job.step("charge", lambda: self.effects.append("charge") or "payment-1")
            squares = job.gather("squares", square.using(queue=queue), [(n,) for n in numbers])
            job.sleep("cool off", 600)
            return [payment, *squares]

        self.square, self.total, self.report, self.checkout = square, total, report, checkout

    def fill(self) -> dict[str, str]:
        """Leave unfinished work of each kind in the store. Return the job ids by label."""
        app, square = self.app, self.square
        app.declare()
        self.broken = True
        done, late = square.enqueue(2), square.using(delay=600).enqueue(3)
        jobs = {
            "done": done,
            "late": late,
            "fan-in": self.total.enqueue(outputs([done, late])),
            "callback": self.report.using(after=[done, late], when="ended").enqueue(),
            "sleeping": self.checkout.enqueue([4], "default"),
            "gathering": self.checkout.enqueue([5, 6], "parts"),
            "failed gather": self.checkout.enqueue([7, 8], "default"),
            "first in sequence": square.using(sequence="account", delay=600).enqueue(10),
            "second in sequence": square.using(sequence="account").enqueue(11),
            "expiring": square.using(queue="codes", expires=60).enqueue(12),
            "debounced": square.using(key="index", delay=300, replace=True, max_delay=900).enqueue(13),
        }
        square.using(key="index", delay=300, replace=True, max_delay=900).enqueue(14)
        app.drain(queues=["default"])
        app.run_one(queues=["parts"])
        return {label: job.id for label, job in jobs.items()}

    def contents(self) -> Any:
        """Return the jobs with their links, and the history, as JSON values."""
        store = self.app.store
        found = {
            "dump": store.dump(None, 100),
            "counts": {f"{count.queue} {count.task} {count.state}": count for count in store.counts()},
            "history": sorted([total.queue, total.task, total.activity.succeeded] for total in self.app.history_totals()),
        }
        return msgspec.json.decode(msgspec.json.encode(found))
