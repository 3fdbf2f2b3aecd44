"""What the real SDK sends for a failed job, with its logging integration alone and with Rota's."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest


def run(function, tmp_path, *, instrumented=True):
    """Return what a function of `sentry_tasks` prints, and the lines of its events."""
    file = tmp_path / "events"
    settings = {
        "SENTRY_EVENTS": str(file),
        "SENTRY_STORE": f"sqlite:///{tmp_path}/jobs.db",
        "SENTRY_INSTRUMENT": "1" * instrumented,
    }
    command = [sys.executable, "-c", f"import sentry_tasks; sentry_tasks.{function}()"]
    printed = subprocess.run(
        command, cwd=Path(__file__).parent, env=os.environ | settings, capture_output=True, text=True, check=True
    )
    return printed, file.read_text().splitlines()


@pytest.mark.slow
def test_no_event_has_the_text_of_a_mail_or_a_secret_from_a_hook(tmp_path):
    _, lines = run("send_mail", tmp_path)
    assert [("/reset/a3f7" in each, "hunter2!" in each) for each in lines] == [(False, False)] * 3
    [mail] = [each for each in lines if "NotADirectoryError" in each]
    assert '"vars"' not in mail


def test_spans_logs_and_the_variables_of_a_hook_are_masked(tmp_path):
    _, lines = run("trace_job", tmp_path)
    assert [each for each in lines if "hunter2!" in each or "rota.scope" in each] == []
    items = list(map(json.loads, lines))
    texts = {each.get("name") or each.get("body") for each in items}
    assert texts >= {"upload!", "GET /files?k=[redacted]!", "GET /done?k=[redacted]!", "asked /files?k=[redacted]"}
    [event] = [each for each in items if "exception" in each]
    assert event["exception"]["values"][-1]["stacktrace"]["frames"][-1]["vars"]["url"] == "'/done?k=[redacted]'"
    labels = {"url.full": "/done?k=[redacted]", "token.type": "input", "first_token_ms": 120, "code": "[redacted]"}
    [span] = [each for each in items if each.get("name") == "GET /done?k=[redacted]!"]
    assert {name: span["attributes"][name]["value"] for name in labels} == event["contexts"]["call"] == labels
    assert event["tags"] == {"url": "/done?k=[redacted]", "token.type": "input"}
    assert event["fingerprint"] == ["/done?k=[redacted]", "upload", 404]


@pytest.mark.slow
def test_an_error_that_is_captured_and_logged_is_one_event(tmp_path):
    _, lines = run("capture_twice", tmp_path, instrumented=False)
    events = [event for line in lines if "exception" in (event := json.loads(line))]
    assert sorted(event["exception"]["values"][-1]["value"] for event in events) == ["hook", "task"]


@pytest.mark.parametrize("instrumented", [True, pytest.param(False, marks=pytest.mark.slow)])
def test_a_failed_job_is_one_event_with_what_its_task_has_set(instrumented, tmp_path):
    printed, lines = run("main", tmp_path, instrumented=instrumented)
    events = [event for line in lines if "exception" in (event := json.loads(line))]
    assert sorted(event["user"]["id"] for event in events) == ["coroutine", "isolated", "overdue", "thread"]
    for event in events:
        who = event["user"]["id"]
        assert event["tags"] == {who: "yes"}
        assert [each["message"] for each in event["breadcrumbs"]["values"] if "asked" in each["message"]][-1:] == [
            f"asked for {who}"
        ]
        frames = event["exception"]["values"][-1]["stacktrace"]["frames"]
        assert frames[0]["module"] == "sentry_tasks"
        if instrumented:
            assert (event["transaction"], event["contexts"]["rota"]["task"]) == (who, who)
            assert event["contexts"]["trace"]["trace_id"] == printed.stdout.partition("-")[0]
            assert "hunter2!" not in json.dumps(event)
