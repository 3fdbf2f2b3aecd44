"""The history thread, which writes attempt statistics to the store. It uses no slot and never delays a heartbeat."""

from __future__ import annotations

import random
import threading

from rota.execution.history.recorder import FLUSH_INTERVAL, HistoryRecorder
from rota.worker.usage import UsageMeter

_STOP_TIMEOUT = 3.0
"""Seconds that a stop waits for the last flush."""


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
