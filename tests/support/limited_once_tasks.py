"""Tasks that run at most once under a limit, and a hook that logs their failures."""

from __future__ import annotations

import logging
import os
import time

from rota import CurrentJob, FailedAttempt, Rota
from support.execution_log import note

app = Rota(os.environ.get("FAULT_URL", "memory://"))


@app.task(name="limited", at_most_once=True, concurrency=1)
def limited(execution_log: str, seconds: float) -> None:
    note(execution_log, "start")
    time.sleep(seconds)


@app.task(name="paced process", at_most_once=True, isolated=True, rate="5/s")
def paced_process(execution_log: str) -> None:
    note(execution_log, "start")


@app.on_failure
async def alert(job: CurrentJob, failure: FailedAttempt) -> None:
    logging.getLogger("shop").error("on_failure: %s", failure.type)
