"""A reader who follows a page of the manual: saves its files, types its commands and looks for the output that it shows.

| A block of | Is |
|---|---|
| `python` or `ini` that starts with `# PATH` | saved; `# PATH, continued` is appended |
| `pycon`, which starts with `>>>` | typed into a new interpreter |
| `console` | typed into a shell; the lines below a command are its output |
| `text`, while a server runs | what the servers print next |

A server, such as `rota worker`, has a block of its own, because it occupies a terminal. Typing it again restarts it.
Output is matched line by line and in order, and may have more lines. `...` matches any text, and a log line's time and
the brackets at its end are ignored.
"""

from __future__ import annotations

import re
import shlex
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from support.redis_servers import free_port
from support.workers import eventually

ROOT = Path(__file__).parents[2]
DOCS = ROOT / "docs"
WALKTHROUGHS = [
    DOCS / "getting-started" / "tutorial.md",
    DOCS / "reference" / "formats.md",
    *(page for page in sorted((DOCS / "how-to").glob("*.md")) if "\n$ rota worker" in page.read_text("utf-8")),
]
CLONE = "path/to/rota"
"""What the pages call the reader's clone of the repository."""

SERVER = re.compile(r"rota worker(?!.* --burst)|rota check(?=.* --watch)|rota dashboard|flask|uvicorn")
QUERY = re.compile(r"curl |rota (jobs( show| explain| --|$)|limits( --|$)|stats|workers|check)")
"""Commands that a reader repeats until a server has started, or a worker has recorded what it logged."""
VARYING = re.compile(r"^\d\d:\d\d:\d\d |  \[.*\]$")
"""The time, id and duration in a log line."""


def is_generated(page: Path) -> bool:
    return "by `make reference`. Do not edit this page." in page.read_text("utf-8")


class Reader:
    def __init__(self, folder: Path, environment: dict[str, str]) -> None:
        self.folder = folder
        self.environment = environment
        self.servers: dict[str, subprocess.Popen] = {}
        self.log = folder / "servers.log"
        self.log.touch()
        self.lines_read = 0

    def follow(self, page: Path) -> None:
        text = re.sub(r"\b8000\b", str(free_port()), page.read_text("utf-8"))
        for language, block in re.findall(r"(?ms)^```(\w+)\n(.*?)^```", text):
            if block.startswith(">>>"):
                self.interpret(block)
            elif language in {"python", "ini", "html"}:
                self.save(block)
            elif language == "console":
                commands = [part.splitlines() for part in re.split(r"(?m)^\$ ", block)[1:]]
                for command, *shown in commands:
                    if server := SERVER.match(command):
                        assert len(commands) == 1, f"`{command}` occupies its terminal, so it needs a block of its own"
                        self.serve(server[0], command)
                        self.watch(shown)
                    else:
                        self.type(command, shown)
            elif self.servers:
                self.watch(block.splitlines())
        assert all(server.poll() is None for server in self.servers.values()), self.log.read_text()

    def save(self, block: str) -> None:
        heading = re.match(r"(?:#|<!--) (\S+)(, continued)?(?: -->)?\n", block)
        assert heading, f"the page does not say where this goes:\n{block}"
        with (self.folder / heading[1]).open("a" if heading[2] else "w") as file:
            file.write(block)

    def interpret(self, block: str) -> None:
        (self.folder / "session.txt").write_text(block)
        self.type("python -m doctest -o ELLIPSIS session.txt", [])

    def type(self, command: str, shown: list[str]) -> None:
        if CLONE in command:
            command = command.replace(f'"{CLONE}', f'"{ROOT}').replace(CLONE, shlex.quote(str(ROOT)))

        def run() -> bool:
            # The variables that a command sets, also by activating an environment, are kept for the next.
            script = f"set -ae\n{command}\nenv -0 > .variables"
            done = subprocess.run(
                ["bash", "-c", script], cwd=self.folder, env=self.environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                text=True, check=False, timeout=300,
            )  # fmt: skip
            assert done.returncode == 0, f"$ {command}\n{done.stdout}"
            find(shown, done.stdout.splitlines())
            variables = (self.folder / ".variables").read_text().split("\0")[:-1]
            self.environment = dict(variable.split("=", 1) for variable in variables)
            return True

        eventually(run) if QUERY.match(command) else run()

    def serve(self, name: str, command: str) -> None:
        self.stop(name)
        self.lines_read = len(self.log.read_text().splitlines())
        words = shlex.split(command)
        if name == "rota dashboard":
            words += ["--port", str(free_port())]
        with self.log.open("a") as log:
            self.servers[name] = subprocess.Popen(words, cwd=self.folder, env=self.environment, stdout=log, stderr=log)
        if name == "rota worker":
            eventually(lambda: find(["worker ... serves ..."], self.log.read_text().splitlines()[self.lines_read :]))

    def watch(self, shown: list[str]) -> None:
        if shown:
            self.lines_read += eventually(lambda: find(shown, self.log.read_text().splitlines()[self.lines_read :]), within=30)

    def stop(self, name: str) -> None:
        if server := self.servers.pop(name, None):
            server.terminate()
            try:
                server.wait(60)
            finally:
                server.kill()


@contextmanager
def reading(folder: Path, environment: dict[str, str]) -> Iterator[Reader]:
    reader = Reader(folder, environment)
    try:
        yield reader
    finally:
        for name in list(reader.servers):
            reader.stop(name)


def find(shown: list[str], printed: list[str]) -> int:
    """Return how many of the printed lines it takes to find all the shown ones, in order."""
    lines = enumerate(printed, 1)
    count = 0
    for line in filter(None, shown):
        pattern = ".*".join(map(re.escape, _plain(line).split("...")))
        count = next((number for number, candidate in lines if re.fullmatch(pattern, _plain(candidate))), 0)
        assert count, "\n".join([f"the page shows {line!r}, but the output is:", *printed])
    return count


def _plain(line: str) -> str:
    return " ".join(VARYING.sub("", line).split())
