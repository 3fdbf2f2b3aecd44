"""Options at their extremes, which people use to mean "never" or "no limit"."""

from __future__ import annotations

import math
import socket
from collections.abc import Callable
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest

from rota import ConfigError, Cron, Rota
from rota._utils.clock import LONGEST, SECOND, to_datetime
from rota._utils.wakeup import ready
from rota.retries import Exponential
from rota.worker import Worker
from support.stores import ready_url


@pytest.mark.parametrize("kind", ["sqlite", "postgres", "redis"])
def test_a_worker_without_limits_runs_jobs(kind: str, request: pytest.FixtureRequest, tmp_path: Path) -> None:
    options = {"sqlite": {"patience": math.inf}, "postgres": {"connect_timeout": 10**30}}.get(kind, {"reply_timeout": math.inf})
    with ready_url(kind, request, tmp_path) as url, Rota(url, keep_succeeded=math.inf, **options) as app:
        job = app.task(name="answer", timeout=math.inf, keep_result=True)(lambda: 42).enqueue()
        worker = Worker(app, concurrency=10**30, lease=math.inf, poll=math.inf, shutdown_timeout=math.inf)
        worker.start()
        try:
            assert job.wait("1 minute").result() == 42
        finally:
            worker.stop()


@pytest.mark.parametrize("kind", ["sqlite", "postgres", "redis"])
def test_a_pause_until_the_last_datetime_can_be_read(kind: str, request: pytest.FixtureRequest, tmp_path: Path) -> None:
    with ready_url(kind, request, tmp_path) as url, Rota(url) as app:
        app.pause("mail", datetime.max.replace(tzinfo=UTC))
        [pause] = app.store.pauses()
        assert to_datetime(pause.until).year == 9999


def test_waiting_for_a_socket_takes_any_timeout() -> None:
    one, other = socket.socketpair()
    with one, other:
        assert ready([], [one.fileno()], LONGEST / SECOND) == ([], [one.fileno()])


def test_a_schedule_ends_with_the_calendar() -> None:
    assert Cron("@daily").upcoming(datetime(9999, 12, 30, tzinfo=UTC)) == [datetime(9999, 12, 31, tzinfo=UTC)]


def test_infinite_backoff_settings_give_a_delay() -> None:
    assert Exponential(0, factor=math.inf).wait(2, ValueError(), 0.5) == 0
    assert Exponential(math.inf, cap=math.inf, jitter=1).wait(2, ValueError(), 0) == 1


OPTIONS: dict[str, Callable[[Rota, Any], object]] = {
    "delay": lambda app, value: app.named("a").using(delay=value),
    "run_at": lambda app, value: app.named("a").using(run_at=value),
    "priority": lambda app, value: app.named("a").using(priority=value),
    "concurrency": lambda app, value: Worker(app, concurrency=value),
    "queues": lambda app, value: Worker(app, queues=value),
    "max_payload": lambda app, value: Rota("memory://", max_payload=value),
    "clock": lambda app, value: Rota("memory://", clock=value),
    "factor": lambda app, value: Exponential(1, factor=value),
    "jitter": lambda app, value: Exponential(1, jitter=value),
}


@pytest.mark.parametrize("option", OPTIONS)
def test_an_integer_that_is_too_long_to_print_is_a_config_error(option: str) -> None:
    with Rota("memory://") as app, pytest.raises(ConfigError, match=f"{option}=<a negative integer of over"):
        OPTIONS[option](app, -(10**5000))


@pytest.mark.parametrize("kind", ["sqlite", "postgres", "redis"])
def test_a_worker_name_that_a_store_would_reject_is_escaped(
    kind: str, request: pytest.FixtureRequest, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    with ready_url(kind, request, tmp_path) as url, Rota(url) as app:
        job = app.task(name="answer", keep_result=True)(lambda: 42).enqueue()
        worker = Worker(app, name="a\0b\udcff")
        worker.start()
        try:
            assert job.wait("1 minute").result() == 42
            assert [each.name for each in app.workers()] == [r"a\x00b\udcff"]
        finally:
            worker.stop()
    assert "has a NUL" in caplog.text


@pytest.mark.parametrize("option", ["delay", "expires", "timeout", "key_until"])
def test_a_duration_that_is_too_long_to_print_is_a_config_error(option: str) -> None:
    options: dict[str, Any] = {option: 10**5000}
    with Rota("memory://") as app, pytest.raises(ConfigError, match=f"{option}=<an integer of over"):
        app.named("a").using(key="k", **options)
