"""Runs the demo: opens the store, starts the workers, enqueues the jobs, shows progress and verifies the outcome."""

from __future__ import annotations

import os
import shlex
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Protocol

import msgspec

from rota._utils.clock import monotonic
from rota._utils.ids import new_id
from rota.app import Rota
from rota.cli.demo import effects
from rota.cli.demo.scenario import Shop
from rota.cli.demo.tasks import app
from rota.cli.demo.verify import Check, run_checks
from rota.cli.demo.workers import WorkerProcess, Workers
from rota.model import Filter, JobRow, State

_FRAME_INTERVAL = 0.1
_SETTLE_TIME = 0.8
"""Seconds to keep watching after the last job finishes, to catch jobs that run when they should not."""
_TIMEOUT = 60.0
"""Seconds without an enqueue or a finished job after which the demo gives up. A busy machine starts workers slowly."""


STORY = "A partner's API fails now and then, a few jobs fail for good, and one job kills its worker twice. No job may be lost."


def describe(record: dict[str, Any]) -> str:
    """Return a worker's log record as a line of the story."""
    if record.get("event") == "lost":
        return f"{record['task']} was rescued from the dead worker: {record['reason'].rpartition('; ')[2]}"
    if record.get("event") == "failed":
        return f"{record['task']} failed for good: {record['reason']}"
    cause = f" ({record['trace'].splitlines()[-1]})" if record.get("trace") else ""
    return f"{record['worker']}: {record['message']}{cause}"


@dataclass
class Frame:
    """The state of the demo for one refresh of the display."""

    elapsed: float
    states: dict[State, int]
    done: int
    total: int
    reports: list[tuple[str, float]]
    """The name and progress (0 to 1) of each running report."""
    workers: list[WorkerProcess]
    changed: list[WorkerProcess]
    """Workers that died or were restarted since the previous frame."""
    logs: list[dict[str, Any]]
    """Workers' warnings and errors since the previous frame, without the retries that the scenario expects."""
    retries: int
    """The number of those retries so far."""


class Display(Protocol):
    """Shows the demo's progress and results, on a terminal or as plain text."""

    def __enter__(self) -> Display: ...
    def __exit__(self, *error: object) -> None: ...
    def begin(self, url: str) -> None: ...
    def show(self, frame: Frame) -> None: ...
    def end(self, checks: Sequence[Check], took: float, next_steps: Sequence[str]) -> None: ...


def run_demo(url: str | None, seconds: float, display: Display) -> bool:
    """Run the demo on the store at `url`, or on a temporary SQLite file. Return whether all checks passed."""
    with tempfile.TemporaryDirectory(prefix="rota-demo-", ignore_cleanup_errors=True) as folder:
        store_url = url or f"sqlite:///{Path(folder) / 'jobs.db'}"
        os.environ["ROTA_URL"] = store_url  # read by the tasks module, in this process and in the workers
        app.url = store_url
        with app, display:
            started = monotonic()
            display.begin(app.store.url)  # the password is redacted
            shop = Shop(new_id(), seconds)
            before = _states(app)
            shop.open()
            with Workers({"ROTA_URL": store_url, effects.PATH_VARIABLE: folder}) as workers:
                _run_until_done(app, shop, workers, display, before)
                took = monotonic() - started
            expectations = shop.expectations
            lost = {id for id in expectations.crashed if [each.outcome for each in app.store.attempts(id)][-1:] == ["lost"]}
            checks = run_checks(expectations, _rows(app, list(expectations.expected)), effects.read(Path(folder)), lost)
            display.end(checks, took, next_steps(None if url is None else app.store.url))
        return all(check.passed for check in checks)


def _run_until_done(app: Rota, shop: Any, workers: Workers, display: Display, before: dict[State, int]) -> None:
    """Enqueue jobs and refresh the display until all jobs have stayed finished for `_SETTLE_TIME`, or the timeout expires."""
    started = monotonic()
    settled_since: float | None = None
    most_done, progress_at, retries = 0, 0.0, 0
    while settled_since is None or monotonic() - settled_since < _SETTLE_TIME:
        elapsed = monotonic() - started
        shop.tick(elapsed)
        states = {state: number - before[state] for state, number in _states(app).items()}
        changed = workers.poll()
        logs = [workers.logs.popleft() for _ in range(len(workers.logs))]
        retries += sum(record.get("event") == "again" for record in logs)
        logs = [each for each in logs if each["level"] in ("warning", "error", "critical") and each.get("event") != "again"]
        done = sum(number for state, number in states.items() if state.final)
        display.show(Frame(elapsed, states, done, shop.total, _reports(app), workers.processes, changed, logs, retries))
        if done > most_done or not shop.closed:
            most_done, progress_at = done, elapsed
        if shop.closed:
            job_ids = list(shop.expectations.expected)
            # The counts can include jobs from an earlier demo, so they only decide when to check the rows.
            finished = done >= len(job_ids) and all(row.state.final for row in _rows(app, job_ids))
            settled_since = (settled_since or monotonic()) if finished else None
            if elapsed - progress_at > _TIMEOUT:
                return
        time.sleep(_FRAME_INTERVAL)


def _states(app: Rota) -> dict[State, int]:
    states = dict.fromkeys(State, 0)
    for count in app.store.counts():
        if count.task.startswith("demo."):
            states[count.state] += count.jobs
    return states


def _reports(app: Rota) -> list[tuple[str, float]]:
    found: list[tuple[str, float]] = []
    for row in app.store.find(Filter((State.RUNNING,), task="demo.build_report"), 10):
        if row.progress is not None:
            progress = msgspec.json.decode(row.progress)
            found.append((str(progress["note"]), float(progress["done"] / progress["total"])))
    return sorted(found)


def _rows(app: Rota, ids: Sequence[str]) -> list[JobRow]:
    rows = []
    for start in range(0, len(ids), 500):
        rows += app.store.get(ids[start : start + 500])
    return rows


def next_steps(url: str | None) -> list[str]:
    """Return commands to try next, written so that they work in the current shell."""
    rota = _command()
    quoted_url = _quote(url or "sqlite:///demo.db")
    persistent = [] if url else [f"{rota} demo --url {quoted_url}        run it again and keep the jobs, then inspect them:"]
    return [
        *persistent,
        f"{rota} jobs --url {quoted_url} --status failed",
        f"{rota} stats --url {quoted_url}",
        f"{rota} worker --app yourmodule:app         your own tasks: add @app.task to a function, then call .enqueue(…)",
    ]


def _quote(argument: str) -> str:
    if sys.platform == "win32":  # its command prompt has no single quotes
        return subprocess.list2cmdline([argument])
    return shlex.quote(argument)


def _command() -> str:
    if shutil.which("rota"):
        return "rota"
    script = sys.argv[0]  # a script in a virtual environment that is not activated, as after `make demo`
    return _quote(script) if Path(script).stem == "rota" else f"{_quote(sys.executable)} -m rota"
