"""The workers and their load, and requests to them."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from typing import Any

from werkzeug.wrappers import Response

from rota._utils.formats import format_size
from rota.admin.batches import running_jobs
from rota.admin.workers import ask
from rota.dashboard import forms, states
from rota.dashboard.page import Page, Subject
from rota.errors import ConfigError, NotSupported
from rota.model import State, WorkerRow
from rota.model.states import WorkerRequest
from rota.rules.queues.pauses import EVERY
from rota.stores.shared.usage import usage_of


def index(page: Page) -> Response:
    claimed: Counter[str] = Counter()
    if page.workers:
        for count in page.store.unfinished():
            if count.state is State.RUNNING and count.worker is not None:
                claimed[count.worker] += count.jobs
    slots = running_jobs(page.store).slots(claimed) if claimed else claimed
    usage = usage_of(page.store, page.live_workers)
    orders: dict[str, Callable[[WorkerRow], Any]] = {
        "name": lambda worker: worker.name,
        "jobs": lambda worker: slots[worker.id],
        "memory": lambda worker: (worker.id in usage and usage[worker.id].memory) or 0,
        "cpu": lambda worker: usage[worker.id].cpu if worker.id in usage else 0,
        "started": lambda worker: worker.started_at,
    }
    workers, order = forms.sorted_rows(page.request.args, page.workers, orders, "name")
    shown = {each.id: states.worker(each) for each in page.live_workers}
    return page.render(
        "workers.html", workers=workers, order=order, claimed=claimed, slots=slots, usage=usage, size=format_size, states=shown
    )


def current(page: Page) -> list[Subject]:
    name = page.request.form["worker"]
    return [
        Subject(states.worker(each), f"Worker {each.name} {'is quiet' if each.will_be_quiet else 'claims jobs'}.")
        for each in page.live_workers
        if name in (EVERY, each.id) and each.takes_requests and not each.stopping
    ]


def quiet(page: Page) -> Response:
    return _ask(page, WorkerRequest.QUIET)


def resume(page: Page) -> Response:
    return _ask(page, WorkerRequest.RESUME)


def stop(page: Page) -> Response:
    return _ask(page, WorkerRequest.STOP)


def _ask(page: Page, request: WorkerRequest) -> Response:
    try:
        asked = ask(page.app, request, page.request.form["worker"])
        if asked.changed:
            page.audit(request.value, asked.description)
        asked.check()
    except (ConfigError, NotSupported) as error:
        return page.redirect("workers", f"{str(error)[:1].upper()}{str(error)[1:]}.", succeeded=False)
    if not asked.changed:
        return page.redirect("workers", f"{asked.description[0].upper()}{asked.description[1:]}.", succeeded=False)
    return page.redirect("workers", f"A{asked.description[1:]}. Workers obey with their next heartbeat.")
