"""Generated applications keep the manual's promises. A failure prints a shrunk plan, which `broken_by` takes as it is."""

from __future__ import annotations

import os
from pathlib import Path
from pprint import pformat
from tempfile import TemporaryDirectory

import pytest

from applications.contention import Contention, draw_contention
from applications.plans import Plan, draw, shrink
from applications.world import World
from rota import Rota
from rota.testing import emptied, fresh_store
from support.tiny_sizes import tiny_sizes


def played(plan: Plan, url: str | None) -> World:
    """Play a plan on this store, which is emptied, or else on SQLite."""
    with TemporaryDirectory() as folder:
        if url is not None:
            with Rota("memory://") as app, fresh_store(app, emptied(url)):
                pass
        elif sum(verb == "deploy" or "connection" in given for verb, given in plan) > 1:  # a store in memory cannot be shared
            url = f"sqlite:///{Path(folder, 'jobs.db')}"
        world = World(url or "memory://", plan, Path(folder))
        world.play()
    return world


def broken_by(plan: Plan, url: str | None = None) -> tuple[str, str] | None:
    """Return the first promise that a plan breaks, with details.

    On a server, its jobs must also end as they do on SQLite, unless the stores have divided its batches differently.
    """
    worlds = [played(plan, each) for each in dict.fromkeys([None, url])]
    ends = [sorted((job.value, job.status, job.results) for job in each.jobs.values() if job.ours) for each in worlds]
    is_comparable = worlds[0].item_choices == worlds[-1].item_choices
    unlike = ("the stores end alike", str(ends)) if is_comparable and ends[0] != ends[-1] else None
    return next((broken for each in worlds for broken in each.promises.broken), unlike)


def check(seeds: range, url: str | None = None) -> None:
    for seed in seeds:
        if (broken := broken_by(draw(seed), url)) is not None:
            promise = broken[0]
            plan = shrink(draw(seed), lambda smaller: (broken_by(smaller, url) or [None])[0] == promise)  # noqa: B023
            pytest.fail(f"seed {seed}: {broken_by(plan, url)}\n{pformat(plan, width=128, sort_dicts=False)}", pytrace=False)


def blocks(size: int, quick: int, slow: int, full: int) -> list[object]:
    """Return blocks of seeds. The numbers are the seeds at which each tier ends."""
    full *= int(os.environ.get("MORE_SEEDS", "1"))
    return [
        pytest.param(
            range(first, first + size),
            id=f"{first}-{first + size}",
            marks=[] if first < quick else [pytest.mark.slow if first < slow else pytest.mark.full],
        )
        for first in range(0, full, size)
    ]


@pytest.mark.parametrize("seeds", blocks(10, quick=10, slow=40, full=500))
def test_promises_hold(seeds: range) -> None:
    check(seeds)


def test_promises_hold_when_a_job_is_retried_during_a_race_of_waits() -> None:
    """The plan is the core of seed 93220, and still shows the case if `draw` changes."""
    plan: Plan = [
        ("deploy", {"specs": {"b": {"keep_result": True, "steps": ["race"]}}}),
        ("enqueue", {"n": 1, "task": "b", "script": []}),
        ("wait", {"seconds": 3}),
        ("retry", {"n": 1, "status": "scheduled"}),
        ("wait", {"seconds": 70}),
    ]
    assert broken_by(plan) is None
    assert broken_by(draw(93220)) is None


@pytest.mark.parametrize("store_url", ["postgres", "redis"], indirect=True)
@pytest.mark.parametrize("seeds", blocks(5, quick=0, slow=5, full=40))
def test_promises_hold_on_every_store(store_url: str, seeds: range) -> None:
    check(seeds, store_url)


@pytest.mark.all_stores
@pytest.mark.parametrize("store_url", ["postgres", "redis"], indirect=True)
@pytest.mark.parametrize("seeds", blocks(2, quick=0, slow=2, full=10))
def test_promises_hold_with_tiny_sizes(store_url: str, seeds: range) -> None:
    """`check` plays each seed on SQLite too."""
    with tiny_sizes("counts"):
        check(seeds, store_url)


def check_contention(seeds: range, url: str) -> None:
    def play(plan: Plan) -> tuple[str, str] | None:
        return Contention(emptied(url), plan).play()

    for seed in seeds:
        if play(draw_contention(seed)) is not None:
            plan = shrink(draw_contention(seed), lambda smaller: play(smaller) is not None)
            pytest.fail(f"seed {seed}: {play(plan)}\n{pformat(plan, width=128, sort_dicts=False)}", pytrace=False)


@pytest.mark.all_stores
@pytest.mark.parametrize("seeds", blocks(5, quick=0, slow=5, full=100))
def test_a_drain_leaves_no_job_that_can_start(store_url: str, seeds: range) -> None:
    check_contention(seeds, store_url)


@pytest.mark.all_stores
@pytest.mark.parametrize("seeds", blocks(5, quick=0, slow=0, full=40))
def test_a_drain_leaves_no_job_that_can_start_with_tiny_sizes(store_url: str, seeds: range) -> None:
    with tiny_sizes("counts"):
        check_contention(seeds, store_url)
