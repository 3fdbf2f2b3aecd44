"""What an operator sees of a batch's call: its items, log, progress and stack, and how it is counted."""

from __future__ import annotations

import logging
import threading

import pytest

from dashboard.shop import client_of, post, text
from rota import Abandon, Rota, current_job
from rota._utils.clock import SECOND
from rota.admin.counts import unfinished_counts
from rota.admin.health.problems.hangs import find_hangs
from rota.admin.logs import shown_log
from rota.tasks.redaction.values import Redactor
from support.patience import PATIENCE
from support.workers import eventually, working

HOUR = 3600


def accounts(task, number):
    return task.enqueue_many(({"n": n, "token": f"hushed-{n}", "iban": f"DE00-{n}"},) for n in range(number))


def lines(job):
    return [line.text for line in job.logs()]


@pytest.mark.all_stores(quick=True)
@pytest.mark.slow(unless="sqlite|redis")
def test_failed_items_keep_their_call_when_the_other_items_are_deleted(store_url):
    with Rota(store_url, job_logs="failed") as app:
        leaders = []

        @app.batch(size=4, wait=HOUR)
        def sync(items: list[dict]) -> list[Exception | None]:
            leaders.append(current_job().id)
            print("sent", *(item["token"] for item in items))
            current_job().progress(3, 4)
            return [None if job.id in leaders else Abandon("no") for job in current_job().batch]

        jobs = accounts(sync, 4)
        app.drain()
        leader = app.get(leaders[0])
        others = [job for job in jobs if job.id not in leaders]
        assert (leader.status, lines(leader), leader.explain().call.size) == ("succeeded", [], 4)
        for gone in (leader, *others[:2]):
            gone.delete()
            call = others[2].explain().call
            assert (call.leader, call.items) == (leader.id, [job.id for job in jobs])
            assert lines(others[2]) == ["sent" + " [redacted]" * 4]
        page = text(client_of(app).get(f"/jobs/{others[2].id}"))
        assert f"in a call of 4 items, led by job {leader.id}" in page
        assert "3 of 4" in page
        assert "hush" not in page


def test_further_secret_words_apply_to_all_items():
    with Rota("memory://", job_logs="all") as app:
        jobs = accounts(app.batch(size=2, wait=HOUR, name="sync")(lambda items: print(*(each["iban"] for each in items))), 2)
        app.drain()

        def shown():
            return [line.text for line in shown_log(app.store, jobs[0].id, Redactor(app.tasks, ["iban"]))]

        assert (lines(jobs[1]), shown()) == (["DE00-0 DE00-1"], ["[redacted] [redacted]"])
        leader = jobs[0].explain().call.leader
        jobs.sort(key=lambda job: job.id != leader)
        jobs[1].delete()
        assert shown() == ["[redacted]"]


def test_a_doubtful_secret_of_another_item_is_stored_but_not_shown():
    with Rota("memory://", job_logs="all") as app:
        task = app.batch(size=2, wait=HOUR, name="sync")(lambda items: print(*(each["session_id"] for each in items)))
        job, _ = task.enqueue_many([({"session_id": 737},), ({"session_id": 747},)])
        app.drain()
        shown = [line.text for line in shown_log(app.store, job.id, Redactor(app.tasks))]
        assert (lines(job), shown) == (["737 747"], ["[redacted] [redacted]"])


def test_the_secrets_in_the_results_of_all_items_are_hidden():
    with Rota("memory://", job_logs="all") as app:

        @app.batch(size=3, wait=HOUR, keep_result=True)
        def issue(numbers: list[int]) -> list[dict]:
            print(*(f"hushed-{number}" for number in numbers))
            return [{"token": f"hushed-{number}"} for number in numbers]

        jobs = issue.enqueue_many((number,) for number in range(3))
        app.drain()
        assert [lines(job) for job in jobs] == [["[redacted] [redacted] [redacted]"]] * 3


def test_a_long_log_is_stored_once_and_each_failed_item_keeps_its_last_lines():
    with Rota("memory://", job_logs="failed") as app:

        @app.batch(size=200, wait=HOUR, max_attempts=1)
        def sync(items: list[dict]) -> None:
            for number in range(40):
                print(number, "x" * 1000)
            raise ValueError

        jobs = accounts(sync, 200)
        app.drain()
        sizes = {job.id: len(app.store.logs(job.id)[0].data) for job in jobs}
        assert sum(sizes.values()) < 2_300_000
        holder = max(sizes, key=sizes.get)
        other = app.get(min(sizes, key=sizes.get))
        assert len(lines(other)) == 40
        app.get(holder).delete()
        assert lines(other)[0].endswith("lines omitted")
        assert lines(other)[-1].startswith("39 x")


@pytest.mark.all_stores
def test_a_running_call_is_shown_with_each_item_and_counts_once(store_url):
    with Rota(store_url, job_logs="failed") as app:
        leaders = []
        go = threading.Event()

        @app.batch(size=19, wait=HOUR, name="sync")
        def sync(items: list[dict]) -> None:
            logging.getLogger("sync").warning("sending %s %s", items[-1]["token"], items[0]["token"])
            current_job().progress(7, 19)
            leaders.append(current_job().id)
            go.wait(30)

        jobs = accounts(sync, 19)
        client = client_of(app)
        with working(app, concurrency=8):
            try:
                eventually(lambda: leaders)
                item = next(job for job in jobs if job.id not in leaders)
                assert item.explain().call.items == [job.id for job in jobs]
                assert "1 / 8" in text(client.get("/workers"))
                assert eventually(lambda: lines(item), PATIENCE) == ["sending [redacted] [redacted]"]
                eventually(lambda: item.explain().call.progress, PATIENCE)
                post(client, "/jobs/stack", {"id": item.id})
                page = text(client.get(f"/jobs/{item.id}"))
                assert "7 of 19" in page
                assert "go.wait(30)" in page
                app.get(leaders[0]).cancel()  # the call goes on for its other items, so it does not ignore that
                assert "only once all its items are cancelled" in str(app.explain(leaders[0]))
                assert "restart worker" not in str(app.explain(leaders[0]))
                later = app.store.health().now + 2 * HOUR * SECOND
                [hung] = eventually(lambda: _hangs(app, later), PATIENCE)
                assert (hung.name, hung.jobs, hung.job) == ("long-running", 1, leaders[0])
            finally:
                go.set()
            assert item.wait(PATIENCE).status == "succeeded"
        assert lines(item) == []
        assert "19 of 19 items per call" in text(client.get("/tasks"))


def _hangs(app, now):
    app.store.heartbeat(app.workers()[0].id, [], now)  # the worker must be alive at that time
    return find_hangs(app.store, unfinished_counts(app.store, now), app.tasks, now)[0]
