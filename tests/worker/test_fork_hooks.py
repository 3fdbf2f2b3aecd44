"""A job that forks while another job first uses a thread pool."""

from __future__ import annotations

import subprocess
import sys

import pytest

PROGRAM = """
import os
from rota import Rota
from rota.worker import Worker

app = Rota("memory://")

@app.task(name="fork")
def fork():
    os.register_at_fork(before=lambda: __import__("concurrent.futures.thread"))  # stands for the other job
    if (pid := os.fork()) == 0:
        os._exit(0)
    os.waitpid(pid, 0)

worker = Worker(app)
worker.start()
print(fork.enqueue().wait(60).status)
worker.stop()
"""


@pytest.mark.slow
def test_a_fork_does_not_release_a_lock_that_it_never_acquired() -> None:
    command = [sys.executable, "-W", "ignore::DeprecationWarning", "-c", PROGRAM]
    done = subprocess.run(command, capture_output=True, text=True, timeout=90, check=True)
    assert (done.stdout, done.stderr) == ("succeeded\n", "")
