"""Advancing due schedules does not read the others."""

from __future__ import annotations

import re
import sqlite3
from contextlib import closing
from importlib.resources import files
from pathlib import Path

from rota import Rota


def test_a_swap_finds_its_schedules_by_key(tmp_path: Path) -> None:
    with Rota(f"sqlite:///{tmp_path}/jobs.db") as app:
        app.migrate()
    queries = (files("rota.stores.sqlite") / "queries/schedules.sql").read_text("utf-8")
    [swap] = re.findall(r"(?s)-- name: swap_stored_schedules\n(.*?)(?:\n\n|\Z)", queries)
    with closing(sqlite3.connect(tmp_path / "jobs.db")) as connection:
        plan = [row[3] for row in connection.execute(f"explain query plan {swap}", {"entries": "[]"})]
    assert plan
    assert [step for step in plan if re.match(r"SCAN (rota_stored_schedules|s)\b", step)] == []
