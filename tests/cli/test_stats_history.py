"""`rota stats --by`."""

from __future__ import annotations

import pytest

from cli.conftest import Call, Shop

pytestmark = pytest.mark.all_stores


def test_stats_by_task_and_queue(shop: Shop, call: Call) -> None:
    rows = [line.split()[:5] for line in call("stats", "--by", "task").splitlines()[3:]]
    assert rows == [["shop.bill", "2", "0", "2", "100.0%"], ["shop.greet", "1", "1", "0", "-"]]
    output = call.json("stats", "--by", "queue", "--since", "5m")
    assert (output["by"], output["since"]) == ("queue", 300)
    assert [(group["name"], group["attempts"], group["failure_rate"]) for group in output["groups"]] == [
        ("bills", 2, 1),
        ("mail", 1, 0),
    ]
    times = output["groups"][0]["run_time"]
    assert 0 < times["p50"] <= times["p95"] <= times["p99"] <= times["max"] < 60


def test_stats_without_history_and_with_bad_periods(call: Call) -> None:
    assert call("stats", "--by", "task", "--since", "1h") == "No attempts were recorded in the last 1 h.\n"
    assert call.json("stats", "--by", "task")["groups"] == []
    for arguments, message in ((["--since", "1h"], "add --by"), (["--by", "task", "--since", "31d"], "30 days")):
        result = call.result("stats", *arguments)
        assert (result.exit_code, message in result.output) == (2, True)
