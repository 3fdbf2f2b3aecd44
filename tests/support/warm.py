"""`Popen` and `run` that fork a Python program from an interpreter that has already imported Rota and its drivers.

That saves most of a second for each start. The program is a real child of the test, with its own signals and exit status.
Use `subprocess` where the test is about imports or start-up. A command that a fork cannot imitate starts in the usual way.
"""

from __future__ import annotations

import atexit
import ctypes
import json
import os
import socket
import subprocess
import sys
import threading
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import cache
from pathlib import Path
from typing import Any

is_enabled = sys.platform == "linux"
"""Mutation testing turns this off, because it changes the source between tests."""

_OPTIONS = {"cwd", "env", "stdin", "stdout", "stderr", "text", "encoding", "errors", "bufsize", "start_new_session"}
_SEND_STREAMS = """
import _socket as s, _struct, sys
s.socket(fileno=int(sys.argv[1])).sendmsg([b"."], [(s.SOL_SOCKET, s.SCM_RIGHTS, _struct.pack("3i", 0, 1, 2))])
"""
_PR_SET_CHILD_SUBREAPER = 36
_lock = threading.Lock()
_environment = dict(os.environ)


class Popen(subprocess.Popen):
    def __init__(self, args: Sequence[Any], **options: Any) -> None:
        command = [os.fspath(word) for word in args]
        given = os.environ if options.get("env") is None else options["env"]
        environment = {name: os.fspath(value) for name, value in given.items()}
        if not (is_enabled and options.keys() <= _OPTIONS and _can_fork(command, environment)):
            super().__init__(args, **options)
            return
        folder = str(Path(options.get("cwd") or ".").absolute())
        with _lock:
            server = _server()
            # A bare interpreter gets the streams that the options ask for, and passes them on.
            sender = [sys.executable, "-IS", "-c", _SEND_STREAMS, str(server.fileno())]
            super().__init__(sender, pass_fds=[server.fileno()], **options)
            assert os.waitpid(self.pid, 0)[1] == 0, "the fork server has exited"
            with _adopting_orphans():
                server.send(json.dumps([command, environment, folder, options.get("start_new_session")]).encode())
                server.recv(1)  # the program's first parent has exited
            self.args, self.pid = args, int(server.recv(20))


def run(
    args: Sequence[Any],
    *,
    input: Any = None,
    capture_output: bool = False,
    timeout: float | None = None,
    check: bool = False,
    **options: Any,
) -> subprocess.CompletedProcess[Any]:
    pipes = ["stdin"] * (input is not None) + ["stdout", "stderr"] * capture_output
    with Popen(args, **dict.fromkeys(pipes, subprocess.PIPE), **options) as process:
        try:
            output = process.communicate(input, timeout)
        finally:
            process.kill()
    done = subprocess.CompletedProcess(args, process.returncode, *output)
    if check:
        done.check_returncode()
    return done


def _can_fork(command: list[str], environment: Mapping[str, str]) -> bool:
    """Return whether the command runs this Python and this Rota, with no flag or variable that takes effect at start-up."""
    changed = {name for name, _ in environment.items() ^ _environment.items()} - {"PYTHONPATH"}
    folders = filter(None, environment.get("PYTHONPATH", "").split(os.pathsep))
    return (
        command[0] == sys.executable
        and (command[1] in ("-c", "-m") or command[1].endswith(".py"))
        and not any(name.startswith(("PYTHON", "LC_", "LANG", "LD_", "TZ")) for name in changed)
        and not any(Path(folder, name).exists() for folder in folders for name in ("rota", "sitecustomize.py"))
    )


@cache
def _server() -> socket.socket:
    """Start the fork server, which exits with this process."""
    ours, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
    with theirs:
        command = [sys.executable, "-P", Path(__file__).with_name("warm_server.py"), str(theirs.fileno())]
        process = subprocess.Popen(command, cwd="/", env=_environment, pass_fds=[theirs.fileno()])
    atexit.register(lambda: (ours.close(), process.kill(), process.wait()))
    assert ours.recv(1), "the fork server did not start"
    return ours


@contextmanager
def _adopting_orphans() -> Iterator[None]:
    prctl = ctypes.CDLL(None).prctl
    assert prctl(_PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) == 0
    try:
        yield
    finally:
        prctl(_PR_SET_CHILD_SUBREAPER, 0, 0, 0, 0)
