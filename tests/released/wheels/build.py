"""Build the wheel of an earlier Rota, whose workers the tests run on the tables of this one.

Usage: `python tests/released/wheels/build.py COMMIT [FOLDER]`. The wheels are kept here, so the tests need neither the history
nor a network: that of ffdfc18 beside this file, and those of the first and the latest release in folders named by commit.
"""

from __future__ import annotations

import io
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path

HERE = Path(__file__).parent


def build(commit: str, into: str = "") -> None:
    archive = subprocess.run(["git", "archive", commit], cwd=HERE.parents[2], capture_output=True, check=True).stdout
    with tempfile.TemporaryDirectory() as folder:
        with tarfile.open(fileobj=io.BytesIO(archive)) as files:
            files.extractall(folder, filter="data")
        subprocess.run(
            [sys.executable, "-m", "pip", "wheel", "--quiet", "--no-deps", "--wheel-dir", str(HERE / into), folder], check=True
        )


if __name__ == "__main__":
    build(*sys.argv[1:])
