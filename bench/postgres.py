"""The benchmark's Postgres server: a distribution's build with JIT on, as most users run it."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from urllib.parse import quote

import psycopg

from bench.contenders import ROOT

SETTINGS = {
    # fsync, synchronous_commit, JIT and the planner keep their defaults.
    "listen_addresses": "",
    "shared_buffers": "512MB",
    # Checkpoints stay out of the measured seconds.
    "max_wal_size": "8GB",
    "checkpoint_timeout": "30min",
    "max_connections": "200",
}


class PostgresServer:
    """A new cluster in `folder`, listening on a Unix socket from construction until `close`."""

    def __init__(self, folder: Path, **settings: str) -> None:
        self._settings = SETTINGS | settings
        # The tests and the benchmark use the same installation.
        locate = [sys.executable, "-m", "support.system_postgres"]
        found = json.loads(subprocess.run(locate, cwd=ROOT / "tests", stdout=subprocess.PIPE, check=True).stdout)
        self._bin = Path(found["bin"])
        self._environment = os.environ | found["environment"]
        self._user = "nobody" if os.geteuid() == 0 else None  # Postgres refuses to run as root
        folder.mkdir(parents=True, exist_ok=True)
        self._data = Path(tempfile.mkdtemp(prefix="cluster-", dir=folder))
        self._sockets = Path(tempfile.mkdtemp(prefix="rota-bench-"))  # a socket's path must be short
        if self._user is not None:
            if subprocess.call(["test", "-x", folder.absolute()], user=self._user, cwd="/"):
                raise RuntimeError(f"Postgres cannot run as root, and {self._user} cannot enter {folder}: run as another user")
            for path in (self._data, self._sockets):
                shutil.chown(path, self._user)
        # Stops and removes the server when this process ends, even by SIGKILL.
        script = 'read -r end; "$0" stop -m immediate -D "$1"; rm -rf "$1" "$2"'
        self._guard = subprocess.Popen(
            ["sh", "-c", script, self._bin / "pg_ctl", self._data, self._sockets],
            user=self._user,
            env=self._environment,
            cwd="/",
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            start_new_session=True,
        )
        try:
            self._start()
        except BaseException:
            self.close()
            raise

    def url(self, database: str = "postgres") -> str:
        return f"postgresql://postgres@/{database}?host={quote(str(self._sockets))}"

    def close(self) -> None:
        self._guard.communicate()
        shutil.rmtree(self._data, ignore_errors=True)  # the server's user may empty this folder but not remove it

    def _start(self) -> None:
        self._run("initdb", "--auth=trust", "--encoding=utf8", "--locale=C", "--username=postgres")
        options = " ".join(f"-c {name}='{value}'" for name, value in self._settings.items())
        self._run("pg_ctl", "-w", "-o", f"-k {self._sockets} {options}", "start")
        with psycopg.connect(self.url()) as connection:
            if connection.execute("select pg_jit_available()").fetchone() != (True,):
                raise RuntimeError(f"the Postgres in {self._bin} cannot load its JIT compiler: reinstall its package")

    def _run(self, program: str, *arguments: str) -> None:
        # The server inherits the output, so a pipe would never reach its end.
        with tempfile.TemporaryFile("w+") as output:
            command = [str(self._bin / program), "-D", str(self._data), *arguments]
            done = subprocess.run(
                command, user=self._user, env=self._environment, cwd="/", stdout=output, stderr=output, check=False
            )
            if done.returncode:
                output.seek(0)
                raise RuntimeError(f"{program} failed:\n{output.read()}")
