"""A Rota with additional migrations, and the tables that it creates."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest

from rota import Rota
from rota.stores import Store
from rota.stores.redis.script_loader import script_files
from rota.stores.sql import migrate, queries

LATER = 999
GO_ON = "-- Older processes go on.\n\nalter table rota_jobs add column colour text;\n"
END = "-- Older processes end.\n\nalter table rota_jobs drop column looks;\n"


@contextmanager
def newer(*texts: str) -> Iterator[str]:
    """A Rota with these migrations more than there are, for as long as the block lasts; the name of the last."""
    known = queries.migrations
    more = [(number, f"{number:04}_later", text) for number, text in enumerate(texts, LATER)]
    with pytest.MonkeyPatch.context() as patched:
        patched.setattr(queries, "migrations", lambda dialect: [*known(dialect), *more])
        yield more[-1][1]


def migrated(url: str, text: str) -> None:
    """Have the tables changed by a newer Rota."""
    with newer(text) as name, Rota(url) as app:
        assert app.migrate()[-1] == name


def shut_out(store: Store) -> None:
    """Raise the version that the store requires of its workers, as a newer Rota would."""
    built_in: Any = store
    if hasattr(store, "_client"):
        with patch.dict(script_files(), shut_out=Path(__file__).with_name("shut_out.lua")):
            built_in._ready().run("shut_out", LATER)
    else:
        built_in._database.transaction(lambda run: (run("record_needs", {"needs": LATER}), migrate.shut_out(run, LATER)))
