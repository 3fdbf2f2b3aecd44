"""Runs `rota check --watch` and `rota check --test-notify`. Importing it needs the `alerts` extra."""

from __future__ import annotations

import logging
import socket
import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import Future, wait
from contextlib import ExitStack
from dataclasses import replace
from functools import partial
from typing import NoReturn

import click

from rota._utils.clock import SECOND, monotonic
from rota._utils.durations import format_duration
from rota._utils.formats import plural
from rota._utils.os_signals import Stop, stop_on_terminate
from rota.admin.health.alerts.messages import Message, compose, compose_test
from rota.admin.health.alerts.rules import Policy
from rota.admin.health.alerts.state_file import StateFile, default_path
from rota.admin.health.alerts.targets import DeliveryFailed, Ping, Target, hide_library_logs
from rota.admin.health.alerts.watcher import Watcher, location
from rota.admin.health.problems.kinds import Problem, Severity
from rota.app import Rota
from rota.cli.alerts.options import AlertOptions
from rota.cli.loader.options import open_app, open_stores
from rota.cli.output.console import echo
from rota.cli.output.log_setup import worker_logging

log = logging.getLogger("rota.alerts")
_DEFAULT_HOLD = 120.0
_SHUTDOWN_GRACE = 3.0
"""Seconds that a round has to finish after SIGTERM."""


def run_alerts(
    ctx: click.Context, options: AlertOptions, stores: Sequence[str], check: Callable[[Rota], Sequence[Problem]], timeout: float
) -> NoReturn:
    """Send the test message, or watch until SIGTERM or Ctrl+C. A store has `timeout` seconds for each `check`."""
    with ExitStack() as stack:
        hide_library_logs()
        targets = [Target(url, number) for number, url in enumerate(options.notify_urls(), 1)]
        ping = None if (url := options.ping_url()) is None else Ping(url)
        host = socket.gethostname()
        dashboard = options.dashboard()
        if options.test_notify or options.interval is None:
            ctx.exit(0 if _send_test(targets, compose_test(host, dashboard)) else 1)
        stop = stack.enter_context(stop_on_terminate())
        app_loaded = stack.enter_context(worker_logging(None, None, None, keep=lambda: False))
        apps = open_stores(ctx, stores) if stores else {"": open_app(ctx)}  # a store that is down is an alert
        app_loaded()
        hide_library_logs()  # again, because the app may have configured them
        hold = _DEFAULT_HOLD if options.hold is None else options.hold
        severity = Severity(options.min_severity or Severity.CRITICAL)
        policy = Policy(round(hold * SECOND), round((options.interval + timeout) * SECOND), severity)
        locations = [f"{name}={location(app)}" for name, app in apps.items()]
        file = StateFile(options.state or default_path([severity.value, *locations, *(each.key for each in targets)]))
        interval = format_duration(options.interval)
        log.info("checking every %s for %s, with the state in %s", interval, plural(len(targets), "target"), file.path)
        if not targets:
            log.warning("alerts are only logged: pass --notify or set ROTA_NOTIFY")
        message = partial(compose, host=host, dashboard=dashboard)
        watcher = Watcher(apps, check, timeout=timeout, policy=policy, compose=message, targets=targets, ping=ping, file=file)
        while not stop.is_requested:
            next_round = monotonic() + options.interval
            _run_unless_stopped(watcher.run_round, stop)
            stop.wait(next_round - monotonic())
    ctx.exit(0)


def _run_unless_stopped(run_round: Callable[[], None], stop: Stop) -> None:
    """The state is saved after every change, so a shutdown need not wait for a hung store or target."""
    outcome: Future[None] = Future()

    def run() -> None:
        try:
            run_round()
            outcome.set_result(None)
        except BaseException as error:  # noqa: BLE001  # raised below
            outcome.set_exception(error)

    threading.Thread(target=run, name="rota-watch", daemon=True).start()
    while not (outcome.done() or stop.is_requested):
        wait([outcome], 0.1)
    if wait([outcome], _SHUTDOWN_GRACE).done:
        outcome.result()


def _send_test(targets: Sequence[Target], message: Message) -> bool:
    if not targets:
        raise click.UsageError("--test-notify has nowhere to send to: pass --notify or set ROTA_NOTIFY")
    delivered = True
    for target in targets:
        try:
            # Some pagers drop a mere notice and report success.
            target.send(replace(message, kind="warning") if target.is_pager else message, f"test-{time.time_ns()}")
        except DeliveryFailed as error:
            echo(f"cannot notify {target.label}: {error}", err=True)
            delivered = False
        else:
            echo(f"sent a test message to {target.label}")
    return delivered
