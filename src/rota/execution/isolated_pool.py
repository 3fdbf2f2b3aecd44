"""The idle isolated processes of a worker, which are reused before new ones start."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable

from rota.execution import isolated
from rota.execution.attempt import Attempt
from rota.execution.isolated import Child
from rota.model import Outcome


class ChildPool:
    """Starts a process only when all others are busy. Any thread may use it."""

    def __init__(self) -> None:
        self._idle: dict[Child, set[str]] = {}
        """Each idle process and the tasks that it has run, most recently used last."""
        self._lock = threading.Lock()
        self._closed = False

    def perform(self, attempt: Attempt, on_start: Callable[[Attempt], object] = Attempt.start_clock) -> Outcome:
        """Run the job in an idle or new process. See `Child.perform`."""
        child, tasks = self._take(attempt.task.name)
        try:
            outcome = child.perform(attempt, on_start)
        except BaseException:
            child.kill()
            raise
        with self._lock:
            if keep := child.started and not self._closed:
                self._idle[child] = tasks | {attempt.task.name}
        if not keep:
            child.close()
        return outcome

    def close(self) -> None:
        """Let the idle processes exit, all at once, and wait for them. A busy one exits after its job."""
        with self._lock:
            self._closed = True
            children, self._idle = self._idle, {}
        deadline = time.monotonic() + isolated.EXIT_TIMEOUT
        for child in children:
            child.request_exit()
        for child in children:
            child.close(deadline)

    def _take(self, task: str) -> tuple[Child, set[str]]:
        """Prefer a process that has run this task, because it has the task's imports and caches."""
        with self._lock:
            if not self._idle:
                return Child(), set()
            child = max(reversed(self._idle), key=lambda each: task in self._idle[each])
            return child, self._idle.pop(child)
