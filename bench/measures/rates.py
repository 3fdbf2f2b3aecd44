"""How much of a rate limit a backlog uses, and the most starts in any window of its period."""

from __future__ import annotations

import time
from bisect import bisect_left
from collections.abc import Sequence
from contextlib import nullcontext
from dataclasses import replace
from functools import partial

from bench.cases import case
from bench.contenders import Contender
from bench.measures.delivery import ROUND_TRIP, WORKERS
from bench.relay import distant
from bench.session import Measure, Session, is_rota

SECOND = 10**9
_PEER_SETTINGS = {
    "solo": "prefork",  # Celery's default pool
    "100": "1",  # its prefetch: each task that waits for the limit sets a timer, and ten due timers pause its loop for a second
    "dramatiq_queue_prefetch=200": "dramatiq_queue_prefetch={rate}",  # or one worker takes all of a small backlog
}


def most_in_a_second(starts: Sequence[int]) -> int:
    """Return the most of these sorted times that a sliding window holds."""
    return max(bisect_left(starts, start + SECOND) - index for index, start in enumerate(starts))


def under_rate(contender: Contender, rate: int) -> Contender:
    if is_rota(contender):
        limited = case(contender, f"rate {rate}")
    else:
        adapter = f"quota_{contender.name}"
        command = (_PEER_SETTINGS.get(part, part).format(bin="{bin}", rate=rate) for part in contender.worker)
        worker = tuple(part.replace(contender.adapter, adapter) for part in command)
        limited = replace(contender, adapter=adapter, worker=worker)
    return replace(limited, variables={**limited.variables, "BENCH_QUOTA": str(rate)})


def act(rate: int, far: bool, session: Session, contender: Contender) -> None:
    """Time whole quotas after the first one, so that a limiter which starts jobs in bursts is measured fairly."""
    seconds = session.size(3, 1)
    last = rate * (1 + seconds)
    gate = contender.name == "celery"  # its first worker would prefetch the whole backlog
    with session.run(under_rate(contender, rate)) as run:
        run.answers("fill", last + 2 * rate)
        route = distant(run.place.url, ROUND_TRIP) if far else nullcontext(run.place.url)
        with route as url, run.workers(WORKERS, gate=gate, BENCH_URL=url) as workers:
            if gate:
                run.open_gate(workers)
            run.wait_for_jobs(1 + WORKERS, workers)  # a wait at the gate counts as a job
            deadline = time.monotonic() + seconds + 3
            run.wait_until(lambda: run.started() > last + WORKERS or time.monotonic() > deadline, workers)
            end = time.monotonic_ns()
            starts = sorted(memoryview((run.folder / "starts").read_bytes()).cast("Q"))
    figure = f"rate{rate}_far" if far else f"rate{rate}"
    if len(starts) > last:
        session.note(contender, figure, seconds * SECOND / (starts[last] - starts[rate]))
    else:
        session.note(contender, figure, len(starts) / rate * SECOND / (end - starts[0]))
    session.note(contender, f"{figure} most", most_in_a_second(starts))


def has_limiter(contender: Contender) -> bool:
    return contender.name in ("rota", "celery", "dramatiq")


MEASURES = (
    *(Measure("rate", partial(act, rate, False), has_limiter, rounds=1) for rate in (20, 100, 1000)),
    Measure("rate", partial(act, 100, True), lambda each: is_rota(each) and each.store != "sqlite", rounds=1),
)
