"""Keeps the permits of jobs whose task function is still running after a forced stop.

Releasing such a job would let the next exceed the limit. Its claim therefore stays, and a thread renews the stopped worker's
lease until the function returns or the process exits.
"""

from __future__ import annotations

import atexit
import logging
import os
from contextvars import Context

from rota._utils.clock import SECOND, Micros, monotonic
from rota.codec import message_of
from rota.errors import StoreError
from rota.execution.attempt import SHUTDOWN, Attempt
from rota.execution.stacks import jobs_in_executors
from rota.execution.starts import final_outcome
from rota.model import Completion, Released, WorkerRow
from rota.stores.base import Store
from rota.tasks.app_protocol import App
from rota.worker import primitives
from rota.worker.dispatch.completer import Completer
from rota.worker.hooks import HookThread
from rota.worker.slots import Slots

log = logging.getLogger("rota")

EXIT_COOLDOWN: Micros = 2 * SECOND
"""How long a limit admits no job after a release at exit. The task function runs until the process is gone."""
_EXIT_TIMEOUT = 2.0
"""Seconds that an exiting process waits for the store and for hooks."""
_CHECK_INTERVAL = 0.05
_RELEASED = Released("the worker shut down before it ended")
_keepers: set[PermitKeeper] = set()


def outlives_stop(slots: Slots, attempt: Attempt) -> bool:
    """Return whether this ended attempt holds permits and its code is still running after a shutdown interrupted it."""
    if not (attempt.permits and attempt.interrupted and attempt.stop == SHUTDOWN):
        return False
    get_loop = getattr(attempt.thread_or_task, "get_loop", None)
    if attempt in slots.outliving and not (get_loop and get_loop().is_closed()):  # a closed loop never resumes its coroutines
        return True
    return attempt.task.on_loop and attempt.job.id in jobs_in_executors()


class PermitKeeper:
    """Releases a stopped worker's still claimed jobs as they end, then unregisters the worker and closes `store`.

    A job that runs at most once fails instead. Its hooks run in a copy of `context`.
    """

    def __init__(self, app: App, store: Store, worker: WorkerRow, slots: Slots, context: Context) -> None:
        self._store = store
        self._worker = worker
        self._slots = slots
        self._now = app.now
        self._hooks = HookThread(app, store, lambda: None)  # the worker's own has stopped
        self._hooks.context = context
        self._completer = Completer(app, store, self._hooks, None)
        self._attempts = list(slots.still_claimed)
        self._pid = os.getpid()
        self._exiting = primitives.event()
        self._thread = primitives.thread("rota-permits", self._serve)

    def start(self) -> None:
        """Start keeping the permits. Returns immediately."""
        for attempt in self._attempts:
            log.warning(
                "%s (job %s) cannot be stopped, so it keeps its concurrency permit until it returns or the process exits",
                attempt.job.task,
                attempt.job.id,
            )
        if self._hooks.enabled and any(attempt.task.at_most_once for attempt in self._attempts):
            self._hooks.start()
        _keepers.add(self)
        try:
            self._thread.start()
        except RuntimeError:  # the interpreter is exiting, or out of threads
            self._exiting.set()
            self._serve()

    def release_now(self) -> None:
        """Release the remaining jobs, with a cooldown that outlasts this process."""
        if os.getpid() == self._pid and self._thread.is_alive():
            self._exiting.set()
            self._thread.join(_EXIT_TIMEOUT)

    def _serve(self) -> None:
        lease = self._worker.lease / SECOND
        renewed_at = monotonic()
        try:
            while True:
                exiting = self._exiting.wait(_CHECK_INTERVAL)
                try:
                    self._release(exiting)
                    if not self._attempts:
                        self._store.leave(self._worker.id, self._now())
                        return
                    if monotonic() - renewed_at > min(lease / 6, 1.0):
                        if not self._store.heartbeat(self._worker.id, [], self._now()).alive:
                            return
                        renewed_at = monotonic()
                except StoreError as error:
                    self._completer.note_error()
                    if exiting or monotonic() - renewed_at > lease:
                        log.warning("jobs of the stopped worker are requeued when its lease expires: %s", message_of(error))
                        return
                    self._exiting.wait(1.0)
        finally:
            self._hooks.close()
            _keepers.discard(self)
            self._store.close()

    def _release(self, exiting: bool) -> None:
        running = [attempt for attempt in self._attempts if outlives_stop(self._slots, attempt)]
        ended = [each for each in self._attempts if exiting or each not in running]
        completions = [
            Completion(
                each.job.id,
                each.job.claim,
                final_outcome(each, _RELEASED),
                each.took,
                permits=each.permits,
                cooldowns=each.permits if each in running else (),
                cooldown_for=EXIT_COOLDOWN,
            )
            for each in ended
        ]
        if completions:
            result = self._store.finish(self._worker.id, completions, None, self._now())
            self._completer.report([(each, _RELEASED) for each in ended], completions, result.counted)
        self._attempts = [] if exiting else running


def keeps_permits() -> bool:
    """Return whether a stopped worker of this process has outcomes left to store and report."""
    return bool(_keepers)


@atexit.register
def release_kept_permits() -> None:
    """Release all jobs that are still claimed, because the process is about to exit. Their attempts then do not count."""
    for keeper in list(_keepers):
        keeper.release_now()
