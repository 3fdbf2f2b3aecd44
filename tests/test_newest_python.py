"""The quick tests of tasks and their arguments pass on the newest Python that conda-forge has."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

import pytest

from support import conda_forge
from support.django_environments import ROOT, TEST_TOOLS, UV

pytestmark = [pytest.mark.full, pytest.mark.timeout(900)]

LIBRARIES = (
    "hypothesis",
    "pydantic",
    "pydantic-ai-slim",
    "numpy",
    "attrs",
    "freezegun",
    "time-machine",
    "aiosqlite",
    "asyncpg",
    "fastapi",
    "flask",
    "markupsafe",
    "requests",
    "httpx",
    "aiohttp",
    "sqlmodel",
)
"""What these tests import besides Rota's extras."""
NEAR_THE_INTERPRETER = (
    "declaration/test_declaration",
    "declaration/test_decorators",
    "steps/test_replay_order",
    "steps/test_step_replays",
)
"""The tests of tasks that depend on how Python treats annotations and orders coroutines."""


def test_the_tests_of_tasks_and_the_codec_pass_on_the_newest_python(tmp_path: Path) -> None:
    base = conda_forge.installed(ROOT / ".python" / "newest", "python >=3.14", "check the network") / "bin" / "python"
    python = tmp_path / "venv" / "bin" / "python"
    subprocess.run([*UV, "venv", "--python", base, tmp_path / "venv"], check=True)
    install = (*UV, "pip", "install", "--python", python, "--editable", f"{ROOT}[postgres,redis,django,metrics,http]")
    subprocess.run([*install, *TEST_TOOLS, *LIBRARIES], check=True)
    tasks = [f"tests/tasks/{name}.py" for name in NEAR_THE_INTERPRETER]
    selection = ("tests/codec", *tasks, "-m", "not slow", "-k", "not postgres and not redis")
    environment = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_")}
    command = [python, "-m", "pytest", "-q", "--assert=plain", "-p", "no:cacheprovider", "-p", "no:django", *selection]
    subprocess.run(command, cwd=ROOT, env=environment, check=True)
