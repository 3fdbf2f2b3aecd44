"""The supervisor, which starts worker processes, replaces dead or hung ones and stops them all on a signal.

Everything that happens becomes an event for the main thread, which makes all decisions. It sleeps until the next event or
deadline.
"""

from __future__ import annotations

import logging
import os
import signal
import socket
import sys
from collections.abc import Sequence
from pathlib import Path
from queue import Empty, SimpleQueue
from types import FrameType

from msgspec import Struct

from rota._utils.clock import monotonic
from rota._utils.formats import plural
from rota._utils.health import STALL_TOLERANCE, Health
from rota._utils.os_signals import StopRequests
from rota.model.states import WorkerRequest
from rota.worker.supervisor.child import Child, Exited, Received, Slot
from rota.worker.supervisor.config import FIRST_PROCESS_WAIT, STAGGER, START_TIMEOUT, SupervisorConfig, jittered
from rota.worker.supervisor.reload import FilesChanged, Watch
from rota.worker.supervisor.rolling_restart import RollingRestart
from rota.worker.supervisor.system import handled_signals, has_terminal, ignores_sighup, logical_cwd, reap_orphans
from rota.worker.supervisor.systemd import Notifier

log = logging.getLogger("rota")
_CHECK_INTERVAL = 1.0
"""Seconds between checks for conditions that produce no event."""
_SUSPENDED_AFTER = 5.0
"""If the supervisor wakes this many seconds late, it assumes that it was suspended and its children were not silent."""
_PROGRESS_WINDOW = 10.0
"""Seconds within which a thread that is making progress sends a liveness signal."""
_UNRESPONSIVE_AFTER = 10.0
"""Seconds without a message after which a process is not ready."""


class Signalled(Struct, frozen=True):
    """This process received a signal."""

    number: int


Event = Received | Exited | FilesChanged | Signalled


class Supervisor:
    """Create and run it in the main thread of a dedicated process."""

    def __init__(self, config: SupervisorConfig) -> None:
        self._config = config
        self._name = config.name or f"{socket.gethostname()}:{os.getpid()}"
        self._events: SimpleQueue[Event] = SimpleQueue()
        now = monotonic()
        self._slots = [
            Slot(number, name, now if number == 1 else now + FIRST_PROCESS_WAIT + number * STAGGER)
            for number, name in enumerate(config.names(), 1)
        ]
        """The slots that no operator has stopped."""
        self._slot_by_number = {slot.number: slot for slot in self._slots}
        self._leaving: set[Child] = set()
        self._restarts = RollingRestart()
        self._notifier = Notifier()
        self._folder = logical_cwd()
        self._terminal = has_terminal() and not ignores_sighup()
        """Whether to stop when the terminal closes."""
        self._watch: Watch | None = None
        self._loaded = self._ready = self._any_joined = False
        """Whether any process has loaded the app; whether all have; whether any has joined the store."""
        self._stop_requests = StopRequests()
        self._signals = 0
        self._reloading = False
        self._checked_at = now
        self._status = 0

    def run(self) -> int:
        """Run until SIGTERM, SIGINT or a request to stop each worker, wait for every process and return the exit status.

        The status is 0 if all exited in time and 1 if one had to be killed. If the first process could not start working, it is
        that process's status. Raises `ConfigError` if files cannot be watched.
        """
        previous = {number: signal.signal(number, self._on_signal) for number in handled_signals()}
        if hasattr(signal, "pthread_sigmask"):
            signal.pthread_sigmask(signal.SIG_UNBLOCK, handled_signals())  # the parent may have blocked some
        try:
            if self._config.reload:
                self._watch = Watch(self._config.reload, self._events.put)
            log.info("supervisor (pid %d) runs %s", os.getpid(), plural(len(self._slots), "worker"))
            while not self._finished:
                self._step()
        finally:
            for number, handler in previous.items():
                signal.signal(number, handler)
            if self._watch is not None:
                self._watch.stop()
        log.info("all workers have exited")
        return self._status

    def health(self) -> Health:
        """Return the health of the supervisor and its processes. Any thread may call this."""
        if self._signals:
            return Health(True, "shutting down")
        if monotonic() - self._checked_at > STALL_TOLERANCE:
            return Health(False, "the supervisor is hung")
        return health_of(self._slots)

    @property
    def _finished(self) -> bool:
        burst_over = self._config.burst and all(slot.start_at is None for slot in self._slots)
        return (self._signals > 0 or burst_over) and not self._children()

    def _on_signal(self, number: int, _frame: FrameType | None) -> None:
        self._events.put(Signalled(number))  # SimpleQueue.put is reentrant, so it is safe in a signal handler

    def _step(self) -> None:
        timeout = self._timeout()
        before = monotonic()
        try:
            event: Event | None = self._events.get(timeout=timeout)
        except Empty:
            event = None
        now = monotonic()
        if now - before > timeout + min(_SUSPENDED_AFTER, self._config.silence / 2):
            for child in self._children():
                child.reset_timers()
        if event is not None:
            self._handle(event)
        self._notifier.feed()
        self._maintain(now)

    def _timeout(self) -> float:
        now = monotonic()
        times = [self._checked_at + _CHECK_INTERVAL, now + min(_CHECK_INTERVAL, self._notifier.feed_every)]
        times += [slot.start_at for slot in self._slots if slot.start_at is not None]
        times += [child.kill_at for child in self._children() if child.kill_at is not None]
        # On Windows a signal does not interrupt this sleep.
        return max(0.0, min(0.5 if sys.platform == "win32" else _CHECK_INTERVAL, min(times) - now))

    def _children(self) -> list[Child]:
        return [*(child for slot in self._slots for child in slot.children), *self._leaving]

    def _handle(self, event: Event) -> None:
        match event:
            case Received(child, word, rest):
                child.receive(word, rest)
                self._note_loaded()
                if word == "joined" and len(child.workers) == 1 and child.kill_at is None:
                    self._joined(child)
                elif word == "request" and child not in self._leaving and not self._signals:
                    self._requested(self._slot_by_number[child.number], child, rest)
                elif word == "seen":
                    self._seen(self._slot_by_number[child.number], rest)
            case Exited(child):
                self._exited(child)
            case FilesChanged(files):
                self._reload(files)
            case Signalled(number):
                self._signalled(number)

    def _start(self, slot: Slot) -> Child | None:
        """Start a process for this slot. Return `None` if that fails."""
        config = self._config
        slot.start_at = None
        try:
            child = Child(slot.number, slot.name, config.command, self._folder, self._events.put, slot.variables(self._name))
        except OSError as error:
            slot.deaths += 1
            slot.start_at = monotonic() + 1.0
            log.error("worker %s could not be started; next try in 1 s: %s", slot.name or slot.number, error)
            return None
        child.max_jobs = None if config.max_jobs is None else jittered(config.max_jobs)
        child.max_memory = None if config.max_memory is None else jittered(config.max_memory)
        return child

    def _note_loaded(self) -> None:
        """Once one process has loaded the app, start the others. Once all have, notify systemd."""
        now = monotonic()
        if not self._loaded:
            self._loaded = True
            waiting = [slot for slot in self._slots if slot.start_at is not None]
            for position, slot in enumerate(waiting, 1):
                slot.start_at = now + position * STAGGER
        if not self._ready and all(slot.child is not None and slot.child.loaded for slot in self._slots):
            self._ready = True
            self._notifier.ready(plural(len(self._slots), "worker"))

    def _joined(self, child: Child) -> None:
        self._any_joined = True
        slot = self._slot_by_number[child.number]
        for dead in slot.dead:
            child.send("dead", dead)
        slot.dead.clear()
        if slot.replacement is child:
            previous, slot.child, slot.replacement = slot.child, child, None
            if previous is not None:
                self._retire(previous, recycled=not self._restarts.includes(slot))
        if slot.replacement is None and self._restarts.done(slot):
            self._restarted()

    def _restarted(self) -> None:
        log.info("rolling restart: done, every worker is a new process")
        self._notifier.ready(plural(len(self._slots), "worker"))

    def _requested(self, slot: Slot, child: Child, request: str) -> None:
        """Apply an operator's request to a worker's successors. A stopped worker has none."""
        if request in (WorkerRequest.QUIET, WorkerRequest.RESUME):
            slot.quiet = request == WorkerRequest.QUIET
            for other in slot.children:
                if other is not child:
                    other.send(request)
        elif request == WorkerRequest.STOP:
            log.info("%s was asked to stop, and is not replaced", child)
            self._slots = [each for each in self._slots if each is not slot]
            for each in slot.children:
                self._retire(each, recycled=False)
            slot.child = slot.replacement = slot.start_at = None
            if self._restarts.forget(slot) and self._slots:
                self._restarted()
            if not self._slots:
                self._stop()

    def _seen(self, slot: Slot, at: str) -> None:
        """The first report also counts for the slots whose workers are still starting."""
        slot.seen = at
        for other in (each for each in self._slots if not each.seen):
            other.seen = at
            for child in other.children:
                child.send("seen", at)

    def _exited(self, child: Child) -> None:
        child.close()
        done = child.status == 0 and child.burst == "done"
        if child.status != 0 or not (self._signals or done):  # a job may have exited the process with status 0
            self._report_dead(child)
        slot = self._slot_by_number[child.number]
        if child in self._leaving:
            self._leaving.discard(child)
            if child.draining and child.status != 0:
                log.error("%s %s while it finished its jobs", child, child.describe_exit())
            if self._reloading and not self._leaving:
                self._reloaded()
        elif self._signals:
            self._ended_at_stop(slot, child)
        elif slot.replacement is child:
            slot.replacement = None
            self._replacement_failed(slot, child)
        else:
            slot.child = None
            if not done:
                self._died(slot, child)

    def _ended_at_stop(self, slot: Slot, child: Child) -> None:
        slot.child, slot.replacement = (None if each is child else each for each in (slot.child, slot.replacement))
        asked = (-signal.SIGTERM, -signal.SIGINT)  # sent to the group before this process had handlers
        if child.status not in (0, *asked):
            log.warning("%s %s while stopping", child, child.describe_exit())
            self._status = self._status or 1

    def _died(self, slot: Slot, child: Child) -> None:
        """Handle the unexpected exit of a process."""
        if self._config.reload and child.joined_at is None:
            log.error("%s %s during startup: waiting for a file to change", child, child.describe_exit())
            return
        if not self._any_joined and (child.status or 0) > 0:
            log.error("%s %s during startup: the supervisor exits", child, child.describe_exit())
            self._status = child.status or 1
            self._stop()
            return
        if slot.replacement is not None:
            log.error("%s %s: its replacement is already starting", child, child.describe_exit())
            return
        wait = slot.died(child)
        slot.start_at = monotonic() + wait
        log.error("%s %s: another starts %s", child, child.describe_exit(), f"in {wait:g} s" if wait else "at once")

    def _replacement_failed(self, slot: Slot, child: Child) -> None:
        wait = max(slot.died(child), 1.0)
        previous = slot.child
        if previous is None:
            slot.start_at = monotonic() + wait
        if self._restarts.fail(slot):
            log.error("rolling restart: %s %s during startup, so no more are replaced", child, child.describe_exit())
            self._notifier.ready("rolling restart failed: a new worker did not start")
            return
        slot.no_recycle_until = monotonic() + wait
        log.error("%s %s before it could take over from %s", child, child.describe_exit(), previous)

    def _report_dead(self, child: Child) -> None:
        """Ask a live worker to rescue a dead one's jobs now, without waiting for its lease to expire."""
        for worker in child.workers:
            for slot in self._slots:
                if (
                    (other := slot.child) is not None
                    and other is not child
                    and other.joined_at is not None
                    and not other.finishing
                ):
                    other.send("dead", worker)
                    break
            else:
                self._slot_by_number[child.number].dead.append(worker)

    def _maintain(self, now: float) -> None:
        for child in self._children():
            if child.kill_at is not None and now >= child.kill_at and not child.killed:
                log.error("%s did not exit in time and is killed", child)
                self._status = self._status or (1 if self._signals else 0)
                child.kill()
        if self._signals:
            return
        for slot in self._slots:
            if slot.start_at is not None and now >= slot.start_at:
                slot.child = self._start(slot)
        if now - self._checked_at >= _CHECK_INTERVAL:
            self._checked_at = now
            reap_orphans({child.pid for child in self._children()})
            self._kill_hung()
            for slot in self._slots:
                self._restarts.recycle(slot, now)
        self._replace_next()
        if self._config.burst and not self._leaving:
            finish_burst(self._slots)

    def _kill_hung(self) -> None:
        """Kill processes that send no liveness signal, or that are stalled while another makes progress."""
        silence = self._config.silence
        watched = [child for child in self._children() if not child.killed and (child.draining or child not in self._leaving)]
        healthy = [child for child in watched if child.is_progressing(min(silence / 2, _PROGRESS_WINDOW))]
        for child in watched:
            quiet = child.silent_for()
            stalled = child.stalled_for(child not in healthy and bool(healthy))
            if quiet > (silence if child.loaded else max(silence, START_TIMEOUT)):
                log.error("%s has been unresponsive for %d s and is killed", child, quiet)
                child.kill()
            elif stalled > silence:
                log.error("%s has made no progress for %d s, unlike other workers, and is killed", child, stalled)
                child.kill()

    def _replace_next(self) -> None:
        if self._reloading or (found := self._restarts.next()) is None:
            return
        slot, reason = found
        previous = slot.child
        log.info("%s is being replaced: %s", previous or f"worker {slot.number}", reason)
        slot.replacement = self._start(slot)
        if slot.replacement is None:
            slot.start_at = None if previous is not None else slot.start_at
            if self._restarts.fail(slot):
                self._notifier.ready("rolling restart failed: a new worker did not start")
            slot.no_recycle_until = monotonic() + 30.0

    def _retire(self, child: Child, recycled: bool) -> None:
        """Shut down a process that has been replaced. Recycling has no deadline, or a long job could restart forever."""
        self._leaving.add(child)
        if recycled:
            child.drain()
        else:
            child.stop("stop", self._config.shutdown_timeout + self._config.grace)

    def _signalled(self, number: int) -> None:
        if number == getattr(signal, "SIGHUP", None) and (not self._terminal or has_terminal()):
            self._begin_rolling_restart()
        elif self._stop_requests.accept(number):
            self._stop()

    def _begin_rolling_restart(self) -> None:
        if self._signals:
            return
        log.info("rolling restart: replacing workers one at a time")
        self._notifier.reloading("rolling restart")
        for slot in self._slots:
            slot.deaths, slot.no_recycle_until = 0, 0.0
        for child in [each for each in self._leaving if each.draining]:
            self._retire(child, recycled=False)
        self._restarts.begin(self._slots)

    def _stop(self) -> None:
        self._signals += 1
        config = self._config
        for slot in self._slots:
            slot.start_at = None
        if self._signals == 1:
            self._notifier.stopping("waiting for running jobs")
            log.info(
                "stopping %s; press Ctrl+C, or send SIGTERM after 5 s, to release their jobs immediately "
                "(started at-most-once jobs fail instead)",
                plural(len(self._children()), "worker"),
            )
        for child in self._children():
            if self._signals == 1:
                child.stop("stop", config.shutdown_timeout + config.grace)
            else:
                child.stop("now", config.grace)

    def _reload(self, files: list[Path]) -> None:
        if self._signals:
            return
        names = ", ".join(sorted(file.name for file in files[:3])) + (" and others" if len(files) > 3 else "")
        log.info("%s changed: releasing jobs and restarting workers", names)
        self._reloading = True
        self._restarts = RollingRestart()
        for slot in self._slots:
            self._leaving.update(slot.children)
            slot.child = slot.replacement = slot.start_at = None
        for child in self._leaving:
            child.stop("now", self._config.grace)
        if not self._leaving:
            self._reloaded()

    def _reloaded(self) -> None:
        self._reloading = False
        now = monotonic()
        for slot in self._slots:
            slot.deaths = 0
            slot.start_at = now + (slot.number - 1) * STAGGER


def health_of(slots: Sequence[Slot]) -> Health:
    """Return ready if every slot has a ready process, and live unless all are hung: the supervisor replaces single ones."""
    children = [slot.child for slot in slots]
    live = any(child is None or child.health.live for child in children)
    for number, child in enumerate(children, 1):
        if child is None:
            return Health(live, f"worker {number}: not running")
        if child.loaded and child.silent_for() > _UNRESPONSIVE_AFTER:
            return Health(live, f"worker {number}: unresponsive")
        if child.health.problem is not None:
            return Health(live, f"worker {number}: {child.health.problem}")
    return Health()


def finish_burst(slots: Sequence[Slot]) -> None:
    """Allow the processes to exit if all are idle. Each checks the store once more before it does."""
    children = [child for slot in slots for child in slot.children]
    if all(slot.start_at is None for slot in slots) and all(child.burst != "busy" for child in children):
        for child in children:
            if not child.finishing:
                child.finishing = True
                child.send("finish")
