"""The time and memory of a search, a tenant's list, the Failures page and `check --jobs`, at two sizes of a store."""

from __future__ import annotations

import time
import tracemalloc
from collections.abc import Callable
from functools import partial

from werkzeug.test import Client

from bench.contenders import Contender
from bench.large_store import fill
from bench.sections import LARGE_SIZES
from bench.session import Measure, Session, is_rota
from bench.workers import Broken
from rota import Rota
from rota.dashboard import Dashboard
from rota.http import Api, Grant
from rota.model import NewJob
from rota.model.context_facts import METADATA, OWNER

_OLDEST = [f"00000000-0000-7000-8000-00000000000{number}" for number in range(3)]


def act(session: Session, contender: Contender) -> None:
    for jobs in LARGE_SIZES:
        with session.stores.fresh(contender.store) as place:
            size = session.size(jobs, jobs // 100)
            fill(place.url, size - size // 10, size // 10)
            with Rota(place.url) as app:
                context = OWNER.add(METADATA.add(None, {"customer": "tiny"}), "tiny")
                app.store.insert([NewJob(id, "shop.charge", "payments", "{}", context=context) for id in _OLDEST])
                dashboard = Client(Dashboard(app, authorize=lambda request: "operator"))
                api = Client(Api(app, authorize=lambda request: Grant("tiny", own=True)).wsgi)
                reads: dict[str, Callable[[], object]] = {
                    "search": partial(_search, app, "customer=tiny"),
                    "text": partial(_search, app, "tiny"),
                    "tenant": partial(_get, api, "/v1/jobs", _OLDEST[0]),
                    "failures": partial(_get, dashboard, "/failures", "TimeoutError"),
                    "check": partial(app.check, jobs=True),
                }
                for name, read in reads.items():  # the first call opens connections, and the median leaves it out
                    session.note(contender, f"{name} {jobs} time", *(_seconds(read) for _ in range(3)))
                    session.note(contender, f"{name} {jobs} memory", _megabytes(read))


def _search(app: Rota, text: str) -> None:
    if len(app.jobs(search=text)) != len(_OLDEST):
        raise Broken(f"the search for {text} did not find its jobs")


def _get(client: Client, path: str, wanted: str) -> None:
    if wanted not in client.get(path).text:
        raise Broken(f"{path} lacks {wanted}")


def _seconds(read: Callable[[], object]) -> float:
    start = time.perf_counter()
    read()
    return time.perf_counter() - start


def _megabytes(read: Callable[[], object]) -> float:
    tracemalloc.start()
    try:
        read()
        return tracemalloc.get_traced_memory()[1] / 1e6
    finally:
        tracemalloc.stop()


MEASURE = Measure("million", act, is_rota, rounds=1)
