"""The pages about all of several stores: their overview, and the search by job id."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass

from werkzeug.utils import redirect
from werkzeug.wrappers import Response

from rota._utils.clock import Micros
from rota.admin import Problem
from rota.admin.several_stores import read_each
from rota.app import Rota
from rota.dashboard import forms
from rota.dashboard.page import BasePage, Page, StoresPage
from rota.dashboard.views.jobs import searched_id
from rota.dashboard.views.overview import problems_of
from rota.dashboard.views.queues import queue_rows
from rota.errors import RotaError, StoreUnavailable
from rota.stores.previews import previews

STORE_TIMEOUT = 3.0
"""Seconds after which a store counts as unavailable."""
_NO_JOB = "00000000-0000-7000-8000-000000000000"


@dataclass(frozen=True)
class StoreRow:
    problems: list[Problem]
    states: Counter[str]
    waiting: int
    oldest_wait: Micros | None
    workers: int
    per_minute: float | None
    """The recent rate at which jobs finish; `None` without history."""


def index(page: StoresPage) -> Response:
    def read(name: str) -> StoreRow:
        return _row(Page(page.sites[name], page.request, "/"))

    found = read_each(page.site.stores, read, purpose="overview", timeout=STORE_TIMEOUT)
    errors = {name: str(each) for name, each in found.items() if isinstance(each, RotaError)}
    return page.render("stores.html", rows={name: each for name, each in found.items() if name not in errors}, errors=errors)


def search(page: StoresPage, id: str = "") -> Response:
    """Open a job in the store that has it. Any other search is offered for each store."""
    text = id or page.request.args.get("q", "")
    wanted = searched_id({"q": text})
    holders = _holders(page, page.site.stores, wanted) if wanted else []
    if len(holders) == 1:
        return redirect(page.store_url(holders[0], f"jobs/{wanted}"), 303)
    status = 200 if holders or not wanted else 503 if page.unsearched else 404
    return page.render("stores_search.html", live=False, status=status, text=text, id=wanted, holders=holders)


def find_elsewhere(page: Page) -> Response | None:
    """Redirect a search for the id of a job that this store lacks to the store that has it."""
    id = searched_id(forms.filters_of(page.request.args))
    if id is None or _has_job({page.store_name: page.app}, id)[page.store_name] is True:
        return None
    holders = _holders(page, {name: app for name, app in page.site.stores.items() if name != page.store_name}, id)
    return redirect(page.store_url(holders[0], f"jobs/{id}"), 303) if holders else None


def require_available(page: Page) -> None:
    """Raise unless the store replies in time. Requests that waited for a hung store would use up the server's threads."""
    if isinstance(error := _has_job({page.store_name: page.app}, _NO_JOB)[page.store_name], RotaError):
        raise StoreUnavailable(f"{page.store_name}: {error}") from error


def _row(page: Page) -> StoreRow:
    queues = queue_rows(page)
    since = min((queue.waiting_since for queue in queues if queue.waiting_since is not None), default=None)
    return StoreRow(
        problems=problems_of(page),
        states=page.totals(None, None),
        waiting=sum(queue.waiting for queue in queues),
        oldest_wait=None if since is None else page.now - since,
        workers=len(page.live_workers),
        per_minute=sum(queue.per_minute for queue in queues) if page.has_history and page.app._settings.history else None,
    )


def _holders(page: BasePage, apps: Mapping[str, Rota], id: str) -> list[str]:
    """Return the stores that have a job, and note on the page those that could not be asked."""
    found = _has_job(apps, id)
    page.unsearched = [name for name, each in found.items() if isinstance(each, RotaError)]
    return [name for name, each in found.items() if each is True]


def _has_job(apps: Mapping[str, Rota], id: str) -> dict[str, bool | RotaError]:
    return read_each(apps, lambda name: bool(previews(apps[name].store).get([id])), purpose="job", timeout=STORE_TIMEOUT)
