"""Scores a deployment against the ideal scheduler, and reads and writes the recorded scores."""

from __future__ import annotations

import csv
from bisect import bisect_left
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path

from simulation.deployments.checks import broken_promises
from simulation.deployments.drawing import Deployment, Job, Start, draw_deployment, draw_jobs
from simulation.deployments.ideal import run_ideal
from simulation.deployments.runner import run_workers

SEEDS = range(136)
SCORES_FILE = Path(__file__).with_name("scores.tsv")
MAX_LOSS = 0.1
"""How far a score may fall below the recorded one. Any change to the worker reorders its threads, which moves scores a bit."""
MIN_STARTS = 10
"""A task of which the ideal scheduler starts fewer jobs is not scored."""
MAX_AHEAD = 20
"""How many jobs may start while an urgent job waits, for nine urgent jobs in ten, without lowering the score."""
MIN_GAIN = 1.05
"""The factor by which keeping more slots must raise the limited starts, for the ideal scheduler to consider it."""


@dataclass(frozen=True)
class StartCounts:
    """How many jobs of each task started after the warm-up."""

    limited: int
    plain: int


@dataclass(frozen=True)
class Recorded:
    """A row of the scores file."""

    score: float
    deployment: str
    """The description, which shows whether the seed still draws the same deployment."""


@dataclass(frozen=True)
class Result:
    deployment: Deployment
    actual: StartCounts
    ideal: StartCounts
    ahead: int
    """How many jobs started while an urgent job waited, at the 90th percentile."""
    broken_promises: list[str]

    @property
    def score(self) -> float:
        return round(min(_score(self.actual, self.ideal), MAX_AHEAD / max(1, self.ahead)), 2)

    def change_from(self, recorded: Recorded) -> float:
        return round(self.score - recorded.score, 2)

    def __str__(self) -> str:
        return (
            f"seed {self.deployment.seed} scores {self.score:.2f}, with {self.actual.limited} of {self.ideal.limited} limited "
            f"and {self.actual.plain} of {self.ideal.plain} plain starts, "
            f"and {self.ahead} ahead of an urgent job ({self.deployment})"
        )


def measure(seed: int) -> Result:
    """Run the seed's deployment, and compare it with the ideal schedule that it comes closest to."""
    deployment = draw_deployment(seed)
    jobs = draw_jobs(deployment)
    observations = run_workers(deployment, jobs)
    actual = _count_starts(deployment, observations.starts)
    ideals = _ideal_counts(deployment, [job for job in jobs if job.task != "urgent"])
    closest = max(ideals, key=lambda ideal: _score(actual, ideal))
    return Result(
        deployment,
        actual,
        closest,
        _ahead_of_urgent(deployment, jobs, observations.starts),
        broken_promises(deployment, observations),
    )


def read_scores() -> dict[int, Recorded]:
    """Return the recorded scores by seed."""
    with SCORES_FILE.open(encoding="utf-8", newline="") as file:
        rows = csv.DictReader(file, delimiter="\t")
        return {int(row["seed"]): Recorded(float(row["score"]), row["deployment"]) for row in rows}


def write_scores(results: Iterable[Result]) -> None:
    """Replace the recorded scores. The numbers of starts show in a diff when one task pays for the other's gain."""
    with SCORES_FILE.open("w", encoding="utf-8", newline="") as file:
        writer = csv.writer(file, delimiter="\t", lineterminator="\n")
        writer.writerow(["seed", "score", "limited", "plain", "ahead", "deployment"])
        for result in results:
            limited = f"{result.actual.limited}/{result.ideal.limited}"
            plain = f"{result.actual.plain}/{result.ideal.plain}"
            writer.writerow([result.deployment.seed, f"{result.score:.2f}", limited, plain, result.ahead, result.deployment])


def _score(actual: StartCounts, ideal: StartCounts) -> float:
    """Return the lower of the two tasks' shares, so that neither can gain at the other's cost. The best score is 1."""
    return min(_share(actual.limited, ideal.limited), _share(actual.plain, ideal.plain))


def _share(actual: int, ideal: int) -> float:
    if ideal < MIN_STARTS:
        return 1.0
    return min(1.0, (actual + 1) / (ideal + 1))  # one more on each side softens a start at the edge of the measured time


def _ideal_counts(deployment: Deployment, jobs: Sequence[Job]) -> list[StartCounts]:
    """Return the starts of each ideal schedule.

    A scheduler may keep slots free for limited jobs, at the cost of plain ones. Both choices are right if the limited jobs
    gain from it, so there is a schedule for each such number of slots, up to half of them.
    """
    schedules = [_count_starts(deployment, run_ideal(deployment, jobs, kept_slots=0))]
    for kept_slots in range(1, deployment.slots // 2 + 1):
        counts = _count_starts(deployment, run_ideal(deployment, jobs, kept_slots))
        if counts.limited >= MIN_GAIN * schedules[-1].limited:
            schedules.append(counts)
    return schedules


def _count_starts(deployment: Deployment, starts: Iterable[Start]) -> StartCounts:
    by_task = Counter(start.job.task for start in starts if deployment.warm_up <= start.at < deployment.end)
    return StartCounts(by_task["limited"], by_task["plain"])


def _ahead_of_urgent(deployment: Deployment, jobs: Sequence[Job], starts: Sequence[Start]) -> int:
    times = [start.at for start in starts]
    positions = {start.job: position for position, start in enumerate(starts)}
    urgent = [job for job in jobs if job.task == "urgent" and job.arrives_at >= deployment.warm_up]
    counts = sorted(positions.get(job, len(starts)) - bisect_left(times, job.arrives_at) for job in urgent)
    return counts[len(counts) * 9 // 10] if counts else 0
