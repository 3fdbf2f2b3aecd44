"""The manual's handler for AWS Lambda reports what goes wrong, and leaves no job running behind it."""

from __future__ import annotations

import re
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace

import pytest

from rota import Rota
from rota.worker import Worker
from support.workers import eventually, rescue_all

pytestmark = pytest.mark.slow

GUIDE = Path(__file__).parents[2] / "docs/workers/hosted-platforms.md"
TASKS = """
import os, time
from rota import Rota

app = Rota(os.environ["SHOP_URL"])
app.task(name="sleep")(lambda seconds: time.sleep(seconds))
"""


@pytest.fixture
def handler(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, store_url: str) -> Callable[[float], None]:
    """Call the handler, which may run jobs for this many seconds."""
    (tmp_path / "shop").mkdir()
    (tmp_path / "shop/tasks.py").write_text(TASKS)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("SHOP_URL", store_url)
    [code] = [code for code in re.findall(r"```py\n(.*?)```", GUIDE.read_text(), re.DOTALL) if "def handler" in code]
    module = {}
    exec(code, module)

    def call(seconds: float, *, shutdown: float) -> None:
        module["SHUTDOWN_SECONDS"] = shutdown
        module["handler"](None, SimpleNamespace(get_remaining_time_in_millis=lambda: (seconds + shutdown + 2) * 1000))

    return call


def test_a_job_that_outlasts_the_call_is_killed_and_uses_an_attempt(handler, store_url: str) -> None:
    with Rota(store_url) as app:
        short = app.send("sleep", 0)
        handler(60, shutdown=20)
        assert short.refresh().status == "succeeded"
        long = app.send("sleep", 600)
        while long.refresh().attempt == 0:  # a slow machine may need another call to start the job
            with pytest.raises(RuntimeError):
                handler(5, shutdown=0.1)
        rescue_all(app)
        assert (long.refresh().status, long.attempt) == ("queued", 1)


def test_a_burst_that_is_stopped_without_a_store_reports_an_error(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    with Rota(f"postgresql:///jobs?host={tmp_path}") as app:
        worker = Worker(app, burst=True)
        worker.start()
        eventually(lambda: "the store is unavailable" in caplog.text)
        worker.stop()
    assert worker.trouble == "the burst was stopped while the store was unavailable"
