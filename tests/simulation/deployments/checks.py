"""The promises that every deployment must keep, whatever its score."""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Sequence

from simulation.deployments.drawing import Deployment, Limits, Start
from simulation.deployments.runner import Observations

CLAIM_ROUND_TRIPS = 10
"""The most round trips of one claim. A worker counts a job's remaining time from the reply, so it can be that late."""
SCHEDULING_DELAY = 0.005
"""The most seconds that the simulated threads add to that."""


def broken_promises(deployment: Deployment, observations: Observations) -> list[str]:
    """Return a message for each promise that the workers broke, with its first case."""
    limits = deployment.limited.limits
    messages = [_check_log(observations), _check_expiry(deployment, observations)]
    for key in range(limits.keys):
        starts = [start for start in observations.starts if start.job.task == "limited" and start.job.key == key]
        messages += [_check_rate(limits, starts), _check_concurrency(limits, starts)]
    return [message for message in messages if message is not None]


def _check_log(observations: Observations) -> str | None:
    return f"a worker logged an error: {observations.errors[0]}" if observations.errors else None


def _check_expiry(deployment: Deployment, observations: Observations) -> str | None:
    expires = deployment.limited.expires
    if expires is None:
        return None
    tolerance = CLAIM_ROUND_TRIPS * deployment.round_trip + SCHEDULING_DELAY
    for job, wait in observations.waits.items():
        if job.task == "limited" and wait > expires + tolerance:
            return f"a job started {wait - expires:.3f} s after its expiry"
    return None


def _check_rate(limits: Limits, starts: Sequence[Start]) -> str | None:
    if limits.rate is None:
        return None
    allowed = limits.rate + (limits.burst or 0)
    times = [start.at for start in starts]
    for earlier, at in enumerate(times):
        started = bisect_left(times, at + 1) - earlier
        if started > allowed:
            return f"the rate limit is exceeded: {started} jobs started in the second from {at:.3f} s"
    return None


def _check_concurrency(limits: Limits, starts: Sequence[Start]) -> str | None:
    if limits.concurrency is None:
        return None
    ends = sorted(start.at + start.job.seconds for start in starts)
    for started, start in enumerate(starts, 1):
        running = started - bisect_right(ends, start.at)
        if running > limits.concurrency:
            return f"the concurrency limit is exceeded: {running} jobs ran at {start.at:.3f} s"
    return None
