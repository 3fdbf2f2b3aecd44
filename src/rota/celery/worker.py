"""Starts a Rota worker for a Celery application, and prepares each of its processes as Celery would."""

from __future__ import annotations

import logging
import math
import os
import sys
import time
import traceback
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import partial
from multiprocessing.util import Finalize
from typing import Any

import msgspec
from celery import current_app, signals
from celery._state import _set_task_join_will_block
from celery.app import trace
from celery.app.utils import find_app
from celery.platforms import check_privileges
from celery.utils.imports import import_from_cwd, symbol_by_name
from celery.utils.nodenames import worker_direct

from rota import ConfigError, Rota, StoreUnavailable
from rota.celery import beat, checks
from rota.celery.reporter import Reporter
from rota.celery.runner import NOT_LOADED, Runner
from rota.celery.settings import required_url, settings_of
from rota.celery.values import values_at
from rota.worker import Worker
from rota.worker.liveness import NullLiveness

log = logging.getLogger("rota")

_RELOAD_DELAY = 2.0
"""Seconds for which a process that cannot load the application keeps the worker from starting the next."""


class Options(msgspec.Struct, frozen=True, kw_only=True):
    """The worker's command line. Its isolated processes get a copy."""

    app: str | None
    hostname: str
    pool: str
    concurrency: int
    loglevel: int | str
    logfile: str | None
    queues: list[str]
    exclude_queues: list[str]
    include: list[str]
    beat: bool
    time_limit: float | None
    soft_time_limit: float | None
    max_tasks_per_child: int | None
    max_memory_per_child: int | None
    """In kibibytes."""
    custom: dict[str, Any]
    """The values of the application's `user_options`."""


class Sender:
    """Stands for Celery's worker and its consumer in signals."""

    def __init__(self, celery: Any, options: Options) -> None:
        self.app = celery
        self.hostname = options.hostname
        self.pool_cls = options.pool
        self.concurrency = options.concurrency
        self.options = {**msgspec.structs.asdict(options), **options.custom}
        self.controller = self
        self.pid = os.getpid()


def run(celery: Any, options: Options) -> int:
    """Run a worker until it is stopped, and return its exit status. Raises `ConfigError` for what it cannot run."""
    with configured(celery, options) as worker:
        return worker.run()


@contextmanager
def configured(celery: Any, options: Options) -> Iterator[Worker]:
    """Set up this process and yield a worker that has not started."""
    sender = _set_up(celery, options)
    if refused := list(checks.refusals(celery, options.pool, with_beat=options.beat)):
        raise ConfigError("; ".join(refused))
    check_privileges(celery.conf.accept_content)
    url, rota = _app(celery)
    native = {task.options.queue for task in rota.tasks.values()}
    for difference in checks.differences(celery):
        log.warning("%s", difference)
    celery.amqp.queues.select(options.queues)
    celery.amqp.queues.deselect(options.exclude_queues)
    if celery.conf.worker_direct:
        celery.amqp.queues.select_add(worker_direct(options.hostname))
    signals.celeryd_after_setup.send(sender=options.hostname, instance=sender, conf=celery.conf)
    queues = [queue.name for queue in celery.amqp.queues.consume_from.values()]
    queues += [] if options.queues else sorted(native - {*queues, *options.exclude_queues})
    if not queues:
        raise ConfigError("every queue is excluded: leave one for the worker")
    Runner(celery, rota, url, options.hostname, isolated=options.pool == "prefork").declare()
    beat.declare(celery, rota, queues[0] if options.beat else None)
    rota.lazy_store.loader = partial(_load_or_exit, options)
    if options.pool == "solo":
        signals.worker_process_init.send(sender=None)
    worker = Worker(rota, queues=queues, concurrency=options.concurrency, name=options.hostname, prestart=options.concurrency)
    worker.shutdown_timeout = math.inf
    reporter = Reporter(celery, url, options.hostname, queues)
    worker.liveness = _Signals(sender, url, reporter)
    worker._limit_isolated(options.max_tasks_per_child, options.max_memory_per_child and options.max_memory_per_child * 1024)
    with rota:
        try:
            yield worker
        finally:
            reporter.stop()
            signals.worker_shutdown.send(sender=sender)


class _Signals(NullLiveness):
    """Sends Celery's signals for the start and the end of a worker."""

    def __init__(self, sender: Sender, url: str, reporter: Reporter) -> None:
        self._reporter = reporter
        self._sender = sender
        self._url = url
        self._ready = False

    def joined(self, worker: str) -> None:
        if not self._ready:
            self._ready = True
            with suppress(StoreUnavailable):
                values_at(self._url)  # a missing permission shows now, not with each task
            self._reporter.start()
            signals.worker_ready.send(sender=self._sender)
            log.info("%s ready.", self._sender.hostname)

    def stopping(self) -> None:
        signals.worker_shutting_down.send(sender=self._sender.hostname, sig="SIGTERM", how="Warm", exitcode=0)


def _set_up(celery: Any, options: Options) -> Sender:
    """Import the application's tasks and set up logging, with the signals of Celery's start-up."""
    for name, limit in (("task_time_limit", options.time_limit), ("task_soft_time_limit", options.soft_time_limit)):
        if limit:
            celery.conf[name] = limit
    sender = Sender(celery, options)
    celery.loader.init_worker()
    for module in options.include:
        celery.loader.import_task_module(module)
    trace.setup_worker_optimizations(celery, options.hostname)
    signals.celeryd_init.send(sender=options.hostname, instance=sender, conf=celery.conf, options=sender.options)
    signals.worker_init.send(sender=sender)
    redirect = celery.conf.worker_redirect_stdouts, celery.conf.worker_redirect_stdouts_level
    celery.log.setup(options.loglevel, options.logfile, *redirect, hostname=options.hostname)
    _set_task_join_will_block(True)
    return sender


def _app(celery: Any) -> tuple[str, Rota]:
    """Return the store's URL and the app that gets the Celery tasks: the application's own, or a new one."""
    url = required_url(celery)
    settings = settings_of(celery.conf.broker_transport_options)
    plain = Rota(url, max_payload=settings.max_payload)
    if settings.app is None:
        return url, plain
    where = f"broker_transport_options['app'] is {settings.app!r}"
    try:
        rota = symbol_by_name(settings.app, imp=import_from_cwd)
    except (ImportError, AttributeError, ValueError) as error:
        raise ConfigError(f"{where}, which cannot be imported: {error}") from error
    if not isinstance(rota, Rota):
        raise ConfigError(f"{where}, which is not a Rota app")
    with rota.lazy_store.borrow() as own, plain.lazy_store.borrow() as brokers:
        if own.url != brokers.url:
            raise ConfigError(f"{where}, whose store is {own.url}, but the broker's is {brokers.url}: use the same URL")
    return url, rota


def _load_or_exit(options: Options) -> Rota:
    """Load the application in a pool process. A half-imported one, such as Django's, would fail every task that followed."""
    try:
        return _load_in_process(options)
    except BaseException:  # noqa: BLE001  # a module may raise anything, or exit
        print(f"rota: a pool process cannot load the application:\n{traceback.format_exc()}", file=sys.__stderr__, flush=True)
        time.sleep(_RELOAD_DELAY)
        os._exit(NOT_LOADED)


def _load_in_process(options: Options) -> Rota:
    celery = current_app._get_current_object() if options.app is None else find_app(options.app)
    _set_up(celery, options)  # with Django's checks again: they import the URLs, whose modules may declare tasks
    url, rota = _app(celery)
    Runner(celery, rota, url, options.hostname, isolated=options.pool == "prefork").declare()
    celery.loader.init_worker_process()
    signals.worker_process_init.send(sender=options.hostname)
    shut_down = partial(signals.worker_process_shutdown.send, sender=options.hostname, pid=os.getpid(), exitcode=0)
    Finalize(None, shut_down, exitpriority=0)
    return rota
