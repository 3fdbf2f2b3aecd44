"""Limits hold for the real start and end times of task functions, as the functions log them."""

from __future__ import annotations

import signal
from collections.abc import Iterable, Iterator
from itertools import accumulate
from pathlib import Path
from zipfile import ZipFile

import pytest
from fleet import Fleet, Program

from released import HERE
from rota import Rota, State
from rota.rules.pacing import MIN_TOLERANCE
from support.workers import eventually

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]

RATE, SLOTS = 500, 2
EXCESS = RATE * 2 * MIN_TOLERANCE + SLOTS
"""Starts beyond the rate that a window may hold: the tolerance, as much for the store's latency, and one per frozen slot."""
WARM_UP = 80
"""A worker's first starts. They may be late by more, since it knows the store's clock only as well as its fastest reply yet."""


@pytest.fixture
def app(url: str) -> Iterator[Rota]:
    with Rota(url) as app:
        app.migrate()
        yield app


def events(fleet: Fleet, *names: str, by: Program | None = None) -> list[tuple[float, str]]:
    lines = fleet.ledger.read_text().split("\n")[:-1] if fleet.ledger.exists() else []
    rows = (line.split() for line in lines)
    return sorted((float(at), name) for at, pid, name in rows if name in names and (by is None or int(pid) == by.pid))


def worst_excess(fleet: Fleet, workers: Iterable[Program]) -> float:
    """Return the most starts beyond the rate, in a window of any length, after the warm-up of each of these workers."""
    starts = events(fleet, "start")
    early = {start for worker in workers for start in events(fleet, "start", by=worker)[:WARM_UP]}
    ahead = [number - at * RATE for number, (at, _) in enumerate(start for start in starts if start not in early)]
    return max(each - least for each, least in zip(ahead, accumulate(ahead, min), strict=True))


def await_starts(fleet: Fleet, more: int, by: Program | None = None) -> None:
    wanted = len(events(fleet, "start", by=by)) + more
    eventually(lambda: len(events(fleet, "start", by=by)) >= wanted, within=60)


def test_a_rate_holds_while_workers_are_frozen_and_killed(app: Rota, fleet: Fleet) -> None:
    jobs = app.named("paced").using(max_attempts=50).enqueue_many([()] * 30_000)
    killed: list[Program] = []
    for _ in range(2):
        workers = [fleet.program("fault_paced", "rate", "5") for _ in range(2)]
        for frozen, other in (workers, workers[::-1]):
            fleet.freeze(other)  # so that the next to freeze holds the reserved start times
            await_starts(fleet, WARM_UP, by=frozen)
            fleet.freeze(frozen)
            other.send(signal.SIGCONT)
            await_starts(fleet, 80, by=other)
            frozen.send(signal.SIGCONT)
            await_starts(fleet, 80)
        for worker in workers:
            worker.kill()
        killed += workers
    assert worst_excess(fleet, killed) <= EXCESS
    fleet.program("fault_paced", "rate", "5")
    begun = [job.id for job in jobs[: len(events(fleet, "start"))]]
    eventually(lambda: all(row.state is State.SUCCEEDED for row in app.store.get(begun)), within=60)


def test_a_quota_in_tokens_is_used_and_never_exceeded_while_workers_are_killed(app: Rota, fleet: Fleet) -> None:
    rate, burst, costs = 3000, 1500, (10, 40, 250)
    names = {f"tokens={cost}": cost for cost in costs}

    def starts() -> list[tuple[float, int]]:
        return [(at, names[name]) for at, name in events(fleet, *names)]

    def used_lately() -> int:
        """Return the tokens of the last two seconds, if the first burst came before them."""
        log = starts()
        return sum(cost for at, cost in log if at > log[-1][0] - 2) if log and log[-1][0] - log[0][0] > 3 else 0

    app.named("metered").using(max_attempts=50).enqueue_many([(cost,) for cost in costs] * 1_500)
    workers = [fleet.program("fault_paced", "tokens", "5") for _ in range(3)]
    for victim in workers[:2]:
        wanted = len(starts()) + 30
        eventually(lambda wanted=wanted: len(starts()) >= wanted, within=60)
        victim.kill()
        fleet.program("fault_paced", "tokens", "5")
    eventually(lambda: used_lately() >= 0.9 * 2 * rate, within=120)
    log = starts()
    after = [total - at * rate for (at, _), total in zip(log, accumulate(cost for _, cost in log), strict=True)]
    before = [ahead - cost for ahead, (_, cost) in zip(after, log, strict=True)]
    excess = max(each - least for each, least in zip(after, accumulate(before, min), strict=True))
    assert excess <= burst + rate * 2 * 0.1 + SLOTS * max(costs)  # the same margins as `EXCESS`


@pytest.mark.parametrize("limit", ["rate", "concurrency"])
def test_workers_of_the_first_release_share_a_limit_with_new_ones(app: Rota, fleet: Fleet, tmp_path: Path, limit: str) -> None:
    with ZipFile(HERE / "wheels" / "b9f8489" / "rota-0.1.0-py3-none-any.whl") as wheel:
        wheel.extractall(tmp_path / "release")
    task, event = ("paced", "start") if limit == "rate" else ("narrow", "enter")
    app.named(task).enqueue_many([()] * 10_000)
    old = fleet.program("fault_paced", limit, "60", packages=[tmp_path / "release"])
    eventually(lambda: len(events(fleet, event, by=old)) >= 20, within=60)
    new = [fleet.program("fault_paced", limit, "60") for _ in range(2)]
    wanted = 200 + (len(new) * WARM_UP if limit == "rate" else 0)
    eventually(lambda: len(events(fleet, event)) - len(events(fleet, event, by=old)) >= wanted, within=60)
    assert old.alive
    if limit == "rate":
        assert worst_excess(fleet, new) <= EXCESS
    else:
        assert max(accumulate(1 if name == "enter" else -1 for _, name in events(fleet, "enter", "leave"))) == 3


@pytest.mark.parametrize(
    ("shared_url", "task"), [("sqlite", "offloads"), ("postgres", "spin"), ("redis", "spin")], indirect=["shared_url"]
)
def test_a_forced_stop_passes_no_permit_on_before_the_process_is_gone(app: Rota, fleet: Fleet, task: str) -> None:
    first, _ = app.named(task).enqueue_many([(), ()])
    stopped = fleet.program("fault_paced", "endless", "600")
    eventually(lambda: events(fleet, "beat"), within=60)
    successor = fleet.program("fault_paced", "endless", "600")
    eventually(lambda: len(app.store.workers()) == 2, within=60)
    stopped.send(signal.SIGTERM)
    assert stopped.wait() == 0
    eventually(lambda: events(fleet, "beat", by=successor), within=60)
    assert events(fleet, "beat", by=stopped)[-1] < events(fleet, "beat", by=successor)[0]
    assert [record.outcome for record in app.store.attempts(first.id)] == ["released"]
