"""Tasks that fail with a chained exception, in each place where a task can run."""

from __future__ import annotations

from rota import Rota

app = Rota("memory://")


class Declined(Exception):
    """An exception that cannot be unpickled."""

    def __init__(self, *, order: int) -> None:
        super().__init__(f"order {order} was declined")


def charge(order: int) -> None:
    try:
        _ = order / 0
    except ZeroDivisionError as error:
        raise Declined(order=order) from error


@app.task(name="sync", max_attempts=1)
def in_thread(order: int) -> None:
    charge(order)


@app.task(name="async", max_attempts=1)
async def on_loop(order: int) -> None:
    charge(order)


@app.task(name="isolated", max_attempts=1, isolated=True)
def in_process(order: int) -> None:
    charge(order)
