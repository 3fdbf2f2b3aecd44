"""A wrong argument to `enqueue` is an error in both type checkers, and a right one is not."""

from __future__ import annotations

import json
import re
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

HERE = Path(__file__).parent / "typed"
FILES = [str(HERE / name) for name in ("correct.py", "wrong.py")]
WRONG = {number for number, line in enumerate((HERE / "wrong.py").read_text().splitlines(), 1) if line.endswith("# wrong")}


def mypy() -> set[tuple[str, int]]:
    """The file and the line of all that mypy finds wrong."""
    command = [sys.executable, "-m", "mypy", "--strict", "--no-error-summary", *FILES]
    done = subprocess.run(command, cwd=HERE.parent.parent, capture_output=True, text=True, check=False)
    assert not done.stderr, done.stderr
    return {(name, int(line)) for name, line in re.findall(r"typed/(\w+\.py):(\d+): error:", done.stdout)}


def pyright() -> set[tuple[str, int]]:
    """The file and the line of all that pyright finds wrong."""
    command = [sys.executable, "-m", "pyright", "--outputjson", "--pythonpath", sys.executable, *FILES]
    done = subprocess.run(command, cwd=HERE.parent.parent, capture_output=True, text=True, check=False)
    found = json.loads(done.stdout)["generalDiagnostics"]
    return {(Path(one["file"]).name, one["range"]["start"]["line"] + 1) for one in found if one["severity"] == "error"}


@pytest.mark.parametrize("checker", [mypy, pyright])
@pytest.mark.slow
@pytest.mark.timeout(300)
def test_the_type_checker_reports_exactly_the_wrong_calls(checker: Callable[[], set[tuple[str, int]]]) -> None:
    assert WRONG
    assert checker() == {("wrong.py", line) for line in WRONG}
