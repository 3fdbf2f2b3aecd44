"""Retries, cancels, deletes and edits jobs: selected ones, or all that match a search.

A change of all matching jobs takes one request per step. The form carries its position, so any server process can continue it.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from functools import partial
from itertools import groupby
from typing import Any, TypeVar

from msgspec import MsgspecError, json
from msgspec.structs import replace
from werkzeug.datastructures import MultiDict
from werkzeug.exceptions import Forbidden
from werkzeug.utils import redirect
from werkzeug.wrappers import Response

from rota._utils.clock import Micros, monotonic
from rota._utils.ids import is_id
from rota.admin import MatchCount, Search, count_jobs, search_jobs
from rota.admin import jobs as admin_jobs
from rota.admin.audit import PAST_TENSE, describe_filters
from rota.admin.bulk import BulkChange, Change
from rota.admin.celery_jobs import retry_refusals
from rota.admin.dependencies.follower_count import FollowerCount
from rota.admin.dependencies.followers import Stranded
from rota.admin.effects import Effects, effects_of
from rota.admin.failures import NO_JOBS, FailingJobs, FailureGroup, groups_among, read_failures, read_retrying
from rota.admin.messages.signal_waits import read_waits
from rota.admin.search import count_by_counters, count_by_state, matches_among, oldest_enqueued
from rota.admin.secrets import shown_unique_key
from rota.admin.selection import as_counted, can_change, changeable, ran_since
from rota.codec.values import brief
from rota.dashboard import forms, states
from rota.dashboard.formats import plural
from rota.dashboard.page import Page, Subject
from rota.dashboard.urls import local_url
from rota.dashboard.views.jobs import ACTIONS, PAGE_SIZE
from rota.errors import ConfigError, StoreError
from rota.model import AFTER, TRANSITIONS, UNFINISHED, Edit, JobRow, State, Transition
from rota.model.states import WAITING
from rota.stores.previews import previews

T = TypeVar("T")

STEP_SECONDS = 0.5
"""How long one request keeps changing jobs before it reports its progress."""

_LATEST: Micros = 250 * 10**15
"""Shortly before the year 9999, after which a time cannot be shown."""
_SAMPLED = 200
"""The most jobs whose errors a confirmation groups one by one."""
_COUNT_SECONDS = 1.0
"""How long one request keeps counting jobs and examining their side effects."""
_SHOWN = 5
_MAX_EXAMINED = 20
"""With more followers, or more parents of a follower, Cancel on a job's page asks first without reading them all."""
_EARLIER_SECONDS = 1.0
"""How long the failures before a retry's period are counted."""
_COUNTS = {"seen": "matched", "followers": "revived"} | {
    name: name for name in ("changed", "spared", "rerunning", "refused", "duplicates")
}
"""The counts of a `BulkChange` that the form carries from step to step, with their fields."""
_EDIT_FIELDS = ("new_queue", "new_priority", "new_run_at")


def confirm(page: Page) -> Response:
    """Show how many jobs an action would change."""
    if not page.can_change:
        raise Forbidden("Viewers have read-only access. Ask for the operator role.")
    return _confirmation(page, page.request.args)


def continue_count(page: Page) -> Response:
    """Continue a confirmation's count. Its effects come in a form, because their followers are too many for an address."""
    values = MultiDict(page.request.args)
    values["effects"] = page.request.form.get("effects", "")
    return _confirmation(page, values)


def _confirmation(page: Page, values: MultiDict[str, str], problem: str | None = None) -> Response:
    """Render the confirmation form. With a `problem`, it keeps what the user entered."""
    action = _action(values)
    filters = forms.filters_of(values)
    shown: dict[str, Any] = {"action": action, "filters": filters, "labels": forms.FILTERS, "back": _back(values)}
    shown |= {"values": values, "problem": problem, "status": 200 if problem is None else 400}
    if values.get("scope") != "all":
        jobs = [job for job in page.selected_jobs if can_change(action, job)]
        skipped = len(forms.ids(values)) - len(jobs)
        # The list of jobs sends its time, because the states of all its rows would be too long for an address.
        listed_at = forms.integer(values, "listed") if action in (Transition.RETRY, Transition.DELETE) else None
        ran = set() if listed_at is None else ran_since(page.store, listed_at, jobs)
        shown["ran"] = [job for job in jobs if job.id in ran]
        jobs = [job for job in jobs if job.id not in ran]
        effects = effects_of(page.store, action, jobs, page.now)
        jobs = _without_refused(page, jobs, effects)
        shown["oldest"] = min((job.created_at for job in jobs), default=None)
        shown |= {
            "errors": groups_among(page.store, jobs, page.site.redactor),
            "examined_all": True,
            "awaiting": _awaiting(page, jobs),
        }
        return page.render(
            "confirm.html", live=False, jobs=jobs, total=len(jobs), skipped=skipped, count=None, effects=effects, **shown
        )
    search = _selection(filters, action)
    count, effects = _count(page, action, search, values)
    total, oldest = count.jobs, count.oldest
    is_counted = count.before is None
    sampled = not is_counted or len(count.sample) < total
    if not is_counted and (known := forms.integer(values, "counters")) is not None:  # an earlier request has read them
        total, is_counted = known, True
    elif not is_counted and (known := count_by_counters(page.store, search, page.now)) is not None:
        total, oldest, is_counted = known, oldest_enqueued(page.store, search), True
        if action is Transition.EDIT:  # it has no side effects, so nothing is left to examine
            count = replace(count, before=None)
    carried_effects = json.encode(effects).decode()
    if count.before is not None and effects.followers.ids:
        effects += Effects(FollowerCount(partial=True))
    jobs = _without_refused(page, list(count.sample), effects)
    # The first and the last request read the errors of the whole store. Between them, the page keeps its table.
    shown["keeps_errors"] = count.before is not None and "counters" in values
    if shown["keeps_errors"]:
        errors: list[FailureGroup] = []
        examined_all = False
    elif sampled:
        errors, examined_all = _errors(page, search, jobs)
    else:
        errors = groups_among(page.store, jobs, page.site.redactor)
        examined_all = True
    shown |= {"errors": errors, "examined_all": examined_all, "awaiting": _awaiting(page, jobs)}
    return page.render(
        "confirm.html",
        live=False,
        jobs=jobs[:_SHOWN],
        count=count,
        matched=total if is_counted else None,
        total=total - effects.refused,
        oldest=oldest,
        found=",".join(job.id for job in jobs[:PAGE_SIZE]),
        began=count.began,
        carried_effects=carried_effects,
        search=search,
        earlier=_count_earlier(page, search, count) if action is Transition.RETRY else (0, True),
        effects=effects,
        **shown,
    )


def _without_refused(page: Page, jobs: list[JobRow], effects: Effects) -> list[JobRow]:
    refused = retry_refusals(page.store, jobs, page.now) if effects.refused else {}
    return [job for job in jobs if job.id not in refused]


def _count_earlier(page: Page, search: Search, count: MatchCount) -> tuple[int, bool]:
    """Count the jobs that a search leaves out only because they failed earlier, and return whether those are all.

    A problem's period may begin at a single success in the middle of an outage.
    """
    if search.failed_since is None:
        return 0, True
    earlier = replace(search, failed_since=None, failed_before=search.failed_since)
    seconds = _EARLIER_SECONDS if count.before is None else 0  # an unfinished count requests the page again
    counts, is_counted = count_by_state(previews(page.store), earlier, seconds, now=page.app.now(), redactor=page.site.redactor)
    return counts.total(), is_counted


def _errors(page: Page, search: Search, sample: list[JobRow]) -> tuple[list[FailureGroup], bool]:
    """Return the errors of more jobs than the sample has, and whether no other matching job can have one."""
    wanted = {*search.filter.states}
    waiting = wanted.intersection(WAITING)
    failed = State.FAILED in wanted
    if not (waiting or failed):
        return [], True
    rest = replace(search, states=(), queue=None, task=None, failing=False, error_type=None, error_group=None)
    rest = replace(rest, failed_since=None)
    if rest != Search() or 0 < len(waiting) < len(WAITING):  # the read of the Failures page cannot tell which jobs match
        return groups_among(page.store, sample, page.site.redactor), False
    # `page.failing` would count all unfinished jobs.
    retrying = read_retrying(page.store, may_sample=True) if waiting else NO_JOBS
    jobs = read_failures(page.store, retrying) if failed else FailingJobs(NO_JOBS, retrying)
    found = jobs.groups(page.store, search, page.site.redactor, since=search.failed_since)
    return found.groups, found.complete


def _awaiting(page: Page, jobs: list[JobRow]) -> set[str]:
    """Return those of these jobs that wait for a signal."""
    listening = {job.id for job in jobs if job.listening}
    return listening and listening.intersection(read_waits(page.store).by_job())


def _count(page: Page, action: Transition, search: Search, values: Mapping[str, str]) -> tuple[MatchCount, Effects]:
    """Count and examine the next jobs, and return that with the results of the earlier requests and a sample."""
    began = _began(values) if "began" in values else page.now
    store = previews(page.store)
    now = page.app.now()
    redactor = page.site.redactor
    jobs = forms.integer(values, "counted") or 0
    scanned = forms.integer(values, "scanned") or 0
    before = forms.cursor(values)
    ids = forms.found_ids(values, PAGE_SIZE)
    sample = sorted(store.get(ids), key=lambda job: job.id, reverse=True) if ids else []
    oldest = forms.integer(values, "oldest")
    earlier = _carried(values, "effects", Effects)
    deadline = monotonic() + _COUNT_SECONDS

    def matches() -> Iterator[JobRow]:
        nonlocal jobs, scanned, before, oldest
        while True:
            step = search_jobs(store, search, limit=admin_jobs.BATCH_SIZE, before=before, now=now, redactor=redactor)
            jobs, scanned, before = jobs + len(step.jobs), scanned + step.scanned, step.before
            sample.extend(step.jobs[: max(0, _SAMPLED - len(sample))])
            for job in step.jobs:
                oldest = min(oldest or job.created_at, job.created_at)
                yield job
            if before is None or monotonic() >= deadline:
                return

    selected = partial(matches_among, store, search, now=now, redactor=redactor)
    effects = effects_of(page.store, action, matches(), page.now, selected, earlier)
    return MatchCount(jobs, scanned, before, began, sample, oldest), effects


def _carried(values: Mapping[str, str], name: str, kind: type[T]) -> T:
    """Return what the earlier requests have counted."""
    try:
        return json.decode(values.get(name) or "{}", type=kind)
    except MsgspecError as error:
        raise ConfigError("the count cannot be continued: start it again from the job list") from error


def current_jobs(page: Page) -> list[Subject]:
    """Return the selected jobs that the form would change. A change of all matching jobs carries their number instead."""
    values = page.request.form
    if values.get("scope") == "all":
        return []
    action = Transition.RETRY if values.get("action") == "retry-followers" else _action(values)
    return [Subject(states.job(job, action), job=job) for job in page.selected_jobs if job.state in TRANSITIONS[action]]


def refuse(page: Page) -> Response:
    """Show a refused change of selected jobs, with a link to the change of those that are still as they were shown."""
    values = page.request.form
    changed = {each.job.id for each in page.changed if each.job}
    rest = [id for id in forms.ids(values) if id not in changed]
    others = page.url("jobs/change", action=values["action"], id=rest, **forms.filters_of(values)) if rest else None
    return page.render("refused.html", live=False, back=page.root + _back(values), others=others, stored_fields={})


def change(page: Page) -> Response:
    values = page.request.form
    if values.get("action") == "retry-followers":
        return _retry_with_followers(page)
    action = _action(values)
    if action is Transition.CANCEL and "unconfirmed" in values and _takes_other_jobs(page):
        return redirect(page.url("jobs/change", action=action, id=forms.ids(values), **{"from": values.get("from")}), 303)
    try:
        edit = forms.edit(values) if action is Transition.EDIT else None
    except ConfigError as error:
        return _confirmation(page, values, str(error))
    wanted = Change(action, edit, followers=action is Transition.RETRY and "followers" in values)
    return (_change_matching if values.get("scope") == "all" else _change_selected)(page, wanted)


def _takes_other_jobs(page: Page) -> bool:
    effects = effects_of(page.store, Transition.CANCEL, page.selected_jobs, page.now)
    followers, ids = effects.followers, {job.id for job in page.selected_jobs}
    if effects.gathered or followers.partial or len(followers.ids) > _MAX_EXAMINED:
        return True
    return not all(_goes_on(page, follower, ids) for follower in followers.ids)


def _goes_on(page: Page, follower: str, parents: set[str]) -> bool:
    """Return whether the follower runs however these parents end."""
    links = [link for link in previews(page.store).links(follower, _MAX_EXAMINED, AFTER) if link.n and link.parent in parents]
    return bool(links) and not any(link.strict for link in links)


def _change_selected(page: Page, wanted: Change) -> Response:
    values, action = page.request.form, wanted.transition
    ids = forms.ids(values)
    rows = [job for job in page.selected_jobs if job.state in TRANSITIONS[action]]
    if wanted.edit is not None and rows and not any(_is_changed_by(wanted.edit, job) for job in rows):
        return page.redirect(_back(values), "Nothing was changed: these are the current values.", succeeded=False)
    # Workers take no form's lock, so the store leaves a job alone that has finished since it was read.
    allowed = {job.id: (job.state,) if job.state.final else UNFINISHED for job in rows}
    with page.changing(wanted) as bulk:
        # A retry goes oldest first, which keeps the order of a sequence.
        ordered = next(admin_jobs.in_order(action, rows), []) if action is Transition.RETRY else [row.id for row in rows]
        for only, alike in groupby(ordered, allowed.__getitem__):
            bulk.apply_to_ids(list(alike), only)
        message = _summary(action, bulk, len(ids))
        if bulk.running:
            message += f" {plural(bulk.running)} will stop when the task function notices."
        message += _advice(bulk.stranded())
    gone = any(
        each.after is None or (each.after.final and each.after not in page.app._core.settings.kept) for each in bulk.done
    )
    target = "jobs" if gone and values.get("from") == "job" else _back(values)
    return page.redirect(target, message, succeeded=bulk.changed == len(ids))


def _is_changed_by(edit: Edit, job: JobRow) -> bool:
    return (
        edit.queue not in (None, job.queue) or edit.priority not in (None, job.priority) or edit.run_at not in (None, job.due)
    )


def _retry_with_followers(page: Page) -> Response:
    ids = forms.ids(page.request.form)
    with page.changing(Change(Transition.RETRY, followers=True)) as bulk:
        bulk.apply_to_ids(ids, (State.FAILED, State.CANCELLED))
        message = _summary(Transition.RETRY, bulk, len(ids))
        succeeded = bulk.changed == len(ids)
        if bulk.followers and not bulk.changed:  # a later debounced call has taken their parent's place
            message = f"Retried {plural(bulk.followers, 'follower')}.{_notes(bulk)}"
            succeeded = True
        message += _advice(bulk.stranded())
    return page.redirect(_back(page.request.form), message, succeeded=succeeded)


def _change_matching(page: Page, wanted: Change) -> Response:
    """Count the jobs again, and then change them. Each takes as many requests as it needs."""
    values, action = page.request.form, wanted.transition
    if "stop" in values:
        return _stopped(page, action)
    filters = forms.filters_of(values)
    began = _began(values)
    before = forms.cursor(values)
    search = _selection(filters, action)
    deadline = monotonic() + STEP_SECONDS
    find = partial(search_jobs, previews(page.store), search, now=page.app.now(), redactor=page.site.redactor)
    total = forms.integer(values, "total")
    is_changing = before is not None and "recounted" not in values
    if total is not None and not is_changing and not _is_at_most(page, search, total):
        recounted = forms.integer(values, "recounted") or 0
        while True:
            found = find(limit=admin_jobs.BATCH_SIZE, before=before)
            recounted += sum(was_counted for _, was_counted in as_counted(page.store, action, search, began, found.jobs))
            if recounted > total:
                return _ask_again(page, total)
            if (before := found.before) is None:
                break
            if monotonic() >= deadline:
                return _progress(page, "Counting the jobs again.", {"before": before, "matched": 0, "recounted": recounted})
    with page.changing(wanted, continues=forms.integer(values, "recorded")) as bulk:
        bulk.matching = describe_filters(
            filters | {"key": shown_unique_key(page.store, page.site.redactor, search.task, search.key)}
        )
        for name, field in _COUNTS.items():
            setattr(bulk, name, forms.integer(values, field) or 0)
        bulk.dependents = _carried(values, "dependents", FollowerCount)
        bulk.refusals.update(values.get("refusals", "").splitlines())
        stranded = forms.integer(values, "stranded") or 0
        try:
            while True:
                _, before = bulk.apply_to_page(find, search, began, before)
                if before is None or monotonic() >= deadline:
                    break
            stranded += bulk.stranded().jobs
        except StoreError:
            page.to_repeat.poplist("recounted")
            for name, value in (_position(bulk, before, stranded) | {"interrupted": 1}).items():
                page.to_repeat[name] = str(value or "")
            raise
    if before is None:
        counted = max(bulk.seen, total or 0)
        message = _summary(action, bulk, counted, "interrupted" in values) + _advice(Stranded(stranded))
        return page.redirect(_back(values), message, succeeded=0 < counted == bulk.changed)
    summary = f"{PAST_TENSE[action].capitalize()} {plural(bulk.changed)} so far."
    return _progress(page, summary, _position(bulk, before, stranded))


def _position(bulk: BulkChange, before: str | None, stranded: int) -> dict[str, Any]:
    """Return the fields from which the next request continues a change."""
    position = {"before": before, "recorded": bulk.recorder and bulk.recorder.at, "stranded": stranded}
    position["dependents"] = json.encode(bulk.dependents).decode()
    return position | {field: getattr(bulk, name) for name, field in _COUNTS.items()} | {"refusals": "\n".join(bulk.refusals)}


def _stopped(page: Page, action: Transition) -> Response:
    """Report what the earlier requests of a change have done."""
    values = page.request.form
    changed, revived, stranded = (forms.integer(values, name) or 0 for name in ("changed", "revived", "stranded"))
    total = forms.integer(values, "total")
    jobs = plural(changed) if total is None else f"{changed:,} of {plural(total)}"
    message = f"Stopped. {PAST_TENSE[action].capitalize()} {jobs}{_and_followers(revived)}.{_advice(Stranded(stranded))}"
    if dependents := _carried(values, "dependents", FollowerCount):
        message += f" {dependents.warning[0].upper()}{dependents.warning[1:]}."
    return page.redirect(_back(values), message, succeeded=False)


def _is_at_most(page: Page, search: Search, total: int) -> bool:
    """Return whether a quick count shows that at most this many jobs match."""
    count = count_jobs(previews(page.store), search, now=page.app.now(), redactor=page.site.redactor)
    return count.before is None and count.jobs <= total


def _ask_again(page: Page, total: int) -> Response:
    values = page.request.form.copy()
    for name in ("began", "total", "before", "recounted"):
        values.poplist(name)
    return _confirmation(page, values, f"more jobs match than the {total:,} that you confirmed, so nothing was changed")


def _progress(page: Page, summary: str, position: dict[str, Any]) -> Response:
    """Render the form that continues a change of all matching jobs."""
    values = page.request.form
    carried = {name: values.get(name) for name in ("action", "scope", "began", "total", "from", "followers", *_EDIT_FIELDS)}
    carried["interrupted"] = values.get("interrupted")
    return page.render(
        "progress.html",
        live=False,
        action=_action(values),
        confirmation=page.url("jobs/change", action=values["action"], scope="all", **forms.filters_of(values)),
        summary=summary,
        matched=position["matched"],
        total=forms.integer(values, "total"),
        fields=forms.filters_of(values) | carried | position,
    )


def _action(values: Mapping[str, str]) -> Transition:
    name = values.get("action", "")
    if name not in ACTIONS:
        raise ConfigError(f"action={brief(name)}: use one of {', '.join(ACTIONS)}")
    return Transition(name)


def _began(values: Mapping[str, str]) -> Micros:
    """Return the time of the count that the user confirmed."""
    began = forms.integer(values, "began")
    if began is None or not 0 < began < _LATEST:
        raise ConfigError("the change was not confirmed: start it from the job list")
    return began


def _selection(filters: Mapping[str, str], action: Transition) -> Search:
    """Return the jobs of the list with these filters that the action can change."""
    search = forms.search_of(filters)
    return changeable(replace(search, states=search.filter.states or tuple(State)), action)


def _back(values: Mapping[str, str]) -> str:
    """Return the page on which the action started."""
    if values.get("from") == "job" and is_id(values.get("id")):
        return f"jobs/{values['id']}"
    if values.get("from") == "overview":
        return ""
    if values.get("from") == "failures":  # a task among the filters is that of one group, not of the page
        return local_url("failures", queue=values.get("queue"))
    if values.get("from") == "task-failures":
        return local_url("failures", queue=values.get("queue"), task=values.get("task"))
    return local_url("jobs", **forms.filters_of(values))


def _and_followers(followers: int) -> str:
    return f" and {plural(followers, 'follower')}" if followers else ""


def _notes(bulk: BulkChange) -> str:
    return "".join(f" {note[0].upper()}{note[1:]}." for note in bulk.notes())


def _advice(stranded: Stranded) -> str:
    return f" {stranded.advice}." if stranded.jobs else ""


def _summary(action: Transition, bulk: BulkChange, wanted: int, was_interrupted: bool = False) -> str:
    """Report how many of the wanted jobs were changed, and why the others were not."""
    verb = PAST_TENSE[action].capitalize()
    followers = _and_followers(bulk.followers)
    if bulk.changed == wanted:
        return f"{verb} {plural(wanted)}{followers}.{_notes(bulk)}"
    amount = f"{bulk.changed:,} of {plural(wanted)}{followers}"
    if was_interrupted:
        return f"{verb} at least {amount}. The reply to one step was lost, so its jobs are not counted.{_notes(bulk)}"
    message = f"{verb} {amount}.{_notes(bulk)}"
    if bulk.duplicates:
        message += f" {plural(bulk.duplicates)} not retried: an unfinished job has the same unique key."
    if others := max(0, wanted - bulk.changed - bulk.refused - bulk.duplicates - bulk.spared):
        message += f" {plural(others)} had changed state or no longer existed."
    return message
