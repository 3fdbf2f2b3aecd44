"""The queues that a worker serves: those that it discovers, and the warning about a named one that nothing uses."""

from __future__ import annotations

import logging
from collections.abc import Sequence

import pytest

from rota import Rota, State
from rota.model import ClaimRequest, Completion, Succeeded
from rota.testing.contract.limits.helpers import join_worker
from support.workers import eventually, working


def startup_warnings(app: Rota, caplog: pytest.LogCaptureFixture, queues: Sequence[str] | None) -> list[str]:
    """What a worker of these queues warned of when it had started."""
    app.task(name="send", queue="mail")(lambda: None)
    with caplog.at_level(logging.INFO, "rota"), working(app, queues=queues, name="postman"):
        eventually(lambda: any(record.message.startswith("worker postman") for record in caplog.records))
        app.named("send").enqueue()
        if queues is None or "mail" in queues:
            eventually(lambda: app.jobs(status="succeeded"))
    return [record.message for record in caplog.records if record.levelno == logging.WARNING and "no job is" in record.message]


@pytest.mark.parametrize("queues", [None, ["mail"]])
def test_queues_that_tasks_declare_get_no_warning(
    app: Rota, caplog: pytest.LogCaptureFixture, queues: list[str] | None
) -> None:
    assert startup_warnings(app, caplog, queues) == []


def test_each_unused_queue_gets_a_warning_and_is_still_served(app: Rota, caplog: pytest.LogCaptureFixture) -> None:
    app.send("elsewhere")
    warnings = startup_warnings(app, caplog, ["mail", "mial", "reprots"])
    assert warnings == [
        f"no job is on queue {name!r}, which this worker serves, and no task of its app names it: check the spelling. "
        "Known queues: 'default', 'mail'"
        for name in ("mial", "reprots")
    ]


@pytest.mark.parametrize("delay", [0, 3600])
def test_a_queue_with_waiting_jobs_gets_no_warning(app: Rota, caplog: pytest.LogCaptureFixture, delay: float) -> None:
    app.named("send").using(queue="bulk", delay=delay).enqueue()
    assert startup_warnings(app, caplog, ["bulk", "mail"]) == []


@pytest.mark.all_stores
def test_held_jobs_of_an_undeclared_queue_keep_their_priority(app: Rota) -> None:
    ran: list[str] = []
    send = app.task(lambda name: ran.append(name), name="send", concurrency=1)
    send.using(priority=9).enqueue("blocker")
    jobs = [send.enqueue("low") for _ in range(3)] + [send.using(queue="x", priority=5).enqueue("high") for _ in range(3)]
    other = join_worker(app.store, "send", now=None)
    assert app._core.limit_registry is not None
    found = app.store.admit(ClaimRequest(other, ("default", "x"), limit=10, slots=10), app._core.limit_registry)
    assert (len(found.claimed), found.held) == (1, 6)
    [blocker] = found.claimed
    app.store.finish(other, [Completion(blocker.id, blocker.claim, Succeeded(), permits=found.permits[blocker.id])])
    with working(app):
        assert {job.wait(60).status for job in jobs} == {State.SUCCEEDED}
    assert ran == ["high"] * 3 + ["low"] * 3


def test_the_first_claim_covers_undeclared_queues(app: Rota) -> None:
    ran: list[str] = []
    send = app.task(lambda name: ran.append(name), name="send")
    jobs = [send.enqueue("low"), send.using(queue="x", priority=5).enqueue("high")]
    with working(app, concurrency=1):
        assert {job.wait(60).status for job in jobs} == {State.SUCCEEDED}
    assert ran == ["high", "low"]
