"""Rota works on Python for Windows, which runs under Wine here."""

from __future__ import annotations

import platform
import shutil
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from rota import Rota
from support.fault_proxy import FaultProxy
from support.stores import fresh_database, fresh_url
from support.wine import windows_python
from support.workers import eventually

pytestmark = [
    pytest.mark.full,
    pytest.mark.timeout(900),
    pytest.mark.skipif((sys.platform, platform.machine()) != ("linux", "x86_64"), reason="Wine needs Linux on x86-64"),
]

Start = Callable[..., subprocess.Popen[bytes]]
WORKER = ("-m", "rota", "worker", "--app", "windows_shop:app", "--shutdown-timeout", "1s")


@pytest.fixture
def start(tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[Start]:
    """Starts Python for Windows with the given arguments and store, in a folder whose name is not ASCII."""
    folder = tmp_path / "Läden und mehr"
    folder.mkdir()
    shutil.copy(Path(__file__).parent / "smoke" / "windows_shop.py", folder)
    with ExitStack() as stack:
        database = stack.enter_context(fresh_database("postgres", request, tmp_path))
        proxy = stack.enter_context(FaultProxy.before(database))  # Wine has no Unix sockets
        proxy.expects_fault = False
        database = proxy.url
        # Under Wine, Python cannot write to the files in which pytest captures output.
        output = stack.enter_context(subprocess.Popen(["cat"], stdin=subprocess.PIPE)).stdin
        python = stack.enter_context(windows_python(tmp_path / "wine"))

        def start(*arguments: str, store: str = "") -> subprocess.Popen[bytes]:
            environment = python.environment | {"SHOP_STORE": store, "SHOP_DATABASE": database}
            streams = {"stdin": subprocess.DEVNULL, "stdout": output, "stderr": output}
            process = subprocess.Popen([*python.command, *arguments], cwd=folder, env=environment, **streams)
            stack.callback(process.wait)
            stack.callback(process.kill)
            return process

        yield start


def test_the_demo_and_workers_run_and_stop(start: Start, tmp_path: Path, request: pytest.FixtureRequest) -> None:
    """One test for all, because each process of pytest would set up a Windows of its own."""
    assert start("-m", "rota", "demo", "--seconds", "3").wait(300) == 0

    worker = start(*WORKER, store="sqlite:///jobs.db")
    assert start("-c", "import windows_shop; windows_shop.main()", store="sqlite:///jobs.db").wait(180) == 0
    worker.send_signal(signal.SIGINT)  # Wine makes it Ctrl+C
    assert worker.wait(60) == 0

    for kind, raising in (("postgres", None), ("redis", "SIGBREAK")):
        with fresh_url(kind, request, tmp_path) as url, FaultProxy.before(url) as proxy, Rota(url) as app:
            proxy.expects_fault = False
            job = app.send("windows_shop.linger", raising)
            worker = start(*WORKER, store=proxy.url)
            eventually(lambda job=job: job.refresh().attempt, within=180)
            if raising is None:
                worker.send_signal(signal.SIGINT)
            assert worker.wait(60) == 0
            assert job.refresh().status in ("succeeded", "queued"), "the worker finished or released its job"
