"""Seconds from starting the worker command to the first body, a job being queued already, and the worker's memory then."""

from __future__ import annotations

import time

from bench.contenders import Contender
from bench.session import Measure, Session
from bench.usage import proportional_megabytes


def act(session: Session, contender: Contender) -> None:
    with session.run(contender) as run:
        run.answers("wake")
        started = time.monotonic_ns()
        with run.workers() as processes:
            session.note(contender, "cold", (run.first_start(processes) - started) / 1e9)
            session.note(contender, "cold memory", proportional_megabytes(processes[0].pid))


MEASURE = Measure("cold", act)
