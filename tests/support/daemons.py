"""Background programs for the tests: each has a directory, and is cleaned up however the tests end."""

from __future__ import annotations

import os
import signal
import subprocess
import tempfile
from collections.abc import Callable, Sequence
from pathlib import Path

from support.patience import PATIENCE
from support.postgres_servers import quick_folder
from support.workers import eventually

GUARD = """
pid=none
while read -r word && [ "$word" != end ]; do pid=$word; done
[ "$pid" = none ] || kill -s KILL -- "-$pid"
for try in 1 2 3 4 5 6 7 8; do rm -rf "$0" && exit; sleep 0.1; done
"""
"""Waits for the end of this process, however it comes, and leaves nothing of the server behind: it may take a moment to die."""


class Daemon:
    """A program with a directory of its own: both are gone after `close`, and after this process, however that ends."""

    def __init__(self, prefix: str) -> None:
        self.directory = Path(tempfile.mkdtemp(prefix=prefix, dir=quick_folder()))
        silent = subprocess.DEVNULL
        self._guard = subprocess.Popen(
            ["sh", "-c", GUARD, str(self.directory)],
            cwd="/",
            stdin=subprocess.PIPE,
            stdout=silent,
            stderr=silent,
            text=True,
            start_new_session=True,
        )
        self._process: subprocess.Popen[bytes] | None = None

    def start(self, command: Sequence[str], answers: Callable[[], object]) -> None:
        """Return when the program answers; raise with what it logged when it does not."""
        if self.running:
            raise RuntimeError("the server runs already")
        with (self.directory / "log").open("ab") as log:
            self._process = subprocess.Popen(
                command, cwd="/", stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True
            )
        self._send_to_guard(str(self._process.pid))
        try:
            eventually(lambda: not self.running or answers(), within=PATIENCE)
        except Exception as error:
            self.kill()
            raise self._failed(f"did not answer within {PATIENCE:g} s") from error
        if not self.running:
            raise self._failed("does not start")

    def stop(self) -> None:
        """Let the program end in its own time."""
        process = self._there()
        os.killpg(process.pid, signal.SIGCONT)
        process.terminate()
        try:
            process.wait(PATIENCE)
        except subprocess.TimeoutExpired:
            self.kill()
            raise self._failed(f"did not stop within {PATIENCE:g} s") from None
        self._send_to_guard("none")

    def kill(self) -> None:
        process = self._there()
        os.killpg(process.pid, signal.SIGKILL)
        process.wait()
        self._send_to_guard("none")

    def pause(self) -> None:
        process = self._there()
        os.killpg(process.pid, signal.SIGSTOP)
        os.waitid(os.P_PID, process.pid, os.WSTOPPED)  # it goes on for a moment

    def resume(self) -> None:
        os.killpg(self._there().pid, signal.SIGCONT)

    @property
    def running(self) -> bool:
        return self._process is not None and self._process.poll() is None

    @property
    def log(self) -> str:
        log = self.directory / "log"
        return log.read_text(errors="replace") if log.exists() else ""

    def close(self) -> None:
        if self.running:
            self.kill()
        if self._guard.poll() is None:
            self._guard.communicate("end\n")

    def _there(self) -> subprocess.Popen[bytes]:
        if self._process is None or not self.running:
            raise RuntimeError(f"the server is not running; its log says:\n{self.log}")
        return self._process

    def _send_to_guard(self, word: str) -> None:
        """Have the guard know which processes to end."""
        assert self._guard.stdin is not None
        self._guard.stdin.write(f"{word}\n")
        self._guard.stdin.flush()

    def _failed(self, what: str) -> RuntimeError:
        return RuntimeError(f"the server {what}; its log says:\n{self.log}")
