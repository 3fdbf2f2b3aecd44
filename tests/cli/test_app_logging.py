"""The logging that an app configures on import works under `rota worker` as in any program."""

from __future__ import annotations

import json
import subprocess
import sys
from pathlib import Path

import pytest

from rota import Rota
from support import warm

TASKS = """
import logging, logging.config, logging.handlers, sys
from rota import Rota
{setup}
app = Rota("sqlite:///jobs.db")

@app.task(max_attempts=1)
def charge(where: str) -> None:
    logging.getLogger("shop").debug("detail in %s", where)
    logging.getLogger("shop").warning("charging in %s", where, extra={{"id": {{1}}, "lock": object()}}, stack_info=True)
    raise ConnectionError(f"no bank in {{where}}")

@app.task(max_attempts=1, isolated=True)
def charge_apart(where: str) -> None:
    charge(where)

"""
RUNNERS = ("thread", "process")
QUEUE = """
import atexit, queue
records = queue.Queue()
logging.getLogger().addHandler(logging.handlers.QueueHandler(records))
listener = logging.handlers.QueueListener(records, logging.StreamHandler())
listener.start()
atexit.register(listener.stop)
"""
SENTRY = """
import sentry_sdk, sentry_sdk.integrations.logging
class Local(sentry_sdk.transport.Transport):
    def capture_envelope(self, envelope):
        if (event := envelope.get_event()) is not None:
            __import__("os").write(1, f"sentry: {event['logentry']['formatted']}\\n".encode())  # one write, beside the log's
logs = sentry_sdk.integrations.logging.LoggingIntegration(event_level=logging.WARNING)
sentry_sdk.init(transport=Local(), integrations=[logs], default_integrations=False)
"""


def output(folder: Path, setup: str, *options: str) -> str:
    (folder / "tasks.py").write_text(TASKS.format(setup=setup))
    with Rota(f"sqlite:///{folder}/jobs.db") as app:
        for name, runner in zip(("tasks.charge", "tasks.charge_apart"), RUNNERS, strict=True):
            app.named(name).using(max_attempts=1).enqueue(runner)
    command = [sys.executable, "-m", "rota", "worker", "--app", "tasks:app", "--burst", *options]
    run = warm.run(command, cwd=folder, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=120, check=True)
    return run.stdout


@pytest.mark.slow
def test_basic_config_gets_the_lines_of_tasks_and_their_failures(tmp_path: Path) -> None:
    assert output(tmp_path, 'logging.basicConfig(filename="app.log", level="DEBUG")') == ""
    written = (tmp_path / "app.log").read_text()
    for runner in RUNNERS:
        assert written.count(f"DEBUG:shop:detail in {runner}") == 1
        assert written.count(f"ConnectionError: no bank in {runner}") == 1


@pytest.mark.slow
@pytest.mark.parametrize(
    "setup",
    [
        "logging.getLogger().addHandler(logging.StreamHandler())",
        "logging.getLogger('shop').addHandler(logging.StreamHandler(sys.stdout))",
        "logging.getLogger('rota').addHandler(logging.StreamHandler())",
        QUEUE,
    ],
    ids=["root", "shop", "rota", "queue"],
)
def test_nothing_is_printed_twice(tmp_path: Path, setup: str) -> None:
    text = output(tmp_path, setup)
    for runner in RUNNERS:
        assert text.count(f"charging in {runner}") == text.count(f"ConnectionError: no bank in {runner}") == 1


@pytest.mark.slow
def test_a_level_without_a_handler_applies_to_rotas_format(tmp_path: Path) -> None:
    text = output(tmp_path, "logging.getLogger().setLevel('DEBUG')")
    assert all(f"shop: detail in {runner}  [" in text for runner in RUNNERS)


@pytest.mark.slow
def test_sentry_gets_each_record_once(tmp_path: Path) -> None:
    text = output(tmp_path, SENTRY)
    for runner in RUNNERS:
        assert text.count(f"sentry: charging in {runner}") == text.count(f"on attempt 1: no bank in {runner}\n") == 1


@pytest.mark.slow
@pytest.mark.parametrize("setup", ["logging.getLogger('shop').warning('importing')", "logging.basicConfig()"])
def test_a_chosen_format_and_level_apply_in_every_process(tmp_path: Path, setup: str) -> None:
    text = output(tmp_path, setup, "--log-format", "json", "--log-level", "info", "--processes", "1")
    lines = [json.loads(line) for line in text.splitlines()]
    assert [line["event"] for line in lines if "event" in line] == ["failed", "failed"]
    assert any(line["message"] == "stopped" for line in lines)
    for runner in RUNNERS:
        [line] = [line for line in lines if line["message"] == f"charging in {runner}"]
        assert (line["extra"]["id"], line["extra"]["lock"][:7], len(line["id"])) == ([1], "<object", 36)
        assert "in charge" in line["stack"]
