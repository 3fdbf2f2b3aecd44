"""`rota jobs retry`, `cancel`, `delete` and `edit`."""

from __future__ import annotations

from typing import Any

import pytest

from cli.conftest import Call, Shop
from rota import JobNotFound, Rota, State
from rota._utils.clock import SECOND, machine_now
from rota._utils.ids import new_id
from rota.admin import jobs as admin_jobs
from rota.model import ClaimRequest, WorkerRow

pytestmark = pytest.mark.slow

NOWHERE = "0198c0de-0000-7000-8000-000000000000"


def test_jobs_are_changed_by_their_ids(shop: Shop, call: Call) -> None:
    first, second = shop.refused
    call("jobs", "retry", first.id, second.id)
    assert first.refresh().status is second.refresh().status is State.QUEUED
    call("jobs", "cancel", first.id[-10:])
    assert first.refresh().status is State.CANCELLED
    call("jobs", "delete", second.id)
    with pytest.raises(JobNotFound):
        second.refresh()


def test_a_retry_gives_a_job_that_lost_all_its_workers_its_attempts_again(url: str, call: Call) -> None:
    with Rota(url) as app:
        app.task(name="t", max_attempts=2)(lambda: None)
        by_id = app.send("t")
        by_filter = app.named("t").using(queue="other").enqueue()
        for job in (by_id, by_filter, by_id, by_filter):
            worker = WorkerRow(
                new_id(), "w", host="here", pid=1, queues=None, tasks=["t"], concurrency=1, lease=SECOND, version="1"
            )
            long_ago = machine_now() - 3600 * SECOND
            app.store.join(worker, long_ago)
            assert len(app.store.claim(ClaimRequest(worker.id, (job.queue,), 1), long_ago)) == 1
            assert len(app.store.rescue(10).lost) == 1
        for job in (by_id, by_filter):
            assert (job.refresh().status, job.attempt) == (State.FAILED, 2)
            assert (job.reason or "").startswith("worker lost")
        call("jobs", "retry", by_id.id)
        call("jobs", "retry", "--status", "failed", "--yes")
        for job in (by_id, by_filter):
            assert (job.refresh().status, job.attempt) == (State.QUEUED, 0)
        app.drain()
        for job in (by_id, by_filter):
            assert (job.refresh().status, job.attempt) == (State.SUCCEEDED, 1)


def test_json_reports_each_jobs_state_before_and_after(shop: Shop, call: Call) -> None:
    report = call.json("jobs", "delete", shop.greeted.id, NOWHERE, status=1)
    assert report == {
        "changed": [
            {"id": shop.greeted.id, "before": "succeeded", "after": None},
            {"id": NOWHERE, "before": None, "after": None},
        ],
        "next": None,
    }


def test_an_unknown_job_and_a_refusal_end_with_status_1(shop: Shop, call: Call) -> None:
    result = call.result("jobs", "cancel", shop.greeted.id, shop.waiting.id)
    assert result.exit_code == 1
    assert "was succeeded already" in result.stderr
    assert shop.waiting.refresh().status is State.CANCELLED
    assert "no such job" in call.result("jobs", "retry", NOWHERE).stderr


def test_a_retry_is_refused_while_another_has_the_key(shop: Shop, call: Call) -> None:
    shop.later.cancel()
    again = shop.greet.using(key="later", delay=60).enqueue("Eve")
    result = call.result("jobs", "retry", shop.later.id)
    assert result.exit_code == 1
    assert "another unfinished job has its unique key" in result.stderr
    again.cancel()
    call("jobs", "retry", shop.later.id)


def test_a_change_by_filter_counts_the_jobs_and_asks_for_confirmation(shop: Shop, call: Call) -> None:
    output = call("jobs", "retry", "--queue", "bills", input="n\n", status=1)
    assert "Retry 2 jobs (2 failed)" in output
    assert "nothing was changed" in output
    assert shop.refused[0].refresh().status is State.FAILED
    assert "retried 2 of 2 jobs" in call("jobs", "retry", "--queue", "bills", input="y\n")
    assert shop.refused[0].refresh().status is State.QUEUED


def test_yes_skips_the_confirmation(shop: Shop, call: Call) -> None:
    report = call.json("jobs", "cancel", "--status", "queued", "--status", "scheduled", "--yes")
    assert {each["id"] for each in report["changed"]} == {shop.waiting.id, shop.later.id}


def test_an_unanswered_confirmation_changes_nothing(shop: Shop, call: Call) -> None:
    result = call.result("jobs", "delete", "--status", "failed", input="")
    assert result.exit_code == 1
    assert "pass --yes" in result.stderr
    assert shop.refused[0].refresh().status is State.FAILED


@pytest.mark.parametrize("verb", ["retry", "cancel", "delete"])
def test_a_change_without_ids_or_a_filter_is_a_usage_error(shop: Shop, call: Call, verb: str) -> None:
    assert f"no jobs selected to {verb}" in call.result("jobs", verb, "--yes").stderr
    call("jobs", verb, "--yes", status=2)
    call("jobs", verb, shop.waiting.id, "--queue", "mail", status=2)


def test_without_a_status_retry_selects_only_failed_jobs(shop: Shop, call: Call) -> None:
    assert "no matching jobs" in call("jobs", "retry", "--queue", "mail", "--yes")
    assert shop.greeted.refresh().status is State.SUCCEEDED


def test_without_a_status_cancel_selects_only_unfinished_jobs(shop: Shop, call: Call) -> None:
    assert "cancelled 2 of 2 jobs" in call("jobs", "cancel", "--queue", "mail", "--yes")
    assert shop.greeted.refresh().status is State.SUCCEEDED


def test_filters_may_precede_the_subcommand(shop: Shop, call: Call) -> None:
    call("jobs", "--queue", "bills", "--status", "failed", "delete", "--yes")
    assert {job["queue"] for job in call.json("jobs")["jobs"]} == {"mail"}


@pytest.mark.all_stores
def test_jobs_are_selected_by_unique_key(shop: Shop, call: Call) -> None:
    assert "cancelled 1 of 1 job" in call("jobs", "cancel", "--key", "later", "--yes")


@pytest.mark.all_stores
def test_many_jobs_are_changed_in_steps(shop: Shop, call: Call) -> None:
    shop.greet.enqueue_many((str(number),) for number in range(1_200))
    assert "deleted 1201 of 1201 jobs" in call("jobs", "delete", "--status", "queued", "--yes")


def test_jobs_named_by_id_are_edited(shop: Shop, call: Call) -> None:
    output = call("jobs", "edit", shop.waiting.id, "--priority", "5", "--queue", "post", "--run-at", "2100-01-31T09:00+01:00")
    assert output == f"{shop.waiting.id}  edited (was queued, is scheduled)\n"
    row = shop.waiting.refresh().row
    assert (row.priority, row.queue, row.state) == (5, "post", State.SCHEDULED)
    assert shop.waiting.run_at.isoformat() == "2100-01-31T08:00:00+00:00"
    report = call.json("jobs", "edit", shop.waiting.id, "--delay", "0")
    assert report == {"changed": [{"id": shop.waiting.id, "before": "scheduled", "after": "queued"}], "next": None}


def test_an_edit_without_changes_or_a_selection_names_the_missing_options(shop: Shop, call: Call) -> None:
    result = call.result("jobs", "edit", shop.waiting.id)
    assert (result.exit_code, "nothing to change: pass --priority, --queue, --delay or --run-at" in result.stderr) == (2, True)
    result = call.result("jobs", "edit", "--priority", "5")
    assert (result.exit_code, "such as --status queued --from-queue mail" in result.stderr) == (2, True)


def test_a_job_that_is_finished_or_unknown_is_not_edited(shop: Shop, call: Call) -> None:
    result = call.result("jobs", "edit", shop.greeted.id, shop.waiting.id, NOWHERE, "--priority", "1")
    assert result.exit_code == 1
    assert "is succeeded, so it cannot be edited: pause its queue, retry" in result.stderr
    assert "there is no such job" in result.stderr
    assert shop.waiting.refresh().priority == 1


@pytest.mark.all_stores
def test_from_queue_selects_the_jobs_to_edit(shop: Shop, call: Call) -> None:
    assert "edited 2 of 2 jobs" in call("jobs", "edit", "--from-queue", "mail", "--queue", "post", "--yes")
    assert {shop.waiting.refresh().queue, shop.later.refresh().queue} == {"post"}
    assert "edited 1 of 1 job" in call("jobs", "--queue", "post", "--status", "queued", "edit", "--priority", "2", "--yes")
    assert (shop.waiting.refresh().priority, shop.later.refresh().priority) == (2, 0)


@pytest.mark.parametrize(
    ("options", "status"), [([], 2), (["--delay", "1", "--run-at", "2100-01-01T00:00Z"], 1), (["--run-at", "soon"], 2)]
)
def test_jobs_edit_refuses_missing_or_invalid_options(shop: Shop, call: Call, options: list[str], status: int) -> None:
    call("jobs", "edit", shop.waiting.id, *options, status=status)


def test_a_dry_run_only_counts(shop: Shop, call: Call) -> None:
    assert call("jobs", "retry", "--queue", "bills", "--dry-run") == "would retry 2 jobs (2 failed)\n"
    report = call.json("jobs", "cancel", "--queue", "mail", "--dry-run")
    assert (report["dry_run"], report["total"], report["jobs"]["queued"], report["jobs"]["scheduled"]) == (True, 2, 1, 1)
    assert "no matching jobs" in call("jobs", "delete", "--task", "nothing", "--dry-run")
    assert shop.refused[0].refresh().status is State.FAILED


def test_a_dry_run_by_ids_reports_the_effect_on_each_job(shop: Shop, call: Call) -> None:
    lines = call("jobs", "edit", shop.waiting.id, shop.greeted.id, NOWHERE, "--priority", "1", "--dry-run").splitlines()
    assert lines[0] == f"{shop.waiting.id}  would be edited (is queued)"
    assert lines[1] == f"{shop.greeted.id}  would be skipped (is succeeded)"
    assert lines[2] == f"{NOWHERE}  would be skipped (there is no such job)"
    assert shop.waiting.refresh().priority == 0
    assert call.json("jobs", "cancel", shop.waiting.id, "--dry-run")["total"] == 1


def test_progress_is_printed_as_lines_without_a_terminal(shop: Shop, call: Call) -> None:
    shop.greet.enqueue_many((str(number),) for number in range(10_100))
    result = call.result("jobs", "edit", "--status", "queued", "--priority", "3", "--yes")
    assert result.stderr.splitlines() == ["edit: 5000 of 10101 processed", "edit: 10000 of 10101 processed"]
    assert result.stdout == "edited 10101 of 10101 jobs\n"


def test_an_interrupted_change_reports_how_to_resume(shop: Shop, call: Call, monkeypatch: pytest.MonkeyPatch) -> None:
    jobs = shop.greet.enqueue_many((str(number),) for number in range(1_200))
    real, calls = admin_jobs.edit, []

    def interrupted(*args: Any) -> Any:
        calls.append(args)
        if len(calls) == 3:
            raise KeyboardInterrupt
        return real(*args)

    with monkeypatch.context() as meanwhile:
        meanwhile.setattr(admin_jobs, "edit", interrupted)
        result = call.result("jobs", "edit", "--status", "queued", "--priority", "3", "--yes")
    assert result.exit_code == 130
    assert result.stderr == f"edited 1000 of 1201 jobs; resume with --before {jobs[200].id}\n"
    output = call("jobs", "edit", "--status", "queued", "--priority", "3", "--yes", "--before", jobs[200].id)
    assert output == "edited 201 of 201 jobs\n"
    assert {job.priority for job in shop.app.jobs(status="queued", limit=2_000)} == {3}


@pytest.mark.parametrize("filter", [("--status", "queued"), ("--key", "one", "--status", "queued"), ("--task", "shop.greet")])
def test_a_bulk_change_with_before_counts_only_the_remaining_jobs(shop: Shop, call: Call, filter: tuple[str, ...]) -> None:
    shop.waiting.cancel()
    shop.later.cancel()
    jobs = [shop.greet.using(key="one", key_until="started").enqueue(str(number)) for number in range(1)]
    jobs += shop.greet.enqueue_many((str(number),) for number in range(3))
    jobs += [shop.greet.using(key="two").enqueue("Eve")]
    left = 1 if "--key" in filter else 3
    output = call("jobs", "cancel", *filter, "--before", jobs[3].id, "--dry-run")
    assert output == f"would cancel {left} job{'s' if left > 1 else ''} ({left} queued)\n"
    result = call.result("jobs", "cancel", *filter, "--before", jobs[3].id, input="y\n")
    assert f"Cancel {left} job" in result.stdout
    assert result.stdout.endswith(f"cancelled {left} of {left} job{'s' if left > 1 else ''}\n")
    assert [job.refresh().status for job in jobs[3:]] == [State.QUEUED] * 2
    assert call("jobs", "cancel", *filter, "--before", jobs[0].id, "--yes") == "no matching jobs\n"
    assert "no queue is named 'mial'" in call.result("jobs", "cancel", "--queue", "mial", "--before", jobs[0].id).stderr


def test_skipped_jobs_are_reported_apart_from_jobs_that_no_longer_match(
    shop: Shop, call: Call, monkeypatch: pytest.MonkeyPatch
) -> None:
    again = [bill.retry() for bill in shop.refused] and shop.app.drain() and shop.greet.using(key="later").enqueue("Eve")
    assert again.id == shop.later.id
    shop.later.cancel()
    shop.greet.using(key="later").enqueue("Eve")

    def confirm(*_: Any, **__: Any) -> bool:
        shop.refused[0].delete()
        return True

    monkeypatch.setattr("click.confirm", confirm)
    output = call("jobs", "retry", "--status", "failed", "--status", "cancelled")
    assert output.splitlines() == [
        "retried 2 of 4 jobs",
        "  1 skipped: they changed state, or another unfinished job has their unique key",
        "  1 fewer than were counted: they have run or changed since",
    ]


@pytest.mark.all_stores
def test_jobs_that_arrive_during_the_confirmation_stay(shop: Shop, call: Call, monkeypatch: pytest.MonkeyPatch) -> None:
    new = []

    def confirm(*_: Any, **__: Any) -> bool:
        new.append(shop.greet.enqueue("Eve"))
        return True

    monkeypatch.setattr("click.confirm", confirm)
    assert "cancelled 1 of 1 job" in call("jobs", "cancel", "--status", "queued")
    assert (shop.waiting.refresh().status, new[0].status) == (State.CANCELLED, State.QUEUED)
