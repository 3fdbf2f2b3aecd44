"""Run each command that has `--json` on a new copy of the recorded SQLite store, and print the normalised outputs."""

from __future__ import annotations

import io
import json
import shutil
import sys
from contextlib import chdir, closing, redirect_stdout
from pathlib import Path
from typing import Any

from released import FIRST, recorded
from released.dumps import load_sqlite
from released.programs.v0_1_0_schema11 import create_app
from rota.cli import main

APP = "released.programs.v0_1_0_schema11:create_app"
MOVE = "move --from sqlite:///jobs.db --to sqlite:///new.db"
COMMANDS = (
    "jobs",
    "jobs --status failed",
    *(f"jobs show {{{label}}}" for label in ("succeeded", "failed", "retrying", "running", "queued", "mail")),
    *(f"jobs explain {{{label}}}" for label in ("failed", "scheduled", "held", "running", "queued", "paused")),
    "jobs retry {failed}",
    "jobs retry --status failed --yes",
    "jobs cancel {queued} {succeeded}",
    "jobs cancel --queue reports --dry-run",
    "jobs delete {cancelled}",
    "jobs edit {queued} --priority 9",
    "jobs edit --from-queue reports --queue default --yes",
    "send echo hello --queue reports --priority 2 --delay 60",
    "send echo again --key order-1",
    "queues",
    "queues pause default --for 1h --by operator",
    "queues resume reports",
    "workers",
    "limits",
    "schedules",
    "top",
    "stats",
    "check",
    "purge --succeeded 0s --dry-run",
    "purge --failed 0s --yes",
    "migrate --plan",
    "migrate --check",
    "migrate --plan --url sqlite:///new.db",
    f"{MOVE} --dry-run",
    f"{MOVE} --yes",
    f"{MOVE} --yes; move --from sqlite:///jobs.db --reopen --yes",
)
"""Command lines, with job labels in braces. Of several, separated by semicolons, the last one's output counts."""

VOLATILE = {
    "send echo hello": {"id"},
    "top": {"took"},
    "stats": {"version", "bytes", "wal_bytes", "tables"},
    "move": {"since", "digest"},
    "jobs explain": {"sentences"},
    "check": {"text"},
    "migrate": {"remark"},
}
"""Keys, by the start of the command line, whose values depend on the run or are sentences that may be reworded."""
RELEASED_MIGRATIONS = 11


def run(line: str) -> dict[str, Any]:
    """Call the entry point, and return its exit status and normalised output."""
    words = line.format(**recorded("sqlite-contents", FIRST)["ids"]).split()
    sys.argv = ["rota", *words, "--json", *([] if "sqlite:" in line else ["--app", APP])]
    status = None
    with redirect_stdout(io.TextIOWrapper(io.BytesIO(), encoding="utf-8", write_through=True)) as output:
        try:
            main()
        except SystemExit as stop:
            status = stop.code
    assert output.buffer.getvalue(), f"`rota {line}` printed nothing"
    value = json.loads(output.buffer.getvalue().decode().replace(str(Path.cwd()), "<folder>"))
    if words[0] == "migrate":
        value["migrations"] = [each for each in value["migrations"] if int(each["name"][:4]) <= RELEASED_MIGRATIONS]
    volatile = {key for start, keys in VOLATILE.items() if line.startswith(start) for key in keys}
    return {"status": status, "output": normalised(value, volatile)}


def normalised(value: Any, keys: set[str], masked: bool = False) -> Any:
    """Replace the values under these keys with the names of their JSON types."""
    if isinstance(value, dict):
        return {key: normalised(item, keys, masked or key in keys) for key, item in value.items()}
    if isinstance(value, list):
        items = [normalised(item, keys, masked) for item in value]
        return items[:1] if masked and all(item == "<string>" for item in items) else items
    if masked and value is not None and not isinstance(value, bool):
        return "<string>" if isinstance(value, str) else "<number>"
    return value


if __name__ == "__main__":
    load_sqlite(Path.cwd(), FIRST)
    with closing(create_app()) as app:
        app.migrate()
    outputs = {}
    for number, lines in enumerate(COMMANDS):
        Path(str(number)).mkdir()
        shutil.copy("jobs.db", str(number))
        with chdir(str(number)):
            outputs[lines] = [run(line) for line in lines.split("; ")][-1]
    print(json.dumps(outputs))
