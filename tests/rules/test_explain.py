"""The sentences in which `explain` describes a job's state."""

from __future__ import annotations

from typing import Any

import pytest

from rota._utils.clock import SECOND
from rota.cli.output.humanize import job_timing
from rota.model import JobRow, LimitRow, PauseRow, State, TransferLock, WorkerRow
from rota.rules.explain import explain
from rota.rules.limits.sizes import Concurrency, Rate, Size
from rota.rules.limits.status import LimitStatus, limit_status

NOW = 1_900_000_000 * SECOND
MINUTE = 60 * SECOND


def job(state: State, **facts: Any) -> JobRow:
    given: dict[str, Any] = {"due": NOW - 5 * SECOND, "claim": 0, "excused": 0, **facts}
    return JobRow("id", "ship", "goods", state, priority=0, created_at=NOW, max_attempts=5, args="{}", **given)


def worker(tasks: str = "ship", queues: list[str] | None = None, lease: int = MINUTE) -> WorkerRow:
    return WorkerRow(
        "w1",
        name="host:1",
        host="host",
        pid=1,
        queues=queues,
        tasks=tasks.split(),
        concurrency=8,
        lease=MINUTE,
        version="0.1.0",
        lease_until=NOW + lease,
    )


def status_of(size: Size | None, running: int = 0, held: int = 1, key: str = "", **known: Any) -> LimitStatus:
    return limit_status(LimitRow("dock", key, running, held, **known), tasks=["ship"], declared=size, override=None, now=NOW)


LIVE = [worker()]
HELD = job(State.HELD, held_by=("dock", ""))
SINCE = "It has been due for 5 s, since 2030-03-17 17:46:35+00:00."


def test_a_scheduled_job_reports_when_it_is_due() -> None:
    later = job(State.SCHEDULED, due=NOW + 90 * MINUTE)
    assert str(explain(later, NOW, LIVE)) == "It is due at 2030-03-17 19:16:40+00:00, in 1 h 30 min."
    came = job(State.SCHEDULED)
    expected = "It became due 5 s ago, at 2030-03-17 17:46:35+00:00: the next worker to poll queues it."
    assert explain(came, NOW, LIVE).sentences == [expected]


def test_the_last_attempts_outcome_is_reported() -> None:
    again = job(State.SCHEDULED, due=NOW + SECOND, claim=2, reason="the bank is busy")
    assert explain(again, NOW, LIVE).sentences[1:] == [
        "Its last attempt ended with: the bank is busy (attempts so far: 2 of 5)."
    ]
    back = job(State.SCHEDULED, due=NOW + SECOND, claim=1, excused=1, reason="no performer is named ship")
    assert explain(back, NOW, LIVE).sentences[1:] == ["It was requeued after: no performer is named ship."]


def test_a_manual_retry_is_not_reported_as_a_release() -> None:
    retried = job(State.SCHEDULED, due=NOW + SECOND, reason="cancelled")
    assert explain(retried, NOW, LIVE).sentences[1:] == ["It was requeued after: cancelled."]


@pytest.mark.parametrize(
    ("workers", "expected"),
    [
        ([], "No worker is alive: start one with rota worker."),
        ([worker(lease=0)], "No worker is alive: start one with rota worker."),
        ([worker(queues=["mail"])], "No live worker serves queue 'goods': start one with --queues goods."),
        (
            [worker("pack")],
            (
                "No live worker of its queue knows task 'ship': deploy its code and have the worker import its module, "
                "give a moved function its old name with name=, or delete the job."
            ),
        ),
    ],
)
@pytest.mark.parametrize("state", [State.SCHEDULED, State.QUEUED, State.HELD])
def test_a_waiting_job_reports_that_no_worker_can_claim_it(state: State, workers: list[WorkerRow], expected: str) -> None:
    assert explain(job(state), NOW, workers).sentences[-1] == expected


@pytest.mark.parametrize(
    ("ahead", "expected"),
    [
        (0, "It is next in its queue, waiting for a free worker slot."),
        (1, "It is waiting for a free worker slot behind 1 job with a higher priority or an earlier due time."),
        (None, "It is waiting for a free worker slot, with many other jobs in its queue."),
    ],
)
def test_a_queued_job_reports_how_many_come_before_it(ahead: int | None, expected: str) -> None:
    assert explain(job(State.QUEUED), NOW, LIVE, ahead=ahead).sentences == [SINCE, expected]


@pytest.mark.parametrize(
    ("full", "holders", "expected"),
    [
        (status_of(Concurrency(2), 2), ["a", "b"], "Limit 'dock' is full: 2 of 2 running, a, b."),
        (status_of(Concurrency(2), 2), [], "Limit 'dock' is full: 2 of 2 running."),
        (status_of(Concurrency(1), 1, key='"acme"'), ["a"], "Limit 'dock' is full for key \"acme\": 1 of 1 running, a."),
        (
            status_of(Rate(10, MINUTE), started_at=NOW - 2 * SECOND),
            [],
            "Limit 'dock' is full until 2030-03-17 17:46:44+00:00, for another 4 s: starts under 10/m are evenly spaced.",
        ),
        (
            status_of(Rate(10, MINUTE), closed_until=NOW + 30 * SECOND),
            [],
            (
                "Limit 'dock' is full until 2030-03-17 17:47:10+00:00, for another 30 s: "
                "a job hit an external limit and requested a cooldown."
            ),
        ),
        (
            status_of(Concurrency(2), 1),
            ["a"],
            "Limit 'dock' was full, but has capacity now: the next worker to poll queues it.",
        ),
        (status_of(None), [], "Limit 'dock' was full. Its size is unknown without the task's code."),
        (None, [], "A limit holds it."),
    ],
)
def test_a_held_job_names_the_full_limit_and_its_running_jobs(
    full: LimitStatus | None, holders: list[str], expected: str
) -> None:
    assert explain(HELD, NOW, LIVE, full, holders).sentences == [SINCE, expected]


def test_a_held_job_reports_how_many_wait_and_names_only_some_running_jobs() -> None:
    found = explain(HELD, NOW, LIVE, status_of(Concurrency(12), 12, held=7), [f"j{number}" for number in range(12)])
    assert found.sentences[1].endswith("12 of 12 running, j0, j1, j2, j3, j4, j5, j6, j7, j8, j9 and 2 more.")
    assert found.sentences[2] == "It holds 7 jobs."
    assert len(found.holders) == 12


def test_a_paused_held_job_names_its_limit_only_while_that_is_full() -> None:
    pause = PauseRow("goods", at=NOW - 30 * SECOND, until=None, by="Ada")
    with_capacity = explain(HELD, NOW, LIVE, status_of(Concurrency(2), 1), pause=pause).sentences
    assert with_capacity == explain(job(State.QUEUED), NOW, LIVE, pause=pause).sentences
    assert "is full" in explain(HELD, NOW, LIVE, status_of(Concurrency(2), 2), pause=pause).sentences[-1]


def test_a_running_job_reports_its_worker_and_an_expired_lease() -> None:
    running = job(State.RUNNING, claim=2, claimed_at=NOW - 3 * SECOND, worker="w1")
    expected = "It has been running for 3 s on worker host:1 (w1), attempt 2 of 5."
    assert explain(running, NOW, LIVE).sentences == [expected]
    late = " That worker's lease expired 9 s ago: any other worker will rescue the job."
    assert explain(running, NOW, [worker(lease=-9 * SECOND)]).sentences == [expected + late]
    unknown = job(State.RUNNING, claim=1, worker="w2", cancelling=True)
    assert explain(unknown, NOW, LIVE).sentences == [
        "It has been running on worker w2, attempt 1 of 5.",
        "Its cancellation was requested.",
    ]


@pytest.mark.parametrize(
    ("state", "facts", "expected"),
    [
        (State.SUCCEEDED, {"claim": 1, "took": 1_234_000}, "It succeeded {}, on attempt 1 of 5, after 1.2 s."),
        (State.FAILED, {"claim": 5, "took": 4, "reason": "no"}, "It failed {}, on attempt 5 of 5, after 0.004 ms: no."),
        (State.CANCELLED, {"reason": "cancelled"}, "It was cancelled {}: cancelled."),
    ],
)
def test_a_finished_job_reports_when_and_how(state: State, facts: dict[str, Any], expected: str) -> None:
    ended = job(state, finished_at=NOW - 300 * SECOND, **facts)
    first, *then = explain(ended, NOW).sentences
    assert first == expected.format("5 min ago, at 2030-03-17 17:41:40+00:00")
    assert then == (
        [f"Fix the cause. Unless the error calls for other options, run it again with rota jobs retry {ended.id}."]
        if state is State.FAILED
        else []
    )


def test_a_queued_job_reports_that_its_limit_is_full_already() -> None:
    found = explain(job(State.QUEUED), NOW, LIVE, status_of(Concurrency(1), 1), ["a"], ahead=0)
    assert found.sentences[1:3] == ["Limit 'dock' is full: 1 of 1 running, a.", "It holds 1 job."]
    assert explain(job(State.QUEUED), NOW, LIVE, status_of(Concurrency(2), 1), ahead=0).sentences[1].startswith("It is next")


def test_an_override_sets_the_reported_size_only_if_it_is_of_the_limits_kind() -> None:
    row = LimitRow("dock", "", running=2, held=0)
    assert limit_status(row, tasks=[], declared=Concurrency(2), override=Concurrency(3), now=NOW).size == "3"
    assert [
        limit_status(row, tasks=[], declared=None, override=Concurrency(3), now=NOW, kind=kind).size
        for kind in (Concurrency, Rate)
    ] == ["3", None]
    kept = limit_status(row, tasks=[], declared=Concurrency(2), override=Rate(1, MINUTE), now=NOW)
    assert (kept.size, kept.set, kept.declared, kept.full) == ("2", "1/m", "2", True)


def test_a_partition_is_open_after_its_cooldown() -> None:
    assert status_of(Rate(10, MINUTE), closed_until=NOW).closed_until is None
    assert not status_of(Rate(10, MINUTE), closed_until=NOW).full
    closed = limit_status(
        LimitRow("dock", "", running=0, held=0, closed_until=NOW + 1), tasks=[], declared=None, override=None, now=NOW
    )
    assert (closed.full, closed.opens_at) == (True, NOW + 1)


def test_a_partition_that_only_a_completion_opens_has_no_opening_time() -> None:
    assert (status_of(Concurrency(1), 1).full, status_of(Concurrency(1), 1).opens_at) == (True, None)


LEAVING = TransferLock("s", "sqlite:///old.db", "sqlite:///new.db", NOW - MINUTE, leaving=True)
MOVING = (
    "The jobs of this store are being moved to sqlite:///new.db since 2030-03-17 17:45:40 UTC: "
    "use that store when `rota move` is "
    "done"
)
REASON = f"{MOVING}; that is why it does not run here, with or without workers."


@pytest.mark.parametrize(
    ("waiting", "then"),
    [
        (job(State.QUEUED), [SINCE]),
        (job(State.SCHEDULED), [SINCE]),
        (job(State.SCHEDULED, due=NOW + 90 * MINUTE), ["It is due at 2030-03-17 19:16:40+00:00, in 1 h 30 min."]),
        (HELD, [SINCE, "Limit 'dock' holds it."]),
    ],
)
@pytest.mark.parametrize("workers", [[], LIVE, [worker(queues=["mail"])], [worker("pack")]])
def test_under_a_transfer_lock_a_waiting_job_reports_the_transfer_first_and_omits_workers(
    waiting: JobRow, then: list[str], workers: list[WorkerRow]
) -> None:
    found = explain(waiting, NOW, workers, status_of(Concurrency(2), 2), ["a", "b"], ahead=3, transfer_lock=LEAVING)
    assert found.sentences == [REASON, *then]
    assert found.seal == LEAVING


def test_under_a_transfer_lock_a_pause_is_reported_without_advice_to_resume() -> None:
    for until, end in ((None, ""), (NOW + MINUTE, ", until 2030-03-17 17:47:40+00:00, for another 60 s")):
        pause = PauseRow("goods", at=NOW - 30 * SECOND, until=until, by="Ada")
        sentences = explain(job(State.QUEUED), NOW, pause=pause, transfer_lock=LEAVING).sentences
        assert sentences == [REASON, SINCE, f"Queue 'goods' has been paused by Ada for 30 s{end}."]


def test_under_a_transfer_lock_a_running_job_reports_that_the_target_store_will_rescue_it() -> None:
    running = job(State.RUNNING, claim=2, claimed_at=NOW - 3 * SECOND, worker="w1")
    taken = "That worker's lease expired before the transfer: the first worker on the target will rescue the job."
    for workers, name in (([worker(lease=-9 * SECOND)], "host:1 (w1)"), ([], "w1")):
        sentences = explain(running, NOW, workers, transfer_lock=LEAVING).sentences
        assert sentences == [REASON, f"It began 3 s ago on worker {name}, attempt 2 of 5. {taken}"]


def test_under_a_transfer_lock_a_finished_job_reports_where_the_jobs_are_and_how_it_ended() -> None:
    """Why it does not run is no question, and to run it again would be refused."""
    ended = job(State.FAILED, claim=5, took=4, reason="no", finished_at=NOW - 300 * SECOND)
    [where, how] = explain(ended, NOW, transfer_lock=LEAVING).sentences
    assert where == f"{MOVING}."
    assert how.startswith("It failed 5 min ago")


@pytest.mark.parametrize("claimed_at", [NOW - SECOND // 2, NOW + SECOND // 10], ids=["prefetched", "reserved start"])
def test_a_job_that_may_not_have_started_has_no_run_time(claimed_at: int) -> None:
    claimed = job(State.RUNNING, claim=1, claimed_at=claimed_at, worker="w1")
    assert explain(claimed, NOW, LIVE).sentences == ["It is starting on worker host:1 (w1), attempt 1 of 5."]
    assert job_timing(claimed, NOW) == "starting"
    assert job_timing(claimed, NOW + 5 * SECOND).startswith("for ")
