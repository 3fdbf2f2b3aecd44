"""A job's graph and steps, and the retry of its followers."""

from __future__ import annotations

import re

import pytest
from werkzeug.test import TestResponse

from dashboard.shop import client_of, elements, post, submit, text
from rota import Rota, current_job, outputs
from support.workflows import Flow

pytestmark = pytest.mark.slow


def nodes(response: TestResponse) -> list[str]:
    """Return the second line of each node, from the top."""
    return re.findall(r'<text class="detail"[^>]*>([^<]*)<', response.text)


def test_wide_fan_outs_are_collapsed(memory: Rota) -> None:
    flow = Flow(memory)
    client = client_of(memory)
    root = flow.square.enqueue(1)
    parts = flow.square.using(after=root).enqueue_many([(n,) for n in range(140)])
    memory.drain()
    parts += flow.square.using(after=root, delay=3600).enqueue_many([(n,) for n in range(10)])
    total = flow.total.enqueue(outputs(parts))
    memory.drain()
    page = client.get(f"/jobs/{total.id}")
    assert nodes(page) == ["Succeeded", "140 of 150 succeeded", "Waits for 10 jobs"]
    assert "It waits for 10 of 150 jobs" in text(page)
    assert "<outputs of 150 jobs>" in text(page)
    assert "Run now" not in text(page)
    assert nodes(client.get(f"/jobs/{root.id}")) == ["Succeeded", "100 of 100+ succeeded", "Waits for 10 jobs"]
    for path in (f"/jobs/{total.id}", "/jobs", "/queues", "/", "/metrics"):
        assert not re.search(r"9999-01|\$outputs|2\.53\d*e\+11", client.get(path).text), path
    assert "after 10 jobs" in text(client.get("/jobs"))
    assert "Workflow" not in text(client.get(f"/jobs/{flow.square.enqueue(1).id}"))


def test_a_long_chain_is_cut_and_a_deleted_parent_keeps_its_outcome(memory: Rota) -> None:
    flow = Flow(memory)
    client = client_of(memory)
    first = flow.square.enqueue(1)
    memory.drain()
    chain = [flow.square.enqueue(first.output)]
    for _ in range(9):
        chain.append(flow.square.enqueue(chain[-1].output))
    first.delete()
    page = client.get(f"/jobs/{chain[5].id}")
    assert (len(nodes(page)), "The workflow has more jobs" in text(page)) == (7, True)
    assert "no longer stored Succeeded" in text(client.get(f"/jobs/{chain[0].id}"))


def test_steps_are_listed_as_text_and_redacted(memory: Rota) -> None:
    job = Flow(memory).checkout.enqueue("<marquee>")
    memory.named("<marquee>").using(after=job).enqueue()
    memory.drain()
    page = client_of(memory).get(f"/jobs/{job.id}")
    assert '<marquee> Saved {"payment": "p-1", "token": "[redacted]"}' in text(page)
    assert "labels Succeeded 2 of 2 jobs succeeded Retry from here cool off Sleeping" in text(page)
    assert "marquee" not in {tag for tag, _ in elements(page)}


def test_the_failed_attempts_of_a_step_are_shown(memory: Rota) -> None:
    job = memory.task(lambda: current_job().using(retry=[0, "1h"]).step("ship", int, "<b>"), name="flow").enqueue()
    memory.drain()
    page = client_of(memory).get(f"/jobs/{job.id}")
    assert "ship Failed Attempt 1 of 5 failed ValueError" in text(page)
    assert "ship Retrying Attempt 2 of 5 failed, next at" in text(page)
    assert "base 10: '<b>'" in text(page)
    assert "A retry of its step" in text(client_of(memory).get("/workflows"))


def test_a_job_is_retried_with_its_followers(memory: Rota) -> None:
    flow = Flow(memory)
    client = client_of(memory)
    flow.broken = {2}
    root = flow.square.enqueue(2)
    last = flow.square.enqueue(flow.square.enqueue(root.output).output)
    memory.drain()
    flow.broken = set()
    page = client.get(f"/jobs/{root.id}")
    assert "Retry with followers" in text(page)
    assert "Retried 1 job and 2 followers." in text(submit(client, page, action="retry-followers"))
    memory.drain()
    assert last.result() == 256
    assert "your page was out of date" in text(submit(client, page, action="retry-followers"))


@pytest.mark.parametrize("scope", ["all", "selected"])
def test_a_retry_keeps_a_sequence_in_order_and_reports_cancelled_followers(memory: Rota, scope: str) -> None:
    flow = Flow(memory)
    client = client_of(memory)
    flow.broken = {1, 2, 3}
    jobs = flow.square.using(sequence="s").enqueue_many([(1,), (2,), (3,)])
    flow.total.enqueue(outputs(jobs))
    if scope == "selected":
        jobs[1].cancel()
    memory.drain()
    flow.broken = set()
    if scope == "all":
        page = submit(client, client.get("/jobs/change?action=retry&scope=all&state=failed"))
    else:
        page = post(client, "/jobs/change", {"action": "retry", "id": [job.id for job in reversed(jobs)]})
    assert "Retried 3 jobs. 1 follower stays cancelled: revive it with `rota jobs retry" in text(page)
    memory.drain()
    assert flow.ran == [1, 2, 3]


def test_an_operator_sends_the_signal_that_a_job_waits_for(memory: Rota) -> None:
    job = memory.task(name="ask", keep_result=True)(lambda: current_job().receive("<b>approval")).enqueue()
    memory.drain()
    client = client_of(memory)
    assert "Send signal" not in text(client_of(memory, "viewer").get(f"/jobs/{job.id}"))
    assert "Send the signal <b>approval" in text(client.get(f"/jobs/{job.id}"))
    assert "after a signal" in text(client.get("/jobs"))
    for value, message in (("yes", "is not JSON"), ('{"password": "hunter2"}', "Sent the signal"), ("", "came first")):
        response = post(client, "/jobs/signal", {"id": job.id, "name": "<b>approval", "value": value})
        assert message in text(response)
    assert ("Received" in text(response), "hunter2" in response.text) == (True, False)
    memory.drain()
    assert job.result() == {"password": "hunter2"}
