"""Retries, cancels, deletes and edits jobs: selected ones, or all that match a search.

A change of all matching jobs takes one request per step. The form carries its position, so any server process can continue it.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from itertools import groupby
from typing import Any

from msgspec.structs import replace
from werkzeug.datastructures import MultiDict
from werkzeug.exceptions import Forbidden
from werkzeug.wrappers import Response

from rota._utils.clock import Micros, monotonic
from rota._utils.ids import is_id
from rota.admin import MatchCount, Search, count_jobs, search_jobs
from rota.admin import jobs as admin_jobs
from rota.admin.audit import PAST_TENSE, describe_filters
from rota.admin.bulk import BulkChange, Change
from rota.admin.dependencies.followers import Stranded
from rota.admin.effects import effects_of
from rota.admin.failures import FailureGroup, groups_among
from rota.admin.messages.signal_waits import read_waits
from rota.admin.search import count_by_state, oldest_enqueued
from rota.admin.secrets import shown_unique_key
from rota.admin.selection import as_counted, can_change, changeable, ran_since
from rota.codec.values import brief
from rota.dashboard import forms
from rota.dashboard.formats import plural
from rota.dashboard.page import Page
from rota.dashboard.urls import local_url
from rota.dashboard.views.jobs import ACTIONS, PAGE_SIZE, SEARCH_SECONDS
from rota.errors import ConfigError
from rota.model import UNFINISHED, JobRow, State, Transition
from rota.model.states import WAITING
from rota.stores.previews import previews

STEP_SECONDS = 0.5
"""How long one request keeps changing jobs before it reports its progress."""

_LATEST: Micros = 250 * 10**15
"""Shortly before the year 9999, after which a time cannot be shown."""
_SAMPLED = 200
"""The most jobs that are examined for what else a change would do."""
_SHOWN = 5
_EARLIER_SECONDS = 1.0
"""How long the failures before a retry's period are counted."""
_EDIT_FIELDS = ("new_queue", "new_priority", "new_run_at")


def confirm(page: Page) -> Response:
    """Show how many jobs an action would change."""
    if not page.can_change:
        raise Forbidden("Viewers have read-only access. Ask for the operator role.")
    return _confirmation(page, page.request.args)


def _confirmation(page: Page, values: MultiDict[str, str], problem: str | None = None) -> Response:
    """Render the confirmation form. With a `problem`, it keeps what the user entered."""
    action, filters = _action(values), forms.filters_of(values)
    shown: dict[str, Any] = {"action": action, "filters": filters, "labels": forms.FILTERS, "back": _back(values)}
    shown |= {"values": values, "problem": problem, "status": 200 if problem is None else 400}
    if values.get("scope") != "all":
        ids, shown["began"] = _ids(values), _began(values) if "began" in values else page.now
        jobs = [job for job in previews(page.store).get(ids) if can_change(action, job)]
        effects = effects_of(page.store, action, jobs, page.now)
        skipped = len(ids) - len(jobs)
        jobs = [job for job in jobs if job.id not in effects.refused]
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
    count = _count(page, search, values)
    jobs = list(count.sample)
    sampled = count.before is not None or len(jobs) < count.jobs
    # Jobs beyond the sample may be in any of the states that the search allows.
    possible = [state for state in map(State, search.states) if sampled and not search.by_failure]
    effects = effects_of(page.store, action, jobs, page.now, partial=sampled, possible=possible)
    if sampled:
        errors, examined_all = _errors(page, search, jobs)
    else:
        jobs = [job for job in jobs if job.id not in effects.refused]
        errors, examined_all = groups_among(page.store, jobs, page.site.redactor), True
    shown |= {"errors": errors, "examined_all": examined_all, "awaiting": _awaiting(page, jobs)}
    return page.render(
        "confirm.html",
        live=False,
        jobs=jobs[:_SHOWN],
        count=count,
        total=count.jobs if sampled else len(jobs),
        oldest=count.oldest,
        found=",".join(job.id for job in jobs[:PAGE_SIZE]),
        began=_began(values) if "began" in values else count.began,
        search=search,
        earlier=_count_earlier(page, search, count) if action is Transition.RETRY else (0, True),
        effects=effects,
        **shown,
    )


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
    states = {*search.filter.states}
    waiting, failed = states.intersection(WAITING), State.FAILED in states
    if not (waiting or failed):
        return [], True
    rest = replace(search, states=(), queue=None, task=None, failing=False, error_type=None, error_group=None)
    rest = replace(rest, failed_since=None)
    if rest != Search() or 0 < len(waiting) < len(WAITING):  # the read of the Failures page cannot tell which jobs match
        return groups_among(page.store, sample, page.site.redactor), False
    jobs = replace(
        page.failing, failed=page.failing.failed if failed else [], retrying=page.failing.retrying if waiting else []
    )
    found = jobs.groups(page.store, search, page.site.redactor, since=search.failed_since, counts=page.all_counts)
    return found.groups, found.complete


def _awaiting(page: Page, jobs: list[JobRow]) -> set[str]:
    """Return those of these jobs that wait for a signal."""
    listening = {job.id for job in jobs if job.listening}
    return listening and listening.intersection(read_waits(page.store).by_job())


def _count(page: Page, search: Search, values: Mapping[str, str]) -> MatchCount:
    """Run the next steps of a count, and return it with the results of the earlier requests and a sample."""
    store, now, redactor = previews(page.store), page.app.now(), page.site.redactor
    jobs, scanned = forms.integer(values, "counted") or 0, forms.integer(values, "scanned") or 0
    before, ids = forms.cursor(values), forms.found_ids(values, PAGE_SIZE)
    sample = sorted(store.get(ids), key=lambda job: job.id, reverse=True) if ids else []
    times = [forms.integer(values, "oldest")]
    deadline = monotonic() + (SEARCH_SECONDS if scanned else 0)
    while True:
        step = count_jobs(store, search, before=before, now=now, redactor=redactor)
        jobs, scanned, before, sample = jobs + step.jobs, scanned + step.scanned, step.before, [*sample, *step.sample]
        times.append(step.oldest)
        if before is None or monotonic() >= deadline:
            break
    if jobs and not scanned:  # the number came from counters
        sample = search_jobs(store, search, limit=_SAMPLED, now=now).jobs
        times = [oldest_enqueued(store, search)] if len(sample) < jobs else [job.created_at for job in sample]
    oldest = min((time for time in times if time is not None), default=None)
    return MatchCount(jobs, scanned, before, step.began, sample[:_SAMPLED], oldest)


def change(page: Page) -> Response:
    values = page.request.form
    if values.get("action") == "retry-followers":
        return _retry_with_followers(page)
    action = _action(values)
    try:
        edit = forms.edit(values) if action is Transition.EDIT else None
    except ConfigError as error:
        return _confirmation(page, values, str(error))
    wanted = Change(action, edit, followers=action is Transition.RETRY and "followers" in values)
    return (_change_matching if values.get("scope") == "all" else _change_selected)(page, wanted)


def _change_selected(page: Page, wanted: Change) -> Response:
    values, action = page.request.form, wanted.transition
    ids = _ids(values)

    # A job that finished after the user saw it is left alone: a retry must not run it a second time.
    def allowed(id: str) -> tuple[State, ...]:
        seen = forms.STATES.get(values.get(f"seen-{id}", ""), ())
        return UNFINISHED if seen and not seen[0].final else seen

    with page.changing(wanted) as bulk:
        rows = _not_run_since(page, bulk, ids)
        # A retry goes oldest first, which keeps the order of a sequence.
        ordered = next(admin_jobs.in_order(action, rows), []) if action is Transition.RETRY else [row.id for row in rows]
        for only, alike in groupby(ordered, allowed):
            bulk.apply_to_ids(list(alike), only)
        message = _summary(action, bulk.changed, len(ids), bulk.followers) + _notes(bulk)
        if bulk.running:
            message += f" {plural(bulk.running)} will stop when the task function notices."
        message += _advice(bulk.stranded())
    gone = any(each.after is None or (each.after.final and each.after not in page.app._settings.kept) for each in bulk.done)
    target = "jobs" if gone and values.get("from") == "job" else _back(values)
    return page.redirect(target, message, succeeded=bulk.changed == len(ids))


def _not_run_since(page: Page, bulk: BulkChange, ids: list[str]) -> list[JobRow]:
    """Return these jobs in order. A retry or a delete spares those that have run since the user saw them."""
    found = {row.id: row for row in previews(page.store).get(ids)}
    ran: set[str] = set()
    if "began" in page.request.form and bulk.change.transition in (Transition.RETRY, Transition.DELETE):
        ran = ran_since(page.store, _began(page.request.form), list(found.values()))
    bulk.spared = len(ran)
    return [found[id] for id in ids if id in found and id not in ran]


def _retry_with_followers(page: Page) -> Response:
    ids = _ids(page.request.form)
    with page.changing(Change(Transition.RETRY, followers=True)) as bulk:
        bulk.apply_to_ids([row.id for row in _not_run_since(page, bulk, ids)], (State.FAILED, State.CANCELLED))
        followers = plural(bulk.followers, "follower")
        message = f"Retried {plural(len(ids))} and {followers}."
        succeeded = bulk.changed == len(ids)
        if bulk.followers and not bulk.changed:  # a later debounced call has taken their parent's place
            message, succeeded = f"Retried {followers}.", True
        elif not succeeded:
            message = _summary(Transition.RETRY, bulk.changed, len(ids)) + (f" Retried {followers}." if bulk.followers else "")
        message += _notes(bulk) + _advice(bulk.stranded())
    return page.redirect(_back(page.request.form), message, succeeded=succeeded)


def _change_matching(page: Page, wanted: Change) -> Response:
    """Count the jobs again, and then change them. Each takes as many requests as it needs."""
    values, action = page.request.form, wanted.transition
    if "stop" in values:
        return _stopped(page, action)
    filters, began, before = forms.filters_of(values), _began(values), forms.cursor(values)
    search, deadline = _selection(filters, action), monotonic() + STEP_SECONDS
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
        bulk.seen, bulk.changed, bulk.followers, bulk.spared, bulk.dependents, stranded = (
            forms.integer(values, name) or 0 for name in ("matched", "changed", "revived", "spared", "dependents", "stranded")
        )
        while True:
            _, before = bulk.apply_to_page(find, search, began, before)
            if before is None or monotonic() >= deadline:
                break
        stranded += bulk.stranded().jobs
    if before is None:
        counted = max(bulk.seen, total or 0)
        message = _summary(action, bulk.changed, counted, bulk.followers) + _notes(bulk) + _advice(Stranded(stranded))
        return page.redirect(_back(values), message, succeeded=0 < counted == bulk.changed)
    position = {"before": before, "recorded": bulk.recorder and bulk.recorder.at, "matched": bulk.seen, "changed": bulk.changed}
    position |= {"revived": bulk.followers, "spared": bulk.spared, "dependents": bulk.dependents, "stranded": stranded}
    return _progress(page, f"{PAST_TENSE[action].capitalize()} {plural(bulk.changed)} so far.", position)


def _stopped(page: Page, action: Transition) -> Response:
    """Report what the earlier requests of a change have done."""
    values = page.request.form
    changed, revived, stranded = (forms.integer(values, name) or 0 for name in ("changed", "revived", "stranded"))
    total = forms.integer(values, "total")
    jobs = plural(changed) if total is None else f"{changed:,} of {plural(total)}"
    message = f"Stopped. {PAST_TENSE[action].capitalize()} {jobs}{_and_followers(revived)}.{_advice(Stranded(stranded))}"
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
    return page.render(
        "progress.html",
        live=False,
        action=_action(values),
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


def _ids(values: MultiDict[str, str]) -> list[str]:
    ids = list(dict.fromkeys(values.getlist("id")))
    if not ids:
        raise ConfigError("no job is selected: select at least one job in the list")
    if len(ids) > admin_jobs.BATCH_SIZE or not all(map(is_id, ids)):
        raise ConfigError(f"id={brief(ids)}: pass at most {admin_jobs.BATCH_SIZE} job ids")
    return ids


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


def _summary(action: Transition, changed: int, wanted: int, followers: int = 0) -> str:
    if changed == wanted:
        return f"{PAST_TENSE[action].capitalize()} {plural(changed)}{_and_followers(followers)}."
    unique = (
        ", or an unfinished job has the same unique key, or they are Celery tasks that cannot run again"
        if action is Transition.RETRY
        else ""
    )
    done = f"{PAST_TENSE[action].capitalize()} {changed:,} of {plural(wanted)}{_and_followers(followers)}"
    return f"{done}. The rest changed state or no longer exist{unique}."
