"""When a silent worker counts as dead."""

from __future__ import annotations

from collections.abc import Iterable

import pytest
from msgspec.structs import replace

from rota._utils.clock import SECOND
from rota.model import WorkerRow
from rota.rules.workers import leases

SILENT = WorkerRow(
    "w",
    name="w",
    host="host",
    pid=1,
    queues=None,
    tasks=[],
    concurrency=1,
    lease=60 * SECOND,
    version="0",
    started_at=0,
    lease_until=60 * SECOND,
)
"""Its last heartbeat was at time zero."""


def dead_at(looks: Iterable[int], worker: WorkerRow = SILENT) -> int | None:
    """The first of these seconds at which a rescuer takes the worker for dead."""
    since, before = {}, 0
    for second in looks:
        now = second * SECOND
        since = leases.overdue_since([worker], since, before, now)
        before = now
        if worker.lease_until <= now and not leases.in_grace([worker], since, now):
            return second
    return None


@pytest.mark.parametrize(
    ("looks", "expected"),
    [
        pytest.param(range(200), 60, id="no outage"),
        pytest.param(range(10, 200), 60, id="a rescuer that started early in the lease"),
        pytest.param(range(0, 200, 5), 65, id="a slow rescuer"),
        pytest.param([0, *range(58, 200)], 90, id="an outage shorter than the lease"),
        pytest.param([0, *range(72, 200)], 104, id="an outage longer than the lease"),
        pytest.param(range(72, 200), 104, id="a rescuer that started after the outage"),
        pytest.param([0, 72, 73, *range(120, 200)], 152, id="two outages"),
    ],
)
def test_only_silence_while_the_store_is_available_counts(looks: Iterable[int], expected: int) -> None:
    assert dead_at(looks) == expected


def test_no_grace_for_a_worker_that_will_send_no_heartbeat() -> None:
    assert dead_at([72], replace(SILENT, name=leases.INLINE_NAME)) == 72
    assert dead_at([5], replace(SILENT, lease_until=5 * SECOND)) == 5


def test_a_rescuer_that_follows_next_look_is_on_time() -> None:
    since, before, now = {}, 0, 0
    while now < SILENT.lease_until:
        now, before = now + (leases.next_look([SILENT], since, now) or 0), now
        since = leases.overdue_since([SILENT], since, before, now)
    assert (now, leases.in_grace([SILENT], since, now)) == (SILENT.lease_until, [])


@pytest.mark.parametrize(("lease", "retry", "grace"), [(6, 0.6, 4), (60, 1, 32), (600, 1, 32)])
def test_retries_and_grace_grow_with_the_lease_up_to_a_cap(lease: int, retry: float, grace: int) -> None:
    worker = replace(SILENT, lease=lease * SECOND, lease_until=lease * SECOND)
    assert (leases.retry_interval(worker.lease), leases.grace(worker)) == (retry * SECOND, grace * SECOND)


@pytest.mark.parametrize(
    ("since", "now", "expected"),
    [
        pytest.param(None, 10, 18, id="when the grace period begins"),
        pytest.param(None, 27.5, 1, id="never sooner than the interval"),
        pytest.param(28, 40, 1, id="often while it is overdue"),
        pytest.param(10, 59.75, 0.25, id="when the lease expires"),
        pytest.param(50, 81.5, 0.5, id="when a late grace period ends"),
        pytest.param(28, 60, 1, id="without spinning once it is dead"),
    ],
)
def test_the_next_check_is_for_the_most_urgent_worker(since: int | None, now: float, expected: float) -> None:
    healthy = replace(SILENT, id="healthy", lease_until=600 * SECOND)
    watched = {} if since is None else {SILENT.id: since * SECOND}
    assert leases.next_look([healthy, SILENT], watched, int(now * SECOND)) == expected * SECOND
