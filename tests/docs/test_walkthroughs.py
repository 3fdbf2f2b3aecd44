"""The pages that a reader follows from an empty folder work in a new environment, with the files and commands shown."""

from __future__ import annotations

import os
import sys
from pathlib import Path

import pytest

from docs.reader import DOCS, WALKTHROUGHS, reading

pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]  # they install packages


@pytest.fixture(scope="module")
def installed(tmp_path_factory: pytest.TempPathFactory) -> dict[str, str]:
    """The variables of a terminal in which the installation page was followed."""
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("ROTA_", "PYTEST_", "PYTHON"))}
    python = tmp_path_factory.mktemp("python")
    # Whole lines, as on a terminal: unbuffered, the words of a `print` would mix with another thread's log line.
    (python / "sitecustomize.py").write_text("import sys\nsys.stdout.reconfigure(line_buffering=True)\n")
    environment |= {"PYTHONPATH": str(python), "NO_PROXY": "127.0.0.1", "no_proxy": "127.0.0.1"}
    environment["PIP_COMPILE"] = "0"  # most installed modules are never imported
    environment["PYTEST_ADDOPTS"] = "--assert=plain"  # or pytest rewrites all of Rota, as the package of a plugin
    # Of the tests' own environment only Python is on the path, so that a missing installation shows.
    (python / "python3").symlink_to(Path(sys.executable).resolve())
    others = [folder for folder in os.get_exec_path() if Path(folder) != Path(sys.prefix, "bin")]
    environment["PATH"] = os.pathsep.join([str(python), *others])
    with reading(tmp_path_factory.mktemp("installed"), environment) as reader:
        reader.follow(DOCS / "getting-started" / "installation.md")
    return reader.environment


@pytest.mark.parametrize("page", WALKTHROUGHS, ids=lambda page: page.stem)
@pytest.mark.full(unless="tutorial|many-tenants|send-webhooks")
def test_a_page_works_from_an_empty_folder(page: Path, installed: dict[str, str], tmp_path: Path) -> None:
    with reading(tmp_path, installed) as reader:
        reader.follow(page)
        assert reader.lines_read


def test_every_how_to_runs_with_a_real_worker() -> None:
    pages = sorted((DOCS / "how-to").glob("*.md"))
    assert [page.name for page in pages if page not in WALKTHROUGHS or "memory://" in page.read_text("utf-8")] == []
