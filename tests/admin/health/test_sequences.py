"""The backlog of sequences in checks, queues, metrics and pages, and the head that an explanation names, on virtual time."""

from __future__ import annotations

import html
import re
from typing import Any

import pytest
from click.testing import CliRunner

from admin.health.test_hangs import succeeded
from dashboard.shop import client_of, listed, text
from rota import Job, Limit, Retry, Rota
from rota._utils.clock import SECOND
from rota.admin import sequences
from rota.admin.records import explanation_record, queue_record
from rota.cli.commands.queues import queues
from rota.metrics import exposition
from rota.model import NEVER, State
from rota.model.workflows import Head
from rota.rules.sequences import is_moving
from support.app_helpers import claimed, joined
from support.apps import Clock

WEEK = 7 * 86_400


def ordered(app: Rota, jobs: int, sequence: str = "endpoint:7", **options: Any) -> list[Job[Any]]:
    return [app.named("deliver").using(sequence=sequence, **options).enqueue() for _ in range(jobs)]


def late(app: Rota, max_wait: Any = 60) -> list[tuple[str, int]]:
    return [(each.severity, each.jobs) for each in app.check(max_wait=max_wait) if each.subject == "sequences"]


def gauge(app: Rota, name: str) -> float:
    [line] = [line for line in exposition(app)[0].decode().splitlines() if line.startswith(name)]
    return float(line.split()[-1])


@pytest.mark.parametrize(
    ("state", "attempt", "due", "moves"),
    [
        (State.QUEUED, 0, 0, True),
        (State.HELD, 0, 0, True),
        (State.RUNNING, 1, 0, True),
        (State.SCHEDULED, 0, 10, True),
        (State.SCHEDULED, 0, 11, False),
        (State.SCHEDULED, 0, NEVER, False),
        (State.QUEUED, 1, 0, False),
        (State.RUNNING, 2, 0, False),
        (State.FAILED, 0, 0, False),
    ],
)
def test_sequence_moves_if_its_head_is_due_and_is_no_retry(state: State, attempt: int, due: int, moves: bool) -> None:
    assert is_moving(Head("1", "default", "deliver", state, attempt, due), (), 10) is moves


@pytest.mark.all_stores
def test_wait_of_a_moving_sequence_counts_from_the_next_jobs_own_due_time(clocked: Rota, clock: Clock) -> None:
    [head] = ordered(clocked, 1, "https://ada:hunter2@example.com")
    ordered(clocked, 3, "https://ada:hunter2@example.com", delay=100)
    claimed(clocked, WEEK)
    clock.forward(160)
    assert late(clocked) == []
    clock.forward(1)
    [problem] = [each for each in clocked.check(max_wait=60) if each.subject == "sequences"]
    assert (problem.name, problem.severity, problem.jobs, problem.job) == ("waiting", "critical", 3, head.id)
    assert late(clocked, {None: 60, "default": 61}) == []
    assert "hunter2" not in problem.text + exposition(clocked)[0].decode()


def test_sequence_behind_a_retry_is_counted_but_has_no_wait(clocked: Rota, clock: Clock) -> None:
    @clocked.task(name="deliver")
    def deliver() -> None:
        raise Retry(after=3_600)

    ordered(clocked, 3)
    clocked.run_one()
    clock.forward(3_600)
    clocked.store.promote(10, clocked.now())
    claimed(clocked, WEEK)
    [queue] = clocked.queues()
    assert (late(clocked), queue.ordered, queue.ordered_since) == ([], 2, None)


@pytest.mark.parametrize("paused", ["default", "mail"])
def test_wait_of_a_sequence_counts_from_the_resume_of_its_head_or_next_job(clocked: Rota, clock: Clock, paused: str) -> None:
    ordered(clocked, 1)
    ordered(clocked, 1, queue="mail")
    clocked.pause(paused)
    clock.forward(3_600)
    assert late(clocked) == []
    clocked.resume(paused)
    clock.forward(60)
    assert late(clocked) == []
    clock.forward(1)
    assert late(clocked) == [("critical", 1)]


@pytest.mark.all_stores
def test_sequence_behind_a_paused_key_waits_only_from_the_resume(clocked: Rota, clock: Clock) -> None:
    deliver = clocked.task(name="deliver", rate=Limit("1/d", name="api", key=lambda to: to))(lambda to: None)
    deliver.using(sequence="s").enqueue_many([("acme",)] * 3)
    clocked.drain()
    clocked.pause_limit("api", 3_600, key="acme")
    clock.forward(3_000)
    assert late(clocked) == []
    clock.forward(660)
    assert late(clocked) == []
    clock.forward(1)
    assert [jobs for _severity, jobs in late(clocked)] == [1]


def test_late_sequence_is_a_warning_if_its_own_backlog_runs_within_the_limit(clocked: Rota, clock: Clock) -> None:
    ordered(clocked, 4)
    ordered(clocked, 4, "other")
    clock.forward(100)
    succeeded(clocked, "deliver", 20)
    assert late(clocked) == [("warning", 6)]
    assert (gauge(clocked, "rota_queue_ordered_wait_seconds"), gauge(clocked, "rota_queue_ordered_lag_seconds")) == (100, 60)
    ordered(clocked, 1, "other")
    assert late(clocked) == [("critical", 7)]


def test_ordered_backlog_has_its_own_figures_and_adds_no_demand(clocked: Rota, clock: Clock) -> None:
    ordered(clocked, 4)
    claimed(clocked, WEEK)
    clock.forward(45)
    [queue] = clocked.queues()
    assert (queue.due, queue.ordered, queue.ordered_since) == (0, 3, clocked.now() - 45 * SECOND)
    names = ("queue_ordered_jobs", "queue_demand", "queue_wait_seconds", "ordered_jobs_incomplete")
    assert [gauge(clocked, f"rota_{name}") for name in names] == [3, 1, 0, 0]
    page = text(client_of(clocked).get("/queues"))
    assert " wait 45" in page
    assert "Empty" not in page.replace("Empty in", "")


def test_the_longest_sequence_and_its_problem_lead_to_its_jobs(clocked: Rota, clock: Clock) -> None:
    ordered(clocked, 2, "short")
    head, *behind = ordered(clocked, 4, "long")
    ordered(clocked, 2, "other")
    clock.forward(100)
    [queue] = clocked.queues()
    assert (queue.longest_head, queue.longest_backlog) == (head.id, 3)
    client = client_of(clocked, max_wait=60)
    assert re.search(f"jobs/{head.id}[^>]*>longest 3<", client.get("/queues").text)
    [problem] = [each for each in client.get("/").text.split("<p>") if "has waited in a sequence" in each]
    [(jobs, label), (_, job_label)] = re.findall(r'<a href="\.?/?([^"]+)">([^<]+)</a>', problem.partition("</p>")[0])
    assert (label, job_label) == ("5 jobs", "View job")
    assert {job.id for job in behind} <= set(listed(client.get("/" + html.unescape(jobs))))


def test_figures_of_a_partial_sample_are_shown_as_lower_bounds(
    clocked: Rota, clock: Clock, store_url: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(sequences, "MAX_HEADS", 2)
    for name in "abc":
        ordered(clocked, 4, name)
    joined(clocked, WEEK, tasks=["deliver"])
    clock.forward(61)
    assert any("there may be more" in each.text for each in clocked.check(max_wait=60))
    assert queue_record(clocked.queues()[0])["ordered_is_partial"] is True
    assert gauge(clocked, "rota_ordered_jobs_incomplete") == 1
    assert "6+" in text(client_of(clocked).get("/queues")).split()
    assert "6+" in CliRunner().invoke(queues, ["--url", store_url]).output.split()


def test_explanation_names_the_head_and_counts_the_jobs_ahead(memory: Rota) -> None:
    head, *_, job, _ = ordered(memory, 5)
    sentence = f"3 jobs are ahead of it in the sequence, and the first is job {head.id}."
    assert sentence in job.explain().sentences
    assert explanation_record(job.explain())["wait"].items() >= {"head": head.id, "ahead": 3}.items()
    assert f"/jobs/{head.id}" in client_of(memory).get(f"/jobs/{job.id}").text
