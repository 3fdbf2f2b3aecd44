"""The history thread, which writes attempt statistics to the store. It uses no slot and never delays a heartbeat."""

from __future__ import annotations

import random
import threading

from rota._utils.clock import SECOND, Micros, monotonic
from rota._utils.usage import tree_usage
from rota.execution.history.recorder import FLUSH_INTERVAL, HistoryRecorder
from rota.model.workers import ResourceUsage

_STOP_TIMEOUT = 3.0
"""Seconds that a stop waits for the last flush."""
_MAX_SAMPLES = 60


class HistoryFlusher:
    """Flushes a recorder on a timer, when its buffer is full, and at shutdown."""

    def __init__(self, recorder: HistoryRecorder) -> None:
        self._recorder = recorder
        self._stopping = False
        self._thread = threading.Thread(target=self._serve, name="rota-history", daemon=True)

    def start(self) -> None:
        self._thread.start()

    def stop(self) -> None:
        self._stopping = True
        self._recorder.due.set()
        if self._thread.is_alive():
            self._thread.join(_STOP_TIMEOUT)

    def _serve(self) -> None:
        self._recorder.usage = UsageMeter().sample
        has_rolled_up = False
        while not self._stopping:
            # The jitter keeps workers that started together from all sampling the depth at once.
            self._recorder.due.wait(FLUSH_INTERVAL * random.uniform(0.8, 1.0))  # noqa: S311  # not for security
            self._recorder.due.clear()
            if not self._stopping:
                self._recorder.flush()
                has_rolled_up = True
        if self._recorder.has_data:
            self._recorder.flush(roll_up=not has_rolled_up)  # workers that all live for seconds must roll up too


class UsageMeter:
    """Used by the history thread."""

    def __init__(self) -> None:
        self._at, self._seconds = monotonic(), tree_usage()[1]
        self._trend: list[tuple[Micros, int]] = []
        self._spacing: Micros = SECOND

    def sample(self, worker: str, now: Micros) -> ResourceUsage:
        at = monotonic()
        memory, seconds = tree_usage()
        cpu = max(0.0, seconds - self._seconds) / max(at - self._at, 0.001)
        if memory is not None:  # the seconds of a failed measurement would inflate the next sample
            self._at, self._seconds = at, seconds
        if memory is not None and (not self._trend or now - self._trend[-1][0] >= self._spacing):
            self._trend.append((now, memory))
        if len(self._trend) > _MAX_SAMPLES:  # halve the resolution, so that the trend covers the worker's whole life
            self._spacing = 2 * (now - self._trend[0][0]) // _MAX_SAMPLES
            self._trend = self._trend[::2]
        return ResourceUsage(worker, now, memory, round(cpu, 3), list(self._trend))
