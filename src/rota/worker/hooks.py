"""The thread that calls `on_success` and `on_failure` hooks, so that they never delay the dispatcher or the heartbeat.

Outcomes wait in a queue. If it grows long while hooks are making progress, the worker stops claiming. A hung hook does not stop
the worker: once the queue is full, further outcomes skip the hooks and an error is logged.
"""

from __future__ import annotations

import logging
import threading
from collections import deque
from collections.abc import Callable
from contextvars import Context
from queue import SimpleQueue

from rota._utils.clock import monotonic
from rota.execution.attempt import Attempt
from rota.execution.attempt_error import free_error
from rota.execution.hooks.after import AfterHooks, has_after_hooks
from rota.execution.hooks.relay import Notice
from rota.execution.shortages import log_shortage
from rota.model import Completion, Lost
from rota.stores.base import Store
from rota.tasks.app_protocol import App
from rota.worker.stop_log import log_or_go_on

log = logging.getLogger("rota")

BACKLOG_THRESHOLD = 500
"""Queue length at which the worker stops claiming."""
MAX_BACKLOG = 5_000
"""Queue length at which further outcomes are dropped while a hook hangs."""
STUCK_AFTER = 5.0
"""Seconds after which a hook call counts as hung."""
HookEvent = tuple[Attempt, Completion] | list[Lost] | Notice

_CLOSE_TIMEOUT = 5.0
"""Seconds that hooks have at shutdown to process the queue."""


class HookThread:
    """Runs after hooks. The thread starts with the first outcome that has a hook.

    The dispatcher has one instance. `PermitKeeper` has another, for jobs that end after the worker has stopped.
    """

    def __init__(self, app: App, store: Store, notify: Callable[[], None]) -> None:
        self._app = app
        self._store = store
        self._notify = notify
        self._queue: SimpleQueue[HookEvent | None] = SimpleQueue()
        self._unfinished: deque[None] = deque()
        """One entry per event that is queued or being processed."""
        self._starting = threading.Lock()
        self._thread: threading.Thread | None = None
        self._called_at = 0.0
        self._was_backlogged = False
        self._dropped = 0
        self._closed = False
        self._abandoned = False
        self.context = Context()
        """The thread runs in a copy of this context."""

    @property
    def enabled(self) -> bool:
        """Whether the app has any after hook."""
        return self._app._core.hooks.has_after

    @property
    def idle(self) -> bool:
        """Whether no hook is running or waiting, other than behind a hung one."""
        return not self._unfinished or self._stuck()

    @property
    def backlogged(self) -> bool:
        """Whether so many outcomes are waiting for hooks that the worker should stop claiming."""
        if self._queue.qsize() < BACKLOG_THRESHOLD or self._stuck():
            return False
        self._was_backlogged = True
        return True

    def start(self) -> None:
        """Start the thread ahead of the first outcome, which may arrive when an exiting interpreter starts no threads."""
        self._ensure_thread()

    def ended(self, attempt: Attempt, completion: Completion) -> bool:
        """Queue the hooks for an attempt whose outcome was recorded. If this returns true, the thread frees its error."""
        return has_after_hooks(self._app._core.hooks, attempt, completion.outcome) and self._put((attempt, completion))

    def lost(self, jobs: list[Lost] | Notice) -> None:
        """Queue the hooks for attempts whose worker died."""
        self._put(jobs)

    def close(self) -> None:
        """Process the queue for a limited time and stop the thread. A thread that hangs in a hook ends with the process."""
        with self._starting:
            self._closed = True
            thread = self._thread
        if thread is None:
            return
        self._queue.put(None)
        thread.join(_CLOSE_TIMEOUT)
        if thread.is_alive():
            self._abandoned = True
            queued = max(0, self._queue.qsize() - 1)
            message = "the worker is stopping while a hook has not returned; hooks are skipped for %d outcomes"
            log_or_go_on(logging.ERROR, message, queued)

    def _put(self, event: HookEvent) -> bool:
        if self._queue.qsize() >= MAX_BACKLOG or not self._ensure_thread():
            if not self._dropped:
                log.error("hooks do not return, or have no thread: skipping hooks for further outcomes")
            self._dropped += 1
            return False
        self._unfinished.append(None)
        self._queue.put(event)
        return True

    def _ensure_thread(self) -> bool:
        with self._starting:
            if self._thread is None and not self._closed:
                thread = threading.Thread(target=self.context.copy().run, args=(self._serve,), name="rota-hooks", daemon=True)
                try:
                    thread.start()
                except RuntimeError as error:
                    log_shortage("thread for hooks", error, "hooks are skipped")
                    return False
                self._thread = thread
            return not self._closed

    def _stuck(self) -> bool:
        return self._called_at > 0 and monotonic() - self._called_at > STUCK_AFTER

    def _serve(self) -> None:
        propagator = self._app._core.propagator
        with AfterHooks(self._app._core.hooks, None if propagator is None else propagator.unpack) as after:
            while (event := self._queue.get()) is not None and not self._abandoned:
                self._called_at = monotonic()
                try:
                    if isinstance(event, list):
                        after.lost(event, self._store)
                    elif isinstance(event, Notice):
                        after.lost(event.jobs, self._store, event.remaining(self._app._core.hooks))
                    else:
                        after.ended(event[0], event[1].outcome)
                        free_error(event[0])
                except Exception:
                    log.exception("the hooks of a job could not be called")
                del event
                self._unfinished.pop()
                self._called_at = 0.0
                self._check_caught_up()
        self._app._core.hooks.surroundings.thread_ends()

    def _check_caught_up(self) -> None:
        """Wake the dispatcher if it waited for the backlog, and log how many outcomes were dropped."""
        queued = self._queue.qsize()
        if self._was_backlogged and queued < BACKLOG_THRESHOLD // 2:
            self._was_backlogged = False
            self._notify()
        if self._dropped and queued < MAX_BACKLOG // 2:
            log.error("hooks have recovered: they were skipped for %d outcomes", self._dropped)
            self._dropped = 0
