"""Fixtures for transfers: two SQLite files, and a page size small enough to need many pages."""

from __future__ import annotations

from pathlib import Path

import pytest

from rota.admin.transfer import endpoints
from support.transfers import FEW


@pytest.fixture
def files(tmp_path: Path) -> tuple[str, str]:
    """The URLs of two files that are not there."""
    return f"sqlite:///{tmp_path / 'old.db'}", f"sqlite:///{tmp_path / 'new.db'}"


@pytest.fixture
def small_pages(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(endpoints, "PAGE_SIZE", FEW)
