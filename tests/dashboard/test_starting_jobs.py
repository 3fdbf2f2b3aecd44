"""A job that was just claimed may still wait for a slot, so the pages give it no run time."""

import pytest

from dashboard.shop import client_of, text
from rota import Rota
from rota.cli.commands.workers import jobs_cell
from rota.testing import Clock
from rota.testing.contract.helpers import claim, join

pytestmark = pytest.mark.slow


def test_a_job_is_starting_until_it_must_have_started() -> None:
    clock = Clock()
    with Rota("memory://", clock=clock) as app:
        job = app.named("report").enqueue()
        now = app.now()
        assert now is not None
        claim(app.store, join(app.store, now), now=now)
        client = client_of(app)
        pages = ("/jobs?state=running", f"/jobs/{job.id}")
        assert ["starting" in client.get(page).text for page in pages] == [True, True]
        clock.move(2)
        assert ["starting" in client.get(page).text for page in pages] == [False, False]


def test_prefetched_jobs_occupy_no_slots() -> None:
    with Rota("memory://", clock=Clock()) as app:
        app.named("report").enqueue_many([()] * 38)
        now = app.now()
        assert now is not None
        claim(app.store, join(app.store, now, concurrency=2), now=now)
        assert "2 / 2 and 36 prefetched" in text(client_of(app).get("/workers"))
        assert jobs_cell(38, 2).text == "2 (+36 prefetched)"
