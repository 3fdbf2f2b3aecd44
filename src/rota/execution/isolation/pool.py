"""The idle isolated processes of a worker, which are reused before new ones start."""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable, Iterable
from contextlib import AbstractContextManager, nullcontext, suppress
from itertools import count
from typing import TYPE_CHECKING, Any

from rota._utils.clock import monotonic
from rota.execution.attempt import Attempt
from rota.execution.isolation import child as child_process
from rota.execution.isolation.child import Child, SignalFor
from rota.execution.isolation.task_loader import TaskSource, source_of
from rota.model import Outcome
from rota.tasks.task import Task

if TYPE_CHECKING:  # it imports multiprocessing
    from rota.execution.isolation.fork_server import ForkServer

log = logging.getLogger("rota")


class ChildPool:
    """Starts a process when all others are busy, or ahead of its jobs with `prestart`. Any thread may use it."""

    def __init__(self) -> None:
        self.max_jobs: int | None = None
        """The number of jobs after which a process is replaced."""
        self.max_memory: int | None = None
        """The resident bytes above which a process is replaced after its job."""
        self.fork_server: ForkServer | None = None
        """Forks the processes, which are otherwise spawned. The pool closes it."""
        self.prestart_timeout = child_process.START_TIMEOUT
        """Seconds after which `prestart` kills a process that is not ready."""
        self.signal_for: SignalFor = child_process.stop_signal
        self.around_job: Callable[[Attempt], AbstractContextManager[object]] = lambda _: nullcontext()
        """Entered in the worker's own process while an isolated one has the job. Its value becomes `this_process.given`."""
        self.on_relay: Callable[[Any], object] = lambda _: None
        """Gets the values that a job passes to `this_process.relay`."""
        self._by_index: dict[int, Child] = {}
        self._idle: dict[Child, set[str]] = {}
        """Each idle process and the tasks that it has run, most recently used last."""
        self._busy = 0
        self._minimum = 0
        self._preload: list[TaskSource] = []
        self._retiring: list[threading.Thread] = []
        self._lock = threading.Lock()
        self._closed = False

    def prestart(self, number: int, tasks: Iterable[Task[..., Any, Any]], stopping: threading.Event) -> None:
        """Keep `number` processes running, and wait until they have loaded the isolated tasks or `stopping` is set.

        Call it before the first job.
        """
        self._preload = [source_of(task) for task in tasks if task.isolated]
        self._minimum = number if self._preload else 0
        with self._lock:
            self._replenish()
            children, self._idle = self._idle, {}
            self._busy += len(children)
        deadline = monotonic() + self.prestart_timeout
        for child in children:
            child.wait_until_ready(stopping, deadline)
        for child in children:
            self._put_back(child, set(), replace=False)

    def perform(self, attempt: Attempt, on_start: Callable[[Attempt], object] = Attempt.start_clock) -> Outcome:
        """Run the job in an idle or new process. See `Child.perform`."""
        with self.around_job(attempt) as given:
            child, tasks = self._take(attempt.task.name)
            try:
                return child.perform(attempt, on_start, given)
            except BaseException:
                child.kill()
                raise
            finally:
                self._put_back(child, tasks | {attempt.task.name})

    def pids(self) -> list[int]:
        """Return the ids of the idle and the busy processes."""
        with self._lock:
            return [pid for child in self._by_index.values() if (pid := child.pid) is not None]

    def close(self) -> None:
        """Let the idle processes exit, all at once, and wait for them. A busy one exits after its job."""
        with self._lock:
            self._closed = True
            children, self._idle = self._idle, {}
        deadline = monotonic() + child_process.EXIT_TIMEOUT
        for child in children:
            child.request_exit()
        for child in children:
            child.close(deadline)
        for thread in self._retiring:
            thread.join()
        if self.fork_server is not None and not self._busy:  # otherwise it ends with this process
            self.fork_server.close()

    def _take(self, task: str) -> tuple[Child, set[str]]:
        """Prefer a process that has run this task, because it has the task's imports and caches."""
        with self._lock:
            self._busy += 1
            if not self._idle:
                return self._new_child(), set()
            child = max(reversed(self._idle), key=lambda each: task in self._idle[each])
            return child, self._idle.pop(child)

    def _put_back(self, child: Child, tasks: set[str], *, replace: bool = True) -> None:
        reason = child.exceeds(self.max_jobs, self.max_memory)
        with self._lock:
            self._busy -= 1
            if child.started and not self._closed and reason is None:
                self._idle[child] = tasks
                return
            self._by_index.pop(child.index, None)
            retired = child.started and not self._closed and self._retire(child)
            if replace:
                self._replenish()
        if retired:
            log.info("replacing an isolated process: %s", reason)
        else:
            child.close()

    def _retire(self, child: Child) -> bool:
        """Close a process in a thread, so that its exit does not delay its job's outcome. Return false without a thread."""
        thread = threading.Thread(target=child.close, name="rota-isolated-exit", daemon=True)
        try:
            thread.start()
        except RuntimeError:
            return False
        self._retiring = [*(each for each in self._retiring if each.is_alive()), thread]
        return True

    def _replenish(self) -> None:
        """Start the missing processes. They are used last, because they are still loading. The caller holds the lock."""
        with suppress(OSError):  # the next job tries again, and reports the error
            while not self._closed and len(self._idle) + self._busy < self._minimum:
                child = self._new_child()
                self._idle = {child: set(), **self._idle}
                child.start(self._preload)

    def _new_child(self) -> Child:
        """The caller holds the lock."""
        index = next(each for each in count() if each not in self._by_index)
        self._by_index[index] = child = Child(index, self.fork_server, self.signal_for, self.on_relay)
        return child
