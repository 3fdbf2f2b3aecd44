"""`rota queues`, and how other commands report a paused queue."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest

from cli.conftest import Call, Shop, environment, on_terminal
from rota import State
from support.workers import eventually, working

pytestmark = pytest.mark.slow

QUEUE = {"name", "states", "jobs", "oldest_run_at", "paused", "paused_at", "paused_until", "paused_by"}
QUEUE |= {"ordered", "ordered_since", "ordered_is_partial", "longest_head", "longest_backlog"}


def queue(call: Call, name: str) -> dict[str, Any]:
    [found] = [each for each in call.json("queues")["queues"] if each["name"] == name]
    assert set(found) == QUEUE
    return dict(found)


@pytest.mark.all_stores
def test_queues_are_listed_with_their_jobs(shop: Shop, call: Call) -> None:
    heads, mail = [line.split() for line in call("queues").splitlines()]
    assert heads == ["QUEUE", "SCHEDULED", "QUEUED", "RUNNING", "OLDEST", "PAUSED"]
    assert mail[:4] == ["mail", "1", "1", "-"]
    assert mail[-1] == "-"
    listed = queue(call, "mail")
    assert (listed["states"], listed["jobs"]) == ({"scheduled": 1, "queued": 1, "held": 0, "running": 0}, 2)
    assert datetime.fromisoformat(listed["oldest_run_at"]) == shop.waiting.run_at


def test_an_empty_list_of_queues_is_reported(call: Call) -> None:
    assert call("queues") == "no queues\n"
    assert call.json("queues") == {"queues": []}


def test_a_queue_is_paused_until_it_is_resumed(shop: Shop, call: Call) -> None:
    assert call("queues", "pause", "mail", "--by", "Ada") == "mail is paused until it is resumed; 1 due job is waiting\n"
    listed = queue(call, "mail")
    assert (listed["paused"], listed["paused_until"], listed["paused_by"]) == (True, None, "Ada")
    assert " by Ada" in call("queues")
    assert shop.app.drain() == []
    assert call("queues", "resume", "mail") == "mail is resumed; 1 due job is waiting\n"
    assert call("queues", "resume", "mail") == "mail was not paused\n"
    assert len(shop.app.drain()) == 1


@pytest.mark.all_stores
def test_a_queue_is_paused_for_a_while_and_until_a_time(shop: Shop, call: Call) -> None:
    call("queues", "pause", "mail", "--for", "10m")
    listed = queue(call, "mail")
    length = datetime.fromisoformat(listed["paused_until"]) - datetime.fromisoformat(listed["paused_at"])
    assert length == timedelta(minutes=10)
    assert listed["paused_by"]
    assert " left" in call("queues")
    output = call("queues", "pause", "mail", "--until", "2100-01-31T09:00+01:00")
    assert output.startswith("mail is paused until 2100-01-31 08:00:00+00:00; ")
    assert queue(call, "mail")["paused_until"] == "2100-01-31T08:00:00+00:00"


def test_a_pause_that_has_already_expired_is_reported_as_resumed(shop: Shop, call: Call) -> None:
    output = call("queues", "pause", "mail", "--for", "0.000001")
    assert output == "mail was paused and has already resumed; 1 due job is waiting\n"
    assert call.json("queues", "pause", "mail", "--for", "0.000001")["paused"] is False


def test_json_reports_the_queue_after_a_pause_and_a_resume(shop: Shop, call: Call) -> None:
    listed = call.json("queues", "pause", "mail")
    assert (set(listed), listed["paused"], listed["jobs"]) == (QUEUE, True, 2)
    assert call.json("queues", "resume", "mail")["paused"] is False


def test_an_unknown_queue_is_paused_with_a_warning(shop: Shop, call: Call) -> None:
    result = call.result("queues", "pause", "mial")
    assert result.exit_code == 0
    assert result.stdout == "mial is paused until it is resumed; no due jobs are waiting\n"
    assert "paused queue 'mial', but it has no unfinished jobs" in result.stderr
    assert "known queues: mail" in result.stderr
    assert shop.app.store.paused().queues == {"mial"}


def test_queues_pause_refuses_an_invalid_end_time(shop: Shop, call: Call) -> None:
    past = (datetime.now(UTC) - timedelta(days=1)).isoformat()
    result = call.result("queues", "pause", "mail", "--until", past)
    assert (result.exit_code, "that time is in the past" in result.stderr) == (1, True)
    for options in (["--for", "soon"], ["--until", "2030-01-31T09:00"], ["--for", "5m", "--until", "2100-01-01T00:00Z"]):
        assert call.result("queues", "pause", "mail", *options).exit_code == 2
    assert call.result("queues", "pause", "mail", "--for", "0").exit_code == 1
    assert shop.app.store.pauses() == []


def test_check_reports_a_pause_and_succeeds(shop: Shop, call: Call) -> None:
    assert "unserved-queue" in call("check", status=1)
    call("queues", "pause", "mail", "--by", "Ada")
    output = call("check", "--max-wait", "0")
    assert output.startswith("all is well\npaused: queue 'mail' has been paused by Ada for ")
    assert output.endswith(" (2 jobs)\n")
    report = call.json("check")
    assert (report["ok"], [each["name"] for each in report["paused"]]) == (True, ["mail"])


@pytest.mark.parametrize("url", ["sqlite"], indirect=True)
def test_terminal_output_wraps_between_words(shop: Shop, url: str, tmp_path: Path) -> None:
    for number in range(30):
        shop.greet.using(queue=f"a-queue-with-a-long-name-{number:02}").enqueue("Ada")
    shop.app.pause("mail", by="Ada")
    with working(shop.app, queues=["mail"]):
        eventually(shop.app.workers)
    on = {"cwd": tmp_path, "env": environment(ROTA_URL=url, NO_COLOR="1"), "columns": 80}
    lines = on_terminal("check", **on, status=1).replace("\r", "").splitlines()
    assert lines[0].startswith("unserved-queue: no worker is alive, and jobs wait on")
    assert all(line.startswith("  ") for line in lines[1:-1])
    assert lines[-1].startswith("paused: queue 'mail' has been paused by Ada for ")
    text = " ".join(line.strip() for line in lines[:-1])
    assert text.endswith("'a-queue-with-a-long-name-09' and 20 others: start one with rota worker (30 jobs) [warning]")
    assert max(len(line) for line in lines) <= 80
    lines = on_terminal("jobs", "explain", shop.waiting.id, **on).replace("\r", "").splitlines()
    assert all(line.startswith("  ") and len(line) <= 80 for line in lines[1:])


def test_check_finds_a_pause_that_was_forgotten(shop: Shop, call: Call) -> None:
    call("queues", "pause", "mail")
    [problem] = call.json("check", "--max-pause", "0", status=1)["problems"]
    assert problem["kind"] == "paused"
    call("check", "--max-pause", "1h")


def test_explain_names_the_pause(shop: Shop, call: Call) -> None:
    call("queues", "pause", "mail", "--for", "10m", "--by", "Ada")
    assert "Queue 'mail' has been paused by Ada for " in call("jobs", "explain", shop.waiting.id)
    shown = call.json("jobs", "explain", shop.waiting.id)
    assert shown["paused"] is True
    assert datetime.fromisoformat(shown["paused_until"]) > datetime.now(UTC)
    assert call.json("jobs", "explain", shop.greeted.id)["paused"] is False
    assert shop.waiting.refresh().status is State.QUEUED


def test_a_queue_that_a_workers_task_names_is_known(shop: Shop, call: Call) -> None:
    with working(shop.app):
        eventually(shop.app.workers)  # it declares its tasks before it joins
        assert call.result("queues", "pause", "bills").stderr == ""
