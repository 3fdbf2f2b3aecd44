"""Different errors are different rows, and a bulk change shows the errors of the jobs that it reaches."""

from __future__ import annotations

import html
import json
import re

import pytest
from click.testing import CliRunner

from dashboard.shop import client_of, submit, text
from rota import Retry, Rota
from rota.admin import failure_groups, search_jobs
from rota.cli.group import rota
from rota.dashboard.views import bulk


def fail(app, *messages, attempts=1):
    def charge(message: str) -> None:
        raise ConnectionError(message)

    task = app.tasks.get("charge") or app.task(name="charge", retry=3_600)(charge)
    task.using(max_attempts=attempts).enqueue_many((message,) for message in messages)
    app.drain()


def outage(app):
    fail(app, *(f"HTTP 503 for order {order}" for order in (7, 80, 900)))
    fail(app, "card declined")


def test_a_row_deletes_only_its_own_jobs(memory):
    outage(memory)
    client = client_of(memory)
    page = client.get("/failures")
    assert re.search("HTTP 503 for order # charge 0 3 .* card declined charge 0 1 ", text(page))
    link = re.findall(r'href="\./([^"]*action=delete[^"]*)"', page.text)[1]
    confirmation = client.get("/" + html.unescape(link))
    assert "Delete 1 job?" in text(confirmation)
    submit(client, confirmation)
    assert [job.reason[:8] for job in memory.jobs()] == ["HTTP 503"] * 3


@pytest.mark.all_stores
def test_the_search_of_each_group_finds_its_jobs(app):
    fail(app, *(f"{order} is {'é ' * 400}" for order in (1, 22_222)), "HTTP 503", "HTTP 402", "")
    fail(app, "HTTP 503", attempts=2)
    groups = failure_groups(app.store, retrying=True).groups
    assert (
        [group.jobs for group in groups] == [len(search_jobs(app.store, each.search).jobs) for each in groups] == [2, 2, 1, 1]
    )


@pytest.mark.parametrize(
    ("query", "counts"),
    [
        ("state=failed", "order # 3 ConnectionError in charge card declined 1 Job"),
        ("", "order # 3 ConnectionError in charge card declined 1 No error 1"),
        ("q=charge", "The rest, which may have other errors 2"),
    ],
)
def test_a_confirmation_counts_errors_beyond_its_sample(memory, monkeypatch, query, counts):
    monkeypatch.setattr(bulk, "_SAMPLED", 2)
    memory.named("later").using(delay=60).enqueue()
    outage(memory)
    assert counts in text(client_of(memory).get(f"/jobs/change?action=delete&scope=all&{query}"))


def test_the_command_line_counts_by_error_and_reaches_one_group(tmp_path):
    with Rota(f"sqlite:///{tmp_path / 'jobs.db'}") as app:

        def run(*args, input=None):
            return CliRunner().invoke(rota, ["jobs", *args, "--url", app.url], input=input).output

        outage(app)
        fail(app, "card declined", attempts=2)
        assert "ConnectionError: HTTP 503 for order #" in run("failures")
        busy, declined = (each["id"] for each in json.loads(run("failures", "--json"))["failures"])
        assert f"3 jobs of charge (--error-group {busy}): " in run("delete", "--status", "failed", input="n")
        assert "deleted 1 of 1 job" in run("delete", "--error-group", declined, input="y")
        assert "retried 3 of 3 jobs" in run("retry", "--error-group", busy, "--yes")
        assert "rota jobs failures" in run("delete", "--error-group", "declined", "--yes")
        assert [job.status for job in app.jobs()] == ["scheduled", "queued", "queued", "queued"]


def test_retry_is_shown_and_found_by_its_public_name(memory):
    @memory.task(max_attempts=1)
    def poll() -> None:
        raise Retry(after=5)

    job = poll.enqueue()
    client = client_of(memory)
    memory.drain()
    for path in ("/failures", f"/jobs/{job.id}"):
        assert "rota.Retry" in text(client.get(path))
    assert "rota.signals" not in text(client.get("/failures"))
    assert len(memory.jobs(search="rota.Retry")) == 1
