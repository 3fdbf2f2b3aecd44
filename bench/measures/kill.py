"""How many jobs run again after a worker is killed, beside its throughput, with and without prefetch."""

from __future__ import annotations

import os
import random
import signal
import statistics
import time
from contextlib import nullcontext
from dataclasses import dataclass
from functools import partial

from bench.cases import case, steady_rate
from bench.contenders import Contender
from bench.relay import distant
from bench.session import Measure, Session, is_rota

ROUND_TRIP = 0.03
SLOTS = 8
JOBS = 8_000


@dataclass(frozen=True)
class Setting:
    far: bool
    prefetch: int | None

    def key(self, figure: str) -> str:
        return f"kill {'far' if self.far else 'near'}{'' if self.prefetch is None else f' {self.prefetch}'} {figure}"

    def applies_to(self, contender: Contender) -> bool:
        return is_rota(contender) and not (self.far and contender.store == "sqlite")


SETTINGS = (Setting(False, None), Setting(False, 0), Setting(True, None), Setting(True, 50), Setting(True, 0))


def act(setting: Setting, session: Session, contender: Contender) -> None:
    flags = () if setting.prefetch is None else ("--prefetch", str(setting.prefetch))
    rates, repeats = zip(*(_kill(setting, session, contender, flags) for _ in range(session.size(3, 1))), strict=True)
    session.note(contender, setting.key("rate"), statistics.median(rates))
    session.note(contender, setting.key("repeated"), max(repeats))


def _kill(setting: Setting, session: Session, contender: Contender, flags: tuple[str, ...]) -> tuple[float, int]:
    """Return a worker's jobs per second, and how many of the jobs that it has started have no outcome once it is killed."""
    with session.run(case(contender, "short", "--concurrency", str(SLOTS), *flags)) as run:
        run.answers("fill", JOBS)
        route = distant(run.place.url, ROUND_TRIP) if setting.far else nullcontext(run.place.url)
        with route as url:
            with run.workers(BENCH_URL=url) as workers:
                rate = steady_rate(run, workers, JOBS, 1.5)
                time.sleep(random.random())  # the worker has work that recurs every second
                os.killpg(workers[0].pid, signal.SIGKILL)
            time.sleep(3 * ROUND_TRIP)  # what it has sent still arrives
        [succeeded] = run.answers("count_succeeded")
        return rate, run.started() - int(succeeded["jobs"])


MEASURES = tuple(Measure("kill", partial(act, setting), setting.applies_to, rounds=1) for setting in SETTINGS)
