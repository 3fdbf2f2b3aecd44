"""With the guide's hook, tasks that use Django's connection survive its loss, and leave none open."""

from __future__ import annotations

import os
import sys
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

from support import warm

pytestmark = pytest.mark.slow

if TYPE_CHECKING:
    from support.postgres_servers import PostgresServer

PROGRAM = Path(__file__).with_name("django_program.py")


def run_program(server: PostgresServer, folder: Path, kind: str, hook: str) -> list[str]:
    environment = {**os.environ, "ROTA_URL": f"sqlite:///{folder / 'jobs.db'}"}
    command = [sys.executable, str(PROGRAM), server.url(), kind, hook]
    done = warm.run(command, env=environment, capture_output=True, text=True, timeout=90, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout.split()


def test_without_a_hook_the_next_job_gets_the_dead_connection(postgres_server: PostgresServer, tmp_path: Path) -> None:
    assert run_program(postgres_server, tmp_path, "short", "none") == ["succeeded", "open", "failed", "failed"]


@pytest.mark.parametrize(("kind", "state"), [("short", "closed"), ("lasting", "open")])
def test_with_the_hook_of_the_guide_every_job_runs(
    postgres_server: PostgresServer, tmp_path: Path, kind: str, state: str
) -> None:
    assert run_program(postgres_server, tmp_path, kind, "hook") == ["succeeded", state] * 3
