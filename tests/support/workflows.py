"""Tasks from which tests build workflows."""

from __future__ import annotations

from datetime import timedelta

from rota import Abandon, Rota, current_job


class Flow:
    """`square` fails for the numbers in `broken`, and `checkout` saves a step, gathers two squares and sleeps for a day."""

    def __init__(self, app: Rota) -> None:
        self.app = app
        self.broken: set[int] = set()
        self.ran: list[int] = []

        @app.task(name="flow.square", queue="squares", keep_result=True)
        def square(n: int) -> int:
            if n in self.broken:
                raise Abandon(f"{n} is broken")
            self.ran.append(n)
            return n * n

        @app.task(name="flow.total", keep_result=True)
        def total(parts: list[int], extra: int = 0) -> int:
            return sum(parts) + extra

        @app.task(name="flow.checkout", keep_result=True)
        def checkout(step: str = "charge") -> list[int]:
            job = current_job()
            job.step(step, lambda: {"payment": "p-1", "token": "hunter2"})
            labels = job.gather("labels", square, [(2,), (3,)])
            job.sleep("cool off", timedelta(days=1))
            return labels

        self.square, self.total, self.checkout = square, total, checkout
