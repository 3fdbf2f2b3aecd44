"""The package builds with the lowest hatchling that it declares, and its description has no link that an index would break."""

from __future__ import annotations

import email
import os
import re
import subprocess
import tomllib
import zipfile
from email.message import Message
from pathlib import Path

import pytest

from support.django_environments import UV

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]  # they install hatchling

ROOT = Path(__file__).parents[1]
REPOSITORY = "https://forge.example/owner/rota"
TARGET = re.compile(r"\]\(([^)]+)\)")


def build(folder: Path, *options: str, **variables: str) -> Message:
    """Build with the lowest hatchling, and return the wheel's metadata."""
    [hatchling] = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["build-system"]["requires"]
    (folder / "lowest.txt").write_text(hatchling.replace(">=", "=="))
    command = [*UV, "build", "--build-constraints", folder / "lowest.txt", "--out-dir", folder, *options, ROOT]
    done = subprocess.run(command, env=os.environ | variables, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    [wheel] = folder.glob("*.whl")
    with zipfile.ZipFile(wheel) as archive:
        [name] = [name for name in archive.namelist() if name.endswith("/METADATA")]
        return email.message_from_string(archive.read(name).decode())


def test_a_release_links_to_its_tag_in_its_repository(tmp_path: Path) -> None:
    manual = "https://pages.example/rota"
    metadata = build(tmp_path, RELEASE_REPOSITORY_URL=REPOSITORY, RELEASE_TAG="v9.9.9", RELEASE_MANUAL_URL=manual)
    description = metadata.get_payload()
    paths = TARGET.findall((ROOT / "README.md").read_text("utf-8"))
    expected = [f"{REPOSITORY}/{'raw' if path.endswith('.png') else 'blob'}/v9.9.9/{path}" for path in paths]
    assert TARGET.findall(description) == expected
    assert "$ pip install rota " in description
    assert {f"Source, {REPOSITORY}", f"Documentation, {manual}"} <= set(metadata.get_all("Project-URL"))


def test_a_build_that_is_not_a_release_has_no_relative_links_or_project_urls(tmp_path: Path) -> None:
    metadata = build(tmp_path, "--wheel", GITHUB_REPOSITORY="someone/an-application")
    assert "Rota is released under the MIT license." in metadata.get_payload()
    assert TARGET.findall(metadata.get_payload()) == []
    assert metadata.get_all("Project-URL") is None
