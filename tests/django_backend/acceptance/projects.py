"""Django projects whose commands run in one of the environments of `support.django_environments`."""

from __future__ import annotations

import json
import os
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

COMMAND_TIMEOUT = 120
"""Seconds that one command may take."""


@dataclass
class Project:
    python: Path
    folder: Path

    @property
    def options(self) -> dict[str, Any]:
        """The keywords for `subprocess` that run a command in the project, with its environment activated."""
        inherited = {name: value for name, value in os.environ.items() if not name.startswith(("PYTHON", "ROTA_", "DJANGO_"))}
        path = f"{self.python.parent}{os.pathsep}{os.environ['PATH']}"
        return {"cwd": self.folder, "env": inherited | {"PATH": path, "PYTHONUNBUFFERED": "1"}}

    def run(self, *command: str | Path) -> str:
        """Run a command that must succeed, and return its standard output."""
        done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=COMMAND_TIMEOUT, **self.options)
        assert done.returncode == 0, f"{command} exited with {done.returncode}:\n{done.stdout}\n{done.stderr}"
        return done.stdout

    def manage(self, *arguments: str) -> str:
        return self.run(self.python, "manage.py", *arguments)

    def shell(self, code: str) -> str:
        return self.manage("shell", "--no-imports", "--command", code).strip()

    def jobs(self, *statuses: str) -> list[dict[str, Any]]:
        filters = [word for status in statuses for word in ("--status", status)]
        return json.loads(self.manage("rota", "jobs", *filters, "--limit", "1000", "--json"))["jobs"]

    def append(self, path: str, text: str) -> None:
        with (self.folder / path).open("a") as file:
            file.write(f"\n{text}")

    @contextmanager
    def running(self, *command: str | Path) -> Iterator[Path]:
        """Run a command that must shut down cleanly at the end of the block, and yield the path of its output."""
        log = self.folder / "output.log"
        with log.open("a") as output:
            process = subprocess.Popen(command, stdout=output, stderr=output, **self.options)
        try:
            yield log
            process.terminate()
            assert process.wait(COMMAND_TIMEOUT) == 0
        finally:
            process.kill()
            process.wait()
            print(log.read_text())

    @contextmanager
    def workers(self, count: int, *arguments: str) -> Iterator[None]:
        with ExitStack() as stack:
            for _ in range(count):
                stack.enter_context(self.running(self.python, "manage.py", "rota", "worker", *arguments))
            yield
