"""A bulk change affects only the selected jobs and, after a confirmation, only those that were counted."""

import json
import re

import pytest
from click.testing import CliRunner

from dashboard.shop import client_of, keep_counting, submit, text
from rota import Abandon, ConfigError, State, Transition
from rota.admin import Search, change_matching, count_jobs, where
from rota.cli.group import rota
from rota.cli.loader.options import Target
from rota.model import Start
from support.app_helpers import claimed, states


@pytest.fixture
def app(clocked, monkeypatch):
    @clocked.task(name="charge")
    def charge(tenant="acme"):
        raise Abandon("declined")

    monkeypatch.setattr(clocked, "close", lambda: None)  # a command closes its app
    yield clocked
    monkeypatch.undo()


def fail(app):
    job = app.send("charge")
    app.drain()
    return job


def run(app, *args):
    return CliRunner().invoke(rota, list(args), obj=Target(loader=lambda: app)).output


@pytest.fixture(params=["command", "dashboard"])
def confirm(request, app, clock, monkeypatch):
    """Request a change of all jobs in a state, call `meanwhile`, and confirm. Return the output that the operator sees."""

    def confirm(action, state, meanwhile):
        def answer(*_, **__):
            clock.forward(1)
            meanwhile()
            clock.forward(1)
            return True

        if request.param == "command":
            monkeypatch.setattr("click.confirm", answer)
            return run(app, "jobs", action, *(["--status", state] if state else ["--queue", "default"]))
        client = client_of(app)
        page = client.get(f"/jobs/change?action={action}&scope=all&queue=default&state={state}")
        answer()
        return text(submit(client, page))

    return confirm


@pytest.mark.all_stores
def test_a_job_that_fails_after_the_count_is_spared(app, confirm):
    fail(app)
    late = app.send("charge")
    assert "1 job spared" in confirm("delete", "failed", app.drain)
    assert app.jobs() == [late]


def test_a_retry_of_jobs_in_sequences_spares_an_uncounted_job_on_a_later_page(app, clock, monkeypatch):
    monkeypatch.setattr("rota.admin.bulk.BATCH_SIZE", 1)
    oldest, *counted = (app.named("charge").using(sequence=name).enqueue() for name in "abc")
    app.drain()
    search = where("failed")
    began = count_jobs(app.store, search, now=app.now()).began
    clock.forward(1)
    oldest.retry()
    app.drain()
    step = change_matching(app.store, Transition.RETRY, search, set(State), began=began, now=app.now())
    assert (step.spared, states(oldest, *counted)) == (1, ["failed", "queued", "queued"])


def test_a_retry_that_a_colleague_has_confirmed_too_runs_once(app, confirm):
    job = fail(app)
    confirm("retry", "failed", lambda: (job.retry(), app.drain()))
    assert states(job) == ["failed"]


def test_a_job_moved_into_the_queue_during_the_confirmation_is_spared(app, confirm):
    app.send("charge")
    moved = app.named("charge").using(queue="other").enqueue()
    output = confirm("cancel", "", lambda: moved.edit(queue="default"))
    assert "1 job spared" in output or "more jobs match than the 1 that you confirmed" in output.lower()
    assert states(moved) == ["queued"]


def test_cancelling_a_queue_includes_jobs_that_ran_and_were_rescheduled_during_the_confirmation(app, confirm):
    job = app.task(name="flaky", retry="1h")(lambda: 1 / 0).enqueue()
    confirm("cancel", "", app.drain)
    assert states(job) == ["cancelled"]


def test_a_selected_job_that_has_run_again_is_not_retried(app, clock):
    job = fail(app)
    client = client_of(app)
    page = client.get(f"/jobs/{job.id}")
    clock.forward(1)
    job.retry()
    app.drain()
    assert "Nothing was changed" in text(submit(client, page, action="retry"))
    assert states(job) == ["failed"]


def test_a_purge_spares_the_jobs_that_become_old_enough_during_its_confirmation(app, clock, monkeypatch):
    fail(app)
    clock.forward(100)
    young = fail(app)
    monkeypatch.setattr("click.confirm", lambda *_, **__: clock.forward(100) or True)
    assert "1 job spared" in run(app, "purge", "--failed", "50")
    assert app.jobs() == [young]


def test_a_command_names_the_followers_that_it_cancels(app):
    parent = app.send("charge")
    app.named("mail").using(after=parent).enqueue()
    for mode in ("--dry-run", "--yes"):
        assert "1 other job depends on these" in run(app, "jobs", "cancel", "--task", "charge", mode)


def test_a_cancel_that_spares_retrying_jobs_says_what_cancels_them(app, confirm, clock):
    app.task(name="flaky", retry=[0.5, 3_600])(lambda: 1 / 0).enqueue()
    app.drain()
    assert "pause their queue or task first, or cancel all unfinished" in confirm("cancel", "scheduled", app.drain)


def previews_of(app, action, state):
    """Return the command's dry run and the dashboard's confirmation, once it has checked every job."""
    client = client_of(app)
    page = client.get(f"/jobs/change?action={action}&scope=all&queue=default&state={state}")
    while "Keep checking" in page.text:
        assert "Not all jobs have been checked" in text(page)
        page = keep_counting(client, page)
    status = ["--status", state] if state else []
    return run(app, "jobs", action, "--queue", "default", *status, "--dry-run"), text(page)


@pytest.fixture
def one_at_a_time(monkeypatch):
    for name in ("admin.jobs.BATCH_SIZE", "admin.effects.BATCH_SIZE", "dashboard.views.bulk._SAMPLED"):
        monkeypatch.setattr(f"rota.{name}", 1)
    monkeypatch.setattr("rota.dashboard.views.bulk._COUNT_SECONDS", 0)


@pytest.mark.all_stores
def test_a_confirmation_warns_of_the_followers_of_any_job_unless_it_takes_them_too(app, one_at_a_time):
    parents = [app.send("charge") for _ in range(3)]
    app.named("mail").using(after=parents[:2]).enqueue()
    assert all("1 other job depends on these" in each for each in previews_of(app, "cancel", "queued"))
    assert not any("depend" in each for each in previews_of(app, "cancel", ""))


def reports_of(app, interface, action):
    """Change all queued jobs. Return the confirmation, the result and the audit record."""
    command, confirmation = previews_of(app, action, "queued")
    if interface == "command":
        return command, run(app, "jobs", action, "--status", "queued", "--yes"), app.audit_log()[0].description
    client = client_of(app)
    page = submit(client, client.get(f"/jobs/change?action={action}&scope=all&state=queued"))
    while "in progress" in page.text:
        page = submit(client, page)
    return confirmation, text(page), app.audit_log()[0].description


@pytest.fixture
def in_steps(one_at_a_time, monkeypatch):
    monkeypatch.setattr("rota.admin.bulk.BATCH_SIZE", 1)
    monkeypatch.setattr("rota.dashboard.views.bulk.STEP_SECONDS", 0)


@pytest.mark.all_stores
@pytest.mark.parametrize(("interface", "action"), [("command", "delete"), ("dashboard", "cancel")])
def test_each_unfinished_follower_counts_once_in_every_report(app, in_steps, monkeypatch, interface, action):
    monkeypatch.setattr("rota.admin.dependencies.follower_count.MAX_FOLLOWERS", 4)
    monkeypatch.setattr("rota.stores.redis.dependencies.store.MAX_PER_SCRIPT", 2)
    parents = [app.send("charge") for _ in range(3)]
    for finished in app.named("mail").using(after=parents[0]).enqueue_many([()] * 5):
        finished.cancel()
    for after in (*parents, parents):
        app.named("mail").using(after=after, when="ended").enqueue()
    confirmation, result, audited = reports_of(app, interface, action)
    assert all(re.search(r"(?<!least) 4 other jobs depend on these", f" {each}") for each in (confirmation, result))
    assert audited.endswith("which had 4 followers")


def test_a_bound_that_hides_the_followers_leaves_a_warning(app, monkeypatch):
    monkeypatch.setattr("rota.admin.dependencies.follower_count.MAX_LINKS", 1)
    parent = app.send("charge")
    app.named("charge").using(after=parent).enqueue()
    app.named("mail").using(after=parent).enqueue()
    assert "other jobs may depend on these" in run(app, "jobs", "cancel", "--task", "charge", "--dry-run")
    assert "other jobs may depend on these" in run(app, "jobs", "cancel", "--task", "charge", "--yes")
    assert app.audit_log()[0].description.endswith("which may have had followers")


def test_a_retry_offers_the_followers_behind_those_that_were_cancelled_by_hand(app, one_at_a_time, monkeypatch):
    monkeypatch.setattr("rota.admin.dependencies.followers.BATCH_SIZE", 1)
    monkeypatch.setattr("rota.admin.effects.MAX_FOLLOWERS", 2)
    parent = app.send("charge")
    for unwanted in app.named("mail").using(after=parent).enqueue_many([()] * 4)[:3]:
        unwanted.cancel()
    app.drain()
    assert "Also retry their cancelled followers" in previews_of(app, "retry", "failed")[1]


def test_cancel_on_the_page_of_a_job_asks_only_if_it_takes_followers_with_it(app):
    alone, parent = app.send("charge"), app.send("charge")
    client = client_of(app)
    pages = [client.get(f"/jobs/{job.id}") for job in (alone, parent)]
    app.named("mail").using(after=parent).enqueue()
    app.named("clean up").using(after=alone, when="ended").enqueue()
    _, question = (submit(client, page, action="cancel") for page in pages)
    assert ("1 other job depends on these" in text(question), states(alone, parent)) == (True, ["cancelled", "queued"])
    assert "Cancelled 1 job. 1 other job depends on these" in text(submit(client, question))
    assert app.audit_log()[0].description == "cancelled 1 job, which had 1 follower"


def test_a_confirmation_warns_of_an_older_job_that_may_have_done_its_work(app, one_at_a_time):
    app.task(name="once", at_most_once=True)(lambda: None).enqueue()
    worker, job = claimed(app)
    app.store.record_starts(worker, [Start(job.id, job.claim, at_most_once=True)])
    app.store.leave(worker, app.now())
    fail(app)
    fail(app)
    assert all("1 job that must run at most once" in each for each in previews_of(app, "retry", "failed"))


def test_a_celery_step_shows_no_limit_of_attempts_and_says_that_its_retry_runs_the_later_steps(app):
    @app.task(name="step", retry=False)
    def step(id, args, secret_envelope):
        raise ValueError

    embed = json.dumps({"chain": [{"task": "save", "options": {"task_id": "next"}}]})
    envelope = json.dumps({"embed": embed})
    job = app.named("step").using(max_attempts=4).enqueue(id="one", args=["x" * 100_000], secret_envelope=envelope)
    app.drain()
    client = client_of(app)
    shown = [run(app, "jobs", "show", job.id), text(client.get(f"/jobs/{job.id}"))]
    assert all("the later steps of" in each for each in (*shown, *previews_of(app, "retry", "failed")))
    for each in (*shown, run(app, "jobs"), text(client.get("/jobs"))):
        assert not re.search(r"\b1 ?(of|/) ?4\b", each)


@pytest.mark.all_stores
def test_a_job_that_was_retried_after_its_success_shows_both_successes(app):
    job = app.task(name="mail")(lambda: None).enqueue()
    app.drain()
    job.retry()
    app.drain()
    page = text(client_of(app).get(f"/jobs/{job.id}"))
    assert re.search("Attempt 1 succeeded ?and the job was retried.* Succeeded", page.partition("Timeline")[2])
    assert run(app, "jobs", "show", job.id).count("attempt 1: succeeded") == 1


def test_a_dry_run_counts_only_the_jobs_that_the_change_applies_to(app):
    fail(app)
    app.send("charge")
    assert "would cancel 1 job (1 queued)" in run(
        app, "jobs", "cancel", "--status", "failed", "--status", "queued", "--dry-run"
    )


@pytest.mark.parametrize("which", [Search(fair="acme"), where(fair="acme"), where(search="tenant=acme")])
def test_python_obeys_every_filter(app, which):
    _, other = (app.named("charge").using(fair=tenant).enqueue(tenant=tenant) for tenant in ("acme", "globex"))
    assert len(app.edit_all(which, priority=1)) == len(app.change_all(Transition.DELETE, which)) == 1
    assert app.jobs() == [other]


@pytest.mark.parametrize(
    "change",
    [
        lambda app: app.change_all(Transition.DELETE, where([])),
        lambda app: app.change_all(Transition.DELETE, where(fair=None)),
        lambda app: app.change_all(Transition.DELETE, where(search="tenant:")),
        lambda app: app.jobs(search="tenant:"),
        lambda app: app.change_all(Transition.DELETE, Search(query=" ")),
        lambda app: app.change_all(Transition.RETRY, where()),
        lambda app: app.stop_workers(None),
    ],
)
def test_a_selection_that_would_widen_is_refused(app, change):
    done = app.task(name="mail")(lambda: None).enqueue()
    app.drain()
    with pytest.raises(ConfigError):
        change(app)
    assert states(done) == ["succeeded"]
