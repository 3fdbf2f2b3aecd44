"""Pages and commands offer only actions that will work, and report their outcome."""

from __future__ import annotations

import json
import time
from typing import Any

import pytest

from dashboard.shop import client_of, submit, text
from rota import Job, MoveRefused, Rota
from rota.admin import celery_jobs
from rota.dashboard.views import bulk
from rota.model import Transition
from rota.tasks.redaction.values import CELERY_ENVELOPE


def cancelled_celery_job(app: Rota, id: str, **headers: Any) -> Job[Any]:
    job = app.send("add", **{"id": id, CELERY_ENVELOPE: json.dumps({"headers": {"id": id, **headers}})})
    app.store.change(Transition.CANCEL, [job.id])
    return job


@pytest.mark.parametrize("why", ["is revoked", "has expired", "chord has counted it"])
def test_a_celery_task_that_cannot_run_again_offers_no_retry(memory: Rota, why: str) -> None:
    job = cancelled_celery_job(memory, "one", expires="2020-01-01T00:00:00+00:00" if why == "has expired" else None)
    other = cancelled_celery_job(memory, "other", expires="2999-01-01T00:00:00+00:00")
    if why == "is revoked":
        memory.store.key_values().set("revoked:one", str(time.time()).encode(), 60)
    elif why == "chord has counted it":
        celery_jobs.refuse_retries(memory.store, job.id, why)
    client = client_of(memory)
    assert ['value="retry"' in client.get(f"/jobs/{each.id}").text for each in (job, other)] == [False, True]
    assert why in text(client.get(f"/jobs/{job.id}"))
    selected = text(client.get(f"/jobs/change?action=retry&id={job.id}"))
    assert ("No jobs to retry" in selected, why in selected) == (True, True)
    with pytest.raises(MoveRefused, match=why):
        job.retry()
    matching = client.get("/jobs/change?action=retry&scope=all&state=cancelled")
    assert "Retry 1 job?" in text(matching)
    assert "Retried 1 of 2 jobs" in text(submit(client, matching))


def test_a_group_or_a_problem_offers_no_retry_if_every_job_is_refused(memory: Rota, monkeypatch: pytest.MonkeyPatch) -> None:
    @memory.task(name="add", retry=False)
    def add(id: str, secret_envelope: str) -> None:
        raise ValueError("no sum")

    older, newer = (memory.send("add", id=id, secret_envelope="{}") for id in ("one", "other"))
    memory.drain()
    client = client_of(memory)

    def offers(**headers: str) -> list[int]:
        return [client.get(path, headers=headers).text.count("action=retry") for path in ("/failures", "/?task=add")]

    celery_jobs.refuse_retries(memory.store, newer.id, "its chord has counted it")
    assert offers() == [2, 2]
    celery_jobs.refuse_retries(memory.store, older.id, "its chord has counted it")
    assert offers() == [0, 0]
    monkeypatch.setattr(celery_jobs, "stored_refusals", None)  # a live update reads no refusals
    assert offers(**{"Rota-Refresh": "1"}) == [0, 0]


def test_an_item_does_not_show_the_error_of_a_shared_call_as_its_own(memory: Rota) -> None:
    @memory.batch(size=2, wait=0.01, retry=3_600)
    def index(numbers: list[int]) -> None:
        raise ValueError("item 2 is broken")

    good, _ = index.enqueue_many([(1,), (2,)])
    memory.drain()
    page = text(client_of(memory).get(f"/jobs/{good.id}"))
    assert "A call with other items failed" in page
    assert "Attempt 1 failed" not in page
    assert "the failure of a call with other items (item 2 is broken)" in str(good.explain())


def test_a_stopped_change_reports_its_count(memory: Rota, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(bulk, "STEP_SECONDS", 0)
    memory.task(name="tick")(lambda: None).enqueue_many([()] * 600)
    client = client_of(memory)
    progress = submit(client, client.get("/jobs/change?action=delete&scope=all"))
    assert "Stopped. Deleted 500 of 600 jobs." in text(submit(client, progress, stop="1"))
    assert len(memory.jobs(limit=1_000)) == 100
