"""Overviews hide no pause, size or store."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from dashboard.shop import client_of, follow, form_of, listed, post, submit, text
from rota import Limit, Rota
from rota.admin import search
from rota.testing import Clock
from support.app_helpers import admitted, joined, states


@pytest.fixture
def timed(clock: Clock) -> Iterator[Rota]:
    with Rota("memory://", clock=clock, keep_succeeded=0) as app:
        app.task(name="tick")(lambda: None)
        yield app


def test_a_paused_store_is_not_called_healthy(timed: Rota) -> None:
    client = client_of({"orders": timed})
    timed.pause_task("tick")
    assert "orders 1 task paused" in text(client.get("/"))
    timed.pause("*")
    assert "orders Paused" in text(client.get("/"))
    assert ["No problems" in text(client.get(path)) for path in ("/", "/stores/orders/")] == [False, False]


def test_a_burst_that_only_drains_is_not_growing(timed: Rota, clock: Clock) -> None:
    timed.tasks["tick"].enqueue_many([()] * 10)
    timed.drain()
    clock.forward(180)
    timed.tasks["tick"].enqueue_many([()] * 100)
    timed.run_one()
    joined(timed, tasks=["tick"], queues=["default"])
    assert "≈" in text(client_of(timed).get("/queues"))
    timed.pause_task("tick")
    assert "≈" not in (page := text(client_of(timed).get("/queues")))
    assert "Paused" in page


def test_a_key_with_its_own_size_is_listed_beside_ten_busy_ones(memory: Rota) -> None:
    @memory.task(concurrency=Limit(1, key=lambda shop: shop, name="shops"))
    def export(shop: str) -> None: ...

    export.enqueue_many([(f"busy-{number}",) for number in range(12)])
    admitted(memory, "default", slots=12)
    memory.set_limit("shops", 7, key="quiet")
    page = text(client_of(memory).get("/limits"))
    assert '"quiet" Own size 7' in page
    assert "11 of 13 keys" in page


def test_a_confirmation_names_its_store_and_the_switcher_keeps_the_filters(memory: Rota, timed: Rota) -> None:
    client = client_of({"orders": memory, "events": timed})
    job = memory.send("tick")
    assert "In the store orders" in text(client.get("/stores/orders/jobs/change?action=delete&scope=all"))
    listing = client.get(f"/stores/orders/jobs?q=4711&state=failed&before={job.id}")
    assert 'stores/events/jobs?q=4711&amp;state=failed"' in listing.text


@pytest.mark.all_stores
@pytest.mark.parametrize("max_scanned", [100, 2], ids=["few overdue", "many overdue"])
def test_overdue_jobs_are_waiting_in_the_tile_the_list_and_its_change(
    store_url: str, clock: Clock, monkeypatch: pytest.MonkeyPatch, max_scanned: int
) -> None:
    with Rota(store_url, clock=clock) as app:
        jobs = [app.named("tick").using(delay=delay).enqueue() for delay in (3_600, 120, 10, 0, 10)]
        clock.forward(60)
        client = client_of(app)
        assert "Waiting 3 2 overdue" in text(client.get("/"))
        page = client.get("/jobs?state=waiting")
        assert (listed(page), "Waiting 3" in text(page)) == ([job.id for job in jobs[:1:-1]], True)
        confirmation = follow(client, page, "Cancel all")
        assert "Cancel 3 jobs?" in text(confirmation)
        monkeypatch.setattr(search, "MAX_SCANNED", max_scanned)
        assert "Cancelled 3 jobs." in text(submit(client, confirmation))
        assert states(*jobs) == ["scheduled"] * 2 + ["cancelled"] * 3


def test_a_queue_is_paused_and_resumed_on_its_own_page(timed: Rota) -> None:
    client = client_of(timed)
    page = post(client, "/queues/pause", form_of(client.get("/?queue=mail")) | {"seconds": "5400"})
    assert "This queue was paused just now by ada, and resumes in 1 h 30 min." in text(page)
    assert "queues/resume" not in client_of(timed, "viewer").get("/?queue=mail").text
    page = post(client, "/queues/resume", form_of(page))
    assert (page.request.args["queue"], timed.store.pauses()) == ("mail", [])
