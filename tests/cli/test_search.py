"""Finding and changing jobs with `--search` and `--failing`, and the secrets that listings leave out."""

from __future__ import annotations

import importlib
import json
import logging
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path
from shutil import copyfile

import pytest
from click.testing import CliRunner, Result

from rota import Rota
from rota.cli.group import rota
from rota.cli.group import rota as rota_command
from support.app_helpers import states


@pytest.fixture
def app(tmp_path: Path, sqlite_tables: Path) -> Iterator[Rota]:
    with Rota(f"sqlite:///{copyfile(sqlite_tables, tmp_path / 'jobs.db')}") as app:
        yield app


def run(app: Rota, *args: str, input: str | None = None) -> Result:
    return CliRunner().invoke(rota, ["--url", app.url, *args], input=input)


def test_a_search_lists_and_changes_the_same_jobs(app: Rota) -> None:
    jobs = [app.send("ship", order_id=order) for order in (4711, 14711)]
    assert [job["id"] for job in json.loads(run(app, "jobs", "--search", "4711", "--json").output)["jobs"]] == [jobs[0].id]
    assert run(app, "jobs", "cancel", "--search", " ", "--yes").exit_code == 2
    assert "would cancel 1 job" in run(app, "jobs", "cancel", "--search", "order_id=4711", "--dry-run").output
    assert jobs[0].id in run(app, "jobs", "--search", "order_id=4711", "cancel", input="y\n").output
    assert states(*jobs) == ["cancelled", "queued"]


def test_an_empty_search_names_its_unmatched_term_and_proposes_others(app: Rota) -> None:
    app.send("ship", order_id=4711)
    result = run(app, "jobs", "--search", "Order #4711")
    assert result.stdout == "no matching jobs\n"
    assert result.stderr == "rota: no job matches '#4711'\nrota: try --search 'Order 4711' or --search Order\n"


def test_failing_jobs_are_retried_with_their_followers(app: Rota) -> None:
    charge = app.task(name="charge", retry=600)(lambda: 1 / 0)
    retrying = charge.enqueue()
    failed = charge.using(max_attempts=1).enqueue()
    later = charge.using(delay="1d").enqueue()
    follower = charge.using(after=failed).enqueue()
    app.drain()
    assert "retried 2 of 2 jobs, and 1 follower" in run(app, "jobs", "retry", "--failing", "--followers", "--yes").output
    assert states(retrying, failed, later, follower) == ["queued", "queued", "scheduled", "scheduled"]


def test_listings_hide_secrets_and_json_hides_the_message_of_a_celery_job(app: Rota) -> None:
    job = app.send("login", kwargs={"password": "hunter2"}, secret_envelope="raw message")
    for command in (["jobs"], ["jobs", "show", job.id]):
        shown = run(app, *command).output
        printed = run(app, *command, "--json", "--show-secrets").output
        assert ("hunter2" in shown, "raw message" in shown, "redacted" in shown) == (False, False, True)
        assert ("hunter2" in printed, "raw message" in printed) == (True, False)


def test_an_empty_value_removes_an_argument_only_after_a_question(app: Rota) -> None:
    job = app.send("erase", customer=7, password="hunter2")
    job.cancel()
    assert "no argument that can be removed" in run(app, "jobs", "retry", job.id, "--set", "password=").output
    for answer, is_kept in (("n", True), ("y", False)):
        assert "removes the argument 'customer'" in run(app, "jobs", "retry", job.id, "--set", "customer=", input=answer).output
        assert ("customer" in job.refresh().row.args) is is_kept


def test_an_argument_is_set_before_a_retry(app: Rota) -> None:
    job = app.task(name="divide", retry=False)(lambda by: 1 / by).enqueue(0)
    app.drain()
    assert "no argument 'bye'" in run(app, "jobs", "retry", job.id, "--set", "bye=2").output
    assert run(app, "jobs", "retry", job.id, "--set", "by=2", "--dry-run").exit_code == 0
    assert job.refresh().row.args == '{"by":0}'
    assert "retried (was failed)" in run(app, "jobs", "retry", job.id, "--set", "by=2").output
    assert "only the arguments of a failed or cancelled job" in run(app, "jobs", "retry", job.id, "--set", "by=3").output
    assert job.refresh().row.args == '{"by":2}'


def test_a_task_is_paused_listed_and_resumed(app: Rota) -> None:
    app.send("charge")
    assert "did you mean" in run(app, "tasks", "pause", "charg").output
    assert run(app, "tasks", "resume", "charg").output == "charg is resumed\n"
    run(app, "tasks", "pause", "charge", "--by", "Ada")
    assert "charge 1 0 by Ada" in " ".join(run(app, "tasks").output.split())
    assert json.loads(run(app, "tasks", "--json").output)["tasks"][0]["paused"]
    assert "paused: task 'charge' is paused" in run(app, "check").output


@pytest.mark.parametrize(
    "command", [["--search", "", "cancel", "--task", "ship"], ["cancel", "--search", '""'], ["cancel", "--search", "'' ''"]]
)
def test_an_empty_search_selects_no_job(app: Rota, command: list[str]) -> None:
    job = app.send("ship")
    refused = run(app, "jobs", *command, "--yes")
    assert (refused.exit_code != 0, "text to search for" in refused.output, states(job)) == (True, True, ["queued"])


def test_actions_are_logged_without_values_once_the_logger_has_a_level(app: Rota, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.INFO)
    id = run(app, "send", "login", "--kwargs", '{"password": "a"}').output.split()[-1]
    app.cancel(id)
    caplog.set_level(logging.INFO, "rota.cli")
    run(app, "jobs", "retry", id, "--set", "password=hunter2")
    for kind in ("tasks", "queues"):
        for action in ("pause", "resume", "resume"):
            run(app, kind, action, "login")
    other = run(app, "send", "login", "hunter2").output.split()[-1]
    assert [record.getMessage().partition(": ")[2] for record in caplog.records if record.name == "rota.cli"] == [
        f"edited the arguments ['password'] of job {id} and retried it",
        *(f"{action} {kind} 'login'" for kind in ("task", "queue") for action in ("paused", "resumed")),
        f"enqueued job {other} of task 'login'",
    ]


@pytest.mark.parametrize("option", ["--limit", "--before"])
def test_a_page_of_the_listing_is_not_widened_to_every_job(app: Rota, option: str) -> None:
    jobs = [app.send("ship") for _ in range(2)]
    refused = run(app, "jobs", "--task", "ship", option, "1" if option == "--limit" else jobs[1].id, "cancel", "--yes")
    assert (refused.exit_code, f"{option} before `cancel`" in refused.output, states(*jobs)) == (2, True, ["queued"] * 2)
    assert "cancelled 2 of 2 jobs" in run(app, "jobs", "--task", "ship", "--limit", "2", "cancel", "--yes").output


def test_a_fairness_key_from_a_secret_argument_is_hidden(tmp_path, monkeypatch):
    source = f"from rota import Rota\napp = Rota('sqlite:///{tmp_path}/jobs.db')\n"
    (tmp_path / "keyed.py").write_text(source + "@app.task(fair=lambda token: token)\ndef call(token: str): ...\n")
    monkeypatch.syspath_prepend(tmp_path)
    with importlib.import_module("keyed").app as app:
        job = app.tasks["keyed.call"].enqueue("hunter2")
        shown = CliRunner().invoke(rota_command, ["jobs", "show", job.id, "--app", "keyed:app"]).output
    assert ("fair" in shown, "hunter2" in shown) == (True, False)


def test_a_search_skips_the_fields_that_rota_stores_for_itself(app: Rota) -> None:
    metadata = {"sentry-baggage": "environment=production", "X-B3-Sampled": "production", "plan": "gold"}
    job = app.named("deploy").using(metadata=metadata, timeout=77).enqueue("staging")
    for hidden in ("production", "sentry", "timeout", "77", "metadata", "*"):
        assert app.jobs(search=hidden) == [], hidden
    assert [each.id for each in app.jobs(search="plan=gold staging")] == [job.id]


def test_jobs_are_selected_by_when_they_failed(app: Rota) -> None:
    now = datetime.now(UTC)
    with Rota(app.url, clock=lambda: now - timedelta(days=90)) as earlier:
        charge = earlier.task(name="charge", retry=timedelta(days=200))(lambda: 1 / 0)
        old = [charge.using(max_attempts=attempts).enqueue().id for attempts in (1, 2)]
        new = [charge.using(max_attempts=attempts, delay="1d").enqueue().id for attempts in (1, 2)]
        earlier.drain()
    app.task(name="charge", retry="1d")(lambda: 1 / 0)
    app.drain()
    assert [job.id for job in app.jobs(failed_before=now - timedelta(days=1))] == old[::-1]
    for selection in ("--status=failed", "--failing"):
        assert "oldest job was enqueued 90 days ago" in run(app, "jobs", "retry", selection, input="n\n").output
    assert run(app, "jobs", "retry", "--task=charge", "--failed-since=", "--yes").exit_code == 2
    assert "no matching jobs" in run(app, "jobs", "retry", "--task=charge", "--failed-since=0s", "--yes").output
    run(app, "jobs", "retry", "--failed-since=2h", "--yes")
    assert [job.id for job in app.jobs(status="queued")] == new[::-1]


def test_scheduled_jobs_are_paged_from_the_one_that_runs_next(app: Rota) -> None:
    second, first, third = (app.named("remind").using(delay=delay).enqueue() for delay in ("2d", "1d", "3d"))
    page = json.loads(run(app, "jobs", "--next-first", "--limit=1", "--json").output)
    assert [job["id"] for job in page["jobs"]] == [first.id]
    first.delete()
    page = json.loads(run(app, "jobs", "--next-first", "--before", page["next"], "--json").output)
    assert [job["id"] for job in page["jobs"]] == [second.id, third.id]
