"""The form that sends a job a signal."""

from __future__ import annotations

from werkzeug.wrappers import Response

from rota.admin.messages.signal_checks import check_signal, was_late
from rota.admin.steps.waits import marks_of
from rota.codec.untyped import raw_json
from rota.dashboard.page import Page
from rota.dashboard.value_form import form_for, read_value
from rota.errors import ArgumentsError, ConfigError, MoveRefused
from rota.model import JobRow
from rota.tasks.redaction.placeholders import check_value


def form(page: Page) -> Response:
    page.require_operator()
    return _render(page, page.job(page.request.values.get("id", "")))


def send(page: Page) -> Response:
    values = page.request.form
    job = page.job(values["id"])
    name = values["name"]
    shown = page.shown_steps(job)
    true_name = shown.true_name(name)
    name = shown.name(true_name)
    try:
        raw = raw_json(value := read_value(values, marks_of(page.store, job).expected.get(true_name)))
        check_value(page.site.redactor, true_name, value)
        check = check_signal(page.store, job.id, true_name, value).by_own_type(page.app, job, value).without(shown.secrets)
        if check.mismatch and "force" not in values:
            return _render(page, job, f"the value does not fit the signal's type: {check.mismatch}", misfit=True)
        sent = page.app.signal(job.id, true_name, raw, keep="keep" in values)
    except (ArgumentsError, ConfigError, MoveRefused) as error:
        return _render(page, job, str(error))
    target = f"jobs/{job.id}"
    if not sent and not was_late(page.store, job.id, true_name, check):
        return page.redirect(target, "Nothing was sent: another signal came first.", succeeded=False)
    page.audit(
        "signal", f"sent the signal {name!r} to job {job.id}{', overriding its type' if check.mismatch else ''}", ids=[job.id]
    )
    if not sent:
        late = "Sent late: the wait timed out, so the job gets the signal only if it waits again."
        return page.redirect(target, late, succeeded=False)
    if check.warning:
        return page.redirect(target, f"Sent, but {check.warning}{'' if check.warning[-1] in '?…' else '.'}", succeeded=False)
    sentences = [f"Sent the signal {name!r}.", "Retry the job to deliver it." if job.state.final else None, check.unchecked]
    return page.redirect(target, " ".join(filter(None, sentences)))


def _render(page: Page, job: JobRow, problem: str | None = None, *, misfit: bool = False) -> Response:
    shown = page.shown_steps(job)
    saved = page.steps(job)
    pending = [step for step in saved["steps"] if step.pending and step.kind != "message"]
    awaited = list(dict.fromkeys(name for step in pending for name in step.names or [step.name]))
    name = page.request.values.get("name", awaited[0] if len(awaited) == 1 else "")
    return page.render(
        "signal.html",
        live=False,
        status=400 if problem else 200,
        job=job,
        name=name,
        awaited=awaited,
        expected=marks_of(page.store, job).expected.get(shown.true_name(name)),
        form_for=form_for,
        problem=problem and f"Nothing was sent: {problem}.",
        misfit=misfit,
        saved=saved,
    )
