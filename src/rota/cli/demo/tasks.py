"""The demo's tasks. Run them with `rota worker --app rota.cli.demo.tasks:app`."""

from __future__ import annotations

import asyncio
import os
import signal
import time

from rota import Abandon, Rota, current_job
from rota.cli.demo.effects import recorded

app = Rota(job_logs="all")  # the store is set by ROTA_URL


@app.task(name="demo.send_mail", queue="demo-mail")
def send_mail(order: int) -> None:
    """Confirm an order through a slow mail server."""
    with recorded():
        time.sleep(0.03)


@app.task(name="demo.express_mail", queue="demo-mail", priority=100)
def express_mail(order: int) -> None:
    """Confirm an express order. Its priority puts it ahead of all other queued emails."""
    with recorded():
        time.sleep(0.02)


@app.task(name="demo.print_receipt", queue="demo-office", keep_result=True)
def print_receipt(order: int, cents: int) -> str:
    with recorded():
        return f"order {order}: {cents / 100:.2f}"


@app.task(name="demo.make_thumbnail", queue="demo-photos")
async def make_thumbnail(photo: str) -> None:
    """An async task: many of its jobs wait concurrently."""
    with recorded():
        await asyncio.sleep(0.2)


@app.task(name="demo.build_report", queue="demo-office")
def build_report(month: str, steps: int) -> None:
    """A long task that reports progress and checks for cancellation."""
    job = current_job()
    with recorded():
        for step in range(steps):
            job.raise_if_stopping()
            job.progress(step, steps, month)
            time.sleep(0.1)
        job.progress(steps, steps, month)


@app.task(name="demo.tell_partner", queue="demo-office", max_attempts=3, retry=[0.4, 0.8])
def tell_partner(order: int, bad_days: int) -> None:
    """Call a slow API that fails the first `bad_days` attempts."""
    job = current_job()
    with recorded():
        time.sleep(0.15)
        if job.attempt <= bad_days:
            raise ConnectionError(f"the partner returned 503 for order {order}")


@app.task(name="demo.refund", queue="demo-office")
def refund(order: int) -> None:
    """Fail without retrying, because another attempt cannot succeed."""
    with recorded():
        raise Abandon(f"order {order} was already refunded")


@app.task(name="demo.remind", queue="demo-mail")
def remind(customer: str) -> None:
    """Enqueued with a delay."""
    with recorded():
        time.sleep(0.01)


@app.task(name="demo.count_stock", queue="demo-office")
def count_stock(article: str) -> None:
    """Enqueued with a unique key, so that an article has at most one unfinished job."""
    with recorded():
        time.sleep(0.02)


@app.task(name="demo.crash", queue="demo-risky", max_attempts=2)
def crash() -> None:
    """Kill the worker process, as a crash in a C library or the OOM killer would."""
    with recorded():
        os.kill(os.getpid(), getattr(signal, "SIGKILL", signal.SIGTERM))
        time.sleep(60)
