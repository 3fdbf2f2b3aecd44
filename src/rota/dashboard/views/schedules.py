"""Periodic jobs: their schedules, and the forms that change them."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping

import msgspec
from msgspec.structs import replace
from werkzeug.wrappers import Response

from rota._utils.clock import SECOND, Micros
from rota.admin.audit import AuditRecord, pauses_by, schedule_subject
from rota.admin.schedules import Schedule, listed_stored, run_states
from rota.app.schedules import UNCHECKED_ARGUMENTS, ScheduleEdit
from rota.codec.typed_json import check_typed, is_too_deep
from rota.codec.values import brief
from rota.dashboard import forms, states
from rota.dashboard.actions import check_seen
from rota.dashboard.argument_form import outline_of
from rota.dashboard.formats import utc
from rota.dashboard.page import Page, Subject
from rota.dashboard.urls import local_url
from rota.errors import ArgumentsError, ConfigError
from rota.model import StoredSchedule
from rota.rules.schedules.bounds import split_bounds
from rota.rules.schedules.changes import ScheduleForm
from rota.rules.schedules.runs import resumed
from rota.rules.schedules.text import local_time, timing_warning
from rota.rules.times import time_text, timestamp_of
from rota.tasks.redaction.placeholders import check_arguments
from rota.tasks.redaction.values import REDACTED

_PAGE_SIZE = 50


def index(page: Page) -> Response:
    values = page.request.args
    after = (values["after_task"], values.get("after_name", "")) if values.get("after_task") else None
    found = page.app.schedules(search=values.get("q", "").strip(), after=after, limit=_PAGE_SIZE + 1)
    listed = found[:_PAGE_SIZE]
    return page.render(
        "schedules.html",
        schedules=listed,
        states=run_states(page.store, listed),
        pauses=_pauses(page, listed),
        after=after,
        more=len(found) > _PAGE_SIZE,
    )


def show(page: Page) -> Response:
    if (schedule := _find(page, page.request.args)) is None:
        return _missing(page)
    return page.render(
        "schedule.html",
        schedule=schedule,
        states=run_states(page.store, [schedule]),
        pauses=_pauses(page, [schedule]),
        warning=timing_warning(schedule.cron),
        local_time=local_time,
    )


def form(page: Page) -> Response:
    """Show the form for a new schedule or, given a task and a name, for a stored one."""
    if not page.can_change:
        return page.error(403, "Not allowed", "Only operators can change schedules.")
    if "name" not in page.request.values:
        return _render_form(page, {"new": "1", "name": "default", "task": page.request.args.get("task", "")})
    if (schedule := _find(page, page.request.values)) is None or not schedule.stored:
        return _missing(page)
    values = _values_of(page, schedule)
    fields = {name: page.entered(name, text) for name, text in values.items()}
    fields |= {f"was-{name}": states.field(text) for name, text in values.items()}
    return _render_form(page, fields | {"task": schedule.task, "name": schedule.name, "seen": page.schedule_state(schedule)})


def _values_of(page: Page, schedule: Schedule) -> dict[str, str]:
    """Return the editable fields of a stored schedule."""
    job = schedule.job
    assert job is not None
    # The form never holds a secret or its placeholder: without arguments, the stored ones stay.
    is_public = not is_too_deep(job.args) and page.secrets(job).arguments() == json.loads(job.args)
    when, start, until = split_bounds(schedule.cron)
    return {
        "when": when.partition(" in ")[0],
        "zone": "" if when.startswith("@every") and schedule.zone == "UTC" else schedule.zone,
        "start": _in_own_zone(start, schedule.zone),
        "until": _in_own_zone(until, schedule.zone),
        "catch_up": f"{(schedule.catch_up or 0) / SECOND:.12g}s",
        "args": job.args if is_public else "",
        "queue": "" if "queue" in schedule.inherited else job.queue,
        "priority": "" if "priority" in schedule.inherited else str(job.priority),
        "key": "" if "key" in schedule.inherited else page.secrets(job).key(job.key) or "",
    }


def _in_own_zone(time: str | None, zone: str) -> str:
    """The text does not name the zone, so that it follows the form's field for the zone."""
    return "" if time is None else time_text(timestamp_of(time, "time"), zone).removesuffix(f" {zone}")


def current(page: Page) -> list[Subject]:
    schedule = _find(page, page.request.form)
    return [] if schedule is None else [_subject(page, schedule)]


def current_pause(page: Page) -> list[Subject]:
    schedule = _find(page, page.request.form)
    if schedule is None or schedule.status != "paused":
        return []
    return [_subject(page, schedule, _pauses(page, [schedule]).get((schedule.task, schedule.name)))]


def _subject(page: Page, schedule: Schedule, pause: AuditRecord | None = None) -> Subject:
    text = f"Schedule {schedule.name!r} of task {schedule.task!r} runs at {schedule.cron} ({schedule.zone})"
    if (job := schedule.job) is not None:
        arguments = brief(page.secrets(job).arguments())
        text += f", with the arguments {arguments}, in queue {job.queue!r} with priority {job.priority}"
    if pause is not None:
        text += f". It was paused by {pause.user} at {utc(pause.at)}"
    return Subject(page.schedule_state(schedule, None if pause is None else pause.at), f"{text}.")


def save(page: Page) -> Response:
    """Add or edit a schedule, or with `preview` show its next runs."""
    values = page.request.form
    new = "new" in values
    task, name = (values[field].strip() if new else values[field] for field in ("task", "name"))

    def check(stored: StoredSchedule, now: Micros) -> None:
        check_seen(page, [_subject(page, listed_stored(stored, now))])

    try:
        entered = _form_of(values, None if new else _find(page, values))
        if entered.args is not None:
            check_arguments(page.site.redactor, task, entered.args)
        change = ScheduleEdit.from_form(page.app._core.client, task, name, entered, new=new, check=check)
        if "preview" in values and (stored := change.preview().stored) is not None:
            return _render_form(page, values, preview=_preview(stored, page.now))
        is_changed = change.apply()
    except (ConfigError, ArgumentsError) as error:
        return refused_form(page, str(error), 400)
    if not is_changed:
        return _unchanged(page, task, name, "already had these values")
    note = f" {UNCHECKED_ARGUMENTS}" if (new or entered.args is not None) and task not in page.app.tasks else ""
    return _done(page, "add" if new else "edit", "added" if new else "edited", task, name, note=note)


def _preview(stored: StoredSchedule, now: Micros) -> Schedule:
    """A paused schedule keeps its status, and has the runs that it would have if it were resumed now."""
    active = listed_stored(replace(stored, state=resumed(stored.state, stored.catch_up, now)), now)
    return replace(active, status="paused") if stored.state.paused and active.upcoming else active


def refused_form(page: Page, problem: str, status: int) -> Response:
    """Show the submitted form again. It reads the store only for invalid input, which has status 400."""
    return _render_form(page, page.request.form, problem, status)


def pause(page: Page) -> Response:
    task, name = page.request.form["task"], page.request.form["name"]
    if not page.app.pause_schedule(task, name):
        return _unchanged(page, task, name, "was already paused")
    return _done(page, "pause", "paused", task, name)


def resume(page: Page) -> Response:
    task, name = page.request.form["task"], page.request.form["name"]
    if not page.app.resume_schedule(task, name):
        return _unchanged(page, task, name, "was not paused")
    return _done(page, "resume", "resumed", task, name)


def delete(page: Page) -> Response:
    task, name = page.request.form["task"], page.request.form["name"]
    if not page.app.delete_schedule(task, name):
        return page.redirect("schedules", f"Task {task!r} has no stored schedule {name!r}.", succeeded=False)
    return _done(page, "delete", "deleted", task, name, "schedules")


def run(page: Page) -> Response:
    task, name = page.request.form["task"], page.request.form["name"]
    job, replaced = page.app._core.run_schedule(task, name)
    if replaced:
        page.audit("run", f"ran schedule {name!r} of task {task!r}, which replaced the arguments of job {job.id}", ids=[job.id])
        return page.redirect(f"jobs/{job.id}", "Replaced the arguments of this waiting job, which has the schedule's key.")
    if job.existed and not page.store.get([job.id]):
        return page.redirect("schedules", "Nothing was enqueued: an earlier job took the schedule's key.", succeeded=False)
    if job.existed:
        return page.redirect(f"jobs/{job.id}", "Nothing was enqueued: this job has the schedule's unique key.", succeeded=False)
    page.audit("run", f"ran schedule {name!r} of task {task!r} as job {job.id}", ids=[job.id])
    return page.redirect(f"jobs/{job.id}", f"Enqueued {task}.")


def _find(page: Page, values: Mapping[str, str]) -> Schedule | None:
    return next(iter(page.app.schedules(values.get("task", ""), name=values.get("name", ""))), None)


def _missing(page: Page) -> Response:
    return page.error(404, "No such schedule", "It was deleted, or it is declared in code and cannot be edited here.")


def _unchanged(page: Page, task: str, name: str, why: str) -> Response:
    return page.redirect(local_url("schedules/show", task=task, name=name), f"Schedule {name!r} {why}.", succeeded=False)


def _pauses(page: Page, schedules: Iterable[Schedule]) -> dict[tuple[str, str], AuditRecord]:
    return pauses_by(page.store, [(each.task, each.name) for each in schedules if each.status == "paused"])


def _done(page: Page, action: str, verb: str, task: str, name: str, target: str | None = None, note: str = "") -> Response:
    text = f"{verb} schedule {name!r} of task {task!r}"
    page.audit(action, text, subject=schedule_subject(task, name))
    return page.redirect(target or local_url("schedules/show", task=task, name=name), f"{text[0].upper()}{text[1:]}.{note}")


def _render_form(
    page: Page, values: Mapping[str, str], problem: str | None = None, status: int = 200, preview: Schedule | None = None
) -> Response:
    tasks = sorted(page.declared_tasks if status in (200, 400) else page.app.tasks)
    return page.render(
        "schedule_form.html",
        live=False,
        status=status,
        fields=values,
        tasks=tasks,
        outline=outline_of(page.app.tasks.get(values.get("task", ""))),
        problem=problem,
        preview=preview,
        warning=preview and timing_warning(preview.cron),
        local_time=local_time,
    )


def _form_of(values: Mapping[str, str], old: Schedule | None) -> ScheduleForm:
    """An empty field follows the task, but a key that is switched off stays so. A redacted key stays too."""
    has_no_key = old is not None and old.job is not None and old.job.key is None
    may_inherit = ("queue", "priority") if has_no_key else ("queue", "priority", "key")
    when, zone, catch_up, args, queue, key = (
        values.get(field, "").strip() for field in ("when", "zone", "catch_up", "args", "queue", "key")
    )
    return ScheduleForm(
        when=when,
        zone=zone or "UTC",
        start=values.get("start", "").strip(),
        until=values.get("until", "").strip(),
        catch_up=catch_up or None,
        args=_arguments(args) if args else None,
        queue=queue or None,
        priority=forms.integer(values, "priority"),
        key=key if key not in ("", REDACTED) else None,
        inherit=tuple(name for name in may_inherit if name in values and not values[name].strip()),
    )


def _arguments(text: str) -> str:
    """Return the payload for a JSON object or list. Numbers keep their digits."""
    check_typed(text)
    try:
        found = msgspec.json.decode(text, type=dict[str, msgspec.Raw] | list[msgspec.Raw])
    except msgspec.ValidationError:
        raise ConfigError('the arguments are a single value: enter a JSON object such as {"user_id": 7}, or a list') from None
    except (msgspec.MsgspecError, ValueError, RecursionError) as error:
        raise ConfigError(
            f'the arguments are invalid JSON ({error}): enter a JSON object such as {{"user_id": 7}}, or a list'
        ) from None
    payload = msgspec.json.encode({"*": found} if isinstance(found, list) else found)
    return msgspec.json.format(payload, indent=-1).decode()
