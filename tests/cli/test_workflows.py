"""Jobs that wait for other jobs or in a step, as the commands show and retry them."""

from __future__ import annotations

import re
from collections.abc import Iterator

import pytest

from cli.conftest import Call
from rota import Rota, current_job, outputs
from support.workflows import Flow


@pytest.fixture
def flow(url: str) -> Iterator[Flow]:
    with Rota(url) as app:
        yield Flow(app)


def test_a_waiting_job_has_no_due_time_and_is_not_due(flow: Flow, call: Call) -> None:
    parts = flow.square.enqueue_many([(n,) for n in range(7)])
    flow.app.drain()
    parts += flow.square.using(delay=3600).enqueue_many([(7,), (8,), (9,)])
    job = flow.total.enqueue(outputs(parts))
    flow.app.drain()
    assert job.explain().sentences[0] == f"It waits for 3 of 10 jobs: {', '.join(each.id for each in parts[7:])}."
    assert re.search(r"after 3 jobs +parts=.<outputs of 10 jobs>", call("jobs"))
    shown = call("jobs", "show", job.id)
    assert "parts = <outputs of 10 jobs>" in shown
    assert "10 jobs: 7 succeeded, 0 failed or cancelled, 3 unfinished" in shown
    record = call.json("jobs", "show", job.id)
    assert (record["run_at"], record["waits_for"], record["parents"]["open"]) == (None, 3, 3)
    assert " 0 due" in call("top", "--once")
    assert call.json("stats")["oldest_wait"] is None
    assert [queue.due for queue in flow.app.queues()] == [0, 0]
    assert call.json("check", "--max-wait", "0")["problems"] == []
    for command in (
        ("jobs",),
        ("jobs", "show", job.id),
        ("jobs", "explain", job.id),
        ("stats",),
        ("queues",),
        ("top", "--once"),
    ):
        assert not re.search(r"9999-01|\$outputs", call(*command) + call(*command, "--json")), command
    assert "it waits for other jobs" in call("jobs", "retry", job.id)


def test_a_job_names_its_predecessor_apart_from_its_parents(flow: Flow) -> None:
    first = flow.square.using(sequence="a:7").enqueue(1)
    parent = flow.square.enqueue(2)
    second = flow.square.using(sequence="a:7", delay=3600, expires=60).enqueue(parent.output)
    assert second.explain().sentences[:2] == [
        f"It waits for 1 job: {parent.id}.",
        f"It waits for job {first.id}, which is before it in the sequence 'a:7'.",
    ]
    assert "at the earliest" in str(second.explain())
    assert "will not run" not in str(second.explain())
    assert round((second.run_at - second.created_at).total_seconds()) == 3600


def test_a_suspended_job_names_its_step(flow: Flow, call: Call) -> None:
    job = flow.checkout.enqueue()
    (event,) = flow.app.drain(["default"])
    assert str(event) == "suspended flow.checkout: waits for 2 of the 2 jobs of the step 'labels'"
    assert "It waits for 2 of 2 jobs of the step 'labels': " in str(job.explain())
    assert str(flow.app.drain()[-1]) == "suspended flow.checkout for 24 h: sleeps in the step 'cool off'"
    assert "It sleeps in the step 'cool off'.\nIt is due at" in str(job.explain())
    assert [step["kind"] for step in call.json("jobs", "show", job.id)["steps"]] == ["step", "gather", "sleep"]
    assert "labels: gather of 2 jobs: 2 succeeded" in call("jobs", "show", job.id)


@pytest.mark.parametrize("by", ["id", "filter"])
def test_retry_with_followers(flow: Flow, call: Call, by: str) -> None:
    flow.broken = {2, 3}
    parts = flow.square.enqueue_many([(2,), (3,)])
    last = flow.square.enqueue(flow.total.enqueue(outputs(parts)).output)
    flow.app.drain()
    flow.broken = set()
    command = ["jobs", "retry", "--followers", *([each.id for each in parts] if by == "id" else ["--status", "failed", "-y"])]
    assert call(*command, "--dry-run") == "would retry 2 jobs and 2 followers\n"
    assert [each["before"] for each in call.json(*command)["changed"]] == ["failed", "failed", "cancelled", "cancelled"]
    flow.app.drain()
    assert last.result() == 169


def test_a_retry_reports_how_to_revive_the_followers_that_stay_cancelled(flow: Flow, call: Call) -> None:
    flow.broken = {1, 2, 3, 4, 5}
    roots = flow.square.enqueue_many([(n,) for n in range(1, 6)])
    followers = [flow.total.enqueue(outputs([root])) for root in roots]
    last = flow.total.enqueue(outputs(followers[:1]))
    flow.app.drain()
    flow.broken = set()
    advice = f"2 followers stay cancelled: revive them with `rota jobs retry {followers[0].id} --followers`"
    assert advice in call("jobs", "retry", roots[0].id)
    advice = "4 followers stay cancelled: revive them with `rota jobs retry --stranded --followers`"
    assert advice in call("jobs", "retry", "--status", "failed", "--yes")
    flow.app.drain()
    flow.app.purge(succeeded=0)
    assert call("jobs", "retry", "--stranded", "--followers", "--yes") == "retried 5 of 5 jobs, and 1 follower\n"
    flow.app.drain()
    assert [job.result() for job in (*followers, last)] == [1, 4, 9, 16, 25, 1]


def test_a_job_that_its_parent_cancels_again_is_not_reported_as_retried(flow: Flow, call: Call) -> None:
    flow.broken = {1}
    parent = flow.square.enqueue(1)
    follower = flow.square.enqueue(parent.output)
    flow.app.drain()
    assert call("jobs", "retry", follower.id).splitlines() == [
        f"{follower.id}  was cancelled again: it depends on job {parent.id}, which did not succeed",
        (
            "1 job was cancelled again, because it depends on a job that did not succeed. "
            f"Retry the cause too: `rota jobs retry {parent.id} --followers`"
        ),
    ]


@pytest.mark.parametrize("url", ["sqlite"], indirect=True)
@pytest.mark.parametrize("by_id", [True, False])
def test_a_fresh_retry_drops_the_steps(flow: Flow, call: Call, by_id: bool) -> None:
    job = flow.checkout.enqueue()
    flow.app.drain()
    job.cancel()
    call("jobs", "retry", "--fresh", *([job.id] if by_id else ["--status", "cancelled", "--yes"]))
    flow.app.drain()
    assert flow.ran == [2, 3, 2, 3]


def test_a_signal_is_sent_once_and_shown(flow: Flow, call: Call) -> None:
    job = flow.app.task(name="ask", keep_result=True)(lambda: current_job().receive("approval")).enqueue()
    flow.app.drain()
    assert "after a signal" in call("jobs")
    assert "approval: signal awaited" in call("jobs", "show", job.id)
    assert call.json("jobs", "explain", job.id)["signals"] == ["approval"]
    assert "a string needs double quotes" in call.result("jobs", "signal", job.id, "approval", "yes").stderr
    assert call.json("jobs", "signal", job.id[-6:], "approval", '{"ok": true}')["sent"]
    assert "another signal came first" in call.result("jobs", "signal", job.id, "approval").stderr
    assert not call.json("jobs", "signal", job.id, "approval", status=1)["sent"]
    flow.app.drain()
    assert job.result() == {"ok": True}
    assert "has finished" in call.result("jobs", "signal", job.id, "approval").stderr
