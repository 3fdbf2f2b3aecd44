"""The pages about all of several stores: their overview, and the search in all of them."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass

from werkzeug.utils import redirect
from werkzeug.wrappers import Response

from rota._utils.clock import Micros, monotonic
from rota.admin import Problem, Search, SearchPage, search_jobs
from rota.admin.several_stores import read_each
from rota.app import Rota
from rota.dashboard.formats import call
from rota.dashboard.page import BasePage, Page, Site, StoresPage
from rota.dashboard.urls import local_url
from rota.dashboard.views.jobs import searched_id
from rota.dashboard.views.overview import pauses_of, problems_of
from rota.dashboard.views.queues import queue_rows
from rota.errors import RotaError, StoreUnavailable
from rota.rules.search import MAX_LENGTH, looser_queries, names_job, parse_query, typed_terms
from rota.stores.previews import previews
from rota.tasks.redaction.jobs import JobSecrets

STORE_TIMEOUT = 3.0
"""Seconds after which a store counts as unavailable."""
_MATCHES = 10
"""The most jobs that a search in all stores lists for each."""
_NO_JOB = "00000000-0000-7000-8000-000000000000"


@dataclass(frozen=True)
class StoreRow:
    problems: list[Problem]
    pauses: str
    """What is paused, in words. Empty if nothing is."""
    states: Counter[str]
    waiting: int
    oldest_wait: Micros | None
    workers: int
    per_minute: float | None
    """The recent rate at which jobs finish; `None` without history."""


class Matches(SearchPage, frozen=True):
    shown: Mapping[str, tuple[str, str | None]] = {}
    """Each job's arguments and error without their secrets, by id."""


def index(page: StoresPage) -> Response:
    def read(name: str) -> StoreRow:
        return _row(Page(page.sites[name], page.request, "/"))

    found = read_each(page.site.stores, read, purpose="overview", timeout=STORE_TIMEOUT)
    errors = {name: str(each) for name, each in found.items() if isinstance(each, RotaError)}
    return page.render("stores.html", rows={name: each for name, each in found.items() if name not in errors}, errors=errors)


def search(page: StoresPage, id: str = "") -> Response:
    """List each store's newest matches. An id that only one job matches opens that job."""
    text = (id or page.request.args.get("q", "")).strip()
    is_by_id = names_job(parse_query(text))
    if (wanted := searched_id({"q": text})) and len(holders := _holders(page, page.site.stores, wanted)) == 1:
        return redirect(page.store_url(holders[0], f"jobs/{wanted}"), 303)
    found = _matches(page, page.sites, text) if text else {}
    if is_by_id and (url := _only_job(page, found)):
        return redirect(url, 303)
    is_missing = is_by_id and not any(each.jobs or each.truncated for each in found.values())
    status = 200 if not is_missing else 503 if page.unsearched else 404
    queries = looser_queries(terms := typed_terms(text), terms)
    return page.render("stores_search.html", live=False, status=status, text=text, found=found, queries=queries)


def find_elsewhere(page: Page, sites: Mapping[str, Site]) -> Response | None:
    """Redirect a search for an id that this store lacks to the stores that have it. The id may be short, or Celery's."""
    values, own = page.request.args, page.store_name
    others = {name: site for name, site in sites.items() if name != own}
    if not others or values.keys() != {"q"} or "Rota-Refresh" in page.request.headers:
        return None
    text = values["q"].strip()
    if len(text) > MAX_LENGTH or not typed_terms(text) or not names_job(parse_query(text)):  # the list reports invalid ones
        return None
    if id := searched_id(values):
        if _has_job({own: page.app}, id)[own] is True:
            return None
        if holders := _holders(page, {name: site.app for name, site in others.items()}, id):
            return redirect(page.store_url(holders[0], f"jobs/{id}"), 303)
    found = _matches(page, {own: page.site}, text)
    if own in found and found[own].jobs:
        return None
    found |= _matches(page, others, text)
    if not any(each.jobs for each in found.values()):
        return None
    return redirect(_only_job(page, found) or page.top + local_url("jobs", q=text), 303)


def require_available(page: Page) -> None:
    """Raise unless the store replies in time. Requests that waited for a hung store would use up the server's threads."""
    if isinstance(error := _has_job({page.store_name: page.app}, _NO_JOB)[page.store_name], RotaError):
        raise StoreUnavailable(f"{page.store_name}: {error}") from error


def _row(page: Page) -> StoreRow:
    queues = queue_rows(page)
    since = min((queue.waiting_since for queue in queues if queue.waiting_since is not None), default=None)
    return StoreRow(
        problems=problems_of(page),
        pauses=pauses_of(page, queues),
        states=page.totals(None, None),
        waiting=sum(queue.waiting for queue in queues),
        oldest_wait=None if since is None else page.now - since,
        workers=len(page.live_workers),
        per_minute=sum(queue.per_minute for queue in queues) if page.has_history and page.app._core.settings.history else None,
    )


def _matches(page: BasePage, sites: Mapping[str, Site], text: str) -> dict[str, Matches]:
    """Search each available store for a limited time, and note on the page those that could not be asked."""
    search = Search(query=text)
    deadline = monotonic() + STORE_TIMEOUT / 2

    def read(name: str) -> Matches:
        site = sites[name]
        found = SearchPage([], 0, None)
        while True:
            store = previews(site.app.store)
            limit = _MATCHES - len(found.jobs)
            step = search_jobs(store, search, limit=limit, before=found.before, now=site.app.now(), redactor=site.redactor)
            found = SearchPage(found.jobs + step.jobs, found.scanned + step.scanned, step.before, step.truncated)
            if not found.truncated or monotonic() >= deadline:
                break
        shown = {}
        for job in found.jobs:  # finding the secrets may read the store, so it is done within the time limit
            secrets = JobSecrets(site.redactor, job, site.app.store)
            shown[job.id] = call(secrets.arguments()), secrets.text(job.reason)
        return Matches(found.jobs, found.scanned, found.before, found.truncated, shown)

    results = read_each({name: site.app for name, site in sites.items()}, read, purpose="search", timeout=STORE_TIMEOUT)
    page.unsearched = [name for name, each in results.items() if isinstance(each, RotaError)]
    return {name: each for name, each in results.items() if isinstance(each, Matches)}


def _only_job(page: BasePage, found: Mapping[str, SearchPage]) -> str | None:
    """Return the link to the only match. A store that was not searched to its end may have another."""
    urls = [page.store_url(name, f"jobs/{job.id}") for name, each in found.items() for job in each.jobs]
    return urls[0] if len(urls) == 1 and not any(each.truncated for each in found.values()) else None


def _holders(page: BasePage, apps: Mapping[str, Rota], id: str) -> list[str]:
    """Return the stores that have a job, and note on the page those that could not be asked."""
    found = _has_job(apps, id)
    page.unsearched = [name for name, each in found.items() if isinstance(each, RotaError)]
    return [name for name, each in found.items() if each is True]


def _has_job(apps: Mapping[str, Rota], id: str) -> dict[str, bool | RotaError]:
    return read_each(apps, lambda name: bool(previews(apps[name].store).get([id])), purpose="job", timeout=STORE_TIMEOUT)
