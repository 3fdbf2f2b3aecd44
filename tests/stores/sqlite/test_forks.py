"""After a process with an open SQLite file forks, the parent and the child use the file independently."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.slow

PROGRAM = """
import os, sys, threading
from rota import Rota

app = Rota(sys.argv[1], patience=30)
within, go = threading.Event(), threading.Event()

def calls():
    yield from ((number,) for number in range(5_000))  # more than one step takes, so that the transaction has begun
    within.set()
    go.wait(30)
    yield (5_000,)

thread = threading.Thread(target=app.named("count").enqueue_many, args=(calls(),))
thread.start()
within.wait(30)
threading.Timer(0.2, go.set).start()
child = os.fork()
app.send("count", os.getpid())
if child == 0:
    os._exit(0)
thread.join()
_, status = os.waitpid(child, 0)
print(os.waitstatus_to_exitcode(status), app.stats().states["queued"])
app.close()
"""


def test_a_fork_waits_for_the_end_of_a_transaction(tmp_path: Path) -> None:
    command = [sys.executable, "-c", PROGRAM, f"sqlite:///{tmp_path / 'jobs.db'}"]
    done = subprocess.run(command, capture_output=True, text=True, check=True, timeout=60)
    assert done.stdout == "0 5003\n"


OUTLIVED = """
import ctypes, os, subprocess, sys
from rota import Rota

fork, first = {"python": os.fork, "c": ctypes.PyDLL(None).fork}[sys.argv[1]], sys.argv[2]
url = f"sqlite:///{os.getcwd()}/jobs.db"
app = Rota("sqlite:///jobs.db")
app.send("count")
(used, tell_used), (gone, tell_gone) = os.pipe(), os.pipe()
if fork():
    os.read(used, 1)
    app.close()
    os._exit(0)
os.close(tell_gone)
if first == "child":
    app.send("count")
os.write(tell_used, b".")
os.read(gone, 1)
os.chdir("..")
for _ in range(3):
    app.send("count")
    subprocess.run([sys.executable, "-c", f"from rota import Rota; print(Rota({url!r}).stats().states['queued'])"])
os._exit(0)
"""


@pytest.mark.parametrize("fork", ["python", "c"])
@pytest.mark.parametrize(("first", "seen"), [("child", "3 4 5"), ("parent", "2 3 4")], ids=["uses it before", "after"])
def test_others_see_what_a_child_adds_once_its_parent_has_closed_the_file(
    tmp_path: Path, fork: str, first: str, seen: str
) -> None:
    command = [sys.executable, "-c", OUTLIVED, fork, first]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=True, timeout=60)
    assert (done.stdout.split(), done.stderr) == (seen.split(), "")


WATCHING = """
import os, sys, threading
from rota import Rota
from rota._utils.wakeup import Wakeup
from rota.stores.sqlite import channel

channel._FALLBACK_POLL_INTERVAL = 3_600  # so that nothing but the system's word ends a wait
app = Rota(sys.argv[1])
worker_channel, wakeup = app.store.open_channel(), Wakeup()
if os.fork() == 0:
    os._exit(0)
os.wait()
while worker_channel.wait(0.01, wakeup):
    pass
# As long after the old log went, when it has stopped looking by itself.
worker_channel._connection._watch._modified_at = float("-inf")
threading.Timer(0.2, app.send, ["count"]).start()
print(worker_channel.wait(3_600, wakeup))
"""


def test_an_idle_worker_notices_writes_to_a_log_that_a_fork_recreated(tmp_path: Path) -> None:
    command = [sys.executable, "-c", WATCHING, f"sqlite:///{tmp_path / 'jobs.db'}"]
    assert subprocess.run(command, capture_output=True, text=True, check=True, timeout=60).stdout == "True\n"
