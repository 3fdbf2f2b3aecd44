"""A SQLite library that is too old is refused with a remedy."""

import sqlite3

import pytest

from rota import ConfigError
from rota.stores import open_store


def test_the_error_names_a_python_with_a_newer_library(monkeypatch, tmp_path):
    monkeypatch.setattr(sqlite3, "sqlite_version_info", (3, 34, 1))
    with pytest.raises(ConfigError, match=r"3\.35 or newer.*conda-forge python"):
        open_store(f"sqlite:///{tmp_path / 'jobs.db'}").open()
