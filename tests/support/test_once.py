"""A folder that tests share is created by one of them, atomically."""

from __future__ import annotations

import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from threading import Barrier

from support.once import made_once

KILLED = """
import os, signal, sys
from pathlib import Path
sys.path.insert(0, sys.argv[1])
from support.once import made_once

def make(work):
    (work / "half").mkdir()
    os.kill(os.getpid(), signal.SIGKILL)

made_once(Path(sys.argv[2]), make)
"""


def make(work: Path) -> Path:
    made = work / "made"
    made.mkdir()
    return made


def test_one_of_many_concurrent_callers_makes_the_folder(tmp_path: Path) -> None:
    together = Barrier(8)
    makers = []

    def ask(_: int) -> Path:
        together.wait()
        return made_once(tmp_path / "root", lambda work: makers.append(work) or make(work))

    with ThreadPoolExecutor(8) as pool:
        assert set(pool.map(ask, range(8))) == {tmp_path / "root"}
    assert len(makers) == 1


def test_a_killed_caller_leaves_nothing_half_made(tmp_path: Path) -> None:
    root = tmp_path / "root"
    subprocess.run([sys.executable, "-c", KILLED, str(Path(__file__).parents[1]), str(root)], check=False)
    assert not root.exists()
    assert made_once(root, make).is_dir()
    assert {path.name for path in tmp_path.iterdir()} == {"lock", "root"}
