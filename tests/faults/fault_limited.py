"""Tasks under limits, and a worker of them: `python -m fault_limited '{"lease": 1.5, …}'`."""

from __future__ import annotations

import json
import logging
import os
import sys
import time
from unittest.mock import patch

from rota import Limit, Rota
from rota.worker import Worker
from support.execution_log import noted
from support.patience import PATIENCE

LEDGER = os.environ["FAULT_LEDGER"]
NAP = float(os.environ.get("FAULT_NAP", "0.02"))
"""How many seconds a body takes."""
app = Rota(os.environ["FAULT_URL"])

CONCURRENCY = {"pair": 2, "shared one": 3, "shared two": 3, "tenant": 1}
"""How many bodies of a task (or of a key of `tenant`) may run at once; the two that share have the three together."""
PER_SECOND = 8


@app.task(name="pair", retry=0, concurrency=2, max_attempts=50)
def pair(until: str = "") -> None:
    """Given a path, run until there is a file at it."""
    with noted(LEDGER):
        time.sleep(NAP)
        while until and not os.access(until, os.F_OK):
            time.sleep(NAP)


@app.task(name="shared one", retry=0, concurrency=Limit(3, name="shared"), max_attempts=50)
def shared_one() -> None:
    with noted(LEDGER):
        time.sleep(NAP)


@app.task(name="shared two", retry=0, concurrency=Limit(3, name="shared"), max_attempts=50)
async def shared_two() -> None:
    import asyncio

    with noted(LEDGER):
        await asyncio.sleep(NAP)


@app.task(name="spaced", retry=0, rate=f"{PER_SECOND}/s", max_attempts=50)
def spaced() -> None:
    with noted(LEDGER):
        pass


@app.task(name="tenant", retry=0, concurrency=[Limit(1, key=lambda tenant: tenant), 4], max_attempts=50)
def tenant(tenant: str) -> None:
    with noted(LEDGER):
        time.sleep(NAP)


@app.task(name="free", retry=0.0)
def free() -> None:
    with noted(LEDGER):
        pass


def main() -> int:
    logging.basicConfig(level="WARNING", format="%(asctime)s %(levelname)s %(message)s")
    options = json.loads(sys.argv[1])
    if options.pop("patient", False):
        # A worker releases a job that is 20 ms late for its reserved start, or has waited half a second for a slot.
        # A busy machine causes both. Unlike the usual tolerance, this one never grows to the error of a clock.
        patch("rota.execution.limits.start_times.tolerance", lambda *_, **__: PATIENCE).start()
        for module in ("rules.workers.prefetch", "worker.dispatch.durations", "worker.dispatch.fetcher"):
            patch(f"rota.{module}.MAX_WAIT_SECONDS", PATIENCE).start()
    return Worker(app, **options).run()


if __name__ == "__main__":
    sys.modules["fault_limited"] = sys.modules["__main__"]
    sys.exit(main())
