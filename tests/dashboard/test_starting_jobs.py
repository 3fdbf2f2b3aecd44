"""A job that was just claimed may still wait for a slot, so the pages give it no run time."""

import pytest

from dashboard.shop import client_of
from rota import Rota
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
