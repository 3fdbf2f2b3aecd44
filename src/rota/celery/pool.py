"""Prepares the processes of the `prefork` pool as Celery would. They are forked, or else import the application anew."""

from __future__ import annotations

import argparse
import logging
import multiprocessing
import os
import signal
import sys
import threading
import time
import traceback
from collections.abc import Callable
from functools import partial
from typing import Any

import billiard.process
import msgspec
from celery import current_app, signals
from celery._state import _set_task_join_will_block
from celery.app import trace
from celery.app.utils import find_app
from celery.exceptions import SoftTimeLimitExceeded
from celery.utils.imports import import_from_cwd, symbol_by_name

from rota import ConfigError, Rota
from rota._utils.log_records import enable_own_loggers
from rota.celery.control import revoked_with
from rota.celery.event_log import sender_at
from rota.celery.runner import NOT_LOADED, Runner
from rota.celery.settings import required_url, settings_of
from rota.execution.attempt import CANCELLED, Attempt
from rota.execution.isolation import fork_server, native_threads
from rota.execution.isolation.child import StopSignal, stop_signal
from rota.execution.isolation.main import Terminated, this_process
from rota.stores.shared.lifecycle import close_unused

log = logging.getLogger("rota")

_RELOAD_DELAY = 2.0
"""Seconds for which a process that cannot load the application keeps the worker from starting the next."""
_UNUSED_FOR = 1.0
"""Seconds between a pool process's checks for connections that it has not used."""
_REVOKE_GRACE = 10.0
"""Seconds that a task has to act on the signal of `revoke`."""

_inherited: list[tuple[Any, Rota]] = []
"""In a forked process, the Celery application and the Rota app."""


class _Options(msgspec.Struct, frozen=True):
    """What a spawned process needs of the worker's command line."""

    app: str | None
    hostname: str
    concurrency: int
    loglevel: int | str
    logfile: str | None
    include: list[str]
    time_limits: tuple[float | None, float | None]
    options: dict[str, Any]


class _Sender:
    """Stands for Celery's worker in the signals of a spawned process."""

    def __init__(self, celery: Any, options: _Options) -> None:
        self.app, self.hostname, self.options = celery, options.hostname, options.options
        self.pool_cls, self.concurrency = "prefork", options.concurrency
        self.controller, self.pid = self, os.getpid()


def loader(controller: Any) -> Callable[[], Rota]:
    """Return the function with which a pool process gets the app. It can be pickled."""
    plain = {name: each for name, each in controller.options.items() if isinstance(each, str | int | float | list | None)}
    options = _Options(
        *(_app_option(), controller.hostname, controller.concurrency, controller.loglevel),
        *(controller.logfile, list(controller.include or ()), (controller.time_limit, controller.soft_time_limit), plain),
    )
    return partial(_load_or_exit, options)


def should_fork(controller: Any) -> bool:
    """Return whether to fork the pool. Python's threads are no obstacle: Celery's applications restart theirs in a fork."""
    if not fork_server.AVAILABLE or getattr(controller, "pool_start_method", None) == "spawn":
        return False
    if not (threads := native_threads.unsafe_to_fork()):
        return True
    is_importable = _app_option() is not None
    log.warning(
        "the application has started native threads (%s), which a fork would lack: %s",
        ", ".join(threads),
        "each pool process imports it instead" if is_importable else "tasks may hang unless you start the worker with -A",
    )
    return not is_importable


def _app_option() -> str | None:
    parser = argparse.ArgumentParser(add_help=False, allow_abbrev=False, exit_on_error=False)
    parser.add_argument("-A", "--app", nargs="?", default=os.environ.get("CELERY_APP"))
    app: str | None = parser.parse_known_args()[0].app
    return app


def inherit(celery: Any, rota: Rota) -> None:
    """Let the forks of this process use its application."""
    _inherited.append((celery, rota))


def signal_for(celery: Any, url: str, attempt: Attempt) -> StopSignal | None:
    """Return the signal that precedes the kill. `revoke` may choose one."""
    is_revoked = attempt.stop == CANCELLED and attempt.job.task in celery.tasks
    if is_revoked and (number := revoked_with(url, attempt.job.id)) is not None:
        return StopSignal(number, _REVOKE_GRACE, may_succeed=True)
    return stop_signal(attempt)


def apply_time_limits(celery: Any, hard: float | None, soft: float | None) -> None:
    for name, limit in (("task_time_limit", hard), ("task_soft_time_limit", soft)):
        if limit:
            celery.conf[name] = limit


def app_of(celery: Any) -> tuple[str, Rota]:
    """Return the store's URL and the app that gets the Celery tasks: the application's own, or a new one."""
    url = required_url(celery)
    settings = settings_of(celery.conf.broker_transport_options)
    plain = Rota(url, max_payload=settings.max_payload)
    if (rota := named_app(celery)) is None:
        return url, plain
    with rota._core.lazy_store.borrow() as own, plain._core.lazy_store.borrow() as brokers:
        if own.url != brokers.url:
            raise ConfigError(
                f"broker_transport_options['app'] is {settings.app!r}, whose store is {own.url}, "
                f"but the broker's is {brokers.url}: use the same URL"
            )
    return url, rota


def named_app(celery: Any) -> Rota | None:
    """Import the app that `broker_transport_options` names, if any."""
    if (path := settings_of(celery.conf.broker_transport_options).app) is None:
        return None
    where = f"broker_transport_options['app'] is {path!r}"
    try:
        rota = symbol_by_name(path, imp=import_from_cwd)
    except (ImportError, AttributeError, ValueError) as error:
        raise ConfigError(f"{where}, which cannot be imported: {error}") from error
    if not isinstance(rota, Rota):
        raise ConfigError(f"{where}, which is not a Rota app")
    return rota


def _load_or_exit(options: _Options) -> Rota:
    """Load the application in a pool process. A half-imported one, such as Django's, would fail every task that followed."""
    try:
        billiard.process.current_process().index = index = this_process.index
        billiard.process.current_process().name = multiprocessing.current_process().name = f"ForkPoolWorker-{index + 1}"
        celery, rota = _inherited[0] if _inherited else _import(options)
        _initialize(celery, options)
    except BaseException:  # noqa: BLE001  # a module may raise anything, or exit
        print(f"rota: a pool process cannot load the application:\n{traceback.format_exc()}", file=sys.__stderr__, flush=True)
        time.sleep(_RELOAD_DELAY)
        os._exit(NOT_LOADED)
    return rota


def _import(options: _Options) -> tuple[Any, Rota]:
    """Import the application's tasks and set up logging, with the signals of Celery's start-up."""
    celery = current_app._get_current_object() if options.app is None else find_app(options.app)
    apply_time_limits(celery, *options.time_limits)
    sender = _Sender(celery, options)
    celery.loader.init_worker()  # with Django's checks again: they import the URLs, whose modules may declare tasks
    for module in options.include:
        celery.loader.import_task_module(module)
    trace.setup_worker_optimizations(celery, options.hostname)
    signals.celeryd_init.send(sender=options.hostname, instance=sender, conf=celery.conf, options=sender.options)
    signals.worker_init.send(sender=sender)
    _set_up_logging(celery, options)
    url, rota = app_of(celery)
    Runner(celery, rota, url, options.hostname, isolated=True).declare()
    return celery, rota


def _initialize(celery: Any, options: _Options) -> None:
    hostname = options.hostname
    if _inherited and "%i" in (options.logfile or "").lower():  # each process has its own file
        celery.log.already_setup = False
        _set_up_logging(celery, options)
    _set_task_join_will_block(True)
    celery.set_current()
    for name, error in (("SIGTERM", Terminated), ("SIGUSR1", SoftTimeLimitExceeded)):
        if sys.platform != "win32":
            this_process.raise_on_stop(signal.Signals[name], error)
    celery.loader.init_worker_process()
    signals.worker_process_init.send(sender=hostname)
    enable_own_loggers()
    sender_at(required_url(celery)).relay = this_process.relay
    threading.Thread(target=_close_unused_connections, name="rota-celery-connections", daemon=True).start()
    this_process.before_exit.append(partial(signals.worker_process_shutdown.send, sender=hostname, pid=os.getpid(), exitcode=0))


def _close_unused_connections() -> None:
    """Otherwise a worker would hold connections for each of its processes, and a server has room for only some hundreds."""
    pause = threading.Event()  # a task may patch `time.sleep`
    while not pause.wait(_UNUSED_FOR):
        close_unused(_UNUSED_FOR)


def _set_up_logging(celery: Any, options: _Options) -> None:
    redirect = celery.conf.worker_redirect_stdouts, celery.conf.worker_redirect_stdouts_level
    celery.log.setup(options.loglevel, options.logfile, *redirect, hostname=options.hostname)
