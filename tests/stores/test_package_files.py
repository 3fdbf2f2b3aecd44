"""A bundle without Rota's SQL or Lua files gets an error that names the remedy."""

from __future__ import annotations

from pathlib import Path

import pytest

from rota.errors import ConfigError
from rota.stores.redis import script_loader
from rota.stores.sql import queries


def test_missing_files_are_named(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(queries, "_STORES", tmp_path / "missing")
    monkeypatch.setattr(script_loader, "_PACKAGE", tmp_path / "missing")
    for load in (queries.load, queries.migrations):
        with pytest.raises(ConfigError, match=r"\.sql files are missing .* `--collect-all rota`"):
            load.__wrapped__("sqlite")
    with pytest.raises(ConfigError, match=r"\.lua files are missing .* `--collect-all rota`"):
        script_loader.script_files.__wrapped__()
