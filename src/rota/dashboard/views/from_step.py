"""Confirms and applies the retry of a job from one of its steps."""

from __future__ import annotations

from werkzeug.wrappers import Response

from rota.admin.bulk import Change
from rota.admin.dependencies.followers import cancelled_followers
from rota.admin.steps.retry_plan import RetryPlan, retry_plan
from rota.admin.steps.waits import steps_of
from rota.dashboard import states
from rota.dashboard.formats import plural
from rota.dashboard.page import Page
from rota.errors import ConfigError, MoveRefused
from rota.model import JobRow, Transition

_MAX_FOLLOWERS = 100


def form(page: Page, problem: str | None = None) -> Response:
    page.require_operator()
    job = page.job(page.request.values.get("id", ""))
    steps, earlier = steps_of(page.store, job)
    try:
        _, plan = _plan(page, job)
    except (ConfigError, MoveRefused) as error:
        return page.redirect(f"jobs/{job.id}", f"{str(error)[:1].upper()}{str(error)[1:]}.", succeeded=False)
    return page.render(
        "from_step.html",
        live=False,
        status=409 if problem else 200,
        problem=problem,
        job=job,
        state=states.workflow(job, earlier + len(steps), page.secrets(job)),
        plan=plan,
        has_followers=cancelled_followers(page.store, [job.id], _MAX_FOLLOWERS).may_have_followers,
    )


def retry(page: Page) -> Response:
    values = page.request.form
    try:
        step, plan = _plan(page, page.job(values["id"]))
        return _apply(page, plan, step, followers="followers" in values, keep_signals="keep_signals" in values)
    except (ConfigError, MoveRefused) as error:
        return form(page, str(error))


def _plan(page: Page, job: JobRow) -> tuple[str, RetryPlan]:
    """Return the stored name of the chosen step, and what a retry from it would do."""
    shown = page.shown_steps(job)
    step = shown.saved_step(page.request.values.get("step", ""))
    return step, retry_plan(page.store, job, step).without_secrets(shown)


def _apply(page: Page, plan: RetryPlan, step: str, *, followers: bool, keep_signals: bool) -> Response:
    job, what = plan.job, f"from the step {plan.step!r}{', keeping its signals' * keep_signals}"
    with page.changing(Change(Transition.RETRY, followers=followers, from_step=step, keep_signals=keep_signals)) as bulk:
        bulk.description = f"retried job {job.id} {what}"
        changed = bulk.apply_to_ids([job.id], [job.state])[0]
    if changed.before is not job.state:
        raise MoveRefused("the job has changed meanwhile, so it was not retried: check what would run again")
    if changed.refusal:
        raise MoveRefused(f"the job was not retried: {changed.refusal}")
    if not bulk.changed:
        raise MoveRefused("the job was not retried, because an unfinished job has its unique key: cancel that one first")
    what += f", with {plural(bulk.followers, 'follower')}" if bulk.followers else ""
    stranded = bulk.stranded()
    return page.redirect(f"jobs/{job.id}", f"Retried the job {what}.{f' {stranded.advice}.' if stranded.jobs else ''}")
