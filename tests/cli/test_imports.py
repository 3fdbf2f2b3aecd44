"""`rota --help` and the supervisor load neither the app, nor optional dependencies, nor commands that they do not run."""

from __future__ import annotations

from pathlib import Path

import pytest

from cli.conftest import environment, run

HEAVY = {"asyncio", "django", "psycopg", "redis", "rich", "sqlite3", "watchfiles", "rota.cli.demo", "rota.mail"}

# Worker processes inherit this hook, so it is limited to the parent.
RECORD_MODULES = """
import atexit, os, pathlib, sys

if "ROTA_SUPERVISED" not in os.environ:
    atexit.register(lambda: pathlib.Path("modules.txt").write_text(" ".join(sys.modules)))
"""

STOP_SUPERVISOR = """
import os, pathlib, signal
from rota import Rota

app = Rota("sqlite:///jobs.db")
pathlib.Path("imported").touch()
os.kill(os.getppid(), signal.SIGTERM)
"""


def modules_loaded_by(*args: str, folder: Path) -> set[str]:
    (folder / "sitecustomize.py").write_text(RECORD_MODULES)
    result = run(*args, cwd=folder, env=environment(PYTHONPATH=str(folder), ROTA_APP="shop:app"))
    assert result.returncode == 0, result.stderr
    return set((folder / "modules.txt").read_text().split())


@pytest.mark.slow
def test_help_loads_neither_the_app_nor_heavy_dependencies(tmp_path: Path) -> None:
    (tmp_path / "shop.py").write_text("")
    modules = modules_loaded_by("--help", folder=tmp_path)
    assert "rota.cli.group" in modules
    assert not modules & (HEAVY | {"shop"})


def test_help_loads_no_command(tmp_path: Path) -> None:
    modules = modules_loaded_by("--help", folder=tmp_path)
    assert "rota.cli.group" in modules
    assert {name for name in modules if name.startswith("rota.cli.commands")} == set()


@pytest.mark.slow
def test_the_supervisor_loads_neither_the_app_nor_other_commands(tmp_path: Path) -> None:
    (tmp_path / "shop.py").write_text(STOP_SUPERVISOR)
    modules = modules_loaded_by("worker", "--processes", "1", folder=tmp_path)
    assert (tmp_path / "imported").exists()
    assert "rota.worker.supervisor" in modules
    assert not modules & (HEAVY | {"shop", "rota.cli.commands.jobs"})
