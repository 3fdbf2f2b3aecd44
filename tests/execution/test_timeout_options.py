"""A task's soft timeout, and the timeout of a single job."""

import asyncio
import logging
import pickle
import signal
import sys
import time
from contextvars import ContextVar

import pytest

from execution.signalled_tasks import app, sleep, sleep_carelessly, sleep_on, sleep_together
from rota import ConfigError, Rota, current_job
from rota._utils.alarm import raise_from_handler, raising_after
from rota.execution.isolation.main import _Sender
from rota.execution.isolation.messages import Started
from support.workers import working


@pytest.mark.slow
def test_an_isolated_task_may_catch_its_soft_timeout_until_it_is_killed(caplog):
    with app, working(app, concurrency=1):
        caught, raised = sleep.enqueue("return"), sleep.enqueue("raise")
        assert caught.wait(60).result() == "cleaned up"
        assert "soft timeout after 0.05 s" in raised.wait(60).reason
        assert sleep_carelessly.enqueue().wait(60).status == "succeeded"
        assert "caught SoftTimeout" in caplog.text
        hung = sleep.using(timeout=0.3).enqueue("hang")
        assert "timed out after 0.3 s" in hung.wait(60).reason


@pytest.mark.slow
@pytest.mark.parametrize(
    ("task", "timeout", "seconds"),
    [(sleep, 60.05, 0.1), (sleep_together, 60.05, 0.1), (sleep, 59.97, 0.02), (sleep, 59.95, 0.05), (sleep_on, 60, 0.05)],
    ids=["longer", "batch", "shorter", "no longer than the time between them", "task without a timeout"],
)
def test_a_jobs_timeout_moves_its_tasks_soft_timeout(task, timeout, seconds):
    with app, working(app, concurrency=1):
        assert f"soft timeout after {seconds} s" in task.using(timeout=timeout).enqueue("raise").wait(60).reason


def test_an_alarm_ends_with_its_block():
    before = signal.getsignal(signal.SIGUSR1)
    with raising_after(600, KeyError):
        pass
    assert signal.getsignal(signal.SIGUSR1) == before


def test_a_signal_handler_raises_only_after_the_message_that_it_has_interrupted():
    written = []

    class Pipe:
        def send_bytes(self, data):
            raise_from_handler(KeyError, sys._getframe())
            written.append(pickle.loads(data))

    with pytest.raises(KeyError):
        _Sender(Pipe()).send("job", Started())
    assert (written, sys.getprofile()) == ([("job", Started())], None)


def test_a_log_handler_cannot_swallow_an_alarm():
    class Slow(logging.Handler):
        def emit(self, record):
            try:
                time.sleep(0.1)
            except Exception:
                return

    logger = logging.Logger("slow")
    logger.addHandler(Slow())
    with pytest.raises(KeyError), raising_after(0.02, KeyError):
        logger.error("line")
        time.sleep(30)


def test_an_alarm_that_arrives_in_a_log_handler_is_raised_when_the_handler_returns():
    class Slow(logging.Handler):
        def emit(self, record):
            time.sleep(0.05)

    logger = logging.Logger("slow")
    logger.addHandler(Slow())
    with pytest.raises(KeyError), raising_after(0.02, KeyError):
        for _ in range(100):
            logger.error("line")
    assert sys.getprofile() is None


def test_a_signal_handler_that_logs_does_not_interleave_two_messages():
    written = []

    class Pipe:
        def send_bytes(self, data):
            if not written:
                written.append("half of the first")
                sender.send("second", Started())
            written.append(pickle.loads(data)[0])

    sender = _Sender(Pipe())
    sender.send("first", Started())
    assert written == ["half of the first", "first", "second"]


async def coroutine() -> None: ...


@pytest.mark.parametrize(
    ("function", "options", "message"),
    [
        (time.time, {"soft_timeout": 1}, "add isolated=True"),
        (time.time, {"soft_timeout": 0, "isolated": True}, "could never run"),
        (time.time, {"soft_timeout": 2, "timeout": 2, "isolated": True}, "shorter than timeout"),
        (coroutine, {"soft_timeout": 1, "isolated": True}, "asyncio.timeout"),
    ],
)
def test_a_soft_timeout_that_cannot_work_is_refused(memory, function, options, message):
    with pytest.raises(ConfigError, match=message):
        memory.task(name="task", **options)(function)


def test_a_jobs_timeout_replaces_its_tasks_and_leaves_its_context_intact(store_url):
    tenant = ContextVar("tenant")
    with Rota(store_url, context=[tenant]) as app:
        app.on_enqueue(lambda call: call.metadata.update(release="2"))

        @app.task(timeout=0.01, max_attempts=1, keep_result=True)
        async def wait(seconds: float) -> str:
            await asyncio.sleep(seconds)
            return tenant.get() + current_job().metadata["release"]

        tenant.set("a")
        longer = wait.using(timeout=60).enqueue(0.05)
        shorter = app.named(wait.name).using(timeout="5ms").enqueue(600)
        with working(app):
            assert longer.wait(60).result() == "a2"
            assert "timed out after 0.005 s" in shorter.wait(60).reason


def test_a_job_cannot_have_a_timeout_of_zero(memory):
    with pytest.raises(ConfigError, match="timeout=0"):
        memory.named("task").using(timeout=0)
