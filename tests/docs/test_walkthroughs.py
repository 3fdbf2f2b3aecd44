"""The pages that a reader follows from an empty folder work when their files are saved and their commands are typed."""

from __future__ import annotations

import os
import re
import shlex
import subprocess
import sys
from pathlib import Path

import httpx
import pytest

from support.redis_servers import free_port
from support.workers import eventually

pytestmark = pytest.mark.slow

DOCS = Path(__file__).parents[2] / "docs"
SERVERS = ("rota worker", "rota dashboard", "flask")
VARYING = re.compile(r"^\d\d:\d\d:\d\d |  \[.*\]$")
"""The time, id and duration in a log line."""


class Reader:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.servers: dict[str, subprocess.Popen] = {}
        self.output = folder / "output.log"
        self.environment = {name: value for name, value in os.environ.items() if not name.startswith(("ROTA_", "PYTEST_"))}
        self.environment["PYTHONUNBUFFERED"] = "1"

    def save(self, text: str) -> None:
        path = self.folder / text.splitlines()[0].removeprefix("# ")
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        if path.parent != self.folder:
            (path.parent / "__init__.py").touch()

    def type(self, line: str) -> None:
        words = shlex.split(line)
        if words[0] == "curl":
            eventually(lambda: httpx.post(words[-1], timeout=60, trust_env=False).is_success)
            return
        command = [sys.executable, *words[1:]] if words[0] == "python" else [sys.executable, "-m", *words]
        if not line.startswith(SERVERS):
            subprocess.run(command, cwd=self.folder, env=self.environment, check=True, timeout=120)
            return
        self.stop(line)
        if line.startswith("rota dashboard"):
            command += ["--port", str(free_port())]
        with self.output.open("a") as output:
            self.servers[line] = subprocess.Popen(command, cwd=self.folder, env=self.environment, stdout=output, stderr=output)
        if line.startswith("rota dashboard"):
            self.see("Dashboard: http")

    def see(self, text: str) -> None:
        eventually(lambda: VARYING.sub("", text) in self.output.read_text())

    def stop(self, line: str) -> None:
        if server := self.servers.pop(line, None):
            server.terminate()
            server.wait(60)


@pytest.mark.parametrize("page", ["getting-started/tutorial.md", "how-to/project-layout.md"])
def test_a_page_works_from_an_empty_folder(page: str, tmp_path: Path) -> None:
    text = (DOCS / page).read_text("utf-8").replace("8000", str(free_port()))
    reader, seen = Reader(tmp_path), 0
    try:
        for language, block in re.findall(r"(?ms)^```(\w+)\n(.*?)^```", text):
            if language in {"python", "ini"}:
                reader.save(block)
            elif language == "console":
                for line in block.splitlines():
                    reader.type(line.removeprefix("$ "))
            elif reader.servers:
                for line in block.splitlines():
                    reader.see(line)
                    seen += 1
        assert seen
        assert all(server.poll() is None for server in reader.servers.values())
    finally:
        for line in list(reader.servers):
            reader.stop(line)
