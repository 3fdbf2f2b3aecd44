"""The notifications that a service manager receives, over a real socket."""

from __future__ import annotations

import signal
import socket
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from rota import Rota
from rota.worker.liveness import Health
from rota.worker.supervisor.systemd import Announcer, Notifier
from support.workers import eventually
from worker.supervisor.conftest import Launcher

pytestmark = pytest.mark.slow


class Manager:
    """Listens as systemd does."""

    def __init__(self, address: str) -> None:
        self.address = address
        self._socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self._socket.bind(address.replace("@", "\0", 1))
        self._socket.setblocking(False)
        self._received: list[str] = []

    @property
    def received(self) -> list[str]:
        """Every message so far."""
        with suppress(BlockingIOError):
            while True:
                self._received.append(self._socket.recv(4096).decode())
        return self._received

    def wait_for(self, beginning: str, times: int = 1) -> None:
        eventually(lambda: sum(message.startswith(beginning) for message in self.received) >= times)

    def close(self) -> None:
        self._socket.close()


@pytest.fixture(params=["file"])
def manager(request: pytest.FixtureRequest) -> Iterator[Manager]:
    with TemporaryDirectory() as folder:  # an address has room for about a hundred characters
        manager = Manager(f"{folder}/notify" if request.param == "file" else f"@rota-test-{Path(folder).name}")
        yield manager
        manager.close()


def test_a_supervisor_sends_ready_watchdog_reloading_and_stopping(launcher: Launcher, app: Rota, manager: Manager) -> None:
    parent = launcher.start("--processes", "2", NOTIFY_SOCKET=manager.address, WATCHDOG_USEC="2000000")
    manager.wait_for("READY=1\nSTATUS=2 workers")
    assert len(parent.processes()) == 2
    manager.wait_for("WATCHDOG=1", times=2)
    launcher.working(2)
    parent.send(signal.SIGHUP)
    manager.wait_for("RELOADING=1\nMONOTONIC_USEC=")
    manager.wait_for("READY=1", times=2)
    parent.wait_for_log("rolling restart: done")
    (launcher.folder / "shop.py").write_text("this is no Python")
    parent.send(signal.SIGHUP)
    manager.wait_for("READY=1\nSTATUS=rolling restart failed: a new worker did not start")
    assert parent.stopped() == 0
    messages = [message for message in manager.received if message != "WATCHDOG=1"]
    assert messages[-1] == "STOPPING=1\nSTATUS=waiting for running jobs"


def test_ready_is_not_sent_while_a_process_cannot_load_the_app(launcher: Launcher, manager: Manager, tmp_path: Path) -> None:
    (tmp_path / "broken.py").write_text("import no_such_dependency\n")
    parent = launcher.start("--processes", "2", app="broken:app", NOTIFY_SOCKET=manager.address)
    assert parent.wait() == 1
    assert not any(message.startswith("READY") for message in manager.received)


def test_an_unsupervised_worker_sends_ready_watchdog_and_stopping(launcher: Launcher, app: Rota, manager: Manager) -> None:
    worker = launcher.start(NOTIFY_SOCKET=manager.address, WATCHDOG_USEC="1000000")
    manager.wait_for("READY=1")
    manager.wait_for("STATUS=working")
    manager.wait_for("WATCHDOG=1", times=2)
    assert worker.processes() == []
    assert worker.stopped() == 0
    assert "STOPPING=1\nSTATUS=waiting for running jobs" in manager.received


@pytest.mark.parametrize("manager", ["file", "abstract"], indirect=True)
def test_a_watchdog_that_is_meant_for_another_process_is_not_fed(monkeypatch: pytest.MonkeyPatch, manager: Manager) -> None:
    monkeypatch.setenv("NOTIFY_SOCKET", manager.address)
    monkeypatch.setenv("WATCHDOG_USEC", "1000")
    monkeypatch.setenv("WATCHDOG_PID", "1")
    notifier = Notifier()
    assert notifier.feed_every == float("inf")
    notifier.status("well")
    notifier.status("well")
    assert manager.received == ["STATUS=well"]


def test_a_missing_notify_socket_is_ignored(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("NOTIFY_SOCKET", "/nowhere/at/all")
    Notifier().ready("well")
    monkeypatch.delenv("NOTIFY_SOCKET")
    Notifier().ready("well")


@pytest.mark.parametrize("live", [False, True])
def test_the_watchdog_is_fed_only_while_the_worker_is_live(monkeypatch: pytest.MonkeyPatch, manager: Manager, live) -> None:
    monkeypatch.setenv("NOTIFY_SOCKET", manager.address)
    monkeypatch.setenv("WATCHDOG_USEC", "1000")
    Announcer(Notifier(), lambda: Health(live, "the store is unavailable")).alive()
    assert ("WATCHDOG=1" in manager.received) is live
