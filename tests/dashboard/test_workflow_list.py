"""The page that lists workflows and their current steps."""

from __future__ import annotations

import html
import re

import pytest

from dashboard.shop import client_of
from rota import Abandon, Rota, current_job
from rota.admin import search

pytestmark = pytest.mark.slow


def rows(app: Rota, query: str = "") -> dict[str, str]:
    page = client_of(app).get(f"/workflows?{query}").text
    found = re.findall(r'<tr id="job-([^"]+)">(.*?)</tr>', page, re.DOTALL)
    return {id: " ".join(html.unescape(re.sub(r"<[^>]+>", " ", cells)).split()) for id, cells in found}


@pytest.fixture
def order(app: Rota):
    @app.task(name="pack", queue="idle")
    def pack(number: int) -> None: ...

    @app.task(name="order", version=3)
    def order(how: str) -> None:
        job = current_job()
        job.step("reserve <b>", lambda: 1)
        if how == "signal":
            job.receive("approval")
        elif how == "sleep":
            job.sleep("cool off", 86_400)
        elif how == "gather":
            job.gather("parcels", pack, [(1,), (2,)])
        elif how == "fail":
            raise Abandon("out of stock")

    return order


def test_each_workflow_shows_its_step_its_wait_and_its_version(app: Rota, order) -> None:
    signal, sleep, gather, failed, done = order.enqueue_many((how,) for how in ("signal", "sleep", "gather", "fail", "end"))
    follower = app.tasks["pack"].using(after=signal).enqueue(3)
    app.drain(["default"])
    listed = rows(app)
    assert listed.keys() == {signal.id, sleep.id, gather.id, follower.id}
    assert "approval step 2 Signal approval 3 " in listed[signal.id]
    assert "cool off step 2 The end of its sleep" in listed[sleep.id]
    assert "parcels step 2 2 of 2 jobs 3 " in listed[gather.id]
    assert f"Job {signal.id[-8:]}" in listed[follower.id]
    assert "After reserve <b> failed after step 1 out of stock" in rows(app, "state=failed")[failed.id]
    assert list(rows(app, "state=succeeded")) == [done.id]
    assert list(rows(app, "task=pack")) == [follower.id]


@pytest.mark.parametrize(("in_step", "shown"), [(True, "charge step 2, failed"), (False, "After reserve")])
def test_a_failed_workflow_names_the_step_of_its_last_uncaught_error(memory: Rota, in_step: bool, shown: str) -> None:
    @memory.task(max_attempts=2, retry=0)
    def order() -> None:
        current_job().step("reserve", int)
        if in_step or current_job().attempt == 1:
            current_job().step("charge", int, "declined")
        raise OSError

    job = order.enqueue()
    memory.drain()
    assert shown in rows(memory, "state=failed")[job.id]


def test_a_failed_workflow_names_the_step_that_ran_out_of_attempts(memory: Rota) -> None:
    @memory.task(max_attempts=1)
    def order() -> None:
        current_job().step("reserve", lambda: 1)
        current_job().using(max_attempts=2, retry=0).step("charge", lambda: 1 / 0)

    job = order.enqueue()
    memory.drain()
    assert "charge step 2, failed" in rows(memory, "state=failed")[job.id]


def test_a_search_continues_past_many_plain_jobs(app: Rota, order, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(search, "MAX_SCANNED", 4)
    waiting = order.enqueue("signal")
    app.drain(["default"])
    app.tasks["pack"].enqueue_many((number,) for number in range(10))
    query = ""
    while link := re.search(r'workflows\?([^"]+)" data-continue', client_of(app).get(f"/workflows?{query}").text):
        query = html.unescape(link[1])
    assert query
    assert list(rows(app, query)) == [waiting.id]


def test_an_unknown_state_is_refused(memory: Rota) -> None:
    assert client_of(memory).get("/workflows?state=sleepy").status_code == 400
