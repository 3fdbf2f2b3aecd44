"""The workers and their load."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from typing import Any

from werkzeug.wrappers import Response

from rota.dashboard import forms
from rota.dashboard.page import Page
from rota.model import State, WorkerRow


def index(page: Page) -> Response:
    claimed: Counter[str | None] = Counter()
    for count in page.store.unfinished() if page.workers else ():
        if count.state is State.RUNNING:
            claimed[count.worker] += count.jobs
    orders: dict[str, Callable[[WorkerRow], Any]] = {
        "name": lambda worker: worker.name,
        "jobs": lambda worker: claimed[worker.id],
        "started": lambda worker: worker.started_at,
    }
    workers, order = forms.sorted_rows(page.request.args, page.workers, orders, "name")
    return page.render("workers.html", workers=workers, order=order, claimed=claimed)
