"""Fixtures: apps on a real store, and programs with an embedded worker."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from rota import Rota
from support.stores import kinds, ready_url
from worker.embedded.programs import Programs


@pytest.fixture(params=kinds("sqlite", "postgres"))
def app(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Rota]:
    with ready_url(request.param, request, tmp_path) as url, Rota(url) as app:
        yield app


@pytest.fixture(params=kinds("sqlite", "postgres"))
def programs(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Programs]:
    with ready_url(request.param, request, tmp_path) as url:
        started = Programs(url, tmp_path)
        yield started
        started.close()
