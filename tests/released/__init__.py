"""Compatibility with the releases: their programs keep working, and their stores open whole.

The files in `recorded/` were written by those releases (see `record.py`). Import Rota by released paths only here.
"""

import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

HERE = Path(__file__).parent
RECORDED = HERE / "recorded"
RELEASES = "b9f8489", "e864245", "6d3800f4", "7e29f2da", "3b6ac7eb", "b0046ce9", "ebb6edd2", "95f2a511"
FIRST, SECOND, THIRD, FOURTH, FIFTH, SIXTH, SEVENTH, EIGHTH = RELEASES


def recorded(name: str, release: str = FIRST) -> Any:
    """Load a JSON file that a release wrote."""
    return json.loads((RECORDED / release / f"{name}.json").read_text(encoding="utf-8"))


def run_module(name: str, *arguments: str, cwd: Path = HERE) -> Any:
    """Run a module of this package in a new interpreter, with warnings as errors, and parse the JSON that it prints."""
    env = {key: value for key, value in os.environ.items() if not key.startswith("ROTA_")}
    env["PYTHONPATH"] = os.pathsep.join(filter(None, [str(HERE.parent), env.get("PYTHONPATH")]))
    command = [sys.executable, "-W", "error", "-m", f"released.{name}", *arguments]
    done = subprocess.run(command, cwd=cwd, env=env, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def differences(old: Any, new: Any, path: str = "$") -> list[str]:
    """List where JSON value `new` lost or changed something of `old`. Objects may gain keys."""
    if isinstance(old, dict) and isinstance(new, dict):
        missing = [f"{path}.{key} is missing" for key in old if key not in new]
        return missing + [line for key in old if key in new for line in differences(old[key], new[key], f"{path}.{key}")]
    if isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
        return [line for index, item in enumerate(old) for line in differences(item, new[index], f"{path}[{index}]")]
    return [] if type(old) is type(new) and old == new else [f"{path} was {old!r} and is {new!r}"]
