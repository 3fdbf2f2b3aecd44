"""Runs a Rota worker in place of the pool and the consumer of a Celery worker.

Celery's own code has parsed the command line, imported the tasks, set up logging and created the bootsteps by then.
"""

from __future__ import annotations

import logging
import math
import threading
from collections.abc import Callable
from contextlib import ExitStack
from functools import partial
from types import SimpleNamespace
from typing import Any

import click
from celery import signals
from celery.app.defaults import DEFAULTS
from celery.platforms import EX_FAILURE, EX_OK
from kombu import Queue

from rota import ConfigError, Rota, RotaError
from rota._utils.log_records import enable_own_loggers
from rota.celery import beat, bootsteps, checks, django_connections, events, greenlets, inspection, mailbox, pool, solo
from rota.celery.control import ALIVE_FOR, report_alive
from rota.celery.event_log import MONITOR, sender_at
from rota.celery.reporter import Reporter
from rota.celery.runner import Runner
from rota.celery.shutdown import Shutdown
from rota.celery.store_errors import tolerating
from rota.celery.values import store_at, values_at
from rota.execution.isolation import fork_server
from rota.execution.logs.capture import capturing_prints
from rota.worker import Worker
from rota.worker.liveness import NullLiveness

log = logging.getLogger("rota")

_POLL_INTERVAL = 0.1
"""Seconds between checks for a request to stop."""
_HEARTBEAT_INTERVAL = 2.0
"""Celery's default."""


def run(controller: Any) -> None:
    """Stand in for `WorkController.start`. Raises `ConfigError` for what Rota cannot run."""
    enable_own_loggers()
    celery, options = controller.app, controller.options
    kind = checks.pool_name(controller.pool_cls)
    if refused := list(checks.refusals(celery, kind, with_beat=bool(options.get("beat")), scheduler=controller.scheduler)):
        raise ConfigError("; ".join(refused))
    pool.apply_time_limits(celery, controller.time_limit, controller.soft_time_limit)
    url, rota = pool.app_of(celery)
    with ExitStack() as stack:
        stack.callback(lambda: controller.pidlock and controller.pidlock.release())
        stack.callback(signals.worker_shutdown.send, sender=controller)
        stack.enter_context(rota)
        controller.on_start()
        for difference in (
            *checks.differences(celery),
            *checks.pool_differences(celery, kind, controller.autoscale),
            *checks.flag_differences(celery),
        ):
            log.warning("%s", difference)
        queues = _queues(controller, rota)
        reporter = Reporter(celery, url, controller.hostname, queues)
        worker = _worker(controller, url, rota, queues, reporter, isolated=kind == "prefork")
        shutdown = stack.enter_context(Shutdown(controller, worker))
        stack.callback(celery.loader.shutdown_worker)
        beats = _Heartbeats(controller, url)
        stack.callback(beats.end)
        stack.callback(reporter.stop)
        declared = celery.amqp.queues
        controller.consumer.task_consumer = SimpleNamespace(queues=[declared.get(name) or Queue(name) for name in queues])
        stack.callback(setattr, controller.consumer, "task_consumer", None)  # Celery's own handlers would cancel it
        stack.enter_context(bootsteps.running(controller, lambda: shutdown.is_cold, late=False))
        worker.liveness = joined = _Joined(url, reporter)
        if worker._keeps_logs:
            stack.enter_context(capturing_prints())
        if greenlets.are_threads():
            stack.enter_context(greenlets.keeping_lease(worker))
        main = solo.MainThread(worker, shutdown.step) if kind == "solo" and solo.is_possible() else None
        worker.start()
        stack.callback(worker.wait)
        stack.callback(shutdown.end)
        is_ready = False
        while not (main if main and is_ready else worker).wait(_POLL_INTERVAL):
            shutdown.step()
            server = worker._children.fork_server
            has_died = server is not None and server.has_crashed()
            if has_died and shutdown.exitcode is None and not worker._stopping.is_set():  # a stopping worker closes it
                log.critical("the process that forks the pool has died, so the worker exits")
                shutdown.stop(cold=False, exitcode=EX_FAILURE)
            if joined.event.is_set() and not is_ready:
                is_ready = True
                _start_mailbox(controller, worker, url, queues, shutdown, beats, stack)
                stack.enter_context(bootsteps.running(controller, lambda: shutdown.is_cold, late=True))
                _start_heartbeats(controller, worker, url, beats, stack)
                controller.on_consumer_ready(controller.consumer)
        controller.exitcode = EX_FAILURE if worker.trouble is not None else shutdown.exitcode or EX_OK


def _queues(controller: Any, rota: Rota) -> list[str]:
    """Return the queues that Celery has selected and, without `-Q`, those of Rota's own tasks."""
    declared = controller.app.amqp.queues
    queues = [queue.name for queue in declared.consume_from.values()]
    given = {} if (command := click.get_current_context(silent=True)) is None else command.params
    if not given.get("queues"):
        queues += sorted({task.options.queue for task in rota.tasks.values()} - {*queues, *(given.get("exclude_queues") or ())})
    if not queues:
        raise ConfigError("every queue is excluded: leave one for the worker")
    return queues


def _worker(controller: Any, url: str, rota: Rota, queues: list[str], reporter: Reporter, *, isolated: bool) -> Worker:
    celery = controller.app
    (runner := Runner(celery, rota, url, controller.hostname, isolated=isolated)).declare()
    controller.reload = lambda *_, **__: runner.declare_new()  # tests call it after they have declared a task
    beat.declare(celery, rota, url, queues[0] if controller.options.get("beat") else None)
    rota._core.lazy_store.loader = pool.loader(controller)
    is_solo = checks.pool_name(controller.pool_cls) == "solo"
    most, least = (1, 1) if is_solo else controller.autoscale or (int(controller.concurrency),) * 2
    in_turn = dict.fromkeys(queues, 1) if len(queues) > 1 else queues
    worker: Worker = Worker(
        rota, queues=in_turn, concurrency=most, name=controller.hostname, prestart=least, prefetch=_prefetch(controller, most)
    )
    worker.shutdown_timeout = math.inf
    children = worker._children
    children.max_jobs = controller.max_tasks_per_child or None
    children.max_memory = (controller.max_memory_per_child or 0) * 1024 or None
    controller.announce_waiting = partial(runner.announce_waiting, worker._registration.row.has_queue)
    runner.consumer, runner.on_notice = controller.consumer, reporter.wake
    children.around_job, children.signal_for = runner.in_pool, partial(pool.signal_for, celery, url)
    children.on_relay = sender_at(url).add
    if isolated:
        django_connections.close_before_fork()
    if isolated and pool.should_fork(controller):
        children.fork_server = fork_server.ForkServer(partial(pool.inherit, celery, rota))
        children.prestart_timeout = celery.conf.worker_proc_alive_timeout
    return worker


def _prefetch(controller: Any, slots: int) -> int | None:
    """Return the cap that makes the worker hold `slots` times the multiplier. Celery's default, like 0, sets none."""
    if controller.options.get("disable_prefetch") or controller.app.conf.get("worker_disable_prefetch"):
        return 0
    multiplier = int(controller.prefetch_multiplier or 0)
    return None if multiplier <= 0 or multiplier == DEFAULTS["worker_prefetch_multiplier"] else (multiplier - 1) * slots


def _start_mailbox(
    controller: Any, worker: Worker, url: str, queues: list[str], shutdown: Shutdown, beats: _Heartbeats, stack: ExitStack
) -> None:
    """Take control commands in a thread of their own, so that a slow one delays no heartbeat."""
    handle_command = partial(inspection.handle_command, controller, worker, queues)

    def serve() -> None:
        while not stopping.wait(mailbox.POLL_INTERVAL):
            with tolerating("the worker cannot read its control commands", kind=RotaError):
                beats.set_monitored(mailbox.serve(url, worker.id, handle_command, shutdown.request))
                if url in events.monitored:
                    controller.announce_waiting()

    stopping = threading.Event()
    stack.callback(stopping.set)
    threading.Thread(target=serve, name="rota-celery-mailbox", daemon=True).start()


def _start_heartbeats(controller: Any, worker: Worker, url: str, beats: _Heartbeats, stack: ExitStack) -> None:
    """Report that the worker is live: for `inspect ping`, to monitors, and to the receivers of `heartbeat_sent`."""

    def report() -> None:
        with tolerating("the worker may stop replying to control commands", kind=RotaError):
            report_alive(url, worker.id)
            store_at(url).close_unused(ALIVE_FOR / 4)  # its threads opened one each when they met

    actions: list[tuple[Callable[[], object], float]] = [(report, ALIVE_FOR / 4)]
    if beats.interval is not None:
        actions.append((beats.send, beats.interval))
    stopping = threading.Event()
    stack.callback(stopping.set)
    for action, interval in actions:
        action()
        threading.Thread(target=_repeat, args=(action, interval, worker, stopping), name="rota-celery", daemon=True).start()


def _repeat(action: Callable[[], object], interval: float, worker: Worker, stopping: threading.Event) -> None:
    while not stopping.wait(interval):
        if worker.health().live:
            action()


class _Heartbeats:
    """Sends the events about the worker itself."""

    def __init__(self, controller: Any, url: str) -> None:
        self._controller, self._url, options = controller, url, controller.options
        self.interval = None if options.get("without_heartbeat") else options.get("heartbeat_interval") or _HEARTBEAT_INTERVAL
        self._is_online = False

    def set_monitored(self, is_monitored: bool) -> None:
        events.set_monitored(self._url, is_monitored)
        if is_monitored and not self._is_online:
            self._event("online")
        self._is_online = is_monitored

    def send(self) -> None:
        signals.heartbeat_sent.send(sender=self._controller.consumer)
        self._event("heartbeat")

    def end(self) -> None:
        self._event("offline")
        sender_at(self._url).flush()
        events.set_monitored(self._url, False)

    def _event(self, kind: str) -> None:
        if self.interval is not None:
            events.of_worker(self._url, self._controller.hostname, kind, self.interval)


class _Joined(NullLiveness):
    """Learns that the worker has joined the store."""

    def __init__(self, url: str, reporter: Reporter) -> None:
        self._url = url
        self._reporter = reporter
        self.event = threading.Event()

    def joined(self, worker: str) -> None:
        if not self.event.is_set():
            with tolerating("the worker cannot check its access to results and revocations"):
                # A missing permission shows now, not with each task. The first task may already ask for the active ones.
                report_alive(self._url, worker)
                events.set_monitored(self._url, values_at(self._url).get([MONITOR]) != [None])
            self._reporter.start()
            self.event.set()
