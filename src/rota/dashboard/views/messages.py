"""The form that posts a message to a job."""

from __future__ import annotations

from contextlib import suppress

from werkzeug.wrappers import Response

from rota._utils.ids import new_id
from rota.admin.messages.inbox import check_message, latest_type
from rota.codec.untyped import raw_json
from rota.dashboard.page import Page
from rota.dashboard.value_form import form_for, read_value
from rota.errors import ArgumentsError, ConfigError, MoveRefused
from rota.model import JobRow
from rota.tasks.redaction.placeholders import check_value


def form(page: Page) -> Response:
    page.require_operator()
    return _render(page, page.job(page.request.values.get("id", "")))


def post(page: Page) -> Response:
    values = page.request.form
    job = page.job(values["id"])
    name = values["name"]
    shown = page.shown_steps(job)
    true_name = shown.true_name(name)
    name = shown.name(true_name)
    try:
        value = read_value(values, latest_type(page.store, job.id, true_name))
        raw = raw_json(value)
        message_id = values.get("message_id")
        check_value(page.site.redactor, true_name, value)
        check = check_message(page.store, job.id, true_name, value, message_id)
        check = check.by_own_type(page.app, job, value).without(shown.secrets)
        if check.mismatch and "force" not in values:
            return _render(page, job, f"the value does not fit the message's type: {check.mismatch}", misfit=True)
        added = page.app.get(job.id).post(true_name, raw, message_id)
    except (ArgumentsError, ConfigError, MoveRefused) as error:
        return _render(page, job, str(error))
    target = f"jobs/{job.id}"
    if not added:
        return page.redirect(target, "Nothing was added: this form has been posted before.", succeeded=False)
    overridden = ", overriding its type" if check.mismatch else ""
    page.audit("post", f"posted a message {name!r} to job {job.id}{overridden}", ids=[job.id])
    if check.warning:
        return page.redirect(target, f"Posted, but {check.warning}{'' if check.warning[-1] in '?…' else '.'}", succeeded=False)
    return page.redirect(target, f"Posted a message {name!r}. {check.unchecked or ''}".rstrip())


def _render(page: Page, job: JobRow, problem: str | None = None, *, misfit: bool = False) -> Response:
    shown = page.shown_steps(job)
    saved = page.steps(job)
    pending = [step for step in saved["steps"] if step.pending and step.kind != "signal"]
    awaited = list(dict.fromkeys(name for step in pending for name in step.names or [step.awaited]))
    name = page.request.values.get("name", awaited[0] if len(awaited) == 1 else "")
    expected = None
    with suppress(ConfigError):  # the name is missing or invalid
        expected = check_message(page.store, job.id, shown.true_name(name)).expected
    return page.render(
        "message.html",
        live=False,
        status=400 if problem else 200,
        job=job,
        message_id=page.request.form.get("message_id") or new_id(),  # a double click posts one message
        name=name,
        awaited=awaited,
        expected=expected,
        form_for=form_for,
        problem=problem and f"Nothing was posted: {problem}.",
        misfit=misfit,
        saved=saved,
    )
