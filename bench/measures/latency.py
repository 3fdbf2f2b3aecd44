"""How long a single job waits for an idle worker: from the call of enqueue, and from its return, to the body's first line."""

from __future__ import annotations

from bench.cases import with_limit
from bench.contenders import Contender
from bench.session import Measure, Session

SAMPLES = 150
"""Per round. Of 70 in all, the three slowest would decide the 95th percentile, and one busy moment of the machine has three."""


def act(session: Session, contender: Contender) -> None:
    with session.run(with_limit(contender)) as run, run.workers() as processes:
        # A first job shows that the worker is up; it is idle from then on.
        run.answers("wake")
        run.first_start(processes)
        # The producer's first job also imports its driver and connects, which some libraries do on import.
        _, *waits = run.answers("ping", 1 + session.size(SAMPLES, 25))
    for key, figure in (("from_call", "latency call"), ("from_return", "latency return"), ("call", "latency enqueue")):
        session.note(contender, figure, *(wait[key] / 1e6 for wait in waits))


MEASURE = Measure("latency", act, rounds=2)
