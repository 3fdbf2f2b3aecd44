"""nginx from Debian, unpacked in a folder of the project. A test fails if it cannot be fetched."""

from __future__ import annotations

import socket
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

from support.daemons import Daemon
from support.debian import Program

PROGRAM = Program(
    name="nginx",
    folder=Path(__file__).parents[2] / ".nginx",
    release="bookworm",
    wanted=("download", "nginx"),
    remedy="run them on Debian",
)


@contextmanager
def proxying(locations: str) -> Iterator[str]:
    """Run a server on loopback with these `location` blocks, and yield its URL without a trailing slash."""
    program = PROGRAM.root() / "usr/sbin/nginx"
    with closing(socket.socket()) as probe:
        probe.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{probe.getsockname()[1]}"
    folders = "".join(f"{kind}_temp_path {kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    with closing(Daemon("rota-nginx-")) as daemon:
        (daemon.directory / "nginx.conf").write_text(
            "daemon off; master_process off; pid pid; events {}"
            f"http {{ access_log off; {folders} server {{ listen {address}; {locations} }} }}"
        )
        command = [str(program), "-p", str(daemon.directory), "-c", "nginx.conf", "-e", "stderr"]
        daemon.start(command, (daemon.directory / "pid").exists)  # it writes that file once it listens
        yield f"http://{address}"
