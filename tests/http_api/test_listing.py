"""Paging lists each of a user's own jobs once, however other jobs are interleaved."""

import random

import pytest
from starlette.testclient import TestClient

from rota.admin import search
from rota.http import Api, Grant, scopes
from rota.testing.contract.helpers import new
from support.tiny_sizes import tiny_counts

__all__ = ["tiny_counts"]

pytestmark = [pytest.mark.all_stores(quick=True), pytest.mark.usefixtures("tiny_counts")]

ACME = Grant("acme", own=True, tasks=["quote"])
HIDDEN = [
    (Grant("bakery", own=True), "quote"),
    (Grant("acme2", own=True), "quote"),
    (Grant("Acme", own=True), "quote"),
    (Grant("operator"), "quote"),
    (ACME, "payroll"),
]
"""The senders and tasks of jobs that `ACME` may not list. The operator's jobs have no owner."""
SEARCH_BOUND = 4


def test_the_pages_of_own_jobs_are_full_and_skip_any_run_of_other_jobs(app, monkeypatch):
    for bound in ("MAX_SCANNED", "MAX_FILTERED", "MAX_LOADED"):
        monkeypatch.setattr(search, bound, SEARCH_BOUND)
    rng = random.Random(0)
    long_runs = [[kind] * (2 * SEARCH_BOUND + 1) for kind in HIDDEN]
    short_runs = [rng.choices(HIDDEN, k=length) for length in (0, 0, 1, 2, 3, 4)]
    inner_runs = [*long_runs[1:], *short_runs]
    rng.shuffle(inner_runs)
    calls = list(long_runs[0])
    for run in [*inner_runs, long_runs[0]]:
        calls += [(ACME, "quote"), *run]
    jobs = [scopes.owned(grant, new(task=task)) for grant, task in calls]
    app.store.insert(jobs)
    for job in rng.sample(jobs, len(jobs) // 4):  # SQL stores keep finished jobs in another table
        app.cancel(job.id)
    own = sorted((job.id for job, call in zip(jobs, calls, strict=True) if call == (ACME, "quote")), reverse=True)

    with TestClient(Api(app, authorize=lambda request: ACME)) as client:
        for limit in (1, 2, 5, len(own), len(own) + 1):
            query = {"limit": limit}
            for start in range(0, len(own), limit):
                page = client.get("/v1/jobs", params=query).json()
                expected = own[start : start + limit]
                assert [job["id"] for job in page["jobs"]] == expected, (limit, start)
                assert page["next"] == (None if expected[-1] == own[-1] else expected[-1]), (limit, start)
                query["before"] = page["next"]
