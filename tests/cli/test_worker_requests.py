"""`rota workers quiet`, `resume` and `stop`, and `rota queues pause '*'`."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from cli.conftest import Call
from rota import Rota
from rota.testing.contract.helpers import worker_row
from support.workers import eventually, working

pytestmark = pytest.mark.slow


def test_a_worker_is_quieted_resumed_and_stopped_and_each_request_is_audited(call: Call, url: str) -> None:
    with Rota(url) as app, working(app, name="w", lease=1):
        eventually(app.workers)
        assert call("workers", "quiet", "w", "--wait") == "asked worker w to be quiet\nquiet and without jobs: worker w\n"
        assert " quiet " in call("workers")
        assert "1 worker (1 quiet), 0 slots" in call("top", "--once")
        [row] = call.json("workers")["workers"]
        assert (row["quiet"], row["request"], row["takes_requests"]) == (True, "quiet", True)
        assert call("workers", "resume", "--all", "--wait").endswith("resumed: worker w\n")
        assert call("workers", "stop", "--all", "--wait").endswith("stopped: worker w\n")
        assert (app.workers(), [each.action for each in app.audit_log()]) == ([], ["stop", "resume", "quiet"])
        assert call("workers", "stop", "--all") == "there is no worker to ask\n"


def test_an_older_worker_a_timeout_and_a_missing_name_are_errors(call: Call, url: str) -> None:
    with Rota(url) as app:
        app.store.join(replace(worker_row(), name="old"))
        app.store.join(replace(worker_row(), name="new", takes_requests=True))
        for arguments, status, message in (
            (["--all"], 1, "worker old cannot be asked to stop"),
            (["new", "--wait", "--timeout", "0.01s"], 1, "has timed out"),
            ([], 2, "pass either a worker's name or --all"),
        ):
            result = call.result("workers", "stop", *arguments)
            assert (result.exit_code, message in result.stderr) == (status, True), result.stderr
        assert "stop requested" in call("workers")
        assert [each.description for each in app.audit_log()] == ["asked worker new to stop"]


def test_one_command_pauses_every_queue(call: Call) -> None:
    assert call("queues", "pause", "*") == "every queue is paused until it is resumed; no due jobs are waiting\n"
    assert "every queue is paused, new ones too" in call("queues")
    assert "stays paused" in call.result("queues", "resume", "mail").stderr
    assert call("queues", "resume", "*") == "the pause of every queue has ended\n"
    assert call("queues") == "no queues\n"
