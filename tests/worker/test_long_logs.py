"""A job's log that exceeds the size limits for its beginning and its end."""

import pytest

from rota.execution.attempt import Attempt
from rota.execution.logs.capture import AttemptLog
from rota.execution.logs.saver import LogSaver
from rota.testing.contract.helpers import join, running

LINE = 50
"""The stored bytes of each line in these tests."""


@pytest.fixture
def attempt(app, monkeypatch):
    """A running job whose log keeps its first two lines and its last three."""
    monkeypatch.setattr("rota.execution.logs.capture.HEAD_BYTES", 2 * LINE)
    monkeypatch.setattr("rota.execution.logs.capture.TAIL_BYTES", 3 * LINE)
    worker = join(app.store)
    attempt = Attempt(running(app.store, worker), app.task(name="chatter")(lambda: None), worker)
    attempt.log = AttemptLog("all")
    return attempt


def saved_after(app, attempt, *texts):
    """Log these texts, save as a worker's timer does, and return what a reader gets."""
    for text in texts:
        attempt.log.add("INFO", "shop", text)
    LogSaver(app.store).save_running([attempt])
    return [line.text for line in app.get(attempt.job.id).logs()]


def test_the_log_of_a_running_job_is_still_saved_after_its_beginning_is_full(app, attempt):
    lines = [f"line {number}" for number in range(1, 8)]
    assert saved_after(app, attempt, *lines[:2]) == lines[:2]
    assert saved_after(app, attempt, lines[2]) == lines[:3]
    assert saved_after(app, attempt, *lines[3:5]) == lines[:5]
    assert saved_after(app, attempt, *lines[5:]) == [*lines[:2], "2 lines omitted", *lines[4:]]


def test_a_long_line_displaces_several_short_ones_by_its_bytes(app, attempt):
    lines = [f"line {number}" for number in range(1, 6)]
    long = "é" * 20
    assert saved_after(app, attempt, *lines, long) == [*lines[:2], "2 lines omitted", lines[4], long]


def test_a_line_beyond_its_bound_is_cut_between_characters(app, attempt, monkeypatch):
    monkeypatch.setattr("rota.execution.logs.capture.LINE_BYTES", 5)
    assert saved_after(app, attempt, "abcde", "abcdef", "ééé") == ["abcde", "abcde…", "éé…"]
