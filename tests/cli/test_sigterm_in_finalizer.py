"""Python discards the exception of a signal handler that runs inside a finalizer. SIGTERM must end the program anyway."""

import subprocess
import sys

import pytest

from cli.conftest import environment
from support.patience import PATIENCE

PROGRAM = """
import os, signal, sys, threading, time
import rota

app = rota.Rota("sqlite:///jobs.db")
app.store.open()

class Garbage:
    def __del__(self):
        signal.raise_signal(signal.SIGTERM)

def signal_when_handled():
    while not callable(signal.getsignal(signal.SIGTERM)):
        time.sleep(0.01)
    os.kill(os.getpid(), signal.SIGUSR2)

signal.signal(signal.SIGUSR2, lambda *_: Garbage() and None)  # runs the finalizer in the main thread
if __name__ == "__main__":
    with app.beside():
        Garbage()
        time.sleep(3600)
threading.Thread(target=signal_when_handled, daemon=True).start()
"""
ROTA = ["-m", "rota", "--app", "shop:app"]


@pytest.mark.parametrize(
    ("arguments", "status"),
    [
        pytest.param([*ROTA, "metrics", "--port", "0"], 0, id="metrics"),
        pytest.param(["shop.py"], 143, id="embedded"),
    ],
)
@pytest.mark.slow
def test_the_program_exits_on_a_sigterm_inside_a_finalizer(tmp_path, arguments, status):
    (tmp_path / "shop.py").write_text(PROGRAM)
    ended = subprocess.run(
        [sys.executable, *arguments], cwd=tmp_path, env=environment(), capture_output=True, text=True, timeout=PATIENCE
    )
    assert ended.returncode == status, ended.stderr
    assert "Exception ignored" not in ended.stderr


LATE_PROGRAM = """
import os, signal, threading, time
from rota._utils.os_signals import unwind

class Garbage:
    def __del__(self):
        signal.raise_signal(signal.SIGTERM)

def miss_the_main_thread(_pid, number, kill=os.kill):
    os.kill = kill
    time.sleep(0.1)
    signal.pthread_kill(threading.get_ident(), number)

os.kill = miss_the_main_thread
signal.signal(signal.SIGTERM, lambda number, _: unwind(SystemExit(0), number))
try:
    Garbage()
    time.sleep(3600)
finally:
    time.sleep(1)
    print("cleaned up")
"""


def test_the_signal_is_repeated_until_it_wakes_the_main_thread_and_no_longer():
    ended = subprocess.run([sys.executable, "-c", LATE_PROGRAM], capture_output=True, text=True, timeout=PATIENCE)
    assert (ended.returncode, ended.stdout) == (0, "cleaned up\n"), ended.stderr
