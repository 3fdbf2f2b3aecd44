"""What the pages show and do while something is wrong."""

from __future__ import annotations

import socket
import sqlite3
from contextlib import closing
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest
from redis import Redis
from werkzeug.test import Client

from dashboard.shop import PAGES, Shop, client_of, elements, fill, follow, listed, submit, text
from rota import Rota, Snooze, Task
from rota.admin import search
from rota.dashboard import Dashboard
from rota.dashboard.server import standalone
from rota.dashboard.views import jobs as job_views
from rota.errors import ConfigError
from support.app_helpers import joined, states
from support.redis_servers import serving
from support.workers import eventually, working

pytestmark = [pytest.mark.slow, pytest.mark.all_stores]


def flaky(app: Rota, name: str, broken: list[bool], **options: Any) -> Task[..., None, None]:
    @app.task(name=name, **options)
    def task(order: int) -> None:
        if broken:
            raise KeyError("customer_name")

    return task


def test_a_task_whose_jobs_wait_for_retries_is_named_everywhere(app: Rota) -> None:
    jobs = flaky(app, "receipt", [True], retry=600).enqueue_many([(1,), (2,)])
    flaky(app, "other", []).enqueue(1)
    app.drain()
    client = client_of(app)
    overview = client.get("/")
    assert "receipt is failing (2 of 2 attempts in 15 minutes): KeyError: 'customer_name' (2 jobs)" in text(overview)
    assert "Retrying 2" in text(overview)
    assert "<details open><summary>Traceback" in follow(client, overview, "Traceback").text
    for path in ("/failures", "/?task=receipt"):
        assert "KeyError: 'customer_name' receipt 2 0" in text(client.get(path))
    assert "receipt is failing" not in text(client.get("/?task=other"))
    assert listed(client.get("/jobs?state=retrying")) == [jobs[1].id, jobs[0].id]


def test_the_overview_is_green_only_without_failed_jobs(memory: Rota) -> None:
    broken = [True]
    task = flaky(memory, "receipt", broken, retry=False)
    client = client_of(memory)
    job = task.enqueue(0)
    memory.drain()
    broken.clear()
    task.enqueue_many([(1,)] * 30)
    memory.drain()
    page = text(client.get("/"))
    assert ("1 job failed or retrying" in page, "No problems" in page, "is failing" in page) == (True, False, False)
    job.retry()
    memory.drain()
    assert "No problems" in text(client.get("/"))


def test_retry_all_selects_failing_jobs_and_not_snoozed_or_delayed_ones(app: Rota) -> None:
    @app.task(name="mail", retry=600, max_attempts=3)
    def mail(subject: str) -> None:
        raise Snooze(600) if subject == "snoozes" else KeyError(subject)

    retrying = mail.enqueue("receipt")
    failed = mail.using(max_attempts=1).enqueue("receipt")
    others = mail.enqueue("snoozes"), mail.using(delay="30d").enqueue("trial")
    app.drain()
    client = client_of(app)
    warned = follow(client, client.get("/jobs?state=scheduled"), "Run all now")
    assert "2 jobs never failed and would run early" in text(warned)
    assert "Retry 2 jobs?" in text(follow(client, client.get("/jobs"), "Retry all failing"))
    assert "Retried 2 jobs." in text(submit(client, follow(client, client.get("/failures"), "Retry all")))
    assert states(retrying, failed, *others) == ["queued", "queued", "scheduled", "scheduled"]
    assert "No failed jobs" in text(client.get("/failures"))


@pytest.mark.parametrize("selected", [False, True])
def test_a_retry_revives_the_followers(app: Rota, selected: bool) -> None:
    broken = [True]
    charge, ship = flaky(app, "charge", broken, retry=False), flaky(app, "ship", [])
    charges = charge.enqueue_many([(1,), (2,)])
    shipments = [ship.using(after=each).enqueue(0) for each in charges]
    shipments.append(ship.using(after=shipments).enqueue(0))
    app.drain()
    broken.clear()
    client = client_of(app)
    page = follow(client, client.get("/failures"), "Retry all")
    if selected:
        page = client.get("/jobs/change", query_string={"action": "retry", "id": [each.id for each in charges]})
    assert "3 followers were cancelled because of these jobs" in text(page)
    assert any(each.get("name") == "followers" and "checked" in each for _, each in elements(page))
    assert "Retried 2 jobs and 3 followers." in text(submit(client, page, followers="1"))
    app.drain()
    assert set(states(*charges, *shipments)) == {"succeeded"}


def test_followers_that_were_left_cancelled_are_reported_and_revived(app: Rota) -> None:
    broken = [True]
    charge, ship = flaky(app, "charge", broken, retry=False), flaky(app, "ship", [])
    parent = charge.enqueue(1)
    unwanted = ship.enqueue(2)
    follower = ship.using(after=parent).enqueue(1)
    unwanted.cancel()
    app.drain()
    broken.clear()
    parent.retry()
    app.drain()
    client = client_of(app)
    assert "stranded jobs of ship are still cancelled" in text(client.get("/"))
    assert "Retried 1 job." in text(submit(client, follow(client, client.get("/failures"), "Revive followers"), followers="1"))
    assert states(follower, unwanted) == ["queued", "cancelled"]


def test_a_confirmation_shows_its_jobs_and_counts_their_followers(memory: Rota) -> None:
    parents = [memory.send("charge", order_id=order) for order in (4711, 14711, 47110)]
    memory.named("ship").using(after=parents[0]).enqueue()
    client = client_of(memory)
    page = follow(client, client.get("/jobs?q=4711"), "Cancel all")
    assert "Cancel 1 job?" in text(page)
    assert f"{parents[0].id[-8:]} order_id=4711" in text(page)
    assert "1 other job depends on these" in text(page)
    submit(client, page)
    assert states(*parents) == ["cancelled", "queued", "queued"]


def test_a_search_carries_its_matches_through_bounded_steps(memory: Rota, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(search, "MAX_LOADED", 10)
    monkeypatch.setattr(job_views, "SEARCH_SECONDS", 0)
    hidden = {"password": "wanted"}  # only Python can tell that it does not match
    jobs = memory.named("receipt").enqueue_many([("wanted" if number in (0, 20) else hidden,) for number in range(25)])
    client = client_of(memory)
    page = client.get("/jobs?q=wanted")
    assert ("Searched 10 of 25 jobs so far" in text(page), listed(page)) == (True, [jobs[20].id])
    page = follow(client, follow(client, page, "Search older jobs"), "Search older jobs")
    assert ("data-continue" in page.text, listed(page)) == (False, [jobs[20].id, jobs[0].id])


def test_an_id_leads_to_its_job(shop: Shop, client: Client) -> None:
    assert client.get(f"/jobs?q=+{shop.held.id.upper()}").location == f"./jobs/{shop.held.id}"


def test_lists_sort_both_ways(shop: Shop, client: Client) -> None:
    assert listed(follow(client, client.get("/jobs"), "Oldest first")) == [job.id for job in shop.jobs]
    for path, label, first, last in (("/tasks", "Task", "add", "report"), ("/queues", "Waiting", "mail", "reports")):
        page = follow(client, client.get(path), label)
        orders = [
            text(each).index(f" {first} ") < text(each).index(f" {last} ") for each in (page, follow(client, page, label))
        ]
        assert orders == [True, False]


def test_undeclared_task_names_do_not_hide_declared_tasks(shop: Shop, client: Client) -> None:
    with shop.app.together():
        for number in range(150):
            shop.app.send(f"a{number}")
    page = text(client.get("/tasks"))
    assert ("Not shown: 50 further tasks" in page, " greet " in page) == (True, True)
    assert text(client.get("/")).count("unknown-task") == 5


def test_the_standalone_dashboard_has_a_prefix_and_a_health_url(memory: Rota) -> None:
    dashboard = Dashboard(memory, authorize=lambda request: request.authorization and "viewer")
    client = Client(standalone(dashboard, "/ops/rota/"))
    for path, status in (("/ops/rota/queues", 200), ("/queues", 200), ("/ops/rotation", 404)):
        assert client.get(path, auth=("ada", "")).status_code == status
    assert client.get("/ops/rota", auth=("ada", "")).location == "./rota/"
    assert [client.get(path).status_code for path in ("/healthz", "/ops/rota/healthz", "/")] == [200, 200, 403]
    with pytest.raises(ConfigError, match="pass a path such as /rota"):
        standalone(dashboard, "https://example.org/rota")


def test_an_attempt_names_its_worker_after_that_has_exited(app: Rota) -> None:
    job = flaky(app, "receipt", [True], retry=False).enqueue(1)
    with working(app, name="#1"):
        eventually(lambda: states(job) == ["failed"])
    assert app.workers() == []
    assert f"on #1 at {socket.gethostname()}" in text(client_of(app).get(f"/jobs/{job.id}"))


def test_a_stopping_worker_is_marked(memory: Rota) -> None:
    memory.store.retire(joined(memory))
    assert "Stopping" in text(client_of(memory).get("/workers"))


@pytest.mark.parametrize(
    "damage",
    [
        *("args = '{\"a\": '", "args = x'ff00'", "args = cast(x'22ff22' as text)", "args = '{\"*\": 7}'", "context = '[1'"),
        *(
            'progress = \'{"done": "x"}\'',
            "reason = cast(x'ff' as text)",
            "due = 9000000000000000000",
            "created_at = -9000000000000000000",
            "due = 'x', created_at = 'x', priority = 'x', claim = 'x', max_attempts = 'x', claimed_at = 'x'",
        ),
    ],
)
def test_one_corrupt_record_breaks_no_page(tmp_path: Path, damage: str) -> None:
    with (
        Rota(f"sqlite:///{tmp_path}/jobs.db") as app,
        closing(sqlite3.connect(tmp_path / "jobs.db", isolation_level=None)) as file,
    ):
        task = flaky(app, "receipt", [True], retry=600)
        jobs = task.enqueue(1), task.using(max_attempts=1).enqueue(2)
        app.drain()
        for table in ("rota_jobs", "rota_history"):
            file.execute(f"update {table} set {damage}")
        joined(app)
        file.execute("update rota_workers set tasks = '['")
        client = client_of(app)
        for path in (*PAGES, "/jobs?q=a", "/jobs/change?action=retry&scope=all", *(f"/jobs/{job.id}" for job in jobs)):
            assert client.get(path).status_code == 200, path


def test_a_corrupt_job_in_redis_breaks_no_page() -> None:
    with serving() as server, Rota(server.url()) as app, Redis.from_url(server.url()) as redis:
        shop = fill(app)
        for job in (shop.queued[0], shop.failed[0]):
            redis.set(f"{{rota}}:job:{job.id.replace('-', '')}", b"\xc1", xx=True)
        assert {client_of(app).get(path).status_code for path in PAGES} == {200}
        assert len(listed(client_of(app).get("/jobs"))) == len(shop.jobs) - 2


def test_a_failed_job_with_text_for_its_times_is_listed(tmp_path: Path) -> None:
    with Rota(f"sqlite:///{tmp_path}/jobs.db") as app, closing(sqlite3.connect(tmp_path / "jobs.db")) as file, file:
        job = flaky(app, "receipt", [True], retry=False).enqueue(1)
        app.drain()
        file.execute("update rota_history set finished_at = 'x', took = 'x'")
        file.commit()
        for path in (*PAGES, f"/jobs/{job.id}"):
            assert client_of(app).get(path).status_code == 200, path
        assert "receipt" in text(client_of(app).get("/failures"))


def test_the_retry_button_of_a_problem_spares_earlier_failures(
    app: Rota, store_url: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    then = datetime.now(UTC) - timedelta(days=90)
    with Rota(store_url, clock=lambda: then) as earlier:
        broken = [True]
        old = flaky(earlier, "charge", broken, retry=False).enqueue(0)
        earlier.drain()
        broken.clear()
        then += timedelta(days=89)
        earlier.send("charge", 0)
        earlier.drain()
    charge = flaky(app, "charge", [True], retry="1d")
    new = [charge.using(max_attempts=attempts).enqueue(1) for attempts in (1, 2)]
    app.drain()
    client = client_of(app)
    monkeypatch.setattr("rota.dashboard.views.bulk._SAMPLED", 1)
    for state in ("failed", "failing"):
        assert "oldest job was enqueued 90" in text(client.get(f"/jobs/change?action=retry&scope=all&state={state}"))
    assert listed(follow(client, client.get("/"), "2 jobs")) == [new[1].id, new[0].id]
    submit(client, follow(client, client.get("/"), "Retry"))
    assert states(app.get(old.id), *new) == ["failed", "queued", "queued"]


def test_scheduled_jobs_are_listed_from_the_one_that_runs_next(memory: Rota) -> None:
    jobs = {days: memory.named("remind").using(delay=f"{days}d").enqueue().id for days in (*range(2, 53), 1)}
    client = client_of(memory)
    first = follow(client, client.get("/jobs?state=scheduled"), "Next first")
    assert listed(first) + listed(follow(client, first, "Later")) == [jobs[days] for days in sorted(jobs)]
    assert client.get("/jobs?state=scheduled&order=next&before=x").status_code == 400
