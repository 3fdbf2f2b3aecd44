"""`rota worker --health-port`, with and without a supervisor."""

from __future__ import annotations

import signal
import socket
import threading
from contextlib import closing
from datetime import UTC, datetime
from http.client import HTTPConnection

import pytest

from rota import Rota
from support.execution_log import starts
from support.redis_servers import RedisServer
from support.workers import eventually, working
from worker.supervisor.conftest import SHOP, Launcher

pytestmark = pytest.mark.slow

OK = (200, "ok\n")
MODES = pytest.mark.parametrize("options", [(), ("--processes", "2")], ids=["single", "supervised"])


@pytest.fixture
def port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as free:
        return int(free.getsockname()[1])


def listen(port: int) -> tuple[str, ...]:
    return "--health-host", "127.0.0.1", "--health-port", str(port)


def get(port: int, path: str) -> tuple[int, str]:
    with closing(HTTPConnection("127.0.0.1", port, timeout=30)) as connection:
        try:
            connection.request("GET", path)
        except ConnectionRefusedError:
            return 0, ""
        response = connection.getresponse()
        return response.status, response.read().decode()


@MODES
def test_a_worker_is_always_live_and_is_ready_only_while_it_takes_jobs(
    launcher: Launcher, app: Rota, port: int, options: tuple[str, ...]
) -> None:
    (launcher.folder / "shop.py").write_text(SHOP + "while not os.path.exists('load'):\n    time.sleep(0.01)\n")
    worker = launcher.start(*listen(port), *options)
    eventually(lambda: "the app is loading" in get(port, "/readyz")[1])
    assert (get(port, "/livez"), get(port, "/readyz")[0], get(port, "/")[0]) == (OK, 503, 404)
    (launcher.folder / "load").touch()
    with socket.create_connection(("127.0.0.1", port)):  # a client that sends nothing blocks no probe
        eventually(lambda: get(port, "/readyz") == OK)
    assert len(app.workers()) == (2 if options else 1)
    job = app.named("until").enqueue(path=str(launcher.folder / "gate"))
    eventually(lambda: starts(launcher.execution_log, job.id) == 1)
    worker.send(signal.SIGTERM)
    eventually(lambda: get(port, "/readyz") == (503, "shutting down\n"))
    assert get(port, "/livez") == OK
    (launcher.folder / "gate").touch()
    assert worker.wait() == 0


@MODES
@pytest.mark.slow
def test_a_store_outage_fails_only_readiness(launcher: Launcher, port: int, options: tuple[str, ...]) -> None:
    with closing(RedisServer()) as server:
        server.start()
        launcher.start(*listen(port), *options, SHOP_URL=server.url())
        eventually(lambda: get(port, "/readyz") == OK)
        server.stop()
        eventually(lambda: "the store is unavailable" in get(port, "/readyz")[1])
        assert get(port, "/livez") == OK
        server.start()
        eventually(lambda: get(port, "/readyz") == OK)


def test_a_port_in_use_is_an_error(launcher: Launcher) -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken:
        worker = launcher.start(*listen(taken.getsockname()[1]))
        assert worker.wait() != 0
    assert "choose another --health-port" in worker.log
    assert "Traceback" not in worker.log


def test_a_worker_whose_threads_hang_is_not_live(url: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("rota.worker.worker.STALL_TOLERANCE", 0.0)
    # One check counts up to this much of a pause. Under so short a tolerance, that would make the worker give up.
    monkeypatch.setattr("rota.worker.stall_watch._MAX_STEP", 0.01)
    ticking = threading.Event()
    ticking.set()

    def clock() -> datetime:
        ticking.wait()
        return datetime.now(UTC)

    with Rota(url, clock=clock) as app, working(app, lease=1, poll=0.05) as worker:
        eventually(lambda: worker.health().problem is None)
        ticking.clear()
        try:
            eventually(lambda: not worker.health().live)
        finally:
            ticking.set()
        eventually(lambda: worker.health().live)
