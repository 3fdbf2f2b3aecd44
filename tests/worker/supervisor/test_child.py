"""A supervisor's pipes and threads for a child process, also when the system runs out of them."""

from __future__ import annotations

import sys
import threading
from pathlib import Path
from queue import SimpleQueue

import psutil
import pytest

from rota.worker.supervisor.child import Child, Exited, Received
from support.patience import PATIENCE
from support.workers import eventually, open_file_allowance

pytestmark = pytest.mark.slow


def begin(post: SimpleQueue[Received | Exited] | None = None, *command: str) -> Child:
    return Child(number=1, name=None, command=command or ["sleep", "60"], folder="/", post=(post or SimpleQueue()).put)


def files() -> int:
    return len(list(Path("/proc/self/fd").iterdir()))


@pytest.mark.parametrize("allowance", range(6))
def test_a_start_that_hits_the_open_file_limit_leaks_no_file(allowance: int) -> None:
    before = files()
    for _ in range(3):
        with open_file_allowance(allowance), pytest.raises(OSError, match="Too many open files"):
            begin()
    assert files() == before


def test_a_start_that_cannot_create_a_thread_leaks_no_file_or_process() -> None:
    before = files()
    running = psutil.Process().children()
    former = threading.stack_size()
    threading.stack_size((1 << 47) - 4096)  # more than the address space holds
    try:
        with pytest.raises(OSError, match="can't start new thread"):
            begin()
    finally:
        threading.stack_size(former)
    assert files() == before
    assert psutil.Process().children() == running


@pytest.mark.timeout(30)
def test_sending_to_a_child_that_does_not_read_does_not_block() -> None:
    posted: SimpleQueue[Received | Exited] = SimpleQueue()
    child = begin(posted)
    for _ in range(100):
        child.send("x" * 1000)
    child.kill()
    assert isinstance(posted.get(timeout=PATIENCE), Exited)
    child.close()


LEAVES = """
import os, subprocess, sys
left = subprocess.Popen(["sleep", "60"], close_fds=False)
os.write(int(os.environ["ROTA_SUPERVISED"].split(",")[1]), b"joined %d\\n" % left.pid)
os.write(int(os.environ["ROTA_SUPERVISED"].split(",")[1]), b"half a lin")
os.kill(os.getpid(), 9)
"""


@pytest.mark.timeout(30)
def test_a_childs_exit_is_noticed_although_a_grandchild_holds_its_pipes() -> None:
    posted: SimpleQueue[Received | Exited] = SimpleQueue()
    before = files()
    threads = threading.active_count()
    child = begin(posted, sys.executable, "-c", LEAVES)
    messages = [posted.get(timeout=PATIENCE) for _ in range(2)]
    assert isinstance(messages[0], Received)
    left = psutil.Process(int(messages[0].rest))
    try:
        assert (messages[0].word, left.is_running()) == ("joined", True)
        assert isinstance(messages[1], Exited)
        assert child.describe_exit() == "was killed by SIGKILL"
        child.close()
        eventually(lambda: (files(), threading.active_count()) == (before, threads))
    finally:
        left.kill()
