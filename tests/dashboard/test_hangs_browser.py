"""A hung job and a starved queue in Chromium, on real workers: each is understood within two clicks of the overview."""

from __future__ import annotations

import socket
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest
from playwright.sync_api import Page, expect

from dashboard.test_browser import click, served, usable
from rota import Rota
from support.apps import Clock
from support.workers import working

pytestmark = pytest.mark.slow

LEASE = 3_600
"""Longer than the clock's jump, so that the worker stays alive."""


@pytest.fixture
def shop(tmp_path: Path, clock: Clock) -> Iterator[Rota]:
    with Rota(f"sqlite:///{tmp_path}/jobs.db", clock=clock) as app:
        yield app


def test_a_job_that_hangs_in_a_socket_call_is_reported_with_its_stack(page: Page, shop: Rota, clock: Clock) -> None:
    ours, partner = socket.socketpair()
    started = threading.Event()

    @shop.task(name="fetch_rates")
    def fetch_rates() -> None:
        started.set()
        ours.recv(1)

    partner.send(b"1")
    fetch_rates.enqueue()
    shop.drain()
    started.clear()
    job = fetch_rates.enqueue()
    with ours, working(shop, lease=LEASE), partner, served(shop, refresh=3_600) as url:
        assert started.wait(30)
        clock.forward(420)
        page.goto(url)
        expect(page.locator("#problems")).to_contain_text("a job of fetch_rates has been running for 7 min")
        click(page, "View job", "link")
        click(page, "Show stack")
        expect(page.locator("#stack")).to_contain_text("ours.recv(1)")
        job.cancel()
        page.goto(url)
        expect(page.locator("#problems")).to_contain_text("was cancelled, but is still running")
        click(page, "View job", "link")
        expect(page.locator("#explanation")).to_contain_text("calls raise_if_stopping")


def test_a_starved_queue_is_reported_with_its_cause(page: Page, shop: Rota, clock: Clock) -> None:
    started = threading.Semaphore(0)
    may_end = threading.Semaphore(0)
    over = threading.Event()

    @shop.task(name="export", queue="exports")
    def export(month: int) -> None:
        started.release()
        if not over.is_set():
            may_end.acquire(timeout=30)

    export.enqueue_many((month,) for month in range(300))
    clock.forward(1)
    shop.task(name="sync_order", queue="sync")(lambda order: None).enqueue_many((order,) for order in range(1_502))
    with working(shop, concurrency=1, lease=LEASE), served(shop, refresh=3_600) as url:
        try:
            assert started.acquire(timeout=30)
            clock.forward(420)
            may_end.release()
            assert started.acquire(timeout=30)
            page.goto(url)
            expect(page.locator("#problems p")).to_have_count(1)
            expect(page.locator("#problems")).to_contain_text("queue 'sync' does not move")
            click(page, "Why it waits", "link")
            expect(page.locator("#explanation")).to_contain_text("by 1 job of export (queue 'exports')")
            expect(page.locator("#explanation")).to_contain_text("--queues sync=1,exports=1")
            click(page, "sync", "link")
            expect(page.locator("#backlog")).to_contain_text("1,502")
            usable(page)
        finally:
            over.set()
            may_end.release()
