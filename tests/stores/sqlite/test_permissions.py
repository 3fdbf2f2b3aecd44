"""A process that opened a SQLite file while part of it was read-only writes again once it has permission."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest

LEAVE_FILES = "import os, sys; from rota import Rota; app = Rota(sys.argv[1]); app.send('t'); os._exit(0)"
PROGRAM = """
import sqlite3, sys
from pathlib import Path
from rota import Rota, StoreUnavailable

url, file, other = sys.argv[1], Path(sys.argv[2]), sys.argv[3]

def send(app):
    try:
        app.send("t")
        print("sent")
    except StoreUnavailable as error:
        print("for good" if error.for_good else "refused")

file.chmod(0o444)
with Rota(url) as app, Rota(url) as second:
    send(app)
    if other == "app":
        second.stats()
    if other == "connection":
        connection = sqlite3.connect(url.removeprefix("sqlite:///"))
        connection.execute("select count(*) from rota_jobs").fetchall()
    file.chmod(0o644)
    send(app)
    if other == "connection":
        connection.close()
    send(app)
    send(second)
"""
WATCH = """
import os, sys
from rota import Rota

with Rota(f"sqlite:///{sys.argv[1]}") as app:
    app.send("t")
    os.chmod(sys.argv[1], 0o444)
    print(*(each.name for each in app.check()))
"""
UNPRIVILEGED = ["setpriv", "--bounding-set=-dac_override", "--inh-caps=-dac_override"] if os.geteuid() == 0 else []


@pytest.mark.slow
@pytest.mark.parametrize(
    ("suffix", "other", "then"),
    [("-shm", "none", "sent"), ("-wal", "none", "sent"), ("-shm", "app", "sent"), ("-shm", "connection", "for good")],
)
def test_writes_resume_with_the_permissions_unless_another_connection_has_the_file_open(
    tmp_path: Path, suffix: str, other: str, then: str
) -> None:
    url = f"sqlite:///{tmp_path}/jobs.db"
    subprocess.run([sys.executable, "-c", LEAVE_FILES, url], check=True)
    command = [*UNPRIVILEGED, sys.executable, "-c", PROGRAM, url, f"{tmp_path}/jobs.db{suffix}", other]
    ran = subprocess.run(command, capture_output=True, text=True, check=False)
    assert ran.stdout.splitlines() == ["refused", then, "sent", "sent"], ran.stderr


@pytest.mark.slow
def test_a_file_that_becomes_read_only_is_reported(tmp_path: Path) -> None:
    command = [*UNPRIVILEGED, sys.executable, "-c", WATCH, str(tmp_path / "jobs.db")]
    assert "read-only" in subprocess.check_output(command, text=True)
