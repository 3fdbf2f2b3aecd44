"""The shop of `rota dashboard --demo`: it keeps taking orders, and has something to show on every page."""

from __future__ import annotations

import asyncio
import logging
import random
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from itertools import count
from pathlib import Path
from threading import Event, Thread
from typing import Any

from rota import Abandon, Cron, Limit, Rota, current_job
from rota.cli.demo.sample_history import write_sample_history
from rota.worker import Worker

_WORKERS = (("web-1", ["mail", "payments"], 8), ("web-2", ["mail", "payments", "photos"], 8), ("office", ["reports"], 4))
_TENANTS = ("north", "south", "online")
_NEEDS_APPROVAL = 50_000
"""The amount in cents above which an order waits for a person."""
_random = random.Random()  # noqa: S311


@contextmanager
def open_shop() -> Iterator[Rota]:
    """Run the shop, with its workers and customers, on a temporary SQLite file. Yield its app."""
    with ExitStack() as stack:
        log = logging.getLogger("rota")
        stack.callback(log.setLevel, log.level)
        log.setLevel(logging.CRITICAL)  # the shop's jobs fail on purpose
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="rota-demo-")))
        url = f"sqlite:///{folder / 'shop.db'}"
        app = stack.enter_context(Rota(url, keep_succeeded=3_600, keep_failed=86_400, job_logs="all"))
        declare_tasks(app)
        write_sample_history(app)
        _enqueue_backlog(app)
        for name, queues, concurrency in _WORKERS:
            worker = Worker(app, name=name, queues=queues, concurrency=concurrency, shutdown_timeout=1)
            worker.start()
            stack.callback(worker.stop)
        closed = Event()
        customers = Thread(target=_take_orders, args=(app, closed), name="rota-demo-customers")
        customers.start()
        stack.callback(customers.join)
        stack.callback(closed.set)
        yield app


def declare_tasks(app: Rota) -> None:
    log = logging.Logger("shop", logging.INFO)  # outside the hierarchy, so that only the jobs' logs get its lines
    log.addHandler(logging.NullHandler())

    @app.task(name="shop.send_receipt", queue="mail")
    def send_receipt(order: int, to: str) -> None:
        _work(0.08)
        log.info("sent the receipt for order %d to %s", order, to)

    @app.task(name="shop.send_newsletter", queue="newsletters")
    def send_newsletter(to: str) -> None:
        _work(0.05)

    @app.task(name="shop.charge_card", queue="payments", max_attempts=3, retry=[2, 10], keep_result=True)
    def charge_card(order: int, cents: int, payment: dict[str, str]) -> dict[str, Any]:
        log.info("charging %.2f for order %d with %s", cents / 100, order, payment)
        _work(0.3)
        if order % 200 == 0:
            log.warning("the provider replied 402: insufficient funds")
            raise Abandon(f"the card for order {order} was declined")
        if _random.random() < 0.05:
            raise TimeoutError("the payment provider did not respond within 5 s")
        return {"charge": f"ch_{order}", "cents": cents}

    @app.task(name="shop.make_thumbnail", queue="photos", max_attempts=1)
    async def make_thumbnail(photo: str, width: int) -> None:
        log.info("scaling %s to %d pixels", photo, width)
        await asyncio.sleep(_random.uniform(0.2, 1.2))
        if not photo.endswith(".jpg"):
            raise ValueError(f"{photo} is not a JPEG image")

    @app.task(name="shop.notify_partner", queue="payments", max_attempts=3, retry=[0.5, 1], rate=Limit("2/s", name="partner"))
    def notify_partner(order: int) -> None:
        log.info("POST https://partner.example.com/orders/%d", order)
        _work(0.15)
        if order % 500 == 0:
            raise ConnectionError(f"the partner returned 503 for order {order}")

    per_tenant = Limit(1, key=lambda tenant: tenant, name="reports")

    @app.task(name="shop.build_report", queue="reports", concurrency=per_tenant)
    def build_report(tenant: str, pages: int) -> None:
        job = current_job()
        for page in range(pages):
            job.raise_if_stopping()
            job.progress(page, pages, "pages")
            log.info("rendering page %d of %d for %s", page + 1, pages, tenant)
            time.sleep(0.25)
        job.progress(pages, pages, "pages")

    @app.task(name="shop.count_stock", queue="reports")
    def count_stock() -> None:
        _work(0.5)

    @app.batch(name="shop.index_orders", queue="reports", size=50, wait=5)
    def index_orders(orders: list[int]) -> None:
        log.info("indexing %d orders", len(orders))
        _work(0.2)

    @app.task(name="shop.fulfil_order", queue="payments", version=2)
    def fulfil_order(order: int, cents: int, photos: int) -> None:
        job = current_job()
        job.step("reserve stock", lambda: {"shelf": f"B{order % 40}"})
        if cents > _NEEDS_APPROVAL and not job.receive("approval", bool, timeout=2 * 86_400):
            raise Abandon(f"order {order} was not approved")
        job.gather("previews", make_thumbnail, [(f"{order}-{number}.jpg", 320) for number in range(photos)])
        job.sleep("allow changes", 60)
        job.step("ship", lambda: {"tracking": f"DE{order:09}"})

    @app.task(name="shop.send_summary", queue="mail")
    def send_summary(to: str) -> None:
        _work(0.08)

    count_stock.schedule("* * * * *")
    build_report.schedule(Cron("0 6 * * mon", zone="UTC", name="weekly"), "online", 120)


def _work(seconds: float) -> None:
    time.sleep(seconds * _random.lognormvariate(0, 0.4))


def _enqueue_backlog(app: Rota) -> None:
    """Enqueue jobs that fail, jobs that a limit holds, jobs for a paused queue, and workflows."""
    tasks = app.tasks
    app.pause("newsletters", by="marketing")
    tasks["shop.send_newsletter"].enqueue_many((f"reader{number}@example.com",) for number in range(240))
    tasks["shop.send_receipt"].using(delay=1_800).enqueue_many((order, "late@example.com") for order in range(36))
    reports = tasks["shop.build_report"].enqueue_many((_TENANTS[number % 3], 40 + 7 * number) for number in range(15))
    tasks["shop.send_summary"].using(after=reports).enqueue("owner@example.com")
    tasks["shop.fulfil_order"].enqueue_many([(9_001, 129_900, 4), (9_002, 64_500, 2), (9_003, 4_990, 3)])
    tasks["shop.notify_partner"].enqueue_many([(500,), (1_000,)])
    tasks["shop.make_thumbnail"].enqueue_many((f"scan-{number}.tiff", 320) for number in range(3))
    for order in range(200, 1_200, 200):
        _charge(app, order)


def _take_orders(app: Rota, closed: Event) -> None:
    tasks = app.tasks
    for order in count(10_001):
        if closed.wait(_random.expovariate(4)):
            return
        _charge(app, order)
        tasks["shop.send_receipt"].enqueue(order, f"customer{order % 97}@example.com")
        tasks["shop.index_orders"].enqueue(order)
        if order % 25 == 0:
            tasks["shop.fulfil_order"].enqueue(order, _random.randint(2_000, 55_000), _random.randint(2, 12))
        if order % 2:
            tasks["shop.make_thumbnail"].enqueue(f"{order}.jpg", 320)
        if order % 3 == 0:
            tasks["shop.notify_partner"].enqueue(order)
        if order % 40 == 0:
            tasks["shop.build_report"].enqueue(_random.choice(_TENANTS), _random.randint(20, 100))


def _charge(app: Rota, order: int) -> None:
    app.tasks["shop.charge_card"].enqueue(order, _random.randint(500, 20_000), {"method": "card", "token": f"tok_{order:x}"})
